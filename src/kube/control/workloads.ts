/**
 * The controllers of workloads, and the scheduler. There are no rollouts: a changed template replaces all pods at
 * once.
 */

import { Prng } from "../../util/prng.ts";
import { FieldError, sortedJson } from "../api/manifest.ts";
import { type HostPort, hostPortsOf, type Pod } from "../api/pod.ts";
import type { Objects, PodSpec, Workload } from "../api/schema.ts";
import { type Labels, matches } from "../api/selector.ts";
import { MAX_PODS_PER_NODE, MAX_REPLICAS } from "../api/settings.ts";

/** The characters of generated names, which cannot spell words. */
const NAME_ALPHABET = "bcdfghjklmnpqrstvwxz2456789";
const POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name";

/** A node, as the controllers see it. */
export interface NodeView {
  readonly name: string;
  readonly labels: Labels;
  readonly isReady: boolean;
}

/** The pods that a workload needs changed. */
export interface PodChanges {
  readonly create: { readonly object: Objects["Pod"]; readonly nodeName?: string }[];
  readonly remove: Pod[];
}

export const ownerName = ({ kind, metadata }: Workload): string => `${kind}/${metadata.name}`;

export function podsOf(workload: Workload, pods: readonly Pod[]): Pod[] {
  const owner = ownerName(workload);
  return pods.filter((pod) => pod.owner === owner && pod.namespace === workload.metadata.namespace);
}

/** Completes a workload in place. `old` is its stored version. Throws FieldError. */
export function completeWorkload({ kind, spec }: Workload, old: Workload | undefined): void {
  if (kind !== "DaemonSet") spec.replicas ??= old?.spec.replicas ?? 1;
  if ((spec.replicas ?? 0) > MAX_REPLICAS)
    throw new FieldError("spec.replicas", `must be at most ${MAX_REPLICAS} in a lab`);
  if (!matches(spec.selector, spec.template.metadata?.labels))
    throw new FieldError("spec.template.metadata.labels", "must match `spec.selector`");
  if ((spec.template.spec.restartPolicy ?? "Always") !== "Always")
    throw new FieldError("spec.template.spec.restartPolicy", `must be Always in a ${kind}`);
}

/** Reports whether a pod's node name and node selector allow a node. */
export const allowsNode = ({ nodeName, nodeSelector }: PodSpec, { name, labels }: NodeView): boolean =>
  (nodeName || name) === name &&
  (nodeSelector === undefined || matches({ matchLabels: nodeSelector }, labels));

/** A stored template is replaced, and never changed in place. */
const templateHashes = new WeakMap<object, string>();

function templateHash(template: Workload["spec"]["template"]): string {
  if (!templateHashes.has(template))
    templateHashes.set(template, new Prng(0, sortedJson(template)).text(10, NAME_ALPHABET));
  return templateHashes.get(template)!;
}

/** Compares the pods of a workload with its specification. `own` has those pods, terminating ones included. */
export function podChanges(
  workload: Workload,
  own: readonly Pod[],
  nodes: readonly NodeView[],
  prng: Prng,
): PodChanges {
  const { kind, metadata, spec } = workload;
  const { template, replicas = 0 } = spec;
  const hash = templateHash(template);
  const hashLabel = kind === "Deployment" ? "pod-template-hash" : "controller-revision-hash";
  const newPod = (name: string, more: Partial<PodSpec> = {}, labels: Labels = {}): Objects["Pod"] => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      ...template.metadata,
      name,
      namespace: metadata.namespace,
      labels: { ...template.metadata?.labels, [hashLabel]: hash, ...labels },
    },
    spec: { ...template.spec, ...more },
  });
  const randomName = (): string =>
    `${metadata.name}-${kind === "Deployment" ? `${hash}-` : ""}`.slice(0, 58) + prng.text(5, NAME_ALPHABET);
  const live = own.filter(({ isTerminating }) => !isTerminating);
  const current = live.filter(({ object }) => object.metadata.labels?.[hashLabel] === hash);
  const keeping = (kept: readonly Pod[]): Pod[] => live.filter((pod) => !kept.includes(pod));
  if (kind === "DaemonSet") {
    const names = nodes.filter((node) => allowsNode(template.spec, node)).map(({ name }) => name);
    return {
      create: names
        .filter((name) => !own.some(({ nodeName }) => nodeName === name))
        .map((nodeName) => ({ object: newPod(randomName()), nodeName })),
      remove: keeping(current.filter(({ nodeName }) => names.includes(nodeName!))),
    };
  }
  if (kind === "StatefulSet") {
    const names = Array.from({ length: replicas }, (_, i) => `${metadata.name}-${i}`);
    const member = (name: string) =>
      newPod(name, { hostname: name, subdomain: spec.serviceName }, { [POD_NAME_LABEL]: name });
    return {
      create: names
        .filter((name) => !own.some((pod) => pod.name === name))
        .map((name) => ({ object: member(name) })),
      remove: keeping(current.filter(({ name }) => names.includes(name))),
    };
  }
  // Scaling down removes the pods that are not ready first, and then the newest.
  const kept = current.toSorted((a, b) => Number(b.isReady) - Number(a.isReady)).slice(0, replicas);
  return {
    create: Array.from({ length: replicas - kept.length }, () => ({ object: newPod(randomName()) })),
    remove: keeping(kept),
  };
}

const collides = (a: HostPort, b: HostPort): boolean =>
  a.hostPort === b.hostPort && a.protocol === b.protocol && (a.hostIP ?? b.hostIP) === (b.hostIP ?? a.hostIP);

const hasPortConflict = (ports: readonly HostPort[], others: readonly Pod[]): boolean =>
  ports.some((a) => others.some(({ spec }) => hostPortsOf(spec).some((b) => collides(a, b))));

/**
 * Returns the node for a pod: of those that fit, the first with the fewest pods of its workload, and then of its
 * namespace. Returns null if none fits.
 */
export function schedule(
  pod: Pod,
  nodes: readonly NodeView[],
  podsByNode: ReadonlyMap<string | null, readonly Pod[]>,
): string | null {
  const { spec, namespace, owner } = pod;
  const ports = hostPortsOf(spec);
  let best: { name: string; load: number } | undefined;
  for (const node of nodes) {
    if (!node.isReady || !allowsNode(spec, node)) continue;
    const there = podsByNode.get(node.name) ?? [];
    if (there.length >= MAX_PODS_PER_NODE || hasPortConflict(ports, there)) continue;
    let load = 0;
    for (const other of there)
      if (other.namespace === namespace && !other.isTerminating)
        load += other.owner === owner && owner !== "" ? MAX_PODS_PER_NODE + 1 : 1;
    if (best === undefined || load < best.load) best = { name: node.name, load };
  }
  return best?.name ?? null;
}
