/**
 * Rolling updates (swarmkit manager/orchestrator/update/updater.go). Slots with an outdated task are replaced
 * `parallelism` at a time. A new task that exits within the monitor period counts as a failure.
 */
import { SEC } from "../../../engine/sim/sim.ts";
import {
  isTerminal,
  type ServiceObject,
  stateRank,
  type TaskObject,
  type UpdateConfig,
} from "../../api/objects.ts";
import type { Cluster } from "../cluster.ts";
import { trimSlots } from "./replicated.ts";
import { acceptsNewTask, groupBySlot, hasGivenUp, slotKey, startAfter } from "./restart.ts";
import { isCurrent, isLive, newTask, type OrchestratorContext, setDesired } from "./tasks.ts";

const POLL_NS = 100_000_000;

/** The part of the leader that an update uses. */
type UpdateHost = Pick<Cluster, "startUpdate" | "rollBack">;

export class Updater {
  private readonly context: OrchestratorContext;
  private readonly service: ServiceObject;
  private readonly host: UpdateHost;
  private readonly rollingBack: boolean;
  private readonly specVersion: number;
  private readonly dirty: TaskObject[];
  private readonly total: number;
  private readonly replaced: { task: TaskObject; startedNs: number }[] = [];
  private active = 0;
  private failures = 0;
  /** While paused, no further slots start. Those in progress finish. */
  private isPaused = false;
  stopped = false;

  constructor(context: OrchestratorContext, service: ServiceObject, rollingBack: boolean, host: UpdateHost) {
    this.context = context;
    this.service = service;
    this.rollingBack = rollingBack;
    this.host = host;
    this.specVersion = service.specVersion;
    if (service.spec.replicas !== null) trimSlots(context, service);
    this.dirty = slotOrder(context, service);
    this.total = this.dirty.length;
  }

  private get config(): UpdateConfig {
    return this.rollingBack ? this.service.spec.rollback : this.service.spec.update;
  }

  private get isInProgress(): boolean {
    return this.service.updateStatus?.state === (this.rollingBack ? "rollback_started" : "updating");
  }

  start(): void {
    const state = this.service.updateStatus?.state;
    // A paused update waits for the user, even after a leader change.
    if (state === "paused" || state === "rollback_paused") this.stopped = true;
    // A previous leader started the update and may have reached the monitor period.
    else if (this.total === 0 && this.isInProgress) this.complete();
    else if (this.total === 0) this.stopped = true;
    if (this.stopped) return;
    // A rollback already has a status that gives its reason.
    if (this.service.updateStatus === null) this.status("updating", "update in progress");
    const workers =
      this.config.parallelism === 0 ? this.total : Math.min(this.config.parallelism, this.total);
    for (let i = 0; i < workers; i++) this.next();
  }

  private next(): void {
    if (this.stopped || this.isPaused || this.service.specVersion !== this.specVersion) return;
    const old = this.dirty.shift();
    if (old !== undefined) {
      this.active++;
      this.updateSlot(old);
    } else if (this.active === 0) this.watchTail();
  }

  /** Leaves exactly one up-to-date task in the slot of `old`, reusing an existing one if possible. */
  private updateSlot(old: TaskObject): void {
    const { context, service } = this;
    const place = slotKey(service, old);
    const live = context.store
      .tasksOf(service.id)
      .filter((task) => slotKey(service, task) === place && isLive(task));
    const upToDate = live.filter((task) => isCurrent(task, service, context.store.nodes.get(task.nodeId)));
    const kept = upToDate.find(({ desired }) => desired === "running") ?? upToDate[0];
    if (kept === undefined) {
      this.replace(old, live);
      return;
    }
    const others = live.filter((task) => task !== kept);
    this.shutDown(others);
    if (kept.desired !== "running") startAfter(context, kept, 0, others.at(-1) ?? null);
    this.continueAfterDelay();
  }

  private shutDown(tasks: readonly TaskObject[]): void {
    for (const task of tasks) setDesired(this.context.store, task, "shutdown");
  }

  /** Proceeds to the next slot after the update delay, checking for failures meanwhile. */
  private continueAfterDelay(leftNs = this.config.delayNs): void {
    const stepNs = Math.min(POLL_NS, leftNs);
    this.context.later(stepNs, () => {
      if (stepNs < leftNs) {
        if (!this.checkFailures()) this.continueAfterDelay(leftNs - stepNs);
        return;
      }
      this.active--;
      this.next();
    });
  }

