/**
 * Why the entries of a namespace's tables ended or were refused. Linux keeps no such record. The tables write it only
 * at those moments, into slots that are reused, and only traced packets and diagnoses read it.
 */
import type { IpAddr } from "../wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import type { NetNs } from "./net-ns.ts";
import { type PacketTrace, TRACE_STATE } from "./trace.ts";

/** The events that a namespace keeps of each class. Routine datagram timeouts cannot displace the others. */
export const MAX_TCP_ENDS = 4096;
export const MAX_OTHER_ENDS = 1024;
export const MAX_REFUSALS = 1024;

export interface StateReason {
  /** `gateway` is a NAT preset, `nat-ports` is SNAT or MASQUERADE, and `backlog` is a listener's accept queue. */
  readonly table: "conntrack" | "ipvs" | "gateway" | "neighbour" | "nat-ports" | "local-ports" | "backlog";
  /** An `evicted` entry made room for another. A `refused` one was never created. */
  readonly kind: "expired" | "evicted" | "flushed" | "refused";
  /** The full name of a sysctl, the key of a gateway, or the command or condition that decided. */
  readonly setting: string;
}

/** One direction of a flow. Unknown parts are 0: a neighbour entry has only `dst`. */
class FlowEnds {
  src: IpAddr = 0;
  sport = 0;
  dst: IpAddr = 0;
  dport = 0;

  set(src: IpAddr, sport: number, dst: IpAddr, dport: number): this {
    this.src = src;
    this.sport = sport;
    this.dst = dst;
    this.dport = dport;
    return this;
  }

  is(src: IpAddr, sport: number, dst: IpAddr, dport: number): boolean {
    return this.sport === sport && this.dport === dport && this.src === src && this.dst === dst;
  }

  copy(): FlowEnds {
    return new FlowEnds().set(this.src, this.sport, this.dst, this.dport);
  }
}

export interface StateEvent extends StateReason {
  readonly machine: string;
  readonly netns: string;
  /** When the entry ended or was refused, in ns. */
  readonly atNs: number;
  /** The timeout in seconds if it expired, the limit if it was evicted or refused, and 0 if it was flushed. */
  readonly value: number;
  /** The IP protocol; 0 for a neighbour entry. */
  readonly proto: number;
  /** The headers with which requests and replies enter the namespace. A refused flow has no reply. */
  readonly original: FlowEnds;
  readonly reply: FlowEnds;
}

/** The storage of one event. */
class StateSlot {
  reason: StateReason;
  atNs = Number.NaN;
  value = 0;
  proto = 0;
  readonly original = new FlowEnds();
  readonly reply = new FlowEnds();

  constructor(reason: StateReason) {
    this.reason = reason;
  }
}

/** Reports whether an entry that has ended changed addresses or ports. */
export function wasTranslating({ original, reply, proto }: StateSlot | StateEvent): boolean {
  if (original.src !== reply.dst || original.dst !== reply.src) return true;
  const hasPorts = proto === IPPROTO_TCP || proto === IPPROTO_UDP;
  return hasPorts && (original.sport !== reply.dport || original.dport !== reply.sport);
}

class SlotRing {
  readonly slots: StateSlot[] = [];
  private readonly capacity: number;
  private newest = -1;

  constructor(capacity: number) {
    this.capacity = capacity;
  }

  /** Returns a new slot, or the oldest one if the ring is full. */
  take(reason: StateReason): StateSlot {
    this.newest = this.newest + 1 === this.capacity ? 0 : this.newest + 1;
    if (this.newest === this.slots.length) this.slots.push(new StateSlot(reason));
    const slot = this.slots[this.newest];
    slot.reason = reason;
    return slot;
  }

  /** Returns the slot that was taken `age` slots before the newest. */
  at(age: number): StateSlot {
    return this.slots[age <= this.newest ? this.newest - age : this.newest - age + this.capacity];
  }
}

export class StateHistory {
  /** No packet depends on the history, so a snapshot of the kernel need not copy its thousands of slots. */
  static readonly unsaved = ["tcpEnds", "otherEnds", "refusals"];
  private readonly ns: NetNs;
  private tcpEnds = new SlotRing(MAX_TCP_ENDS);
  private otherEnds = new SlotRing(MAX_OTHER_ENDS);
  private refusals = new SlotRing(MAX_REFUSALS);

  constructor(ns: NetNs) {
    this.ns = ns;
  }

  /** Records an event at the current time. The caller fills in the flow. */
  add(reason: StateReason, value: number, proto: number): StateSlot {
    const slot = (reason.kind === "refused" ? this.refusals : this.endsOf(proto)).take(reason);
    slot.atNs = this.ns.kernel.sim.now;
    slot.value = value;
    slot.proto = proto;
    slot.original.set(0, 0, 0, 0);
    slot.reply.set(0, 0, 0, 0);
    return slot;
  }

  /** Starts an empty history. The restoring of a snapshot brings the old one back. */
  clear(): void {
    this.tcpEnds = new SlotRing(MAX_TCP_ENDS);
    this.otherEnds = new SlotRing(MAX_OTHER_ENDS);
    this.refusals = new SlotRing(MAX_REFUSALS);
  }

  /** Keeps the ended entries of a protocol from explaining later packets, which then count as new flows. */
  disown(proto: number): void {
    for (const slot of this.endsOf(proto).slots) {
      if (slot.proto !== proto) continue;
      slot.original.set(0, 0, 0, 0);
      slot.reply.set(0, 0, 0, 0);
    }
  }

  /** Returns the events from `sinceNs` on, oldest first. TCP connections that had closed leave none. */
  events(sinceNs = 0): StateEvent[] {
    return [this.tcpEnds, this.otherEnds, this.refusals]
      .flatMap(({ slots }) => slots.filter(({ atNs }) => atNs >= sinceNs))
      .sort((a, b) => a.atNs - b.atNs)
      .map((slot) => this.eventOf(slot));
  }

  /** Returns the latest entry that has ended and that had these headers in either direction, or null. */
  findEnded(proto: number, src: IpAddr, sport: number, dst: IpAddr, dport: number): StateSlot | null {
    const ring = this.endsOf(proto);
    for (let age = 0; age < ring.slots.length; age++) {
      const slot = ring.at(age);
      if (slot.proto !== proto) continue;
      if (slot.original.is(src, sport, dst, dport) || slot.reply.is(src, sport, dst, dport)) return slot;
    }
    return null;
  }

  /** Adds an event to the trace of a packet that needed the entry. Several hooks can miss the same entry. */
  traceEnd(trace: PacketTrace, slot: StateSlot): void {
    const event = this.eventOf(slot);
    const last = trace.records.findLast(({ kind }) => kind === TRACE_STATE)?.ref as StateEvent | undefined;
    const isHere = last?.machine === event.machine && last.netns === event.netns;
    if (!isHere || last.setting !== event.setting) trace.add(TRACE_STATE, 0, 0, event);
  }

  /** Adds the refusal that has just been recorded to the trace of its packet, if that has one. */
  traceRefusal(trace: PacketTrace | null): void {
    if (trace !== null) trace.add(TRACE_STATE, 0, 0, this.eventOf(this.refusals.at(0)));
  }

  private endsOf(proto: number): SlotRing {
    return proto === IPPROTO_TCP ? this.tcpEnds : this.otherEnds;
  }

  private eventOf({ reason, atNs, value, proto, original, reply }: StateSlot): StateEvent {
    const place = { machine: this.ns.kernel.name, netns: this.ns.name };
    return { ...reason, ...place, atNs, value, proto, original: original.copy(), reply: reply.copy() };
  }
}
