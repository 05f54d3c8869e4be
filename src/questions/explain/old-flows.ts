/** A NAT rule sees only the first datagram of a flow, so a sender that keeps its port does not meet a corrected forward. */

import { flowRemoval } from "../../inspect/causes/conntrack.ts";
import { isIn } from "../../inspect/failure/object.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import type { Lab } from "../../lab/lab.ts";
import { isSourceNat } from "../../lab/rules/view.ts";
import { ruleOf } from "../../repair/gate/rule-change.ts";
import { type Move, stepsOf } from "../../repair/trial/goal.ts";

/** Adds the deletion of the old entries to a move that changes a destination NAT for the failed UDP request of `trails`. */
export function withFlowRemoval(lab: Lab, trails: readonly Trail[], move: Move): Move {
  const { fault, remedy } = move;
  const trail = trails.find(({ connection, isCarrier }) => connection.protocol === "udp" && !isCarrier);
  const rule = trail && fault.object.kind === "rule" ? ruleOf(lab, fault.object) : undefined;
  if (rule?.stage !== "nat" || isSourceNat(rule) || remedy.steps.some(({ kind }) => kind === "entry"))
    return move;
  const hop = trail!.request.hops.find((one) => isIn(one, rule.ns));
  if (hop === undefined) return move;
  const steps = [...remedy.steps, ...flowRemoval(rule.ns, hop.before.dport!, hop.after.dst)];
  return { ...move, remedy: { ...remedy, steps } };
}

/** An edit of the user's files stands for the other steps of a fix, but not for those deletions. */
export const flowWarnings = (moves: readonly Move[]): string[] =>
  stepsOf(moves)
    .filter(({ kind, object }) => kind === "entry" && object === "conntrack")
    .map(
      ({ machine, line }) =>
        `a sender that keeps its port stays on its old conntrack entry; on a running ${machine}, also run \`${line.replace(" || true", "")}\``,
    );
