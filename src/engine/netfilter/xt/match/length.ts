/** The length match (libxt_length.c, net/netfilter/xt_length.c) tests the IP total length. */

import { numberRangeOption } from "../../../libxtables/values.ts";
import { ipTotLen } from "../../../wire/inet.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not, type Range, rangeText } from "../packet.ts";

export interface LengthMatch {
  readonly name: "length";
  readonly range: Range;
  readonly invert: boolean;
}

export const LENGTH: XtMatch<LengthMatch> = {
  name: "length",
  family: "both",
  options: [{ name: "length", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "length", range: [0, 0xffff], invert: false }),
  parse: (opt) => ({ range: numberRangeOption("length", opt, 0xffff), invert: opt.invert }),
  pure: true,
  reads: () => "content",
  save: ({ range, invert }) => `${not(invert)} --length ${rangeText(range)}`,
  print: ({ range, invert }) => ` length ${invert ? "!" : ""}${rangeText(range)}`,
  run:
    ({ range: [low, high], invert }) =>
    ({ view, data }) => {
      const length = ipTotLen(view, data);
      return matchIf((length >= low && length <= high) !== invert);
    },
};
