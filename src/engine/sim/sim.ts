/**
 * Virtual time: a clock, and an event queue ordered by time and sequence number. Times are integer
 * nanoseconds since the start of the lab, stored in doubles (exact for 104 days). Only this queue advances
 * the clock.
 */
import { assert } from "../../util/assert.ts";

export const US = 1_000;
export const MS = 1_000_000;
export const SEC = 1_000_000_000;

/** A long-lived event handler. `arg` is the value passed to {@link Sim.schedule}. */
export interface EventSink {
  /** True if its events only process frames that arrived earlier. Deferred counters then need no flush. */
  readonly continuesArrivals?: boolean;
  onEvent(arg: unknown): void;
}

/**
 * A holder of counter updates that were deferred while frames arrived. It is flushed before any code that
 * might read them.
 */
export interface DeferredCounters {
  flushCounters(): void;
}

/** The owner of events that belong to no machine, such as those of links. */
export const NO_OWNER = 0;

interface HeldEvent {
  readonly sink: EventSink;
  readonly arg: unknown;
}

/** Larger than most labs need, because V8 deoptimises the queue's code the first time that it grows. */
const INITIAL = 1024;
/** Children per heap node. With four, their times are adjacent in memory and the heap is shallow. */
const ARITY = 4;
const LANE_INITIAL = 16;
const NO_SLOT = -1;
/** The queue remembers the last event for 2 ** RECENT_BITS times. */
const RECENT_BITS = 6;

const hashOfTime = (atNs: number): number => Math.imul(atNs | 0, 0x9e3779b1) >>> (32 - RECENT_BITS);

/**
 * A ring of events for one sink with non-decreasing times, such as frames on a link. Only the oldest is in
 * the event queue. They run at the same times and in the same order as if each were scheduled separately.
 */
export class Lane {
  /** The time of the last event added, in ns. */
  lastNs = 0;
  readonly sim: Sim;
  readonly sink: EventSink;
  private times = new Float64Array(LANE_INITIAL);
  private sequences = new Float64Array(LANE_INITIAL);
  private args: unknown[] = new Array<unknown>(LANE_INITIAL).fill(null);
  private head = 0;
  private count = 0;

  constructor(sim: Sim, sink: EventSink) {
    this.sim = sim;
    this.sink = sink;
  }

  /**
   * Calls the sink with `arg` after `delayNs`, but not before the previous event. The parameter is a delay
   * because that is a small integer; V8 would box an absolute time unless it inlined the call.
   */
  push(delayNs: number, arg: unknown): void {
    const atNs = this.sim.now + delayNs;
    if (atNs > this.lastNs) this.lastNs = atNs;
    const sequence = this.sim.nextSequence();
    if (this.count === this.times.length) this.grow();
    const i = (this.head + this.count) & (this.times.length - 1);
    this.times[i] = this.lastNs;
    this.sequences[i] = sequence;
    this.args[i] = arg;
    if (this.count++ === 0) this.sim.scheduleLane(this);
  }

  get isEmpty(): boolean {
    return this.count === 0;
  }

  /** The time of the oldest event. */
  get headNs(): number {
    return this.times[this.head];
  }

  get headSequence(): number {
    return this.sequences[this.head];
  }

  /** Removes the oldest event and returns its argument. */
  shift(): unknown {
    const i = this.head;
    const arg = this.args[i];
    this.args[i] = null;
    this.head = (i + 1) & (this.times.length - 1);
    this.count--;
    return arg;
  }

  private grow(): void {
    const { times, sequences, args, head } = this;
    const size = times.length;
    this.times = new Float64Array(size * 2);
    this.sequences = new Float64Array(size * 2);
    this.args = new Array<unknown>(size * 2).fill(null);
    for (let i = 0; i < size; i++) {
      const from = (head + i) & (size - 1);
      this.times[i] = times[from];
      this.sequences[i] = sequences[from];
      this.args[i] = args[from];
    }
    this.head = 0;
  }
}

const MAX_BATCH = 64;

let batchHook: (() => void) | null = null;
/** Single steps count towards a batch. */
let steps = 0;

