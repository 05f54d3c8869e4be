/** The tables of `kubectl get` (pkg/printers/internalversion/printers.go), with the columns that concern traffic. */

import { formatIp4 } from "../../engine/wire/address.ts";
import { referenceOf } from "../../kube/api/kinds.ts";
import { containersOf } from "../../kube/api/pod.ts";
import type { KubeObject, Objects, Service } from "../../kube/api/schema.ts";
import { type Cluster, isWorkload } from "../../kube/cluster.ts";
import { aligned } from "../../util/aligned.ts";
import type { Invocation } from "./arguments.ts";
import { ingressAddresses, replicaCounts } from "./objects.ts";

/** The cells of a row after its name, by column. Those of `wide` appear only with `-o wide`. */
interface Row {
  readonly cells: Record<string, string>;
  readonly wide?: Record<string, string>;
}

const NONE = "<none>";

function serviceRow({ spec, status }: Service): Row {
  const balancers = (status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip ?? hostname).sort();
  const external =
    spec.type === "ExternalName" ? spec.externalName! : [...balancers, ...(spec.externalIPs ?? [])].join();
  const ports = (spec.ports ?? []).map(
    ({ port, nodePort, protocol }) => `${port}${nodePort ? `:${nodePort}` : ""}/${protocol}`,
  );
  const selector = Object.entries(spec.selector ?? {}).map((entry) => entry.join("="));
  return {
    cells: {
      TYPE: spec.type,
      "CLUSTER-IP": spec.clusterIP ?? NONE,
      "EXTERNAL-IP": external || (spec.type === "LoadBalancer" ? "<pending>" : NONE),
      "PORT(S)": ports.join() || NONE,
    },
    wide: { SELECTOR: selector.sort().join() || NONE },
  };
}

function podRow(cluster: Cluster, object: KubeObject): Row {
  const { containers, spec, status, address, nodeName } = cluster.podOf(object)!;
  const ready = containers.filter(({ readySinceNs }) => readySinceNs !== null);
  return {
    cells: { READY: `${ready.length}/${containersOf(spec).length}`, STATUS: status },
    wide: { IP: address === null ? NONE : formatIp4(address), NODE: nodeName ?? NONE },
  };
}

function endpointsRow({ subsets = [] }: Objects["Endpoints"]): Row {
  const all = subsets.flatMap(({ ports = [], addresses = [] }) =>
    addresses.flatMap(({ ip }) => (ports.length === 0 ? ip : ports.map(({ port }) => `${ip}:${port}`))),
  );
  return { cells: { ENDPOINTS: all.join() || NONE } };
}

function sliceRow({ addressType, ports = [], endpoints = [] }: Objects["EndpointSlice"]): Row {
  return {
    cells: {
      ADDRESSTYPE: addressType,
      PORTS: ports.map(({ port }) => port).join() || "<unset>",
      ENDPOINTS: endpoints.flatMap(({ addresses }) => addresses).join() || "<unset>",
    },
  };
}

function ingressRow(cluster: Cluster, { spec }: Objects["Ingress"]): Row {
  return {
    cells: {
      CLASS: spec.ingressClassName ?? NONE,
      HOSTS: spec.rules?.flatMap(({ host }) => host || []).join() || "*",
      ADDRESS: ingressAddresses(cluster).join(),
      PORTS: spec.tls?.length ? "80, 443" : "80",
    },
  };
}

function rowOf(cluster: Cluster, object: KubeObject): Row {
  if (isWorkload(object)) {
    const { readyReplicas, replicas } = replicaCounts(cluster, object);
    return { cells: { READY: `${readyReplicas}/${object.spec.replicas ?? replicas}` } };
  }
  const [type] = referenceOf(object).split("/");
  if (type === "pod") return podRow(cluster, object);
  if (type === "service") return serviceRow(object as Service);
  if (type === "endpoints") return endpointsRow(object);
  if (type === "endpointslice.discovery.k8s.io") return sliceRow(object as Objects["EndpointSlice"]);
  if (type === "ingress.networking.k8s.io") return ingressRow(cluster, object as Objects["Ingress"]);
  if (type !== "node") return { cells: {} };
  const { isReady, address } = cluster.nodeOf(object.metadata.name)!;
  const cordon = (object as Objects["Node"]).spec?.unschedulable ? ",SchedulingDisabled" : "";
  return {
    cells: { STATUS: (isReady ? "Ready" : "NotReady") + cordon },
    wide: { "INTERNAL-IP": formatIp4(address) },
  };
}

/** Returns the table of objects of one kind. With `showsKind`, their names have the form `pod/web`. */
export function tableOf(
  { cluster, line }: Invocation,
  objects: readonly KubeObject[],
  showsKind: boolean,
): string {
  const records = objects.map((object) => {
    const { cells, wide } = rowOf(cluster, object);
    const { name, namespace } = object.metadata;
    return {
      ...(line.isOn("all-namespaces") && namespace !== undefined ? { NAMESPACE: namespace } : {}),
      NAME: showsKind ? referenceOf(object) : name,
      ...cells,
      ...(line.value("output") === "wide" ? wide : {}),
    };
  });
  const rows = records.map((record) => Object.values(record));
  if (!line.isOn("no-headers")) rows.unshift(Object.keys(records[0]));
  return `${aligned(rows, 3).join("\n")}\n`;
}
