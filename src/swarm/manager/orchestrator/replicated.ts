/**
 * The orchestrator for replicated services, which keeps one slot with a live task per replica (swarmkit
 * manager/orchestrator/replicated).
 */
import type { ServiceObject, TaskObject } from "../../api/objects.ts";
import { hasGivenUp, restartIfNeeded } from "./restart.ts";
import { isLive, newTask, type OrchestratorContext, setDesired } from "./tasks.ts";

/** Reconciles a service's tasks with its replica count. */
export function reconcileReplicated(context: OrchestratorContext, service: ServiceObject): void {
  for (const task of context.store.tasksOf(service.id)) restartIfNeeded(context, service, task);
  const slots = liveSlots(context, service);
  const wanted = service.spec.replicas!;
  for (const slot of freeSlots(slots, wanted - slots.size)) newTask(context, service, slot, "", "running");
  if (slots.size > wanted) removeSlots(context, slots, slots.size - wanted);
}

/**
 * Removes the slots above the replica count before an update replaces the rest. Also removes the task history
 * of slots that will not be refilled.
 */
export function trimSlots(context: OrchestratorContext, service: ServiceObject): void {
  const slots = liveSlots(context, service);
  const extra = slots.size - service.spec.replicas!;
  const filled = new Set(freeSlots(slots, -extra));
  for (const task of context.store.tasksOf(service.id))
    if (!slots.has(task.slot) && !filled.has(task.slot)) setDesired(context.store, task, "remove");
  if (extra > 0) removeSlots(context, slots, extra);
}

/** Returns the slots that need no new task, with their tasks. */
function liveSlots(context: OrchestratorContext, service: ServiceObject): Map<number, TaskObject[]> {
  const all = Map.groupBy(context.store.tasksOf(service.id), ({ slot }) => slot);
  const slots = new Map<number, TaskObject[]>();
  for (const [slot, tasks] of all) {
    const live = tasks.filter(isLive);
    if (live.length > 0) slots.set(slot, live);
    else if (hasGivenUp(context, service, tasks)) slots.set(slot, tasks.slice(-1));
  }
  return slots;
}

/** Returns the `count` lowest unused slot numbers. */
function freeSlots(slots: ReadonlyMap<number, unknown>, count: number): number[] {
  const free: number[] = [];
  for (let slot = 1; free.length < count; slot++) if (!slots.has(slot)) free.push(slot);
  return free;
}

/**
 * Removes `count` slots. Slots without exactly one assigned task go first, then those on the most loaded
 * node. Ties remove a slot that is not running, then the highest number.
 */
function removeSlots(
  context: OrchestratorContext,
  slots: ReadonlyMap<number, readonly TaskObject[]>,
  count: number,
): void {
  const list = [...slots].map(([slot, tasks]) => ({
    slot,
    tasks,
    running: tasks.some(({ status }) => status.state === "running"),
    rank: slots.size,
  }));
  list.sort((a, b) => Number(b.running) - Number(a.running) || a.slot - b.slot);
  const perNode = new Map<string, number>();
  for (const entry of list) {
    const [{ nodeId }, ...others] = entry.tasks;
    if (nodeId === "" || others.length > 0) continue;
    entry.rank = perNode.get(nodeId) ?? 0;
    perNode.set(nodeId, entry.rank + 1);
  }
  list.sort((a, b) => a.rank - b.rank);
  for (const { tasks } of list.slice(list.length - count))
    for (const task of tasks) setDesired(context.store, task, "remove");
}