/** Sets a function that acts as a {@link Sim.checkpoint} of all simulations in this thread. */
export function onEveryBatch(hook: () => void): void {
  batchHook = hook;
}

export class Sim {
  /** The current virtual time, in ns since the start. */
  now = 0;
  /** The heap of event times, padded with Infinity so that comparisons need no bounds check. */
  private times = new Float64Array(INITIAL + ARITY).fill(Number.POSITIVE_INFINITY);
  /** For each heap position, the slot that holds the event's other fields. */
  private slots = new Int32Array(INITIAL);
  /**
   * For each slot, a later event of the same time that has no heap position, or the next free slot. Kernels round
   * their timers, so most of them share a time.
   */
  private next = Int32Array.from({ length: INITIAL }, (_, i) => i + 1);
  private firstFree = 0;
  /** By a hash, recent times in the future, and the slot of the last event of each. */
  private readonly recentTimes = new Float64Array(1 << RECENT_BITS);
  private readonly recentSlots = new Int32Array(1 << RECENT_BITS);
  private sequences = new Float64Array(INITIAL);
  private readonly sinks: (EventSink | null)[] = new Array<EventSink | null>(INITIAL).fill(null);
  private readonly args: unknown[] = new Array<unknown>(INITIAL).fill(null);
  private owners = new Int32Array(INITIAL);
  private size = 0;
  /**
   * Whether the event at the top of the heap has already been dispatched. The next insertion replaces it,
   * which is cheaper than a removal and an insertion, because new events are usually due soon.
   */
  private isTopFree = false;
  private sequence = 0;
  private readonly dirty: DeferredCounters[] = [];
  /** The number of valid entries in {@link dirty}. The array is never shrunk, because resizing is slow. */
  private dirtyCount = 0;
  /** True while an event delivers a frame, or processes frames that were delivered earlier. */
  isArriving = false;
  /** The computation so far that {@link scheduled} does not reflect, as a number of ordinary events. */
  extraWork = 0;
  /** Called between batches of events. It can end a run by throwing. */
  checkpoint: (() => void) | null = null;
  /** Called when an event has thrown, before the exception leaves the event loop. */
  onException: (() => void) | null = null;

  /**
   * The owner of the running event, from {@link newOwner}. The events that it schedules inherit this owner.
   */
  owner = NO_OWNER;
  private lastOwner = NO_OWNER;
  /** The overdue events of paused machines, by owner. */
  private readonly frozen = new Map<number, HeldEvent[]>();

  newOwner(): number {
    return ++this.lastOwner;
  }

  /** Switches to `owner`, for a call that crosses into its machine. Returns false if the owner is frozen. */
  enter(owner: number): boolean {
    if (this.frozen.size > 0 && this.frozen.has(owner)) return false;
    this.owner = owner;
    return true;
  }

  /** Restores the state that code outside the event loop expects. */
  leave(): void {
    this.owner = NO_OWNER;
    this.flushCounters();
  }

  /** Holds back all events of `owner` until it is thawed. The overdue events then run in order. */
  freeze(owner: number): void {
    this.frozen.set(owner, []);
  }

  /** Holds an event for a frozen owner. */
  hold(owner: number, sink: EventSink, arg: unknown): void {
    this.frozen.get(owner)!.push({ sink, arg });
  }

  thaw(owner: number): void {
    const held = this.frozen.get(owner) ?? [];
    this.frozen.delete(owner);
    this.owner = owner;
    for (const { sink, arg } of held) this.schedule(this.now, sink, arg);
    this.owner = NO_OWNER;
  }

  /** The total number of events scheduled so far. */
  get scheduled(): number {
    return this.sequence;
  }

  /** Flushes `counters` before the next event that is not an arrival, and before {@link runUntil} returns. */
  markDirty(counters: DeferredCounters): void {
    this.dirty[this.dirtyCount++] = counters;
  }

  /** Applies all deferred counter updates. */
  flushCounters(): void {
    const { dirty } = this;
    for (let i = 0; i < this.dirtyCount; i++) dirty[i].flushCounters();
    this.dirtyCount = 0;
  }

