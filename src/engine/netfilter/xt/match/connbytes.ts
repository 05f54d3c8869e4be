/**
 * The connbytes match (libxt_connbytes.c, net/netfilter/xt_connbytes.c) tests a connection's packet and byte
 * counts.
 */

import { U64_MAX, u64Text } from "../../../libxtables/names.ts";
import { type ParsedOption, parameterProblem } from "../../../libxtables/options.ts";
import { numberRangeOption } from "../../../libxtables/values.ts";
import { conntrackOf, ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { MATCH_NO, matchIf, type XtMatch } from "../extension.ts";

type Direction = "original" | "reply" | "both";
type Mode = "packets" | "bytes" | "avgpkt";

export interface ConnbytesMatch {
  readonly name: "connbytes";
  /** An inverted range is stored with `from` greater than `to`. */
  readonly from: number;
  readonly to: number;
  readonly direction: Direction;
  readonly mode: Mode;
}

function range(opt: ParsedOption): { from: number; to: number } {
  const [from, high] = numberRangeOption("connbytes", opt, U64_MAX);
  const to = opt.value.includes(":") ? high : U64_MAX;
  if (to < from) parameterProblem(`${u64Text(from)} should be less than ${u64Text(to)}`);
  return opt.invert ? { from: to, to: from } : { from, to };
}

/**
 * Returns the value to compare. `acct` holds packets and bytes of the original direction, then of the reply.
 */
function amount({ direction, mode }: ConnbytesMatch, acct: Float64Array): number {
  const useOriginal = direction === "reply" ? 0 : 1;
  const useReply = direction === "original" ? 0 : 1;
  const packets = useOriginal * acct[0] + useReply * acct[2];
  if (mode === "packets") return packets;
  const bytes = useOriginal * acct[1] + useReply * acct[3];
  return mode === "bytes" ? bytes : packets === 0 ? 0 : Math.floor(bytes / packets);
}

function rangeText({ from, to }: ConnbytesMatch, prefix: string): string {
  const [low, high] = from > to ? [to, from] : [from, to];
  const end = high > 0 && high < U64_MAX ? `:${u64Text(high)}` : "";
  return `${from > to ? " !" : ""} ${prefix}connbytes ${u64Text(low)}${end}`;
}

export const CONNBYTES: XtMatch<ConnbytesMatch> = {
  name: "connbytes",
  family: "both",
  options: [
    { name: "connbytes", arg: true, invert: true, mandatory: true },
    { name: "connbytes-dir", arg: true, mandatory: true },
    { name: "connbytes-mode", arg: true, mandatory: true },
  ],
  init: () => ({ name: "connbytes", from: 0, to: 0, direction: "original", mode: "packets" }),
  parse: (opt) => {
    const { name, value } = opt;
    if (name === "connbytes") return range(opt);
    if (name === "connbytes-dir" && (value === "original" || value === "reply" || value === "both"))
      return { direction: value };
    if (name === "connbytes-mode" && (value === "packets" || value === "bytes" || value === "avgpkt"))
      return { mode: value };
    return parameterProblem(`Unknown --${name} \`${value}'`);
  },
  reads: () => "content",
  save: (spec) => `${rangeText(spec, "--")} --connbytes-mode ${spec.mode} --connbytes-dir ${spec.direction}`,
  print: (spec) => `${rangeText(spec, "")} connbytes mode ${spec.mode} connbytes direction ${spec.direction}`,
  holds: () => HOLDS_CONNTRACK,
  start: (_, ns) => {
    // Like the kernel, the match turns on nf_conntrack_acct.
    conntrackOf(ns).acct = 1;
  },
  run: (spec) => {
    const { from, to } = spec;
    return (skb) => {
      const acct = ctOf(skb)?.acct ?? null;
      if (acct === null) return MATCH_NO;
      const value = amount(spec, acct);
      return matchIf(to >= from ? value >= from && value <= to : value < to || value > from);
    };
  },
};
