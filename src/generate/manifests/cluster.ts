/** Chooses the nodes and address ranges of a cluster that fits an application. */
import { parseCidr, parseIp4 } from "../../engine/wire/address.ts";
import { hostPortsOf } from "../../kube/api/pod.ts";
import type { Workload } from "../../kube/api/schema.ts";
import { cidrHas, cidrText, DEFAULT_RANGES, MAX_PODS_PER_NODE } from "../../kube/api/settings.ts";
import { allowsNode } from "../../kube/control/workloads.ts";
import { type Application, type Template, titleOf } from "./application.ts";
import { NODE } from "./entrances.ts";

export const HOSTNAME_LABEL = "kubernetes.io/hostname";
const MAX_NODES = 30;
/** The room on each node for the lab's own pods: the name server, Traefik and the clients. */
const RESERVED_PODS = 10;
const K3S_RANGES = { pods: "10.42.0.0/16", services: "10.43.0.0/16" };
/** For Services that overlap the default range of the pods. */
const OTHER_PODS = "172.20.0.0/16";

/** The labels of each node, by its name. */
export type Nodes = Map<string, Record<string, string>>;

function addNode(nodes: Nodes, labels: Record<string, string>): void {
  let number = nodes.size + 1;
  while (nodes.has(`n${number}`)) number++;
  nodes.set(`n${number}`, labels);
}

/** Returns the workloads that lack room if pods are spread evenly, each with one of its full nodes. */
function crowded(templates: readonly Template[], nodes: Nodes): { template: Template; node: string }[] {
  const views = [...nodes].map(([name, labels]) => ({ name, labels, isReady: true, pods: RESERVED_PODS }));
  const placed = templates.map((template) => {
    const { kind, spec } = template.owner as Workload;
    const allowed = views.filter((view) => allowsNode(template.spec, view));
    const podsPerNode = kind === "DaemonSet" ? 1 : (spec.replicas ?? 1) / allowed.length;
    for (const view of allowed) view.pods += podsPerNode;
    return { template, allowed, sharesPort: podsPerNode > 1 && hostPortsOf(template.spec).length > 0 };
  });
  return placed.flatMap(({ template, allowed, sharesPort }) => {
    const full = allowed.find(({ pods }) => sharesPort || pods > MAX_PODS_PER_NODE);
    const { nodeName, nodeSelector = {} } = template.spec;
    // More nodes would not help these pods in a real cluster either.
    const isBound = nodeName || HOSTNAME_LABEL in nodeSelector || template.owner.kind === "DaemonSet";
    return full === undefined || isBound ? [] : [{ template, node: full.name }];
  });
}

/** Adds nodes with the labels of the full ones until all pods have room. */
function makeRoom(app: Application, nodes: Nodes): void {
  for (;;) {
    const [first] = crowded(app.templates, nodes);
    if (first === undefined) return;
    if (nodes.size >= MAX_NODES) {
      const what = `${nodes.size} nodes may not hold all pods of ${titleOf(first.template.owner)}`;
      app.doubt("skipped", what, "lower `replicas`, or add nodes to the lab");
      return;
    }
    const { [HOSTNAME_LABEL]: _, ...labels } = nodes.get(first.node)!;
    addNode(nodes, labels);
    app.assumptions.add("The cluster has enough nodes for all replicas.");
  }
}

/** Returns the labels of each node. A selector gets every node that it can, or else a new one. */
export function placeNodes(app: Application): Nodes {
  const names = [NODE, "n2", ...app.templates.flatMap(({ spec }) => spec.nodeName || [])];
  const nodes = new Map<string, Record<string, string>>(names.map((name) => [name, {}]));
  for (const { owner, spec } of app.templates) {
    const { nodeSelector: wanted = {}, nodeName } = spec;
    const fitting = [...nodes].filter(
      ([name, labels]) =>
        (nodeName || name) === name &&
        Object.entries(wanted).every(([key, value]) => (labels[key] ?? value) === value),
    );
    if (fitting.length === 0) addNode(nodes, { ...wanted });
    for (const [, labels] of HOSTNAME_LABEL in wanted ? fitting.slice(0, 1) : fitting)
      Object.assign(labels, wanted);
    if (JSON.stringify(spec).includes('"requiredDuringScheduling'))
      app.assumptions.add(`Every node satisfies the affinity of ${titleOf(owner)}.`);
  }
  makeRoom(app, nodes);
  return nodes;
}

/** Returns the ranges that differ from the defaults, so that the Services can keep their cluster IPs. */
export function addressRanges({ store, assumptions }: Application): { pods?: string; services?: string } {
  const addresses = store
    .list("Service")
    .flatMap(({ spec }) => parseIp4(spec.clusterIP || (spec.clusterIPs?.[0] ?? "")) ?? []);
  if (addresses.length === 0) return {};
  const [addr] = addresses;
  const prefixLen = addresses.reduce((shared, other) => Math.min(shared, Math.clz32(addr ^ other)), 16);
  const range = { addr, prefixLen };
  const services = cidrText(range);
  // No cluster has a range beyond /8, and kubectl will name the address that does not fit.
  if (services === DEFAULT_RANGES.services || prefixLen < 8) return {};
  assumptions.add(`Services use the range ${services}, which contains their cluster IPs.`);
  if (services === K3S_RANGES.services) return K3S_RANGES;
  return cidrHas(range, parseCidr(DEFAULT_RANGES.pods)!.addr) ? { pods: OTHER_PODS, services } : { services };
}
