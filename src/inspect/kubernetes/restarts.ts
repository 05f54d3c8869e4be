/** Restarts the pods and daemons of a cluster that the lab has built. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { labName } from "../../kube/api/kinds.ts";
import { hostPortsOf, type Pod } from "../../kube/api/pod.ts";
import type { Workload } from "../../kube/api/schema.ts";
import { type Cluster, isWorkload } from "../../kube/cluster.ts";
import { podsOf } from "../../kube/control/workloads.ts";
import { CONVERGE_S, disruptive, type Remedy, run, type Step, wait } from "../fix/remedy.ts";
import type { ClusterState } from "./causes/cluster-state.ts";

/** Reports whether `kubectl rollout restart` would end, and would lose no data. */
export function isReplaceable(cluster: Cluster, workload: Workload, pods: readonly Pod[]): boolean {
  const { kind, spec } = workload;
  if (spec.paused || kind === "ReplicaSet" || spec.updateStrategy?.type === "OnDelete") return false;
  // A new pod may find no node on which its port is free.
  if (kind === "Deployment" && hostPortsOf(spec.template.spec).length > 0) return false;
  return pods.every((pod) => {
    const node = cluster.nodeOf(pod.nodeName);
    const isHealthy = node?.machine.isOn && (pod.isReady || pod.isLost || !cluster.plane.isRegistered(node));
    const hasScratch = pod.spec.volumes?.some((volume) => "emptyDir" in volume);
    return isHealthy && !hasScratch && !cluster.volumes.hasLocalData(pod);
  });
}

/** Returns the arguments of kubectl that name a workload. */
export const workloadArguments = ({ kind, metadata: { name, namespace } }: Workload): string[] => [
  `${kind.toLowerCase()}/${name}`,
  ...(namespace === "default" ? [] : ["-n", namespace!]),
];

/** `object` is that of the step. */
export const rolloutRestart = (machine: string, object: string, workload: Workload): Step[] =>
  run("workload", machine, object, "kubectl", "rollout", "restart", ...workloadArguments(workload));

/** A pod without a workload has no restart, since nothing would create it again. */
export function kubernetesRestarts({ built: cluster, nodes }: ClusterState, ns: NetNs): Remedy[] {
  if (cluster === null || nodes.length === 0) return [];
  const manager = nodes.find(({ member }) => member.isManager) ?? nodes[0];
  const workloads = cluster.store
    .list()
    .filter(isWorkload)
    .filter((workload) => {
      const pods = podsOf(workload, cluster.pods);
      return pods.some((pod) => pod.ns === ns) && isReplaceable(cluster, workload, pods);
    });
  const node = nodes.find((one) => one.ns === ns);
  return [
    ...workloads.map((one) =>
      disruptive(
        `restarts the pods of ${labName(one)}`,
        rolloutRestart(manager.name, one.metadata.name, one),
        wait(CONVERGE_S),
      ),
    ),
    ...(node === undefined ? [] : [...node.restart("flanneld"), ...node.restart("kube-proxy")]),
  ];
}
