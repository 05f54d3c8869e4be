/** Tells a rule that singles out hosts or ports from one that stops traffic in general. */

import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { onlyValue, tests } from "../../lab/rules/conditions.ts";
import { isBeside, type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { chainsOf } from "./missing-rules.ts";

/** Reports whether a rule comes before another in the same chain. */
export const precedes = (one: RuleView, other: RuleView): boolean =>
  isBeside(one, other) && one.chain === other.chain && one.number < other.number;

const singlesOut = (rule: RuleView): boolean =>
  tests(rule, "sport", "dport") ||
  rule.conditions.some(({ set }) => set !== undefined) ||
  onlyValue(rule, "src") !== undefined ||
  onlyValue(rule, "dst") !== undefined;

/** Reports whether a rule, or each jump that leads to it, `selects` some traffic: by default, ports or single addresses. */
export function isAimed(
  rule: RuleView,
  family: IpFamily,
  selects: (one: RuleView) => boolean = singlesOut,
): boolean {
  const all = rulesOf(rule.ns, rule.stage, family).filter((other) => isBeside(other, rule));
  const known = new Map<string, boolean>();
  const isChainAimed = (chain: string): boolean =>
    known.getOrInsertComputed(chain, () => {
      const jumps = all.filter((other) => chainsOf(other)[1] === chain);
      return jumps.length > 0 && jumps.every((one) => selects(one) || isChainAimed(one.chain));
    });
  return selects(rule) || isChainAimed(rule.chain);
}
