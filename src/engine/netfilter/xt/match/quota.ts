/** The quota match (libxt_quota.c, net/netfilter/xt_quota.c) matches until a number of bytes has passed. */
import { U64_MAX, u64Text } from "../../../libxtables/names.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { type MatchFn, matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface QuotaMatch {
  readonly name: "quota";
  readonly bytes: number;
  readonly invert: boolean;
}

export const QUOTA: XtMatch<QuotaMatch> = {
  name: "quota",
  family: "both",
  options: [{ name: "quota", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "quota", bytes: 0, invert: false }),
  parse: (opt) => ({ bytes: numberOption("quota", opt, 0, U64_MAX), invert: opt.invert }),
  reads: () => "history",
  whenQuiet: ({ bytes, invert }) => bytes > 0 !== invert,
  save: ({ bytes, invert }) => `${not(invert)} --quota ${u64Text(bytes)}`,
  print: ({ bytes }) => ` quota: ${u64Text(bytes)} bytes`,
  run: ({ bytes, invert }) => {
    let left = bytes;
    const test: MatchFn = ({ data, tail }) => {
      const within = left >= tail - data;
      left = within ? left - (tail - data) : 0;
      return matchIf(within !== invert);
    };
    test.allowance = () => ({ unit: "bytes", size: bytes, used: bytes - left });
    return test;
  },
};
