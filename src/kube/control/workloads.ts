/** The validation of workloads, and the scheduler. */

import { FieldError, sortedJson } from "../api/manifest.ts";
import { type HostPort, hostPortsOf, type Pod } from "../api/pod.ts";
import type { PodSpec, Workload } from "../api/schema.ts";
import { type Labels, matches } from "../api/selector.ts";
import { MAX_PODS_PER_NODE, MAX_REPLICAS } from "../api/settings.ts";

export const UNREACHABLE = "node.kubernetes.io/unreachable";
const UNSCHEDULABLE = "node.kubernetes.io/unschedulable";

/** A node, as the controllers see it. */
export interface NodeView {
  readonly name: string;
  readonly labels: Labels;
  readonly isReady: boolean;
  readonly isCordoned: boolean;
  /** The zone, if the scheduler spreads pods over zones. */
  readonly zone: string | undefined;
}

export const ownerName = ({ kind, metadata }: Workload): string => `${kind}/${metadata.name}`;

export function podsOf(workload: Workload, pods: readonly Pod[]): Pod[] {
  const owner = ownerName(workload);
  return pods.filter((pod) => pod.owner === owner && pod.namespace === workload.metadata.namespace);
}

/** Completes a workload in place. `old` is its stored version. Throws FieldError. */
export function completeWorkload({ kind, spec }: Workload, old: Workload | undefined): void {
  if (kind !== "DaemonSet") spec.replicas ??= 1;
  if (old !== undefined && sortedJson(old.spec.selector) !== sortedJson(spec.selector))
    throw new FieldError("spec.selector", `cannot change: delete the ${kind} first`);
  const [key, other] =
    kind === "Deployment"
      ? (["strategy", "updateStrategy"] as const)
      : (["updateStrategy", "strategy"] as const);
  if (spec[other] !== undefined)
    throw new FieldError(`spec.${other}`, `unknown field in a ${kind}; did you mean \`${key}\`?`);
  const { type, rollingUpdate } = spec[key] ?? {};
  if (type === "Recreate" && rollingUpdate !== undefined)
    throw new FieldError(`spec.${key}.rollingUpdate`, "needs `type: RollingUpdate`");
  const { maxUnavailable, maxSurge = kind === "Deployment" ? 1 : 0 } = rollingUpdate ?? {};
  if ([maxUnavailable, maxSurge].every((amount) => amount === 0 || amount === "0%"))
    throw new FieldError(`spec.${key}.rollingUpdate.maxUnavailable`, "cannot be 0 while maxSurge is 0");
  if ((spec.replicas ?? 0) > MAX_REPLICAS)
    throw new FieldError("spec.replicas", `must be at most ${MAX_REPLICAS} in a lab`);
  if (!matches(spec.selector, spec.template.metadata?.labels))
    throw new FieldError("spec.template.metadata.labels", "must match `spec.selector`");
  if ((spec.template.spec.restartPolicy ?? "Always") !== "Always")
    throw new FieldError("spec.template.spec.restartPolicy", `must be Always in a ${kind}`);
}

/** Reports whether a pod's node name and node selector allow a node. */
export const allowsNode = (
  { nodeName, nodeSelector }: PodSpec,
  { name, labels }: Pick<NodeView, "name" | "labels">,
): boolean =>
  (nodeName || name) === name &&
  (nodeSelector === undefined || matches({ matchLabels: nodeSelector }, labels));

const collides = (a: HostPort, b: HostPort): boolean =>
  a.hostPort === b.hostPort && a.protocol === b.protocol && (a.hostIP ?? b.hostIP) === (b.hostIP ?? a.hostIP);

export const hasPortConflict = (ports: readonly HostPort[], others: readonly Pod[]): boolean =>
  ports.some((a) => others.some(({ spec }) => hostPortsOf(spec).some((b) => collides(a, b))));

const toleratesNoSchedule = ({ tolerations = [] }: PodSpec, taint: string): boolean =>
  tolerations.some(({ key, effect }) => (!key || key === taint) && (!effect || effect === "NoSchedule"));

/** The weights of a workload's pods in a zone and on a node. Each outweighs all pods of the next criterion. */
const ZONE_WEIGHT = MAX_PODS_PER_NODE + 1;
const NODE_WEIGHT = 2 * MAX_REPLICAS * ZONE_WEIGHT;

/**
 * Returns the node for a pod: of those that fit, the first with the fewest pods of its workload, then with the fewest
 * in its zone, and then with the fewest of its namespace. Returns null if none fits.
 */
export function schedule(
  pod: Pod,
  nodes: readonly NodeView[],
  podsByNode: ReadonlyMap<string | null, readonly Pod[]>,
): string | null {
  const { spec, namespace, owner } = pod;
  const ports = hostPortsOf(spec);
  const isSibling = (other: Pod): boolean =>
    other.owner === owner && owner !== "" && other.namespace === namespace && !other.isTerminating;
  const inZone = new Map<string | undefined, number>();
  for (const { name, zone } of nodes)
    if (zone !== undefined)
      inZone.set(zone, (inZone.get(zone) ?? 0) + (podsByNode.get(name) ?? []).filter(isSibling).length);
  let best: { name: string; load: number } | undefined;
  for (const node of nodes) {
    if (
      !node.isReady ||
      !allowsNode(spec, node) ||
      (node.isCordoned && !toleratesNoSchedule(spec, UNSCHEDULABLE))
    )
      continue;
    const there = podsByNode.get(node.name) ?? [];
    if (there.length >= MAX_PODS_PER_NODE || hasPortConflict(ports, there)) continue;
    let load = (inZone.get(node.zone) ?? 0) * ZONE_WEIGHT;
    for (const other of there)
      if (other.namespace === namespace && !other.isTerminating) load += isSibling(other) ? NODE_WEIGHT : 1;
    if (best === undefined || load < best.load) best = { name: node.name, load };
  }
  return best?.name ?? null;
}

/** Reports whether the real scheduler, which sees only a lost node's taints, could choose such a node for a pod. */
export function fitsLostNode(
  pod: Pod,
  nodes: readonly NodeView[],
  podsByNode: ReadonlyMap<string | null, readonly Pod[]>,
): boolean {
  if (pod.spec.nodeName || !toleratesNoSchedule(pod.spec, UNREACHABLE)) return false;
  const lost = nodes.filter(({ isReady }) => !isReady).map((node) => ({ ...node, isReady: true }));
  return schedule(pod, lost, podsByNode) !== null;
}
