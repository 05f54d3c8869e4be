/** Compares a lab after an outage with the same lab without one, by the checks that exist. The states are plain data. */

import type { Finding } from "../../check/duties/finding.ts";
import type { Focus } from "../../check/duties/focus.ts";
import { type ColdJudge, checkLab } from "../../check/verdict/check-lab.ts";
import type { Cause } from "../../inspect/types.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Doubt } from "../../lab/verdict.ts";
import { distinct } from "../../util/group-by.ts";
import { settle } from "./settle.ts";

/** Something that is wrong at the end. */
export type Remainder = Pick<Cause, "message"> & Partial<Pick<Cause, "code" | "machine">>;

export interface ClusterEnd {
  /** The root causes come first. */
  readonly faults: readonly Remainder[];
  readonly doubts: readonly Doubt[];
}

const rankOf = ({ cause, isStaleState }: Finding): number =>
  cause.code === "unknown" ? 2 : Number(isStaleState === true);

/** Checks the lab's clusters. Only the findings that `counts` accepts are faults. Virtual time passes. */
export function clusterEndOf(
  lab: Lab,
  focus: Focus,
  judgeCold?: ColdJudge,
  counts: (one: Finding) => boolean = () => true,
): ClusterEnd {
  settle(lab);
  const { findings, doubts } = checkLab(lab, undefined, focus, judgeCold);
  const counted = findings.filter(counts).sort((a, b) => rankOf(a) - rankOf(b));
  const ordered = distinct(counted.map(({ cause }) => cause));
  return { faults: ordered.map(({ code, machine, message }) => ({ code, machine, message })), doubts };
}

/** Tasks and addresses may have moved, so a fault with a known code and machine is not new. */
export const newFaults = (faults: readonly Remainder[], known: readonly Remainder[]): Remainder[] =>
  faults.filter(({ code, machine }) => !known.some((one) => one.code === code && one.machine === machine));
