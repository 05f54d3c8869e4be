/** `kubectl cordon`, `uncordon` and `drain` (k8s.io/kubectl/pkg/drain). */

import type { Coroutine } from "../../host/process.ts";
import type { Pod } from "../../kube/api/pod.ts";
import type { KubeObject } from "../../kube/api/schema.ts";
import { allowedDisruptions, coveredBy } from "../../kube/control/disruption.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { type Invocation, targetsOf } from "./arguments.ts";
import { awaitDeletion, patchObject, settle } from "./change.ts";

const isDaemon = ({ owner }: Pod): boolean => owner.startsWith("DaemonSet/");
const hasEnded = ({ phase }: Pod): boolean => phase === "Succeeded" || phase === "Failed";
const namesOf = (pods: readonly Pod[]): string =>
  pods.map(({ namespace, name }) => `${namespace}/${name}`).join(", ");

/** The pods that stop a drain unless a flag is given. */
const GUARDS: readonly { flag: string; what: string; applies(pod: Pod): boolean }[] = [
  {
    flag: "ignore-daemonsets",
    what: "DaemonSet-managed Pods (use --ignore-daemonsets to ignore)",
    applies: isDaemon,
  },
  {
    flag: "delete-emptydir-data",
    what: "Pods with local storage (use --delete-emptydir-data to override)",
    applies: (pod) => !isDaemon(pod) && (pod.spec.volumes ?? []).some((volume) => "emptyDir" in volume),
  },
  {
    flag: "force",
    what: "Pods that declare no controller (use --force to override)",
    applies: ({ owner }) => owner === "",
  },
];

function nodesOf(invocation: Invocation, words: readonly string[]): readonly KubeObject[] {
  const { line } = invocation;
  if ((words.length === 0) === (line.value("selector") === undefined) || line.value("filename") !== undefined)
    throw new UsageError(`error: use kubectl ${line.words[0]} NODE, or select nodes with -l`);
  return targetsOf(invocation, ["nodes", ...words.map((word) => word.replace(/^no(?:des?)?\//, ""))]).objects;
}

function mark({ cluster }: Invocation, nodes: readonly KubeObject[], isCordoned: boolean): string {
  const lines = nodes.map((node) => {
    const isChanged = patchObject(cluster, node, { spec: { unschedulable: isCordoned || null } });
    return `node/${node.metadata.name} ${isChanged ? "" : "already "}${isCordoned ? "" : "un"}cordoned\n`;
  });
  return lines.join("");
}

/** Runs both `cordon` and `uncordon`. */
export function* cordon(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  const text = mark(invocation, nodesOf(invocation, words), invocation.line.words[0] === "cordon");
  yield* settle(invocation);
  return text;
}

function rejectBudgets({ cluster, line }: Invocation, nodes: readonly KubeObject[]): void {
  if (line.isOn("disable-eviction")) return;
  const pods = cluster.pods.filter(
    (pod) => !isDaemon(pod) && nodes.some(({ metadata }) => metadata.name === pod.nodeName),
  );
  const seen = new Set<Pod>();
  for (const budget of cluster.store.list().filter(({ kind }) => kind === "PodDisruptionBudget")) {
    const leaving = coveredBy(budget, pods);
    // The API server refuses to evict a pod that has two budgets.
    const overlaps = leaving.some((pod) => seen.has(pod));
    if (overlaps || leaving.length > allowedDisruptions(budget, cluster.store, cluster.pods))
      throw new NotModelledError(
        `kubectl drain that may wait for the PodDisruptionBudget ${budget.metadata.name}; --disable-eviction ignores it`,
      );
    for (const pod of leaving) seen.add(pod);
  }
}

function* drainNode(invocation: Invocation, name: string, graceSec: number | undefined): Coroutine<void> {
  const { cluster, line, context, errors } = invocation;
  const pods = cluster.pods.filter(({ nodeName }) => nodeName === name);
  const refusals = GUARDS.flatMap(({ flag, what, applies }) => {
    const guarded = line.isOn(flag) ? [] : pods.filter((pod) => applies(pod) && !hasEnded(pod));
    return guarded.length === 0 ? [] : `cannot delete ${what}: ${namesOf(guarded)}`;
  });
  if (refusals.length > 0) {
    errors.push(`error: unable to drain node "${name}" due to error: ${refusals.join(", ")}`);
    return;
  }
  if (pods.some(isDaemon))
    (context.printError ?? context.print)(
      `Warning: ignoring DaemonSet-managed Pods: ${namesOf(pods.filter(isDaemon))}\n`,
    );
  const leaving = pods.filter((pod) => !isDaemon(pod));
  const isEviction = !line.isOn("disable-eviction");
  for (const pod of leaving) {
    if (isEviction) context.print(`evicting pod ${namesOf([pod])}\n`);
    cluster.delete(pod.object, graceSec);
  }
  yield* awaitDeletion(invocation, leaving);
  for (const pod of leaving) context.print(`pod/${pod.name} ${isEviction ? "evicted" : "deleted"}\n`);
  context.print(`node/${name} drained\n`);
}

export function* drain(invocation: Invocation, words: readonly string[]): Coroutine<string> {
  const { line, context } = invocation;
  const graceSec = line.value("grace-period") === "-1" ? undefined : line.count("grace-period");
  const nodes = nodesOf(invocation, words);
  rejectBudgets(invocation, nodes);
  context.print(mark(invocation, nodes, true));
  for (const { metadata } of nodes) yield* drainNode(invocation, metadata.name, graceSec);
  return "";
}
