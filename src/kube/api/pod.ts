/** A pod: its manifest, and the status that the scheduler and its node report. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Program } from "../../host/process.ts";
import { labName } from "./kinds.ts";
import type { ContainerSpec, Objects, PodSpec } from "./schema.ts";

export interface ContainerStatus {
  /** `Running`, or why it is not, such as `CrashLoopBackOff`. */
  readonly state: string;
  /** The time since which it has run and passed its probes, or null. */
  readonly readySinceNs: number | null;
  /** A clause such as `its readinessProbe fails on port 81: connection refused`. */
  readonly probeFailure?: string | undefined;
  /** True until the probes of its first run have a result. */
  readonly isStarting?: boolean;
}

/** Returns how long a container's preStop hook sleeps, and whether it does nothing else. */
export function preStopOf({ lifecycle }: ContainerSpec): { seconds: number; isExact: boolean } {
  const hook = lifecycle?.preStop;
  if (hook === undefined || hook.sleep !== undefined)
    return { seconds: hook?.sleep?.seconds ?? 0, isExact: true };
  const script = (hook.exec?.command ?? [])
    .join(" ")
    .replace(/^\S*sh -e?c /, "")
    .trim();
  const sleeps = script
    .split(/;|&&|\n/)
    .map((step) => /^(?:\S*\/)?sleep (\d+(?:\.\d+)?)([sm]?)$/.exec(step.trim()));
  return {
    seconds: sleeps.reduce((sum, found) => sum + Number(found?.[1] ?? 0) * (found?.[2] === "m" ? 60 : 1), 0),
    isExact: !sleeps.includes(null),
  };
}

/** Returns the containers that run as long as the pod: its sidecars and its main containers. */
export const containersOf = ({ containers, initContainers = [] }: PodSpec): ContainerSpec[] => [
  ...initContainers.filter(({ restartPolicy }) => restartPolicy === "Always"),
  ...containers,
];

export type HostPort = NonNullable<ContainerSpec["ports"]>[number] & { readonly hostPort: number };

/** Returns the ports of the node that a pod occupies. */
export const hostPortsOf = (spec: PodSpec): HostPort[] =>
  containersOf(spec)
    .flatMap(({ ports = [] }) => ports)
    .map((port) => ({ ...port, hostPort: spec.hostNetwork ? port.containerPort : (port.hostPort ?? 0) }))
    .filter(({ hostPort }) => hostPort !== 0);

export class Pod {
  object: Objects["Pod"];
  readonly name: string;
  readonly namespace: string;
  /** The workload that created it, such as `Deployment/web`, or "". */
  owner: string;
  /** Null until it is scheduled. */
  nodeName: string | null = null;
  /** An int32, or null until its network is set up. */
  address: number | null = null;
  /** Null while it has no sandbox. */
  ns: NetNs | null = null;
  containers: readonly ContainerStatus[] = [];
  /** The time at which its containers are killed. Null unless it is being deleted. */
  deadlineNs: number | null = null;
  /** The grace period of its deletion, which kubelet counts from the time when it learns of it. */
  graceNs: number | null = null;
  /** True once its node counts as unreachable. */
  isLost = false;
  /** True while a pod that replaces another waits for its containers. */
  isCreating = false;
  /** True once a rollout has deleted it. */
  isReplaced = false;
  /** True from its deletion until the EndpointSlices show it. */
  isStaleEndpoint = false;
  /** Stands in for the main program while `kubectl run -i` runs that with the user's streams. */
  attached: Program | null = null;

  constructor(object: Objects["Pod"], owner: string) {
    this.object = object;
    this.name = object.metadata.name;
    this.namespace = object.metadata.namespace!;
    this.owner = owner;
  }

  get labName(): string {
    return labName(this.object);
  }

  /** The name in the lab of its owner, or its own if it has none. */
  get workloadName(): string {
    return labName({ metadata: { name: this.owner.split("/")[1] ?? this.name, namespace: this.namespace } });
  }

  get spec(): PodSpec {
    return this.object.spec;
  }

  get isTerminating(): boolean {
    return this.deadlineNs !== null;
  }

  get isReady(): boolean {
    return (
      !this.isLost &&
      this.containers.length > 0 &&
      this.containers.every(({ readySinceNs }) => readySinceNs !== null)
    );
  }

  /** The time at which a ready pod became so. */
  get readySinceNs(): number {
    return Math.max(...this.containers.map(({ readySinceNs }) => readySinceNs ?? Infinity));
  }

  /** The status, with the reason if it runs without being ready. */
  get condition(): string {
    if (this.status !== "Running" || this.isReady || this.isLost) return this.status;
    const failure = this.containers.find(({ probeFailure }) => probeFailure)?.probeFailure;
    return `Running, but ${failure ?? "its probes have not passed yet"}`;
  }

  /** The column STATUS of `kubectl get pods`. */
  get status(): string {
    if (this.isTerminating) return "Terminating";
    if (this.containers.length === 0)
      return this.isCreating && this.nodeName !== null ? "ContainerCreating" : "Pending";
    return this.containers.find(({ state }) => state !== "Running")?.state ?? "Running";
  }

  get phase(): "Pending" | "Running" | "Succeeded" | "Failed" {
    const states = this.containers.map(({ state }) => state);
    if (states.length === 0 || states.includes("ErrImagePull")) return "Pending";
    if (!states.every((state) => state === "Completed" || state === "Error")) return "Running";
    return states.includes("Error") ? "Failed" : "Succeeded";
  }
}
