/** The objects of a cluster as the API server would return them, with the status that concerns their traffic. */

import { formatIp4 } from "../../engine/wire/address.ts";
import { type Kind, kindOf, qualified } from "../../kube/api/kinds.ts";
import type { KubeObject, Objects, Workload } from "../../kube/api/schema.ts";
import { type Cluster, isWorkload } from "../../kube/cluster.ts";
import { SERVICE_LABEL } from "../../kube/control/endpoints.ts";
import { podsOf } from "../../kube/control/workloads.ts";
import type { ServiceState } from "../../kube/proxy/service-ports.ts";

function endpointsOf({ service: { metadata, spec }, slices }: ServiceState): Objects["Endpoints"] {
  const reached = slices.filter(({ ports }) => ports?.length !== 0 || !spec.ports?.length);
  const subsets = reached.flatMap(({ ports, endpoints = [] }) => {
    const addresses = endpoints
      .filter(({ conditions }) => conditions?.ready !== false)
      .map(({ addresses: [ip], conditions: _, hints: _hints, ...rest }) => ({ ip, ...rest }));
    return addresses.length === 0 ? [] : [{ addresses, ports }];
  });
  return { apiVersion: "v1", kind: "Endpoints", metadata, subsets };
}

/** The slices that the user applied are objects already. */
function derivedSlices({ service: { metadata }, slices }: ServiceState): Objects["EndpointSlice"][] {
  const { name, namespace, labels } = metadata;
  return (slices.length === 0 ? [{}] : slices)
    .filter((slice) => !("kind" in slice))
    .map((slice, i) => ({
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: {
        name: `${name}-${String(i).padStart(5, "0")}`,
        namespace,
        labels: { ...labels, [SERVICE_LABEL]: name },
      },
      addressType: "IPv4",
      ...slice,
    }));
}

/** Returns the objects of a kind, sorted by namespace and name. */
export function objectsOf(cluster: Cluster, kind: Kind): KubeObject[] {
  const id = qualified(kind.kind, kind);
  const stored = cluster.store.list().filter((object) => qualified(object.kind, kindOf(object)) === id);
  const services = cluster.services.filter(({ service }) => service.spec.type !== "ExternalName");
  if (id === "pod") stored.push(...cluster.pods.map(({ object }) => object));
  const derived =
    id === "endpoints"
      ? services.map(endpointsOf)
      : kind.kind === "EndpointSlice"
        ? services.flatMap(derivedSlices)
        : [];
  const keyOf = ({ metadata }: KubeObject): string => `${metadata.namespace} ${metadata.name}`;
  const unique = new Map([...derived, ...stored].map((object) => [keyOf(object), object]));
  return [...unique.keys()].sort().map((key) => unique.get(key)!);
}

/** Returns the number of a workload's pods that are ready, and of all that are not terminating. */
export function replicaCounts(
  cluster: Cluster,
  workload: Workload,
): { readyReplicas: number; replicas: number } {
  const pods = podsOf(workload, cluster.pods).filter(({ isTerminating }) => !isTerminating);
  return { readyReplicas: pods.filter(({ isReady }) => isReady).length, replicas: pods.length };
}

/** Traefik publishes the addresses of its own Service in every Ingress. */
export const ingressAddresses = ({ store }: Cluster): string[] =>
  store
    .get("Service", "kube-system", "traefik")
    ?.status?.loadBalancer?.ingress?.flatMap(({ ip }) => ip ?? []) ?? [];

export function withStatus(cluster: Cluster, object: KubeObject): object {
  if (object.kind === "Ingress") {
    const ingress = ingressAddresses(cluster).map((ip) => ({ ip }));
    return { ...object, status: { loadBalancer: ingress.length > 0 ? { ingress } : {} } };
  }
  if (isWorkload(object)) return { ...object, status: replicaCounts(cluster, object) };
  const node = object.kind === "Node" ? cluster.nodeOf(object.metadata.name) : undefined;
  if (node !== undefined) {
    const addresses = [
      { type: "InternalIP", address: formatIp4(node.address) },
      { type: "Hostname", address: node.name },
    ];
    return { ...object, status: { addresses } };
  }
  if (object.kind !== "Pod") return object;
  const { spec, nodeName, phase, address, isReady } = cluster.podOf(object)!;
  const host = cluster.nodeOf(nodeName);
  const status = {
    phase,
    hostIP: host && formatIp4(host.address),
    podIP: address === null ? undefined : formatIp4(address),
    conditions: [{ type: "Ready", status: isReady ? "True" : "False" }],
  };
  return { ...object, spec: { ...spec, nodeName: nodeName ?? undefined }, status };
}