  /**
   * Calls `sink.onEvent(arg)` at `atNs`, which must not be past. Events with equal times run in scheduling
   * order.
   */
  schedule(atNs: number, sink: EventSink, arg: unknown = null): void {
    assert(atNs >= this.now, "event in the past");
    const slot = this.fillSlot(this.sequence++, sink, arg);
    const hash = hashOfTime(atNs);
    // An event of the current time may have left its slot already.
    if (this.recentTimes[hash] === atNs && atNs > this.now) this.next[this.recentSlots[hash]] = slot;
    else this.insert(atNs, slot);
    this.recentTimes[hash] = atNs;
    this.recentSlots[hash] = slot;
  }

  /** Allocates the next event sequence number. */
  nextSequence(): number {
    return this.sequence++;
  }

  /** Queues a lane at the time of its oldest event. The lane calls this when it stops being empty. */
  scheduleLane(lane: Lane): void {
    this.insert(lane.headNs, this.fillSlot(lane.headSequence, null, lane));
  }

  /** Returns a slot with the fields of an event. For a {@link Lane}, `sink` is null and `arg` is the lane. */
  private fillSlot(sequence: number, sink: EventSink | null, arg: unknown): number {
    const slot = this.firstFree;
    if (slot === this.next.length) this.grow();
    this.firstFree = this.next[slot];
    this.next[slot] = NO_SLOT;
    this.sequences[slot] = sequence;
    this.sinks[slot] = sink;
    this.args[slot] = arg;
    this.owners[slot] = this.owner;
    return slot;
  }

  /** Ends the event at the top of the heap. The next one of its time takes its position, if there is one. */
  private freeTop(): void {
    const { next, slots } = this;
    const slot = slots[0];
    const follower = next[slot];
    this.sinks[slot] = null;
    this.args[slot] = null;
    next[slot] = this.firstFree;
    this.firstFree = slot;
    if (follower === NO_SLOT) this.isTopFree = true;
    else {
      slots[0] = follower;
      this.siftDown();
    }
  }

  private insert(atNs: number, slot: number): void {
    const { times, sequences, slots, isTopFree } = this;
    const sequence = sequences[slot];
    let i = isTopFree ? 0 : this.size++;
    while (i > 0) {
      const parent = ((i - 1) / ARITY) | 0;
      const time = times[parent];
      if (time < atNs || (time === atNs && sequences[slots[parent]] < sequence)) break;
      times[i] = time;
      slots[i] = slots[parent];
      i = parent;
    }
    times[i] = atNs;
    slots[i] = slot;
    if (!isTopFree) return;
    this.isTopFree = false;
    this.siftDown();
  }

  /** Returns the time of the next event, or Infinity. */
  nextNs(): number {
    if (this.isTopFree) this.removeFirst();
    return this.times[0];
  }

  /** Runs the next event if it is due by `untilNs`, and reports whether there was one. */
  step(untilNs = Number.POSITIVE_INFINITY): boolean {
    steps = (steps + 1) % MAX_BATCH;
    if (steps === 0) batchHook?.();
    try {
      return this.dispatch(untilNs);
    } catch (error) {
      this.recover();
      throw error;
    }
  }

  /**
   * Runs the next event of a lane, such as the arrival of a frame, and discards all timers before it. Returns false if
   * there is none. The caller must restore the queue afterwards.
   */
  stepWithoutTimers(): boolean {
    while (this.nextNs() !== Number.POSITIVE_INFINITY && this.sinks[this.slots[0]] !== null) {
      this.recentTimes[hashOfTime(this.times[0])] = 0;
      this.freeTop();
    }
    // The queue can still hold timers that never expire.
    return this.nextNs() !== Number.POSITIVE_INFINITY && this.step();
  }

  /** Cancels the queued events of some sinks. The caller must restore the queue afterwards. */
  discard(selects: (sink: EventSink) => boolean): void {
    const nobody: EventSink = { onEvent() {} };
    for (const [slot, sink] of this.sinks.entries())
      if (sink !== null && selects(sink)) this.sinks[slot] = nobody;
  }

  /** Resets the state that an interrupted event has left, so that the caller can catch the exception and go on. */
  private recover(): void {
    this.isArriving = false;
    this.leave();
    this.onException?.();
  }

