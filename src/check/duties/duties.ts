/**
 * Derives the verdict of `check` from the evidence for each duty. A duty works only if a check says that
 * it has examined all of it, so one that no check mentions cannot pass.
 */

import type { Fault } from "../../inspect/failure/failure.ts";
import type { LinkFault } from "../../inspect/failure/mismatch.ts";
import type { Doubt, Verdict } from "../../lab/verdict.ts";
import { distinct } from "../../util/group-by.ts";
import { DUTIES, type Duty, type DutyResult, type DutyState } from "./duty-list.ts";
import type { CheckResult, Finding } from "./finding.ts";

/** `part` also stands for losses that were omitted, because another fault explains them. `unused` means that the cluster has no such traffic. */
export type Scope = "whole" | "part" | "unused";

/** What one check has found out about a duty. */
export interface Evidence {
  readonly duty: Duty;
  readonly scope: Scope;
  readonly findings?: readonly Finding[];
  readonly doubts?: readonly Doubt[];
  readonly warnings?: readonly string[];
  /** The broken paths, including those whose findings were omitted. */
  readonly links?: readonly LinkFault[];
}

/** How much of each duty is known to work. A finding or a doubt leaves only a `part`. */
export type Cleared = Readonly<Partial<Record<Duty, Scope>>>;

export interface Combined extends Required<Pick<Evidence, "findings" | "doubts" | "warnings">> {
  readonly cleared: Cleared;
}

const ALL = Object.keys(DUTIES) as Duty[];

export const scopeIf = (isWhole: boolean): Scope => (isWhole ? "whole" : "part");

/** Returns what several checks of one cluster have cleared together. */
export function merged(all: readonly Cleared[]): Cleared {
  const scopeOf = (duty: Duty): Scope | undefined =>
    (["part", "whole", "unused"] as const).find((scope) => all.some((one) => one[duty] === scope));
  return Object.fromEntries(ALL.map((duty) => [duty, scopeOf(duty)]));
}

/** Joins the evidence of several checks. Each finding gets the duty of its check. */
export function combine(all: readonly Evidence[]): Combined {
  const cleared = all.map(({ duty, scope, findings = [], doubts = [] }) => ({
    [duty]: findings.length + doubts.length === 0 ? scope : "part",
  }));
  return {
    findings: all.flatMap(({ duty, findings = [] }) => findings.map((one) => ({ duty, ...one }))),
    doubts: distinct(all.flatMap(({ doubts = [] }) => doubts)),
    warnings: distinct(all.flatMap(({ warnings = [] }) => warnings)),
    cleared: merged(cleared),
  };
}

/** Returns the result for a cluster with what further checks have found. */
export const withEvidence = (result: CheckResult, further: Combined): CheckResult => ({
  ...result,
  findings: [...result.findings, ...further.findings],
  doubts: [...result.doubts, ...further.doubts],
  warnings: [...(result.warnings ?? []), ...further.warnings],
  cleared: merged([result.cleared ?? {}, further.cleared]),
});

/** Marks the duties of the findings as failing. */
export const withFailures = (duties: readonly DutyResult[], findings: readonly Finding[]): DutyResult[] =>
  ALL.flatMap((id): DutyResult | [] =>
    findings.some(({ duty }) => duty === id)
      ? { id, what: DUTIES[id], state: "fails" }
      : (duties.find((one) => one.id === id) ?? []),
  );

/** Returns the duties of a lab's clusters. One works if each cluster has cleared it, and is omitted if none uses it. */
export function dutiesOf(clusters: readonly Cleared[], findings: readonly Finding[]): DutyResult[] {
  const used = ALL.filter((id) => clusters.some((cleared) => cleared[id] !== "unused"));
  const stateOf = (id: Duty): DutyState =>
    clusters.every((cleared) => (cleared[id] ?? "part") !== "part") ? "works" : "not-examined";
  return withFailures(
    used.map((id) => ({ id, what: DUTIES[id], state: stateOf(id) })),
    findings,
  );
}

export function verdictOf(duties: readonly DutyResult[]): Verdict {
  const states = duties.map(({ state }) => state);
  return states.includes("fails") ? "false" : states.includes("not-examined") ? "undecided" : "true";
}

/** The duties that need probes from every node. */
export const PROBED: readonly Duty[] = [
  "control",
  "api",
  "overlay",
  "full-size",
  "services",
  "published-ports",
];

/** Returns the evidence of a fault on one machine; none without a cause. */
export const faultOn = (duty: Duty, machine: string, problem: string, cause: Fault | null): Evidence[] =>
  cause === null ? [] : [{ duty, scope: "part", findings: [{ ends: [machine], problem, cause }] }];

/** Returns the evidence that duties were examined only in part. Without a doubt, another finding is the reason. */
export const leftOpen = (duties: readonly Duty[], ...doubts: Doubt[]): Evidence[] =>
  duties.map((duty) => ({ duty, scope: "part", doubts }));

export const warningOn = (duty: Duty, ...warnings: string[]): Evidence => ({
  duty,
  scope: "unused",
  warnings,
});
