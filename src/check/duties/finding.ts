/** The problems that `meshwire check` reports. */

import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { causeKey, type LinkFault, type Mismatch, withJoinedCauses } from "../../inspect/failure/mismatch.ts";
import { type FaultObject, isSameObject, objectAt } from "../../inspect/failure/object.ts";
import type { Doubt } from "../../lab/verdict.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Cleared } from "./duties.ts";
import type { Duty } from "./duty-list.ts";

export interface Finding extends Mismatch, Pick<LinkFault, "networks"> {
  /** What the cluster fails to do. `combine` sets it. */
  readonly duty?: Duty;
  /** It keeps nodes from learning the cluster's state. */
  readonly blocksControl?: boolean;
}

export const byCause = (findings: readonly Finding[]): Finding[][] =>
  groupBy(withJoinedCauses(findings), causeKey);

export interface CheckResult {
  /** Names of the checked nodes. */
  readonly nodes: readonly string[];
  readonly findings: readonly Finding[];
  /** Checks that were skipped, with the reason. If there are any, the absence of findings proves nothing. */
  readonly doubts: readonly Doubt[];
  /** The duties that work. Without it, none has been examined. */
  readonly cleared?: Cleared;
  /** Requests that fail, or are not checked, for a reason that may be intended. */
  readonly warnings?: readonly string[];
  /** The faults between pairs of nodes. Default: those of the findings. */
  readonly links?: readonly LinkFault[];
  /** The names of the nodes whose paths to the others were not probed. */
  readonly unprobed?: readonly string[];
}

/** Returns the finding for a running machine that is a member of a cluster, but takes no part in it. */
export const absence = (cause: Fault, advice?: string): Finding => ({
  ends: [cause.machine],
  problem: "it takes no part in the cluster",
  cause,
  blocksControl: true,
  ...(advice !== undefined && { advice }),
});

/** The same for a member whose daemon has stopped, or cannot start. */
export const stoppedDaemon = (machine: string, message: string, advice: string): Finding =>
  absence(fault("no-listener", objectAt(machine, "node"), message), advice);

/** The object of a control plane without a leader, as one of its members sees it. */
export const quorumAt = (machine: string): FaultObject => objectAt(machine, "node", "quorum");

export const isOfQuorum = ({ cause: { object } }: Finding): boolean =>
  isSameObject(object, quorumAt(object.machine));

/** Some of the lists that a check fills. */
export type CheckLists<Key extends keyof CheckResult> = Required<Pick<CheckResult, Key>>;
