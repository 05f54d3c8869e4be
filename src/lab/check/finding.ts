/** The problems that `meshwire check` reports. */

import type { Fault } from "../diagnosis/failure.ts";
import type { Doubt } from "../verdict.ts";

export interface Finding {
  /** A machine, a subnet, or a path such as `n1 -> n2`. */
  readonly where: string;
  /** What was observed there, with the rule, route or entry involved. */
  readonly problem: string;
  /** The root cause. Several findings can have the same one. */
  readonly cause: Fault;
  /** The fix in words, for a cause that has no remedy. */
  readonly advice?: string;
}

export interface CheckResult {
  /** Names of the checked nodes. */
  readonly nodes: readonly string[];
  readonly findings: readonly Finding[];
  /** Checks that were skipped, with the reason. If there are any, the absence of findings proves nothing. */
  readonly doubts: readonly Doubt[];
  /** Requests that fail, or are not checked, for a reason that may be intended. */
  readonly warnings?: readonly string[];
}

export const RECOLLECT = "collect the dump again as root, with all tools installed";
export const MODEL_NAT = "import the dumps into a lab file that has the NAT gateway";

export const skipped = (what: string, remedy: string): Doubt => ({ kind: "skipped", what, remedy });
