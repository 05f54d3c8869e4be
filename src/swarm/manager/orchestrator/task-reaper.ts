/** Takes tasks out of the store that nobody needs any more (swarmkit manager/orchestrator/taskreaper). */
import type { NetworkAllocator } from "../allocator/network.ts";
import { isTerminal, type ServiceObject, stateRank, type TaskObject } from "../objects.ts";
import type { Store } from "../store.ts";
import { byPlace } from "./restart.ts";
import { isLive } from "./tasks.ts";

export class TaskReaper {
  private readonly store: Store;
  private readonly networks: NetworkAllocator;
  private limit: number;
  /** Since when that limit holds: a slot is cut down to it only when it gets another task. */
  private sinceNs = 0;

  constructor(store: Store, networks: NetworkAllocator) {
    this.store = store;
    this.networks = networks;
    this.limit = store.cluster.settings.taskHistoryLimit;
  }

  /** Forgets old tasks, and tasks to be removed that no agent has. */
  reap(): void {
    const { store } = this;
    const { taskHistoryLimit } = store.cluster.settings;
    if (taskHistoryLimit !== this.limit) this.sinceNs = store.now;
    this.limit = taskHistoryLimit;
    for (const service of store.services.values())
      for (const task of this.aboveLimit(service)) {
        task.desired = "remove";
        store.mark(task);
      }
    for (const task of store.tasks.values()) {
      if (task.desired !== "remove") continue;
      // What a node that is down still has is not forgotten before it tells, or is removed itself.
      if (stateRank(task.status.state) >= stateRank("assigned") && !isTerminal(task.status.state)) continue;
      forgetTask(store, this.networks, task);
    }
  }

  /** The oldest of each slot. Where attempts are limited, as many stay as it takes to count them. */
  private aboveLimit(service: ServiceObject): TaskObject[] {
    const { maxAttempts } = service.spec.task.restart;
    const limit = maxAttempts > 0 ? maxAttempts + 1 : this.limit;
    // A negative limit: all are kept.
    if (limit < 0) return [];
    return [...byPlace(service, this.store.tasksOf(service.id)).values()].flatMap((tasks) => {
      if (tasks.length <= limit || tasks.every(({ createdNs }) => createdNs < this.sinceNs)) return [];
      const old = tasks.filter((task) => isTerminal(task.status.state) && !isLive(task));
      return old.sort((a, b) => a.createdNs - b.createdNs).slice(0, tasks.length - limit);
    });
  }
}

/** Its addresses are free again. */
export function forgetTask(store: Store, networks: NetworkAllocator, task: TaskObject): void {
  networks.releaseTask(task);
  store.tasks.delete(task.id);
}
