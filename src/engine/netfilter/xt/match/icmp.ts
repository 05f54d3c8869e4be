/** The icmp match (libipt_icmp.c, net/netfilter/xt_tcpudp.c). */

import type { Skb } from "../../../core/skb.ts";
import { leadingNumber } from "../../../libxtables/names.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { icmpCode, icmpType } from "../../../wire/icmp.ts";
import { IPPROTO_ICMP } from "../../../wire/ipv4.ts";
import { requireProtocol } from "../checks.ts";
import { MATCH_HOTDROP, MATCH_NO, type MatchResult, matchIf, type XtMatch } from "../extension.ts";
import { fragmentOffset, not, type Range, transportOffset } from "../packet.ts";

export interface IcmpMatch {
  readonly name: "icmp";
  readonly type: number;
  readonly codes: Range;
  readonly invert: boolean;
}

const ANY_TYPE = 255;

/** Name, type, lowest code and highest code. A type's name precedes the names of its codes. */
export type IcmpNames = readonly (readonly [string, number, number, number])[];

const ICMP_NAMES: IcmpNames = [
  ["any", 255, 0, 255],
  ["echo-reply", 0, 0, 255],
  ["pong", 0, 0, 255],
  ["destination-unreachable", 3, 0, 255],
  ["network-unreachable", 3, 0, 0],
  ["host-unreachable", 3, 1, 1],
  ["protocol-unreachable", 3, 2, 2],
  ["port-unreachable", 3, 3, 3],
  ["fragmentation-needed", 3, 4, 4],
  ["source-route-failed", 3, 5, 5],
  ["network-unknown", 3, 6, 6],
  ["host-unknown", 3, 7, 7],
  ["network-prohibited", 3, 9, 9],
  ["host-prohibited", 3, 10, 10],
  ["TOS-network-unreachable", 3, 11, 11],
  ["TOS-host-unreachable", 3, 12, 12],
  ["communication-prohibited", 3, 13, 13],
  ["host-precedence-violation", 3, 14, 14],
  ["precedence-cutoff", 3, 15, 15],
  ["source-quench", 4, 0, 255],
  ["redirect", 5, 0, 255],
  ["network-redirect", 5, 0, 0],
  ["host-redirect", 5, 1, 1],
  ["TOS-network-redirect", 5, 2, 2],
  ["TOS-host-redirect", 5, 3, 3],
  ["echo-request", 8, 0, 255],
  ["ping", 8, 0, 255],
  ["router-advertisement", 9, 0, 255],
  ["router-solicitation", 10, 0, 255],
  ["time-exceeded", 11, 0, 255],
  ["ttl-exceeded", 11, 0, 255],
  ["ttl-zero-during-transit", 11, 0, 0],
  ["ttl-zero-during-reassembly", 11, 1, 1],
  ["parameter-problem", 12, 0, 255],
  ["ip-header-bad", 12, 0, 0],
  ["required-option-missing", 12, 1, 1],
  ["timestamp-request", 13, 0, 255],
  ["timestamp-reply", 14, 0, 255],
  ["address-mask-request", 17, 0, 255],
  ["address-mask-reply", 18, 0, 255],
];

/** Parses a leading `N` or `LOW:HIGH` with values up to 255. Returns null if there is none. */
function byteRange(text: string): { low: number; high: number; rest: string } | null {
  const low = leadingNumber(text);
  if (low === null || low.value > 255) return null;
  if (!low.rest.startsWith(":")) return { low: low.value, high: low.value, rest: low.rest };
  const high = leadingNumber(low.rest.slice(1));
  return high === null || high.value > 255 ? null : { low: low.value, high: high.value, rest: high.rest };
}

/**
 * Parses `8`, `3/4`, `3/1:4` or a name, which may be abbreviated. `title` is the protocol name for error
 * messages.
 */
