/**
 * The restart supervisor (swarmkit manager/orchestrator/restart). A task that has exited or lost its node is
 * shut down and replaced in its slot. The replacement is prepared immediately and started after the restart
 * delay.
 */
import { isTerminal, type NodeObject, type ServiceObject, type TaskObject } from "../../api/objects.ts";
import { fitsConstraints } from "../scheduler/constraint.ts";
import { isLive, newTask, type OrchestratorContext, setDesired } from "./tasks.ts";

const OLD_TASK_WAIT_NS = 60_000_000_000;
const POLL_NS = 100_000_000;

/** Reports whether a node can keep its tasks. */
export function nodeKeepsTasks(node: NodeObject | undefined): boolean {
  return node !== undefined && node.state !== "down" && node.availability !== "drain";
}

/** Reports whether a node can receive a new task of a global service. */
export function acceptsNewTask(service: ServiceObject, node: NodeObject | undefined): boolean {
  return node?.availability === "active" && node.state !== "down" && fitsConstraints(service.spec.task, node);
}

/** Shuts down and replaces a task that has exited or lost its node. */
export function restartIfNeeded(
  context: OrchestratorContext,
  service: ServiceObject,
  task: TaskObject,
): void {
  if (!isLive(task)) return;
  const isJob = task.jobIteration !== undefined;
  if (isJob && task.status.state === "complete") return;
  const ended = isTerminal(task.status.state);
  const node = task.nodeId === "" ? undefined : context.store.nodes.get(task.nodeId);
  const lostNode = !isJob && task.nodeId !== "" && !nodeKeepsTasks(node);
  if (!ended && !lostNode) return;
  // The task's own restart delay must elapse first. Otherwise a task that cannot start would be replaced in a
  // tight loop.
  if (ended && task.desired === "ready") return;
  setDesired(context.store, task, "shutdown");
  if (!shouldRestart(context, service, task)) return;
  if (service.spec.replicas === null && !isJob && !acceptsNewTask(service, node)) return;
  const delayNs = node?.availability === "drain" ? 0 : task.spec.restart.delayNs;
  const nodeId = service.spec.replicas === null ? task.nodeId : "";
  const replacement = newTask(context, service, task.slot, nodeId, "ready");
  startAfter(context, replacement, delayNs, node === undefined || node.state === "down" ? null : task);
}

function shouldRestart(context: OrchestratorContext, service: ServiceObject, task: TaskObject): boolean {
  const { condition, maxAttempts, windowNs = 0 } = task.spec.restart;
  if (condition === "none") return false;
  if (condition === "on-failure" && task.status.state === "complete") return false;
  if (maxAttempts === 0) return true;
  const [, ...restarts] = context.store
    .tasksOf(task.serviceId)
    .filter(
      (other) => slotKey(service, other) === slotKey(service, task) && other.specVersion === task.specVersion,
    )
    .sort((a, b) => a.createdNs - b.createdNs);
  const counted = restarts.filter(
    ({ createdNs }) => windowNs === 0 || createdNs > task.status.atNs - windowNs,
  );
  return counted.length < maxAttempts;
}

/**
 * Reports whether the restart policy leaves a slot, or a global service's node, without a live task
 * (UpdatableTasksInSlot). Only an update to a new spec replaces it then.
 */
export function hasGivenUp(
  context: OrchestratorContext,
  service: ServiceObject,
  tasks: readonly TaskObject[],
): boolean {
  const last = tasks.at(-1);
  if (last === undefined || last.desired === "remove" || tasks.some(isLive)) return false;
  return !shouldRestart(context, service, last);
}

/** Returns the key of a task's slot: the slot number, or the node ID for a global service. */
export const slotKey = ({ spec }: ServiceObject, { slot, nodeId }: TaskObject): string =>
  spec.replicas === null ? nodeId : String(slot);

export function groupBySlot(service: ServiceObject, tasks: readonly TaskObject[]): Map<string, TaskObject[]> {
  return Map.groupBy(tasks, (task) => slotKey(service, task));
}

/**
 * Resumes the delayed starts of a previous leader, deducting the time already elapsed (taskinit CheckTasks).
 */
export function resumeStarts(context: OrchestratorContext): void {
  const { store } = context;
  for (const task of [...store.tasks.values()]) {
    if (task.desired !== "ready" || isTerminal(task.status.state)) continue;
    const { appliedNs, atNs } = task.status;
    const waitedNs = store.now - (appliedNs < 0 ? atNs : appliedNs);
    startAfter(context, task, Math.max(0, task.spec.restart.delayNs - waitedNs), null);
  }
}

/**
 * Starts `task` after the delay, once `old` has stopped or its node is down or removed. Waits at most a
 * minute for `old`.
 */
export function startAfter(
  context: OrchestratorContext,
  task: TaskObject,
  delayNs: number,
  old: TaskObject | null,
): void {
  const { store } = context;
  const stateOf = (nodeId: string) => store.nodes.get(nodeId)?.state ?? "down";
  const wasDown = old !== null && stateOf(old.nodeId) === "down";
  let waitedNs = 0;
  const check = (): void => {
    if (!isLive(task)) return;
    const stopped =
      old === null ||
      old.nodeId === "" ||
      isTerminal(old.status.state) ||
      !store.tasks.has(old.id) ||
      (!wasDown && stateOf(old.nodeId) === "down");
    if (!stopped && waitedNs < OLD_TASK_WAIT_NS) {
      waitedNs += POLL_NS;
      context.later(POLL_NS, check);
      return;
    }
    setDesired(store, task, task.jobIteration === undefined ? "running" : "complete");
  };
  context.later(delayNs, check);
}
