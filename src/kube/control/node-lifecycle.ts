/** Taints the nodes whose leases have expired, and evicts their pods (pkg/controller: nodelifecycle, tainteviction). */

import { SEC } from "../../engine/sim/sim.ts";
import type { Pod } from "../api/pod.ts";
import { ZONE_LABEL } from "./topology.ts";
import { type NodeView, UNREACHABLE } from "./workloads.ts";

const REGION_LABEL = "topology.kubernetes.io/region";
const DEFAULT_TOLERATION_NS = 300 * SEC;
/** The inverses of node-eviction-rate and secondary-node-eviction-rate. */
const TAINT_INTERVAL_NS = 10 * SEC;
const SLOW_TAINT_INTERVAL_NS = 100 * SEC;
/** A zone is unhealthy if it has lost at least this fraction and this number of its nodes, but not all. */
const UNHEALTHY_FRACTION = 0.55;
const UNHEALTHY_NODES = 3;
/** large-cluster-size-threshold */
const MAX_SMALL_ZONE = 50;

/** Returns how long a pod stays on a node with the taint `unreachable`, which can be Infinity. */
function tolerationNs({ owner, spec }: Pod): number {
  if (owner.startsWith("DaemonSet/")) return Infinity;
  const given = (spec.tolerations ?? []).filter(
    ({ key, effect }) => (!key || key === UNREACHABLE) && (!effect || effect === "NoExecute"),
  );
  if (given.length === 0) return DEFAULT_TOLERATION_NS;
  const matching = given.find(({ operator, value }) => operator === "Exists" || !value);
  return matching === undefined ? 0 : Math.max(0, matching.tolerationSeconds ?? Infinity) * SEC;
}

function taintIntervalNs(lost: number, size: number): number {
  const isUnhealthy = lost < size && lost >= UNHEALTHY_NODES && lost / size >= UNHEALTHY_FRACTION;
  if (!isUnhealthy) return TAINT_INTERVAL_NS;
  return size > MAX_SMALL_ZONE ? SLOW_TAINT_INTERVAL_NS : Infinity;
}

/** The state of one leader. A new leader starts the tolerations again. */
export class NodeLifecycle {
  /** The time of the next taint or eviction as of the last run, or Infinity. */
  dueNs = Infinity;
  /** The names of the tainted nodes. */
  private readonly taints = new Set<string | null>();
  /** The time of each zone's latest taint. */
  private readonly lastTaints = new Map<string, number>();
  /** The time from which a pod's toleration counts. */
  private tolerating = new Map<Pod, number>();
  /** The time at which each lost node stopped being ready. */
  private lost = new Map<string | null, number>();

  /** Updates the taints, and returns the pods to evict now. */
  run(nowNs: number, nodes: readonly NodeView[], pods: readonly Pod[]): Pod[] {
    this.dueNs = Infinity;
    const lost = nodes.filter(({ isReady }) => !isReady);
    this.lost = new Map(lost.map(({ name }) => [name, this.lost.get(name) ?? nowNs]));
    // If every node is lost, the controller suspects its own network.
    if (nodes.every(({ isReady }) => isReady === nodes[0].isReady)) {
      this.taints.clear();
      this.tolerating.clear();
      return [];
    }
    const zones = Map.groupBy(nodes, ({ labels }) => `${labels[REGION_LABEL]}/${labels[ZONE_LABEL]}`);
    for (const [zone, members] of zones) this.taintZone(nowNs, zone, members);
    const affected = pods.filter((pod) => this.taints.has(pod.nodeName) && !pod.isTerminating);
    this.tolerating = new Map(affected.map((pod) => [pod, this.tolerating.get(pod) ?? nowNs]));
    return affected.filter((pod) => this.isDue(nowNs, this.evictionNs(pod)!));
  }

  /** Returns the time at which a pod is evicted, Infinity if it never is, or null if its node has no taint. */
  evictionNs(pod: Pod): number | null {
    const sinceNs = this.tolerating.get(pod);
    return sinceNs === undefined ? null : sinceNs + tolerationNs(pod);
  }

  /** Reports whether a pod would have been evicted by now, if its node were the only lost one. */
  isOverdue(nowNs: number, pod: Pod): boolean {
    return !pod.isTerminating && (this.lost.get(pod.nodeName) ?? Infinity) + tolerationNs(pod) < nowNs;
  }

  private taintZone(nowNs: number, zone: string, members: readonly NodeView[]): void {
    const intervalNs = taintIntervalNs(members.filter(({ isReady }) => !isReady).length, members.length);
    for (const { name, isReady } of members) {
      if (isReady) this.taints.delete(name);
      if (isReady || this.taints.has(name) || intervalNs === Infinity) continue;
      if (!this.isDue(nowNs, (this.lastTaints.get(zone) ?? -Infinity) + intervalNs)) continue;
      this.taints.add(name);
      this.lastTaints.set(zone, nowNs);
    }
  }

  /** Also asks for another run at a time that has not come. */
  private isDue(nowNs: number, timeNs: number): boolean {
    if (timeNs > nowNs) this.dueNs = Math.min(this.dueNs, timeNs);
    return timeNs <= nowNs;
  }
}
