/**
 * The single CPU of a machine, which processes share by the rules of CFS (kernel/sched/fair.c). System calls
 * cost no CPU time. A task that computes blocks the others, unless one of them is far enough behind in
 * virtual runtime to preempt it.
 */
import { WAKEUP_NS } from "../engine/core/kthread.ts";
import type { EventSink, Sim } from "../engine/sim/sim.ts";

/**
 * A woken task preempts the current one if it is behind by more than this (sysctl_sched_wakeup_granularity).
 */
const WAKEUP_GRANULARITY_NS = 1_000_000;
/** Maximum credit for a task that slept (half of sysctl_sched_latency). */
const SLEEPER_CREDIT_NS = 3_000_000;

/** A schedulable entity. */
export interface Task {
  /** Virtual runtime: the CPU time that the scheduler has charged to the task. */
  vruntimeNs: number;
  /** Remaining CPU time of the task's current computation. */
  workNs: number;
  /** True if an event is scheduled to run the task. Only `Cpu` writes this. */
  isDispatched: boolean;
  /** The task's entries in the run queue. One that traps a signal can wake again while it is queued. */
  queuedCount: number;
  /** Resumes the task's program. */
  run(): void;
}

interface QueueEntry {
  readonly task: Task;
  readonly arrival: number;
}

export class Cpu implements EventSink {
  private readonly sim: Sim;
  /** Owner of the CPU's events, by which the simulator pauses a machine ({@link Sim.owner}). */
  owner: number;
  /**
   * If set, the tasks that system calls wake run side by side. One after another, their wakeups would cap a load
   * at some thousands of calls or proxied requests per second, although its servers occupy no CPU.
   */
  overlapsWakeups = false;
  /** The task that is computing or making system calls. It has been running since `sinceNs`. */
  private current: Task | null = null;
  private sinceNs = 0;
  private stepping = false;
  /**
   * True if a task had to postpone its computation until the dispatched tasks have made their system calls.
   */
  private deferred = false;
  /** Sequence number of the event that ends the computation of `current`. Older events are stale. */
  private sequence = 0;
  /** Number of dispatched tasks. No queued task gets the CPU until they have run. */
  private dispatchedCount = 0;
  /** Sorted by virtual runtime, then by arrival. */
  private readonly queue: QueueEntry[] = [];
  private arrivals = 0;
  private minVruntimeNs = 0;

  constructor(sim: Sim, owner: number) {
    this.sim = sim;
    this.owner = owner;
  }

  /** The task whose program is executing. */
  get running(): Task | null {
    return this.stepping ? this.current : null;
  }

  /** Starts a task with the minimum virtual runtime of the run queue. */
  start(task: Task): void {
    task.vruntimeNs = this.minVruntimeNs;
    this.wake(task, 0);
  }

  /** Starts a task even if the CPU is busy. Shell commands that only process text cost no CPU time. */
  startPromptly(task: Task): void {
    task.vruntimeNs = this.minVruntimeNs;
    this.dispatch(task, 0);
  }

  /**
   * Resumes a sleeping task after `delayNs` if the CPU is idle or the task preempts the current one.
   * Otherwise queues it.
   */
  wake(task: Task, delayNs: number): void {
    this.setVruntime(task, Math.max(task.vruntimeNs, this.minVruntimeNs - SLEEPER_CREDIT_NS));
    const { current } = this;
    if (this.stepping && this.overlapsWakeups) {
      this.dispatch(task, WAKEUP_NS);
      return;
    }
    if (current !== null) {
      if (!this.preempts(current, task)) {
        this.enqueue(task);
        return;
      }
      if (current.workNs > 0) this.suspend(current);
    }
    this.dispatch(task, delayNs);
  }

  private setVruntime(task: Task, vruntimeNs: number): void {
    task.vruntimeNs = vruntimeNs;
    if (task.queuedCount > 0)
      this.queue.sort((a, b) => a.task.vruntimeNs - b.task.vruntimeNs || a.arrival - b.arrival);
  }

  private enqueue(task: Task): void {
    let low = 0;
    let high = this.queue.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.queue[middle].task.vruntimeNs <= task.vruntimeNs) low = middle + 1;
      else high = middle;
    }
    this.queue.splice(low, 0, { task, arrival: this.arrivals++ });
    task.queuedCount++;
  }

  private dispatch(task: Task, delayNs: number): void {
    if (!task.isDispatched) this.dispatchedCount++;
    task.isDispatched = true;
    this.sim.schedule(this.sim.now + delayNs, this, task);
  }

  private cancelDispatch(task: Task): void {
    if (task.isDispatched) this.dispatchedCount--;
    task.isDispatched = false;
  }

  /** Runs a task until it next yields, then reschedules. */
  private step(task: Task): void {
    this.cancelDispatch(task);
    this.current = task;
    this.sinceNs = this.sim.now;
    task.workNs = 0;
    this.stepping = true;
    task.run();
    this.stepping = false;
    this.current = null;
    if (task.workNs > 0) {
      if (this.dispatchedCount === 0 && !this.deferred) {
        this.compute(task);
        return;
      }
      this.enqueue(task);
      this.deferred = true;
    }
    this.reschedule();
  }

  /** Removes a task that has exited. */
  remove(task: Task): void {
    this.cancelDispatch(task);
    if (task.queuedCount > 0) {
      const index = this.queue.findIndex((entry) => entry.task === task);
      this.queue.splice(index, 1);
      task.queuedCount--;
    }
    task.workNs = 0;
    if (this.stepping) return;
    if (this.current === task) this.current = null;
    this.reschedule();
  }

  /**
   * Runs a dispatched task (`arg` is the task) or ends the computation of `current` (`arg` is a sequence
   * number).
   */
  onEvent(arg: unknown): void {
    if (!this.sim.enter(this.owner)) {
      this.sim.hold(this.owner, this, arg);
      return;
    }
    const { current } = this;
    if (typeof arg !== "number") {
      if ((arg as Task).isDispatched) this.step(arg as Task);
    } else if (arg === this.sequence && current !== null) {
      this.charge(current);
      this.step(current);
    }
  }

  private preempts(current: Task, task: Task): boolean {
    const vruntimeNs = current.vruntimeNs + this.sim.now - this.sinceNs;
    return vruntimeNs - task.vruntimeNs > WAKEUP_GRANULARITY_NS;
  }

  private charge(task: Task): void {
    const ranNs = this.sim.now - this.sinceNs;
    this.sinceNs = this.sim.now;
    this.setVruntime(task, task.vruntimeNs + ranNs);
    task.workNs -= ranNs;
    let least = task.vruntimeNs;
    if (this.queue.length > 0) least = Math.min(least, this.queue[0].task.vruntimeNs);
    this.minVruntimeNs = Math.max(this.minVruntimeNs, least);
  }

  private suspend(task: Task): void {
    this.charge(task);
    this.sequence++;
    this.current = null;
    this.enqueue(task);
  }

  /** Gives an idle CPU to the queued task with the lowest virtual runtime. */
  private reschedule(): void {
    if (this.current !== null || this.dispatchedCount > 0 || this.queue.length === 0) return;
    this.deferred = false;
    const { task } = this.queue.shift()!;
    task.queuedCount--;
    if (task.workNs > 0) this.compute(task);
    else this.dispatch(task, WAKEUP_NS);
  }

  private compute(task: Task): void {
    this.current = task;
    this.sinceNs = this.sim.now;
    this.sim.schedule(this.sim.now + task.workNs, this, ++this.sequence);
  }
}
