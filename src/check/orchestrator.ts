/** What the checks need from an orchestrator. `registry.ts` lists the implementations. */

import type { IpFamily } from "../engine/wire/ip-address.ts";
import type { Reference } from "../inspect/causes/lost-rules.ts";
import type { Lab } from "../lab/lab.ts";
import type { ClusterNode } from "../lab/orchestrator.ts";
import type { Doubt } from "../util/doubt.ts";
import type { Applications } from "./calls/applications.ts";
import type { Invariants } from "./calls/calls.ts";
import type { Deployment, OverlayEnds, PastCommand } from "./deployment/deployment.ts";
import type { Finding } from "./duties/finding.ts";
import type { Focus } from "./duties/focus.ts";

/** The state of all members of a lab's clusters. Probes reach only those that run. */
export interface Members {
  /** Those that the lab has powered off. */
  readonly poweredOff: readonly string[];
  /** The control plane still counts on one of them. */
  readonly isNoticing: boolean;
  /** One finding for each running machine whose daemon takes no part. */
  readonly absent: readonly Finding[];
  /** The faults of the control plane. */
  readonly findings: readonly Finding[];
  /** Some of those may end by themselves. */
  readonly isLagging: boolean;
  readonly doubts: readonly Doubt[];
  readonly warnings?: readonly string[];
}

export interface OrchestratorChecks {
  /** Reads the daemons' own state. No virtual time passes. */
  members?(lab: Lab, nodes: readonly ClusterNode[]): Members;
  /** Checks the invariants of its nodes, and lists their traffic. `family` limits that of workloads. Virtual time passes. */
  check(lab: Lab, nodes: readonly ClusterNode[], family?: IpFamily, focus?: Focus): Invariants;
  /** Returns null if the lab has built no cluster. Dumps do not show the settings of containers. */
  applications?(lab: Lab): Applications | null;
  /** Returns the cluster for which `meshwire check` makes a plan, or null if the lab has built none. */
  deployment?(lab: Lab, history: readonly PastCommand[]): Deployment | null;
  /** Tells the last step of a plan where to send its pings. */
  overlayEnds?(lab: Lab): OverlayEnds;
  /** Returns the rules that it would write on a host that is in no cluster, but may run its containers. */
  hostRules?(lab: Lab, machine: string): Reference[];
  /** Called at the start of a load. Returns a watch if its reactions rest on an assumption. */
  watchLoad?(lab: Lab): LoadWatch | null;
}

/** The real orchestrator might react to a fault after `afterNs`, in a way that the lab cannot tell. */
export interface UnknownReaction {
  readonly afterNs: number;
  readonly doubt: Doubt;
}

export interface LoadWatch {
  stop(): void;
  /** Called after `stop`. Virtual time can pass. */
  unknownReaction(longestOutageNs: number): UnknownReaction | null;
}
