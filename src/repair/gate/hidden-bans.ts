/**
 * Finds the ban of another client that a move lifts. The drop of the asking client can hide it. So the reference is the lab without
 * that drop: no move may serve a source that is still dropped there.
 */

import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { openedFates } from "../../inspect/reach/opened-fates.ts";
import {
  fateOfSource,
  type SourceFate,
  type SourceRequest,
  sourcesWith,
} from "../../inspect/reach/source-fates.ts";
import type { ReachRule } from "../../inspect/reach/types.ts";
import type { Lab } from "../../lab/lab.ts";
import { interfacesWith, namespaceAt } from "../../lab/network/underlay.ts";
import { mayMatch, tests } from "../../lab/rules/conditions.ts";
import {
  addressTexts,
  intersect,
  overlaps,
  prefixRange,
  setOf,
  single,
  sizeOf,
  subtract,
  union,
} from "../../lab/rules/ranges.ts";
import { everyRule } from "../../lab/rules/view.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Refusal } from "../trial/goal.ts";
import { type RuleChange, ruleChangeAt } from "./rule-change.ts";

/** An author who wrote a rule for these clients in front of a drop has made it an exception, whatever else was mistyped. */
const keepsOrder = ({ kind, gone, added }: RuleChange, src: IpAddr): boolean =>
  kind === "rewrite" &&
  added.every(
    (rule) =>
      rule.action !== "chain" &&
      gone.some((old) => old.number === rule.number && (mayMatch(old, { src }) || !tests(rule, "src"))),
  );

/** A reply is also lost if a firewall drops the neighbour discovery for it, and that is no ban. */
const selectsReceiver = (lab: Lab, { at, chain, rule }: ReachRule): boolean =>
  everyRule(namespaceAt(lab, at)!).some(
    (one) => one.chain === chain && one.number === rule && tests(one, "dst"),
  );

/** Names the first banned sources that the move frees. `now` has the fates after it. */
export function uncoveredBan(
  before: Lab,
  after: Lab,
  request: SourceRequest,
  now: readonly SourceFate[],
): Refusal | undefined {
  const cured = fateOfSource(now, request.source);
  const isServed = ({ end, at, drop }: SourceFate): boolean =>
    end === "arrives" && at === cured?.at && drop === undefined;
  const others = subtract(sourcesWith(now, isServed), single(request.source));
  if (others.length === 0) return undefined;
  const opened = openedFates(before, request);
  const own = fateOfSource(opened, request.source);
  if (own === undefined || !isServed(own)) return undefined;
  const [nic] = interfacesWith(before, request.source);
  const subnet = nic === undefined ? [] : prefixRange(request.source, nic.prefixLen);
  const drops = opened.filter(
    ({ sources, end, drop }) =>
      drop !== undefined &&
      overlaps(sources, others) &&
      (end === "filtered" || selectsReceiver(before, drop)),
  );
  const freed = groupBy(drops, ({ end, at }) => `${end} ${at}`).map((group) => {
    const [{ end, at }, sources] = [group[0], sourcesWith(group, () => true)];
    // Other subnets may lie elsewhere, and then neither a new translation nor this path of the replies would serve them.
    const near = intersect(sources, subnet);
    // The replies to absent hosts can all take another path than those to the client.
    if (end !== "filtered") return 2 * sizeOf(near) > sizeOf(subnet) ? [] : near;
    const change = ruleChangeAt(before, after, at);
    if (change === undefined || change.kind === "none") return near;
    return keepsOrder(change, request.source) ? [] : sources;
  });
  // No client has the first or last address of the subnet.
  const [lifted] = addressTexts(subtract(intersect(union(freed), others), setOf(subnet)));
  return lifted === undefined ? undefined : { harm: `it also lifts the ban of ${lifted}`, excess: "bans" };
}
