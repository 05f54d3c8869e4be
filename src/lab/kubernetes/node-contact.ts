/** Describes the nodes that have lost the control plane, and what keeps a cluster from recovering. */

import { SEC } from "../../engine/sim/sim.ts";
import type { Pod } from "../../kube/api/pod.ts";
import type { Cluster } from "../../kube/cluster.ts";
import type { KubeNode } from "../../kube/node/node.ts";
import { PROPAGATION_NS } from "../../kube/plane/hosted.ts";

/** Returns why a running node lacks the latest Services, as a clause. Null if it has them, or they are on their way. */
export function staleReason(cluster: Cluster, node: KubeNode): string | null {
  const { network, plane, sim } = cluster;
  if (!node.isRunning || node.knownNetwork?.number === network.number) return null;
  const problem = plane.problemOf(node, "kube-proxy");
  if (problem === null)
    return sim.now - network.latest!.timeNs < PROPAGATION_NS
      ? null
      : "its connection to the API server has stalled";
  return isWaiting(cluster, node) ? `kube-proxy has not retried since ${problem}` : problem;
}

/** Reports whether a node's path to the API server works, so that kube-proxy only has to try again. */
export const isWaiting = ({ plane }: Cluster, node: KubeNode): boolean =>
  plane.problemOf(node, "kubelet") === null && plane.problemOf(node, "kube-proxy") !== null;

export const staleText = (node: KubeNode, reason: string): string =>
  `the rules of ${node.name} are out of date, because ${reason}`;

/** Returns a clause about a running node whose kubelet has no connection, or null. */
export function silenceText({ plane }: Cluster, node: KubeNode): string | null {
  const problem = node.isRunning ? plane.problemOf(node, "kubelet") : null;
  return (
    problem && `${node.name} ${node.isReady ? "cannot renew its lease" : "is NotReady"}, because ${problem}`
  );
}

/** Returns why a pod has no replacement, or null. */
function podObstacle({ lifecycle, sim, volumes }: Cluster, pod: Pod): string | null {
  const { owner, nodeName, labName } = pod;
  const [pin] = volumes.pinsOf(pod);
  if (nodeName === null && pin !== undefined)
    return `the pod ${labName} is Pending, because the volume of its claim ${pin.claim} exists only on ${pin.node}`;
  if (nodeName === null)
    return `the pod ${labName} is Pending, because no ready and schedulable node fits it`;
  if (!pod.isLost || owner.startsWith("DaemonSet/")) return null;
  const subject = `the pod ${labName} on ${nodeName}`;
  if (owner === "") return `${subject} has no workload to replace it`;
  if (pod.isTerminating)
    return owner.startsWith("StatefulSet/")
      ? `${subject} is replaced only after its node confirms its end`
      : null;
  const evictionNs = lifecycle.evictionNs(pod);
  if (evictionNs === null) return `${subject} is not evicted yet, because too many nodes are lost at once`;
  return evictionNs === Infinity
    ? `${subject} tolerates an unreachable node without a limit`
    : `${subject} is evicted in ${Math.ceil((evictionNs - sim.now) / SEC)} s, when its tolerationSeconds end`;
}

/** Returns the times, in ns, of the evictions after which a pod can start on another node. */
export function pendingEvictionsOf({ plane, pods, lifecycle, volumes }: Cluster): number[] {
  if (plane.outage !== null) return [];
  return [...pods]
    .filter(
      ({ isLost, isTerminating, owner }) =>
        isLost && !isTerminating && /^(Deployment|ReplicaSet)\//.test(owner),
    )
    .filter((pod) => volumes.pinsOf(pod).length === 0)
    .map((pod) => lifecycle.evictionNs(pod) ?? Infinity)
    .filter(Number.isFinite);
}

/** Returns the reasons why a cluster has not recovered, as clauses. */
export function obstaclesOf(cluster: Cluster): string[] {
  const { outage } = cluster.plane;
  if (outage !== null) return [`${outage}, so no endpoint is removed and no pod is replaced`];
  const ofNodes = cluster.nodes.flatMap((node) => {
    const reason = staleReason(cluster, node);
    return reason === null ? (silenceText(cluster, node) ?? []) : staleText(node, reason);
  });
  // One pod stands for its workload.
  const ofPods = new Map<string, string>();
  for (const pod of cluster.pods) {
    const obstacle = podObstacle(cluster, pod);
    if (obstacle !== null) ofPods.set(`${pod.namespace}/${pod.owner}`, obstacle);
  }
  return [...ofNodes, ...ofPods.values()];
}
