/** The three kinds of state that pass between a node and the control plane. */

import type { ContainerStatus, Pod } from "../api/pod.ts";
import type { Policy } from "../control/network-policy.ts";
import type { ServiceState } from "../proxy/service-ports.ts";
import type { Lease } from "./flannel.ts";

/** A pod that kubelet is told to run. */
export interface Assignment {
  readonly pod: Pod;
  /** The grace period, or null unless the pod is being deleted. */
  readonly graceNs: number | null;
}

/** The state that kube-proxy watches. flanneld, the policy firewall, the name server and Traefik share its copy. */
export interface NetworkState {
  readonly services: readonly ServiceState[];
  readonly policies: readonly Policy[];
  readonly leases: readonly Lease[];
  /** The zone of each node that has one, by the node's name. */
  readonly zones: ReadonlyMap<string, string>;
}

/** A node's report to the control plane. */
export interface NodeStatus {
  readonly lease: Lease;
  readonly running: readonly (readonly [Pod, readonly ContainerStatus[]])[];
  /** The deleted pods that have stopped. */
  readonly ended: readonly Pod[];
}

function isSameList<T>(
  a: readonly T[],
  b: readonly T[],
  isSame: (a: T, b: T) => boolean = Object.is,
): boolean {
  return a.length === b.length && a.every((item, i) => isSame(item, b[i]));
}

const isSameJson = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

export const isSameAssignments = (a: readonly Assignment[], b: readonly Assignment[]): boolean =>
  isSameList(a, b, (x, y) => x.pod === y.pod && x.graceNs === y.graceNs);

export const isSameNetwork = (a: NetworkState, b: NetworkState): boolean =>
  isSameList(a.services, b.services, (x, y) => x.cache === y.cache) &&
  isSameList(a.leases, b.leases) &&
  isSameJson([...a.zones], [...b.zones]) &&
  isSameList(a.policies, b.policies, (x, y) => isSameList([...x.pods], [...y.pods]) && isSameJson(x, y));

export const isSameStatus = (a: NodeStatus, b: NodeStatus): boolean =>
  a.lease === b.lease &&
  isSameList(a.ended, b.ended) &&
  isSameList(a.running, b.running, (x, y) => x[0] === y[0] && isSameJson(x[1], y[1]));

/** Returns the current states of containers, which their later changes leave alone. */
export const copyStates = (containers: readonly ContainerStatus[]): ContainerStatus[] =>
  containers.map(({ state, readySinceNs, probeFailure, isStarting = false }) => ({
    state,
    readySinceNs,
    probeFailure,
    isStarting,
  }));

export const copyStatus = (status: NodeStatus): NodeStatus => ({
  ...status,
  running: status.running.map(([pod, containers]) => [pod, copyStates(containers)]),
});
