/** Finds the rule whose limit on a rate or on connections has turned a packet away. */

import type { Journey } from "../../engine/trace/journey.ts";
import { discards, letsPass } from "../../lab/rules/action.ts";
import { conditionsOn, RATES } from "../../lab/rules/conditions.ts";
import type { RuleView } from "../../lab/rules/view.ts";
import { visitedRules } from "../../lab/rules/visits.ts";
import { isIn } from "./object.ts";

/** A `recent` match that only looks an address up is a list of clients, and has their role first. */
const limitsOf = (rule: RuleView) =>
  conditionsOn(rule, ...RATES, "connlimit", "recent").filter(({ roles }) => !/^(src|dst)$/.test(roles[0]));

/** Reports whether a rule admits or refuses packets by their rate, or by the number of connections. */
export const isLimit = (rule: RuleView): boolean =>
  (letsPass(rule.action) || discards(rule.action)) && limitsOf(rule).length > 0;

/** Returns an ACCEPT that has met a dropped packet in all conditions but its limit. A visit does not read limits. */
export function exhaustedAccept(lost: Journey | null): RuleView | undefined {
  if (lost?.fate.reason !== "NETFILTER_DROP") return undefined;
  return visitedRules(lost).find(
    ([rule, { ns, failed, unread }]) =>
      rule.action === "ACCEPT" &&
      isIn(lost.fate, ns) &&
      failed.length === 0 &&
      unread.length > 0 &&
      unread.every((part) => limitsOf(rule).some((limit) => limit.part === part)),
  )?.[0];
}