export function icmpOperands(
  text: string,
  names: IcmpNames,
  title: string,
): { type: number; codes: [number, number] } {
  const named = names.filter(([name]) => name.toLowerCase().startsWith(text.toLowerCase()));
  if (named.length > 1)
    parameterProblem(`Ambiguous ${title} type \`${text}': \`${named[0][0]}' or \`${named[1][0]}'?`);
  if (named.length === 1) return { type: named[0][1], codes: [named[0][2], named[0][3]] };
  const types = byteRange(text);
  if (types === null) parameterProblem(`Unknown ${title} type \`${text}'`);
  let codes: [number, number] = [0, 255];
  let { rest } = types;
  if (rest.startsWith("/")) {
    const found = byteRange(rest.slice(1));
    if (found === null) parameterProblem(`Unknown ${title} code \`${text}'`);
    codes = [found.low, found.high];
    ({ rest } = found);
  }
  if (rest !== "") parameterProblem(`unknown character ${rest[0]}`);
  if (types.low !== types.high) parameterProblem(`${title} type range not supported`);
  return { type: types.low, codes };
}

function matches({ type, codes, invert }: IcmpMatch, skb: Skb): MatchResult {
  if (fragmentOffset(skb) !== 0) return MATCH_NO;
  const off = transportOffset(skb);
  if (skb.tail - off < 8) return MATCH_HOTDROP;
  const code = icmpCode(skb.view, off);
  const typed = icmpType(skb.view, off) === type && code >= codes[0] && code <= codes[1];
  return matchIf((type === ANY_TYPE || typed) !== invert);
}

/** Formats a type as `8`, `3/4` or `any`. */
function typeText({ type, codes }: IcmpMatch): string {
  if (type === ANY_TYPE) return "any";
  return codes[0] === 0 && codes[1] === 255 ? String(type) : `${type}/${codes[0]}`;
}

/** Formats the type for `iptables -L`, which prints no space before `type`. */
export function icmpListing(
  { type, codes: [low, high], invert }: Omit<IcmpMatch, "name">,
  names: IcmpNames,
  numeric: boolean,
): string {
  const known = names.find((entry) => entry[1] === type && entry[2] === low && entry[3] === high);
  if (known !== undefined && !numeric) return ` ${invert ? "!" : ""}${known[0]}`;
  const codes = low === high ? ` code ${low}` : low === 0 && high === 255 ? "" : ` codes ${low}-${high}`;
  return `${not(invert)}type ${type}${codes}`;
}

export const ICMP: XtMatch<IcmpMatch> = {
  name: "icmp",
  family: "ip",
  options: [{ name: "icmp-type", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "icmp", type: ANY_TYPE, codes: [0, 255], invert: false }),
  parse: ({ value, invert }) => ({ ...icmpOperands(value, ICMP_NAMES, "ICMP"), invert }),
  cacheable: true,
  reads: () => "path",
  save: (spec) => `${not(spec.invert)} --icmp-type ${typeText(spec)}`,
  print: (spec, numeric) => ` icmp${icmpListing(spec, ICMP_NAMES, numeric)}`,
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_ICMP, "icmp"),
  run: (spec) => (skb) => matches(spec, skb),
};

/** Parses a name or `TYPE/CODE` into `type << 8 | code`. Returns null if it is invalid. */
export function icmpTypeCode(text: string, names: IcmpNames = ICMP_NAMES): number | null {
  const known = names.find(([name]) => name === text);
  if (known !== undefined) return (known[1] << 8) | known[2];
  const found = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number);
  return found === undefined || found.some((number) => number > 0xff) ? null : (found[0] << 8) | found[1];
}

/** Formats `type << 8 | code` as a name or as `TYPE/CODE`. */
export function icmpCodeName(pair: number, names: IcmpNames = ICMP_NAMES): string {
  const [type, code] = [pair >>> 8, pair & 0xff];
  const known = names.find(
    (entry) => entry[1] === type && entry[2] === code && (entry[3] === code || code === 0),
  );
  return known?.[0] ?? `${type}/${code}`;
}