  private replace(old: TaskObject, live: readonly TaskObject[]): void {
    const nodeId = this.service.spec.replicas === null ? old.nodeId : "";
    const startFirst = this.config.order === "start-first";
    const task = newTask(this.context, this.service, old.slot, nodeId, startFirst ? "running" : "ready");
    this.replaced.push({ task, startedNs: -1 });
    if (!startFirst) {
      this.shutDown(live);
      startAfter(this.context, task, 0, old);
    }
    const poll = (): void => {
      this.checkFailures();
      if (this.stopped) return;
      if (stateRank(task.status.state) < stateRank("running")) {
        this.context.later(POLL_NS, poll);
        return;
      }
      if (startFirst && task.status.state === "running") this.shutDown(live);
      this.continueAfterDelay();
    };
    this.context.later(POLL_NS, poll);
  }

  /** Watches the new tasks for one more monitor period after the last slot. */
  private watchTail(): void {
    const { monitorNs, delayNs } = this.config;
    const until = delayNs >= monitorNs ? delayNs + SEC : monitorNs;
    let waitedNs = 0;
    const poll = (): void => {
      if (this.checkFailures()) return;
      waitedNs += POLL_NS;
      if (waitedNs < until) {
        this.context.later(POLL_NS, poll);
        return;
      }
      this.complete();
    };
    poll();
  }

  private complete(): void {
    this.stopped = true;
    if (this.rollingBack) this.status("rollback_completed", "rollback completed");
    else this.status("completed", "update completed");
    // The status change triggers another pass, because a task may have been restarted while its slot was
    // being updated.
    this.host.startUpdate(this.service, this.rollingBack);
  }

  /** Counts new failures. Returns true if the update is stopped or paused. */
  private checkFailures(): boolean {
    if (this.stopped || this.isPaused) return true;
    for (const entry of this.replaced) {
      const { task } = entry;
      if (entry.startedNs < 0 && task.status.state === "running") entry.startedNs = task.status.atNs;
      if (!isTerminal(task.status.state) || entry.startedNs === Number.POSITIVE_INFINITY) continue;
      const early = entry.startedNs < 0 || task.status.atNs - entry.startedNs <= this.config.monitorNs;
      entry.startedNs = Number.POSITIVE_INFINITY;
      // Any early termination counts, including one caused by draining the node.
      if (early && this.fail(task)) return true;
    }
    return false;
  }

  private fail(task: TaskObject): boolean {
    this.failures++;
    if (this.config.failureAction === "continue") return false;
    if (this.failures / this.total <= this.config.maxFailureRatio) return false;
    const cause = `due to failure or early termination of task ${task.id}`;
    if (this.config.failureAction === "rollback" && !this.rollingBack) {
      this.stopped = true;
      this.host.rollBack(this.service, `update rolled back ${cause}`);
    } else {
      this.isPaused = true;
      this.status(this.rollingBack ? "rollback_paused" : "paused", `update paused ${cause}`);
    }
    return true;
  }

  private status(state: NonNullable<ServiceObject["updateStatus"]>["state"], message: string): void {
    const { service } = this;
    const now = this.context.store.now;
    const completed = state === "completed" || state === "rollback_completed";
    service.updateStatus = {
      state,
      startedNs: service.updateStatus?.startedNs ?? now,
      completedNs: completed ? now : -1,
      message,
    };
    this.context.store.touch(service);
  }
}

/**
 * Returns one task for each slot that is outdated or has several live tasks. The order is random, as SwarmKit
 * iterates over a Go map, unless the lab file pins the start order.
 */
function slotOrder(context: OrchestratorContext, service: ServiceObject): TaskObject[] {
  const { store, pins, updates } = context;
  const place = ({ slot }: TaskObject): number =>
    pins.nextTask(service, slot)?.starts ?? Number.MAX_SAFE_INTEGER;
  const dirty = [...groupBySlot(service, store.tasksOf(service.id)).values()].flatMap((tasks) => {
    const live = tasks.filter(isLive);
    const task = live.at(-1) ?? (hasGivenUp(context, service, tasks) ? tasks.at(-1) : undefined);
    if (task === undefined) return [];
    const node = store.nodes.get(task.nodeId);
    if (service.spec.replicas === null && !acceptsNewTask(service, node)) return [];
    return live.length > 1 || !isCurrent(task, service, node) ? [task] : [];
  });
  return updates.shuffle(dirty).sort((a, b) => place(a) - place(b));
}
