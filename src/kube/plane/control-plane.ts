/** The place of the control plane: outside the lab (`outside.ts`), or on some of its nodes (`hosted.ts`). */

import { SEC, type Sim } from "../../engine/sim/sim.ts";
import type { Coroutine, Process } from "../../host/process.ts";
import type { Feed } from "../api/feed.ts";
import type { KubeNode } from "../node/node.ts";
import type { NetworkState, NodeStatus } from "../node/snapshots.ts";

export const API_PORT = 6443;
export const PEER_PORT = 2380;
/** The interval at which kubelet renews its lease. */
export const RENEWAL_NS = 10 * SEC;
/** The default node-monitor-grace-period. */
export const NOT_READY_NS = 50 * SEC;

/** The cluster, as its control plane sees it. */
export interface PlaneContext {
  readonly sim: Sim;
  readonly nodes: readonly KubeNode[];
  readonly network: Feed<NetworkState>;
  /** Synchronizes the cluster now, or soon. */
  sync(): void;
  changed(): void;
  /** These three need a synchronization afterwards. */
  accept(node: KubeNode, status: NodeStatus): void;
  setReady(node: KubeNode, isReady: boolean): void;
  setLeader(member: KubeNode): void;
}

export type ClientName = "kubelet" | "kube-proxy";

export interface ControlPlane {
  /** Why no controller runs, as a clause, or null if they do. */
  readonly outage: string | null;
  /** Reports whether a node exchanges snapshots at once, without packets. */
  isDirect(node: KubeNode): boolean;
  /** Returns why a program of a node has no connection, as a clause, or null if it believes that it has one. */
  problemOf(node: KubeNode, client: ClientName): string | null;
  /** Reports whether a node has ever reached the control plane. */
  isRegistered(node: KubeNode): boolean;
  /** Called when a node has booted. */
  attach(node: KubeNode): void;
  /** Called just before a node loses power. */
  detach(node: KubeNode): void;
  /** Called when kube-proxy has been started again. */
  restartWatch?(node: KubeNode): void;
  /** Called when k3s has been started again. */
  restartClients?(node: KubeNode): void;
  /** Sends a request of kubectl. Returns why it failed, or null. */
  request?(process: Process, node: KubeNode): Coroutine<string | null>;
}
