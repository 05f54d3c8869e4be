/** A difference between what a cluster should have or do, and what was observed. */

import { type Fault, joinedCause } from "./failure.ts";
import { objectId } from "./object.ts";

export interface Mismatch {
  /** The machine on which it was observed, or the two ends of a path. */
  readonly ends: readonly [from: string, to?: string];
  /** The place in words, if `ends` do not tell it, such as a subnet. */
  readonly label?: string;
  /** What was observed there, with the rule, route or entry involved. */
  readonly problem: string;
  /** The root cause. Several findings can have the same one. */
  readonly cause: Fault;
  /** The fix in words, for a cause that has no remedy. */
  readonly advice?: string;
  /** The pair of nodes that it concerns. */
  readonly link?: LinkFault;
  /** A node's tables are out of date, which follows from any blocked control traffic. */
  readonly isStaleState?: true;
}

/** Traffic from one node to another that is lost, or arrives only in fragments. */
export interface LinkFault {
  readonly from: string;
  readonly to: string;
  /** `unchecked` if it is lost only in the network that the import has invented around dumps. */
  readonly state: "fails" | "fragments" | "unchecked";
  /** The overlay networks that it concerns, if those of the published ports are not among them. Absent for all traffic. */
  readonly networks?: readonly string[];
}

/** Returns a finding on the machine of its cause. */
export function localFinding(problem: string, cause: Fault): Mismatch {
  return { ends: [cause.machine], problem, cause };
}

/** Returns a finding about the traffic from one node to another, which is lost. */
export function pathFinding(from: string, to: string, problem: string, cause: Fault): Mismatch {
  return { ends: [from, to], problem, cause, link: { from, to, state: "fails" } };
}

export const endsKey = ({ ends }: Pick<Mismatch, "ends">): string => ends.join(" -> ");

export const evidenceText = (found: Mismatch): string => `${found.label ?? endsKey(found)}: ${found.problem}`;

export const causeKey = ({ cause }: Pick<Mismatch, "cause">): string => objectId(cause.object);

/** Gives the findings about one object one cause. */
export function withJoinedCauses<T extends Mismatch>(findings: readonly T[]): T[] {
  const causes = new Map(
    [...Map.groupBy(findings, causeKey)].map(([key, group]) => [
      key,
      joinedCause(group.map(({ cause }) => cause)),
    ]),
  );
  return findings.map((one) => ({ ...one, cause: causes.get(causeKey(one))! }));
}
