/**
 * The mark and connmark matches (libxt_mark.c, libxt_connmark.c; xt_mark.c and xt_connmark.c in
 * net/netfilter).
 */

import type { Skb } from "../../../core/skb.ts";
import { hex, markOption } from "../../../libxtables/values.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { MATCH_NO, type MatchFn, matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface MarkMatch<N extends "mark" | "connmark"> {
  readonly name: N;
  readonly mark: number;
  readonly mask: number;
  readonly invert: boolean;
}

/** Formats a mark as `0x5` or `0x5/0xff`. */
export function markText({ mark, mask }: { mark: number; mask: number }): string {
  return mask === -1 ? hex(mark) : `${hex(mark)}/${hex(mask)}`;
}

function markMatch<N extends "mark" | "connmark">(
  name: N,
  run: (spec: MarkMatch<N>) => MatchFn,
): XtMatch<MarkMatch<N>> {
  return {
    name,
    family: "both",
    options: [{ name: "mark", arg: true, invert: true, mandatory: true }],
    init: () => ({ name, mark: 0, mask: -1, invert: false }),
    parse: (opt) => {
      const [mark, mask] = markOption(name, opt);
      return { mark, mask, invert: opt.invert };
    },
    pure: true,
    cacheable: true,
    sharedReads: pathOnly,
    reads: () => "path",
    save: (spec) => `${not(spec.invert)} --mark ${markText(spec)}`,
    print: (spec) =>
      name === "mark"
        ? ` mark match ${spec.invert ? "! " : ""}${markText(spec)}`
        : ` connmark match ${spec.invert ? "!" : ""} ${markText(spec)}`,
    run,
  };
}

export const MARK_MATCH = markMatch(
  "mark",
  ({ mark, mask, invert }) =>
    (skb: Skb) =>
      matchIf(((skb.mark & mask) === mark) !== invert),
);

export const CONNMARK_MATCH: XtMatch<MarkMatch<"connmark">> = {
  ...markMatch("connmark", ({ mark, mask, invert }) => (skb: Skb) => {
    const ct = ctOf(skb);
    return ct === null ? MATCH_NO : matchIf(((ct.mark & mask) === mark) !== invert);
  }),
  holds: () => HOLDS_CONNTRACK,
};
