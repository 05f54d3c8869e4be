/** A pod: its manifest, and the status that the scheduler and its node report. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { labName } from "./kinds.ts";
import type { ContainerSpec, Objects, PodSpec } from "./schema.ts";

export interface ContainerStatus {
  /** `Running`, or why it is not, such as `CrashLoopBackOff`. */
  readonly state: string;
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
  readonly owner: string;
  /** Null until it is scheduled. */
  nodeName: string | null = null;
  /** An int32, or null until its network is set up. */
  address: number | null = null;
  /** Null while it has no sandbox. */
  ns: NetNs | null = null;
  containers: readonly ContainerStatus[] = [];
  /** The time at which its containers are killed. Null unless it is being deleted. */
  deadlineNs: number | null = null;
  /** True once its node counts as unreachable. */
  isLost = false;

  constructor(object: Objects["Pod"], owner: string) {
    this.object = object;
    this.name = object.metadata.name;
    this.namespace = object.metadata.namespace!;
    this.owner = owner;
  }

  get labName(): string {
    return labName(this.object);
  }

  get spec(): PodSpec {
    return this.object.spec;
  }

  get isTerminating(): boolean {
    return this.deadlineNs !== null;
  }

  get isReady(): boolean {
    return (
      !this.isLost && this.containers.length > 0 && this.containers.every(({ state }) => state === "Running")
    );
  }

  /** The column STATUS of `kubectl get pods`. */
  get status(): string {
    if (this.isTerminating) return "Terminating";
    if (this.containers.length === 0) return "Pending";
    return this.containers.find(({ state }) => state !== "Running")?.state ?? "Running";
  }

  get phase(): "Pending" | "Running" | "Succeeded" | "Failed" {
    const states = this.containers.map(({ state }) => state);
    if (states.length === 0 || states.includes("ErrImagePull")) return "Pending";
    if (!states.every((state) => state === "Completed" || state === "Error")) return "Running";
    return states.includes("Error") ? "Failed" : "Succeeded";
  }
}
