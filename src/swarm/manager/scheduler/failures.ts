/**
 * Where tasks have failed or were rejected of late (swarmkit manager/scheduler/nodeinfo.go taskFailed). The leader alone knows it, and
 * for longer than the store keeps the tasks.
 */
import type { TaskObject } from "../objects.ts";
import type { Store } from "../store.ts";

const REMEMBERED_NS = 300_000_000_000;
/** So many make a node the last choice for a service. */
const MOST_FAILURES = 5;

const hasFailed = ({ status }: TaskObject): boolean =>
  status.state === "failed" || status.state === "rejected";
const keyOf = ({ serviceId, specVersion }: TaskObject, nodeId: string): string =>
  `${nodeId} ${serviceId} ${specVersion}`;

export class Failures {
  private readonly store: Store;
  private readonly seen: WeakSet<TaskObject>;
  /** When, by node and version of a service. */
  private readonly times = new Map<string, number[]>();

  constructor(store: Store) {
    this.store = store;
    this.seen = new WeakSet([...store.tasks.values()].filter(hasFailed));
  }

  /** Counts those that are new. */
  note(): void {
    const { tasks, now } = this.store;
    for (const [key, times] of this.times) if (now - times.at(-1)! > REMEMBERED_NS) this.times.delete(key);
    for (const task of tasks.values()) {
      if (!hasFailed(task) || this.seen.has(task)) continue;
      this.seen.add(task);
      this.times.set(keyOf(task, task.nodeId), [...this.recent(task, task.nodeId), now]);
    }
  }

  /** What speaks against a node for tasks like this one: the number of their failures there, and 0 for a few. */
  weight(task: TaskObject, nodeId: string): number {
    const { length } = this.recent(task, nodeId);
    return length < MOST_FAILURES ? 0 : length;
  }

  private recent(task: TaskObject, nodeId: string): number[] {
    return (this.times.get(keyOf(task, nodeId)) ?? []).filter((ns) => this.store.now - ns <= REMEMBERED_NS);
  }
}
