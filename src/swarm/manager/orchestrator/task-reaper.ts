/** Takes tasks out of the store that nobody needs any more (swarmkit manager/orchestrator/taskreaper). */
import type { NetworkAllocator } from "../allocator/network.ts";
import { isTerminal, stateRank, type TaskObject } from "../objects.ts";
import type { Store } from "../store.ts";
import { historyToReap } from "./restart.ts";

/** Forgets old tasks, and tasks to be removed that no agent has. */
export function reapTasks(store: Store, networks: NetworkAllocator): void {
  const { taskHistoryLimit } = store.cluster.settings;
  for (const service of store.services.values())
    for (const task of historyToReap(service, store.tasksOf(service.id), taskHistoryLimit)) {
      task.desired = "remove";
      store.mark(task);
    }
  for (const task of store.tasks.values()) {
    if (task.desired !== "remove") continue;
    // What a node that is down still has is not forgotten before it tells, or is removed itself.
    if (stateRank(task.status.state) >= stateRank("assigned") && !isTerminal(task.status.state)) continue;
    forgetTask(store, networks, task);
  }
}

/** Its addresses are free again. */
export function forgetTask(store: Store, networks: NetworkAllocator, task: TaskObject): void {
  networks.releaseTask(task);
  store.tasks.delete(task.id);
}
