/** Stores the changes of kubectl's commands, and waits for their effect. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { type Coroutine, sleep } from "../../host/process.ts";
import { readObject } from "../../kube/api/manifest.ts";
import type { KubeObject } from "../../kube/api/schema.ts";
import type { Cluster } from "../../kube/cluster.ts";
import type { Invocation } from "./arguments.ts";
import { merged, reapplied } from "./patch.ts";

/** The time that a change takes, in which the servers of new pods start to listen. */
const SETTLE_NS = 100 * MS;
/** The default progressDeadlineSeconds. */
export const PROGRESS_SEC = 600;

const copyOf = (object: object): unknown => JSON.parse(JSON.stringify(object));

/** Runs the controllers. Unlike the real kubectl, waits until the pods and rollouts that this starts are ready or stalled. */
export function* settle({ cluster, line }: Invocation): Coroutine<void> {
  const earlier = new Set(cluster.inProgress());
  const isBusy = (): boolean => cluster.inProgress().some((name) => !earlier.has(name));
  const deadlineNs = line.value("wait") === "false" ? 0 : cluster.sim.now + PROGRESS_SEC * SEC;
  cluster.sync();
  // One step of a rollout starts a moment after the last has ended, so two looks must find nothing.
  let wasBusy: boolean;
  do {
    wasBusy = isBusy();
    yield* sleep(SETTLE_NS);
  } while ((wasBusy || isBusy()) && cluster.sim.now < deadlineNs);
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
