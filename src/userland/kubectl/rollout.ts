/** `kubectl rollout` and `kubectl set image`. */

import { SEC } from "../../engine/sim/sim.ts";
import { TIME_UNITS } from "../../engine/sim/time-units.ts";
import { formatRfc3339, wallTime } from "../../engine/sim/wall-clock.ts";
import { type Coroutine, waitFor } from "../../host/process.ts";
import { referenceOf } from "../../kube/api/kinds.ts";
import type { Workload } from "../../kube/api/schema.ts";
import { isWorkload } from "../../kube/cluster.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { type Invocation, pairsOf, targetsOf } from "./arguments.ts";
import { PROGRESS_SEC, patchObject, settle } from "./change.ts";

const workloadsOf = (invocation: Invocation, words: readonly string[]): Workload[] =>
  targetsOf(invocation, words).objects.map((object) => {
    if (isWorkload(object)) return object;
    throw new UsageError(`error: ${referenceOf(object)} is not a Deployment, DaemonSet or StatefulSet`);
  });

/** Returns Infinity if there is no limit. */
function timeoutNsOf(text = "0"): number {
  if (!/^(?:0|(?:\d+(?:ms|[smh]))+)$/.test(text))
    throw new UsageError(`error: --timeout needs a time such as 90s, found "${text}"`);
  return (
    [...text.matchAll(/(\d+)(\D+)/g)].reduce((sum, [, n, unit]) => sum + Number(n) * TIME_UNITS[unit], 0) ||
    Infinity
  );
}

function* status({ cluster, line }: Invocation, workload: Workload): Coroutine<string> {
  const { sim } = cluster;
  const subject = `${workload.kind.replace("DaemonSet", "daemon set").toLowerCase()} "${workload.metadata.name}"`;
  const timeoutNs = sim.now + timeoutNsOf(line.value("timeout"));
  const controller = cluster.rollouts.get(workload)!;
  cluster.sync();
  while (!controller.isComplete) {
    const deadlineNs = controller.progressNs + (workload.spec.progressDeadlineSeconds ?? PROGRESS_SEC) * SEC;
    if (sim.now >= deadlineNs) throw new UsageError(`error: ${subject} exceeded its progress deadline`);
    if (sim.now >= timeoutNs) throw new UsageError("error: timed out waiting for the condition");
    yield* waitFor(cluster.synced, Math.min(deadlineNs, timeoutNs) - sim.now);
  }
  return `${subject} successfully rolled out\n`;
}

export function* rollout(
  invocation: Invocation,
  [action = "", ...words]: readonly string[],
): Coroutine<string> {
  const { cluster, errors } = invocation;
  if (!["status", "restart", "undo"].includes(action))
    throw new NotModelledError(`kubectl rollout ${action}; available: status, restart, undo`);
  let text = "";
  for (const workload of workloadsOf(invocation, words)) {
    const { previous } = cluster.rollouts.get(workload)!;
    if (action === "status") text += yield* status(invocation, workload);
    else if (action === "restart") {
      const annotations = { "kubectl.kubernetes.io/restartedAt": formatRfc3339(wallTime(cluster.sim)) };
      patchObject(cluster, workload, { spec: { template: { metadata: { annotations } } } });
      text += `${referenceOf(workload)} restarted\n`;
    } else if (previous === undefined) errors.push(`error: ${referenceOf(workload)} has no earlier revision`);
    else {
      workload.spec.template = previous;
      text += `${referenceOf(workload)} rolled back\n`;
    }
  }
  yield* settle(invocation);
  return text;
}

export function* set(invocation: Invocation, [field = "", ...words]: readonly string[]): Coroutine<string> {
  if (field !== "image") throw new NotModelledError(`kubectl set ${field}; available: image`);
  const images = new Map(Object.entries(pairsOf(words.filter((word) => word.includes("=")))));
  if (images.size === 0) throw new UsageError("error: give CONTAINER=IMAGE");
  let text = "";
  for (const workload of workloadsOf(
    invocation,
    words.filter((word) => !word.includes("=")),
  )) {
    const containers = workload.spec.template.spec.containers.map(({ name, image }) => ({
      name,
      image: images.get(name) ?? images.get("*") ?? image,
    }));
    for (const wanted of images.keys())
      if (wanted !== "*" && !containers.some(({ name }) => name === wanted))
        invocation.errors.push(`error: unable to find container named "${wanted}"`);
    if (patchObject(invocation.cluster, workload, { spec: { template: { spec: { containers } } } }))
      text += `${referenceOf(workload)} image updated\n`;
  }
  yield* settle(invocation);
  return text;
}
