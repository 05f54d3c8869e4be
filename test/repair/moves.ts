/** Moves for the tables of repairs. */

import type { Change } from "../../src/check/deployment/deployment.ts";
import { type Fault, fault } from "../../src/inspect/failure/failure.ts";
import { objectAt } from "../../src/inspect/failure/object.ts";
import type { PlanStep, Remedy } from "../../src/inspect/fix/remedy.ts";
import type { Move } from "../../src/repair/trial/goal.ts";

export const faultNamed = (name: string, ...remedies: Remedy[]): Fault =>
  fault("firewall", objectAt("app", "rule", name), name, remedies);

/** Returns a detector's move with these steps. */
export const moveOf = (
  steps: readonly PlanStep[],
  keys: Partial<Move> = {},
  more: Partial<Remedy> = {},
): Move => ({ fault: faultNamed("fault"), remedy: { steps, ...more }, basis: "detector", ...keys });

/** Returns a move that is one item of a plan. */
export const itemOf = (steps: readonly PlanStep[], keys: Partial<Change> = {}): Move =>
  moveOf(steps, { basis: "design", changes: [{ title: "Do it", steps, ...keys }] });
