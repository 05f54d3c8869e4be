/**
 * The list of what a cluster must do, from which the verdict of `check` follows. A duty works only if a check says that
 * it has examined all of it, so one that no check mentions cannot pass.
 */

import type { Doubt, Verdict } from "../verdict.ts";
import type { Finding } from "./finding.ts";

export const DUTIES = {
  control: "nodes reach the control plane, and each other's control ports",
  api: "pods reach the API server",
  overlay: "each node's overlay traffic reaches the other nodes",
  "full-size": "full-size packets cross each overlay network",
  encryption: "each encrypted network works between the nodes that may use it",
  rate: "no firewall throttles the tunnels between the nodes",
  tables: "each node's tables and rules match the cluster's state",
  services: "containers reach the services, and their DNS server",
  "published-ports": "published ports work on each node",
  egress: "containers reach hosts outside the cluster",
  subnets: "the cluster's subnets overlap no other network, and have free addresses",
  workloads: "each task or pod runs, and listens on its ports",
  kernel: "each kernel has its modules, right neighbour entries, and room in its tables",
  settings: "the lab models each setting that this traffic meets",
} as const;

export type Duty = keyof typeof DUTIES;

export type DutyState = "works" | "fails" | "not-examined";

export interface DutyResult {
  readonly id: Duty;
  /** A clause that is true if it works. */
  readonly what: string;
  readonly state: DutyState;
}

/** `part` also stands for losses that were omitted, because another fault explains them. `unused` means that the cluster has no such traffic. */
export type Scope = "whole" | "part" | "unused";

/** What one check has found out about a duty. */
export interface Evidence {
  readonly duty: Duty;
  readonly scope: Scope;
  readonly findings?: readonly Finding[];
  readonly doubts?: readonly Doubt[];
  readonly warnings?: readonly string[];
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
    doubts: all.flatMap(({ doubts = [] }) => doubts),
    warnings: all.flatMap(({ warnings = [] }) => warnings),
    cleared: merged(cleared),
  };
}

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
