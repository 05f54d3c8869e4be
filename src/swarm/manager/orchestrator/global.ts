/** Global services (swarmkit manager/orchestrator/global): one task on every node that may have one. */
import type { NodeObject, ServiceObject } from "../objects.ts";
import { fitsConstraints } from "../scheduler/constraint.ts";
import { byPlace, hasGivenUp, nodeKeepsTasks, restartIfNeeded, takesNewTask } from "./restart.ts";
import { isCurrent, isLive, newTask, type OrchestratorContext, setDesired } from "./tasks.ts";

/** Brings one service's tasks in line with the nodes; `changed`: those of which something is new. */
export function reconcileGlobal(
  context: OrchestratorContext,
  service: ServiceObject,
  changed: ReadonlySet<NodeObject>,
): void {
  const { store } = context;
  for (const task of store.tasksOf(service.id)) restartIfNeeded(context, service, task);
  const places = byPlace(service, store.tasksOf(service.id));
  for (const node of store.nodes.values()) {
    const tasks = places.get(node.id) ?? [];
    const takes = takesNewTask(service, node);
    // A node that was paused during an update, say, catches up at once (reconcileOneNode).
    const renews = takes && changed.has(node);
    for (const task of tasks.filter(isLive))
      if (!wantsTask(service, node) || (renews && !isCurrent(task, service, node)))
        setDesired(store, task, "shutdown");
    if (!takes || tasks.some(isLive)) continue;
    if (!hasGivenUp(context, service, tasks) || (renews && !isCurrent(tasks.at(-1)!, service, node)))
      newTask(context, service, 0, node.id, "running");
  }
}

/** A node that the service should have a task on, also while a new leader has not heard of it yet. */
export function wantsTask(service: ServiceObject, node: NodeObject): boolean {
  return nodeKeepsTasks(node) && fitsConstraints(service.spec.task, node);
}
