/**
 * The esp, ah and ipcomp matches test the SPI or CPI (libxt_esp.c, libipt_ah.c, libxt_ipcomp.c and their
 * xt_*.c).
 */

import { numberRangeOption } from "../../../libxtables/values.ts";
import { IPPROTO_AH, IPPROTO_ESP } from "../../../wire/ipv4.ts";
import { requireProtocol } from "../checks.ts";
import { MATCH_HOTDROP, MATCH_NO, matchIf, type XtMatch } from "../extension.ts";
import { fragmentOffset, not, type Range, rangeText, transportOffset } from "../packet.ts";

export interface SpiMatch<N extends "esp" | "ah" | "ipcomp"> {
  readonly name: N;
  readonly spis: Range;
  readonly invert: boolean;
  /** Whether --compres was given. It is printed but has no effect. */
  readonly reserved: boolean;
}

interface Header {
  readonly proto: number;
  readonly option: string;
  /** Minimum header length in bytes. */
  readonly length: number;
  /** Offset of the SPI or CPI in the header. */
  readonly at: number;
  readonly size: 2 | 4;
  readonly defaultRange: Range;
}

const ANY: Range = [0, 0xffffffff];

function spiMatch<N extends "esp" | "ah" | "ipcomp">(
  name: N,
  { proto, option, length, at, size, defaultRange: usual }: Header,
  title: string,
): XtMatch<SpiMatch<N>> {
  const listed = ([low, high]: Range, invert: boolean): string => {
    if (low === 0 && high === ANY[1] && !invert) return "";
    return `spi${low === high ? "" : "s"}:${invert ? "!" : ""}${rangeText([low, high])}`;
  };
  return {
    name,
    family: name === "ah" ? undefined : "both",
    options: [
      { name: option, arg: true, invert: true },
      ...(name === "ipcomp" ? [{ name: "compres", arg: false }] : []),
    ],
    init: () => ({ name, spis: usual, invert: false, reserved: false }),
    parse: (opt) =>
      opt.name === option
        ? { spis: numberRangeOption(name, opt, ANY[1]), invert: opt.invert }
        : { reserved: true },
    pure: true,
    cacheable: true,
    reads: () => "path",
    save: ({ spis, invert, reserved }) =>
      (spis[0] === 0 && spis[1] === ANY[1] ? "" : `${not(invert)} --${option} ${rangeText(spis)}`) +
      (reserved ? " --compres" : ""),
    print: ({ spis, invert, reserved }) => {
      const text = listed(spis, invert);
      return `${title}${name === "esp" && text !== "" ? " " : ""}${text}${reserved ? " reserved" : ""}`;
    },
    check: (_, ctx) => requireProtocol(ctx, proto, name),
    run: ({ spis, invert }) => {
      return (skb) => {
        if (fragmentOffset(skb) !== 0) return MATCH_NO;
        const off = transportOffset(skb);
        if (skb.tail - off < length) return MATCH_HOTDROP;
        const spi = size === 2 ? skb.view.getUint16(off + at) : skb.view.getUint32(off + at);
        return matchIf((spi >= spis[0] && spi <= spis[1]) !== invert);
      };
    },
  };
}

export const ESP = spiMatch(
  "esp",
  { proto: IPPROTO_ESP, option: "espspi", length: 8, at: 0, size: 4, defaultRange: ANY },
  " esp",
);
export const AH = spiMatch(
  "ah",
  { proto: IPPROTO_AH, option: "ahspi", length: 12, at: 4, size: 4, defaultRange: ANY },
  " ah ",
);
export const IPCOMP = spiMatch(
  "ipcomp",
  { proto: 108, option: "ipcompspi", length: 4, at: 2, size: 2, defaultRange: [0, 0] },
  " comp ",
);
