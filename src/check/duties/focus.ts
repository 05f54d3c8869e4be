/** Limits the probes of a check to those that a change can affect: n probes instead of n². */

import { isKind, type Step } from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";

/** The names of the nodes that a probe must start or end at; null for all. Endpoints and overlay tables are always compared. */
export type Focus = ReadonlySet<string> | null;

/** In a larger cluster, each fresh run and each copy of the kernels takes seconds, so the questions take shortcuts. */
const MAX_SMALL_NODES = 8;

export const isLarge = (lab: Lab): boolean => lab.orchestrators.nodes().length > MAX_SMALL_NODES;

export const involves = (focus: Focus, ...machines: string[]): boolean =>
  focus === null || machines.some((name) => focus.has(name));

/** Returns each item with each of the others, in both orders. */
export const orderedPairs = <T>(all: readonly T[]): (readonly [from: T, to: T])[] =>
  all.flatMap((from) => all.filter((to) => to !== from).map((to) => [from, to] as const));

/**
 * Returns the focus for some machines. Any pair of nodes may depend on a machine that is no node, so each segment then
 * supplies a node for all others to call.
 */
export function focusOn(lab: Lab, machines: readonly string[]): Focus {
  const nodes = new Set(lab.orchestrators.nodes().map(({ name }) => name));
  const focus = new Set(machines.filter((name) => nodes.has(name)));
  if (focus.size > 0 && machines.every((name) => nodes.has(name))) return focus;
  for (const { ports } of lab.segments.values()) {
    const members = ports.map(({ dev }) => dev.ns.kernel.name).filter((name) => nodes.has(name));
    if (members.length > 0 && !involves(focus, ...members)) focus.add(members[0]);
  }
  return focus.size === 0 ? null : focus;
}

/** Returns the focus after steps that repair the `faulty` machines. A daemon or an orchestrator passes its changes on to all nodes. */
export function focusAfter(lab: Lab, steps: readonly Step[], faulty: readonly string[]): Focus {
  if (steps.some((one) => isKind(one, "daemon", "workload", "file", "hardware"))) return null;
  const changed = steps.flatMap(({ kind, machine }) => (kind === "wait" ? [] : machine));
  return focusOn(lab, [...changed, ...faulty]);
}
