/**
 * The cached flows of a machine and their deferred counter updates. Shared objects (devices, rules,
 * neighbours) are updated by {@link FlowStore.flushCounters} before anything other than a replay runs. A
 * connection is updated by {@link FlowStore.refresh} only when it is read.
 */
import type { DeferredCounters } from "../../sim/sim.ts";
import type { Kernel } from "../kernel.ts";
import { applyEffects, type FlowActions, PendingCounters, type Periodic } from "./actions.ts";
import { AdmissionPolicy } from "./admission.ts";
import { type CaptureTemplate, copyNotes } from "./capture-template.ts";
import { H_WORDS } from "./headers.ts";
import type { FlowKey } from "./key.ts";
import { type FlowRecorder, rec } from "./recorder.ts";
import {
  E_ACTIONS,
  E_CONFIG_GENERATION,
  E_FLOW_ID,
  E_HASH,
  E_HEADERS,
  E_IDENT,
  E_MAX_LEN,
  E_PACKETS,
  E_REPLAYS,
  ENTRY_WORDS,
  type FlowOwner,
  FlowTable,
  SHARED_OWNER,
  T_BYTES,
  T_EXPIRES,
  T_IDLE_TIMEOUT,
  T_LAST,
} from "./table.ts";

const FIRST_SWEEP = 1024;
/** A connection with this many flows is treated as a shared object. */
const MAX_FLOWS_PER_OWNER = 32;
/**
 * The number of recent actions to compare when deduplicating. Older ones are usually stale, and a duplicate
 * is harmless.
 */
const MAX_COMPARED = 8;

export class FlowStore implements DeferredCounters {
  readonly table = new FlowTable();
  readonly admission = new AdmissionPolicy();
  readonly actions: (FlowActions | null)[] = [];
  /** Indexes into {@link actions} by destination, and the unused indexes. */
  private readonly byDestination = new Map<unknown, number[]>();
  private readonly free: number[] = [];
  /** Capture templates by entry number. Only captured or traced flows have one. */
  readonly templates: (CaptureTemplate | undefined)[] = [];
  /**
   * Actions with pending counters. Only the first {@link dirtyCount} are valid, because resizing the array is
   * slow.
   */
  private readonly dirty: FlowActions[] = [];
  private dirtyCount = 0;
  /** The time at which the next {@link Periodic} starts a period, in ns. */
  periodNs = Number.POSITIVE_INFINITY;
  private readonly kernel: Kernel;
  private readonly periodics = new Set<Periodic>();
  private readonly pending = new PendingCounters();
  private readonly targets: unknown[] = [];
  private sweepAt = FIRST_SWEEP;

  constructor(kernel: Kernel) {
    this.kernel = kernel;
  }

  /** Returns the actions of an entry. */
  actionsOf(e: number): FlowActions {
    return this.actions[this.table.words[e + E_ACTIONS]]!;
  }

  /** Stores a recording under `key`. Returns the entry, or 0 if the flow must be recorded again. */
  add(recorded: FlowRecorder, key: FlowKey): number {
    const { table, kernel } = this;
    if (table.count >= this.sweepAt) this.sweep();
    for (const owner of recorded.owners) if (this.shareIfCrowded(owner)) return 0;
    const index = this.intern(recorded.actions);
    const flowActions = this.actions[index]!;
    flowActions.flowCount++;
    const e = table.add(key);
    const { words, times } = table;
    words[e + E_CONFIG_GENERATION] = kernel.configGeneration;
    words[e + E_ACTIONS] = index;
    words[e + E_MAX_LEN] = recorded.maxLen;
    words[e + E_FLOW_ID] = recorded.flowId;
    words[e + E_IDENT] = recorded.identBucket;
    const last = flowActions.taps.length * H_WORDS;
    for (let i = 0; i < H_WORDS; i++) words[e + E_HEADERS + i] = recorded.headers[last + i];
    const at = e >> 1;
    times[at + T_LAST] = kernel.sim.now;
    times[at + T_IDLE_TIMEOUT] = recorded.idleTimeoutNs;
    times[at + T_EXPIRES] = recorded.expiresNs;
    for (let i = 0; i < recorded.owners.length; i++) table.link(e, i, recorded.owners[i]);
    for (const periodic of recorded.periodics) this.watch(periodic);
    if (flowActions.isObserved) {
      const headers = recorded.headers.slice(0, last + H_WORDS);
      const notes = copyNotes(recorded.notes, flowActions.latestNotes);
      flowActions.latestNotes = notes;
      this.templates[e / ENTRY_WORDS] = {
        headers,
        taps: flowActions.taps,
        start: recorded.start,
        number: -1,
        notes,
      };
    }
    return e;
  }

