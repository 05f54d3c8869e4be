/** The iprange match (libxt_iprange.c, net/netfilter/xt_iprange.c). */

import { ip6Address, isIp6Above } from "../../../libxtables/ip6-hosts.ts";
import { badValue, type ParsedOption } from "../../../libxtables/options.ts";
import { looseIp4 } from "../../../libxtables/values.ts";
import { formatIp4 } from "../../../wire/address.ts";
import { ipDaddr, ipSaddr } from "../../../wire/inet.ts";
import { compareIp, type IpAddr, parseIp6 } from "../../../wire/ip-address.ts";
import { MATCH_NO, matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not, type Range } from "../packet.ts";

/** The first and last address. An ip6tables rule keeps the range as text. */
type Addresses = Range | string;

export interface IprangeMatch {
  readonly name: "iprange";
  readonly src: Addresses | null;
  readonly dst: Addresses | null;
  readonly invertSrc: boolean;
  readonly invertDst: boolean;
}

function addressRange({ name, value, family, warn }: ParsedOption): Addresses {
  const dash = value.indexOf("-");
  const [lowText, highText] = dash < 0 ? [value, value] : [value.slice(0, dash), value.slice(dash + 1)];
  const reversed = (): void =>
    warn(`xt_iprange: range ${lowText}-${highText} is reversed and will never match`);
  if (family === "ip6") {
    const [first, last] = [lowText, highText].map(
      (text) => ip6Address(text) ?? badValue("iprange", name, text),
    );
    if (isIp6Above(first, last)) reversed();
    return `${first}-${last}`;
  }
  const low = looseIp4(lowText) ?? badValue("iprange", name, lowText);
  const high = looseIp4(highText) ?? badValue("iprange", name, highText);
  if (low >>> 0 > high >>> 0) reversed();
  return [low, high];
}

function rangeText(range: Addresses): string {
  return typeof range === "string" ? range : `${formatIp4(range[0])}-${formatIp4(range[1])}`;
}

/** Returns the first and last address as numbers. */
function iprangeEnds(range: Addresses): Range {
  if (typeof range !== "string") return range;
  const [first, last] = range.split("-");
  return [parseIp6(first)!, parseIp6(last)!];
}

function within(addr: IpAddr, range: Range): boolean {
  return compareIp(addr, range[0]) >= 0 && compareIp(addr, range[1]) <= 0;
}

export const IPRANGE: XtMatch<IprangeMatch> = {
  name: "iprange",
  family: "both",
  options: [
    { name: "src-range", arg: true, invert: true },
    { name: "dst-range", arg: true, invert: true },
  ],
  noOptionError: "iprange match: You must specify `--src-range' or `--dst-range'",
  init: () => ({ name: "iprange", src: null, dst: null, invertSrc: false, invertDst: false }),
  parse: (opt) =>
    opt.name === "src-range"
      ? { src: addressRange(opt), invertSrc: opt.invert }
      : { dst: addressRange(opt), invertDst: opt.invert },
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "tuple",
  save: ({ src, dst, invertSrc, invertDst }) =>
    (src === null ? "" : `${not(invertSrc)} --src-range ${rangeText(src)}`) +
    (dst === null ? "" : `${not(invertDst)} --dst-range ${rangeText(dst)}`),
  print: ({ src, dst, invertSrc, invertDst }) =>
    (src === null ? "" : ` source IP range ${invertSrc ? "! " : ""}${rangeText(src)}`) +
    (dst === null ? "" : ` destination IP range ${invertDst ? "! " : ""}${rangeText(dst)}`),
  run: ({ invertSrc, invertDst, ...spec }) => {
    const [src, dst] = [spec.src, spec.dst].map((range) => (range === null ? null : iprangeEnds(range)));
    return ({ view, data }) => {
      if (src !== null && within(ipSaddr(view, data), src) === invertSrc) return MATCH_NO;
      return matchIf(dst === null || within(ipDaddr(view, data), dst) !== invertDst);
    };
  },
};
