/** What a plan must keep in a cluster, and which pods it may replace. */

import { isReplaceable } from "../../inspect/kubernetes/restarts.ts";
import { labName } from "../../kube/api/kinds.ts";
import { sortedJson } from "../../kube/api/manifest.ts";
import type { Pod } from "../../kube/api/pod.ts";
import type { KubeObject, Workload } from "../../kube/api/schema.ts";
import { type Cluster, isWorkload } from "../../kube/cluster.ts";
import { podsOf } from "../../kube/control/workloads.ts";

/** Plans set annotations on nodes and pod templates, and the controllers write the status. */
const VOLATILE = new Set(["annotations", "status"]);

const textOf = (object: KubeObject): string =>
  JSON.stringify(JSON.parse(sortedJson(object)), (key, value) => (VOLATILE.has(key) ? undefined : value));

/** The API server lists the servers' addresses in these. */
const isApiEndpoints = ({ kind, metadata: { name, namespace } }: KubeObject): boolean =>
  kind.startsWith("Endpoint") && name === "kubernetes" && namespace === "default";

/** Returns the objects of a cluster and the places of its pods' data, as `Deployment.contents` describes them. */
export function contentsOf({ store, pods, volumes }: Cluster): Map<string, string> {
  const live = pods.filter(({ isTerminating }) => !isTerminating);
  const objects = [...store.list(), ...live.filter(({ owner }) => owner === "").map(({ object }) => object)];
  const placeOf = (pod: Pod): string =>
    `the volume of ${pod.owner.startsWith("StatefulSet/") ? pod.labName : pod.workloadName} on ${pod.nodeName}`;
  return new Map([
    ...objects
      // The fix for a workload without replicas is to scale it.
      .filter((object) => !isApiEndpoints(object) && !(isWorkload(object) && object.spec.replicas === 0))
      .map((object) => [`the ${object.kind.toLowerCase()} ${labName(object)}`, textOf(object)] as const),
    ...live
      .filter((pod) => pod.nodeName !== null && volumes.hasLocalData(pod))
      .map((pod) => [placeOf(pod), ""] as const),
  ]);
}

/** Divides the user's workloads that have pods in the pod network. */
export function workloadsOf(cluster: Cluster): { replaceable: Workload[]; kept: Workload[] } {
  const replaceable: Workload[] = [];
  const kept: Workload[] = [];
  for (const workload of cluster.store.list().filter(isWorkload)) {
    const pods = podsOf(workload, cluster.pods).filter(({ isTerminating }) => !isTerminating);
    const { metadata, spec } = workload;
    if (metadata.namespace === "kube-system" || spec.template.spec.hostNetwork || pods.length === 0) continue;
    (isReplaceable(cluster, workload, pods) ? replaceable : kept).push(workload);
  }
  return { replaceable, kept };
}
