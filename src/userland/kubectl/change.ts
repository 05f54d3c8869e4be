/** Stores the changes of kubectl's commands, and waits for their effect. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { type Coroutine, sleep, waitFor } from "../../host/process.ts";
import { readObject } from "../../kube/api/manifest.ts";
import type { Pod } from "../../kube/api/pod.ts";
import type { KubeObject } from "../../kube/api/schema.ts";
import type { Cluster } from "../../kube/cluster.ts";
import { UsageError } from "../../util/errors.ts";
import type { Invocation } from "./arguments.ts";
import { merged, reapplied } from "./patch.ts";

/** The time that a change takes, in which the servers of new pods start to listen. */
const SETTLE_NS = 100 * MS;
/** How long kubectl waits beyond the grace period for a pod whose node does not answer. */
const PATIENCE_NS = 5 * SEC;
/** The default progressDeadlineSeconds. */
export const PROGRESS_SEC = 600;

const copyOf = (object: object): unknown => JSON.parse(JSON.stringify(object));

/** Runs the controllers. Unlike the real kubectl, waits until the pods and rollouts that this starts are ready or stalled. */
export function* settle({ cluster, line }: Invocation): Coroutine<void> {
  const earlier = new Set(cluster.inProgress());
  const isBusy = (): boolean =>
    cluster.isPropagating || cluster.inProgress().some((name) => !earlier.has(name));
  const deadlineNs = line.value("wait") === "false" ? 0 : cluster.sim.now + PROGRESS_SEC * SEC;
  cluster.sync();
  // One step of a rollout starts a moment after the last has ended, so two looks must find nothing.
  let wasBusy: boolean;
  do {
    wasBusy = isBusy();
    yield* sleep(SETTLE_NS);
  } while ((wasBusy || isBusy()) && cluster.sim.now < deadlineNs);
}

/** Settles, and waits until deleted pods are gone. Throws UsageError. */
export function* awaitDeletion(invocation: Invocation, pods: readonly Pod[]): Coroutine<void> {
  const { cluster, line } = invocation;
  const advice = line.words[0] === "delete" ? "--force" : "kubectl delete pod --force";
  yield* settle(invocation);
  for (const pod of pods)
    while (cluster.pods.includes(pod)) {
      const leftNs = pod.deadlineNs! + PATIENCE_NS - cluster.sim.now;
      if (leftNs <= 0)
        throw new UsageError(
          `error: the pod ${pod.name} stays Terminating while ${pod.nodeName} is down; use ${advice}`,
        );
      yield* waitFor(cluster.synced, leftNs);
    }
  if (pods.length > 0) yield* settle(invocation);
}

/** Returns false if the patch changes nothing. Throws FieldError. */
export const patchObject = (
  cluster: Cluster,
  object: KubeObject,
  change: object,
  isStrategic = true,
): boolean => cluster.apply(readObject(merged(copyOf(object), change, isStrategic))) !== "unchanged";

/** `given` is the manifest of `object`, without defaults. It replaces a built-in object as a whole. Throws FieldError. */
export function applyObject(cluster: Cluster, object: KubeObject, given: unknown): string {
  const live = cluster.find(object);
  const last = live && (cluster.lastApplied.get(live) ?? (live.kind === "Node" ? {} : undefined));
  const next =
    last === undefined ? object : readObject(reapplied(copyOf({ ...live, status: undefined }), last, given));
  next.metadata.namespace = object.metadata.namespace;
  const result = cluster.apply(next);
  cluster.lastApplied.set(next, given);
  return result;
}