  private dispatch(untilNs: number): boolean {
    if (this.isTopFree) this.removeFirst();
    if (this.size === 0 || this.times[0] > untilNs) return false;
    const slot = this.slots[0];
    const arg = this.args[slot];
    const sink = this.sinks[slot];
    this.now = this.times[0];
    if (sink === null) {
      const lane = arg as Lane;
      const first = lane.shift();
      if (lane.isEmpty) this.freeTop();
      else {
        const { times } = this;
        const nextNs = lane.headNs;
        times[0] = nextNs;
        this.sequences[slot] = lane.headSequence;
        // The lane's next event is usually still the earliest, so nothing has to move.
        if (times[1] <= nextNs || times[2] <= nextNs || times[3] <= nextNs || times[4] <= nextNs)
          this.siftDown();
      }
      this.isArriving = true;
      lane.sink.onEvent(first);
      this.isArriving = false;
      return true;
    }
    const owner = this.owners[slot];
    this.freeTop();
    if (!this.enter(owner)) {
      this.hold(owner, sink, arg);
      return true;
    }
    if (this.dirtyCount > 0 && sink.continuesArrivals !== true) this.flushCounters();
    sink.onEvent(arg);
    return true;
  }

  /** Runs all events up to and including `untilNs`, then advances the clock to that time. */
  runUntil(untilNs: number): void {
    this.runWithoutLeaving(untilNs);
    this.leave();
  }

  /** Like {@link runUntil}, but counters stay deferred. The caller may only put frames on links before it calls {@link leave}. */
  runWithoutLeaving(untilNs: number): void {
    while (this.nextNs() <= untilNs) this.runBatch(untilNs, null);
    if (untilNs > this.now) this.now = untilNs;
  }

  /**
   * Runs a small batch of events up to `untilNs`, and returns true as soon as `done` does. Batches keep the
   * loop short: V8 would optimise a long-running loop with everything that it calls, which wastes time in a
   * short run.
   */
  runBatch(untilNs: number, done: (() => boolean) | null): boolean {
    batchHook?.();
    this.checkpoint?.();
    try {
      for (let i = 0; i < MAX_BATCH && this.dispatch(untilNs); i++) if (done?.() === true) return true;
    } catch (error) {
      this.recover();
      throw error;
    }
    return false;
  }

  private removeFirst(): void {
    this.isTopFree = false;
    const { times, slots } = this;
    const last = --this.size;
    times[0] = times[last];
    slots[0] = slots[last];
    times[last] = Number.POSITIVE_INFINITY;
    if (last > 0) this.siftDown();
  }

  /** Moves the top event down to its position. It takes no arguments, because V8 would box the time. */
  private siftDown(): void {
    const { size, times, sequences, slots } = this;
    const time = times[0];
    const slot = slots[0];
    const sequence = sequences[slot];
    let i = 0;
    for (;;) {
      const first = ARITY * i + 1;
      if (first >= size) break;
      let child = first;
      let least = times[first];
      for (let other = first + 1; other < first + ARITY; other++) {
        const at = times[other];
        if (at > least || (at === least && sequences[slots[other]] > sequences[slots[child]])) continue;
        child = other;
        least = at;
      }
      if (least > time || (least === time && sequences[slots[child]] > sequence)) break;
      times[i] = least;
      slots[i] = slots[child];
      i = child;
    }
    times[i] = time;
    slots[i] = slot;
  }

  private grow(): void {
    const { times, sequences, slots, next, owners } = this;
    const size = slots.length * 2;
    this.times = new Float64Array(size + ARITY).fill(Number.POSITIVE_INFINITY);
    this.sequences = new Float64Array(size);
    this.slots = new Int32Array(size);
    this.next = Int32Array.from({ length: size }, (_, i) => i + 1);
    this.owners = new Int32Array(size);
    this.times.set(times);
    this.sequences.set(sequences);
    this.slots.set(slots);
    this.next.set(next);
    this.owners.set(owners);
    for (let i = this.sinks.length; i < size; i++) {
      this.sinks.push(null);
      this.args.push(null);
    }
  }
}