  /** Removes an entry after flushing its counters. */
  evict(e: number): void {
    const { table } = this;
    this.flushEntry(e);
    this.admission.onEvicted(table.words[e + E_HASH], table.words[e + E_REPLAYS]);
    const index = table.words[e + E_ACTIONS];
    const flowActions = this.actionsOf(e);
    if (--flowActions.flowCount === 0) {
      if (flowActions.isDirty) this.flushCounters();
      // Otherwise the totals of forgotten paths would pile up.
      this.kernel.flowCache.flushUnread();
      const candidates = this.byDestination.get(flowActions.destination)!;
      if (candidates.length === 1) this.byDestination.delete(flowActions.destination);
      else candidates.splice(candidates.indexOf(index), 1);
      this.actions[index] = null;
      this.free.push(index);
    }
    this.templates[e / ENTRY_WORDS] = undefined;
    table.remove(e, flowActions.owners);
  }

  /** Evicts the flows that have taps, which would otherwise keep all frames of a stopped capture alive. */
  evictObserved(): void {
    for (const e of this.table.entries()) if (this.actionsOf(e).isObserved) this.evict(e);
  }

  /** Applies the pending counters to devices, rules and neighbours. */
  flushCounters(): void {
    for (let i = 0; i < this.dirtyCount; i++) this.dirty[i].flushCounters(this.kernel);
    this.dirtyCount = 0;
  }

  /** Schedules a flush for actions that now have pending counters. */
  markDirty(flowActions: FlowActions): void {
    flowActions.isDirty = true;
    if (this.dirtyCount === 0) this.kernel.sim.markDirty(this);
    this.dirty[this.dirtyCount++] = flowActions;
  }

  /** Applies the pending counters of all flows of a connection. */
  refresh(owner: FlowOwner): void {
    const { table } = this;
    for (let link = owner.flows; link > 0; link = table.nextLink(link)) this.flushEntry(table.entryAt(link));
  }

  /** Evicts all flows of a connection that has changed or ended. */
  forget(owner: FlowOwner): void {
    if (rec !== null) rec.abort("connection changed");
    if (owner.flows === SHARED_OWNER) {
      owner.flows = 0;
      this.kernel.invalidateFlows();
    }
    while (owner.flows > 0) this.evict(this.table.entryAt(owner.flows));
  }

  /** Flushes the counters into the period that has ended, then starts the next period. */
  beginPeriod(): void {
    this.flushCounters();
    this.periodNs = Number.POSITIVE_INFINITY;
    for (const periodic of this.periodics) this.periodNs = Math.min(this.periodNs, periodic.nextPeriodNs());
  }

  private watch(periodic: Periodic): void {
    this.periodics.add(periodic);
    this.periodNs = Math.min(this.periodNs, periodic.nextPeriodNs());
  }

  /** Marks a connection as SHARED_OWNER and evicts its flows if it has too many. Reports whether it did. */
  private shareIfCrowded(owner: FlowOwner): boolean {
    const { table } = this;
    let count = 0;
    for (let link = owner.flows; link > 0; link = table.nextLink(link)) count++;
    if (count < MAX_FLOWS_PER_OWNER) return false;
    while (owner.flows > 0) this.evict(table.entryAt(owner.flows));
    owner.flows = SHARED_OWNER;
    return true;
  }

  private flushEntry(e: number): void {
    const { table, targets } = this;
    const pending = this.pending;
    const packets = table.words[e + E_PACKETS];
    if (packets === 0) return;
    const at = e >> 1;
    pending.packets = packets;
    pending.bytes = table.times[at + T_BYTES];
    pending.lastNs = table.times[at + T_LAST];
    table.words[e + E_PACKETS] = 0;
    table.words[e + E_REPLAYS] = Math.min(table.words[e + E_REPLAYS] + packets, 0x7fffffff);
    table.times[at + T_BYTES] = 0;
    const { perFlowEffects, owners } = this.actionsOf(e);
    for (let i = 0; i < perFlowEffects.targets.length; i++)
      targets[i] = table.ownerOf(e, perFlowEffects.targets[i] as number, owners);
    applyEffects(perFlowEffects, targets, pending);
  }

  /** Returns the index of stored actions equal to `recorded`, adding a copy if there are none. */
  private intern(recorded: FlowActions): number {
    const { actions, byDestination } = this;
    const { destination } = recorded;
    let candidates = byDestination.get(destination);
    if (candidates === undefined) {
      candidates = [];
      byDestination.set(destination, candidates);
    }
    const last = Math.max(0, candidates.length - MAX_COMPARED);
    for (let i = candidates.length - 1; i >= last; i--)
      if (actions[candidates[i]]!.equals(recorded)) return candidates[i];
    const index = this.free.pop() ?? actions.length;
    actions[index] = recorded.copy();
    candidates.push(index);
    return index;
  }

  /** Evicts expired flows, so that the table only grows with live ones. */
  private sweep(): void {
    const { table, kernel } = this;
    const { now } = kernel.sim;
    for (const e of table.entries()) {
      const at = e >> 1;
      const { words, times } = table;
      const isExpired = now - times[at + T_LAST] >= times[at + T_IDLE_TIMEOUT] || now > times[at + T_EXPIRES];
      if (isExpired || words[e + E_CONFIG_GENERATION] !== kernel.configGeneration) this.evict(e);
    }
    this.sweepAt = Math.max(FIRST_SWEEP, table.count * 2);
  }
}
