/**
 * The base class of queueing disciplines (include/net/sch_generic.h). A qdisc decides the order and time at
 * which frames leave a device.
 */
import type { DropReason } from "../core/drop-reason.ts";
import { DROP } from "../core/drop-reason.ts";
import type { Skb } from "../core/skb.ts";

/**
 * The results of `enqueue`. `DROPPED_SILENTLY` is a loss that is not reported to the sender
 * (__NET_XMIT_BYPASS).
 */
export const QUEUED = 0;
export const DROPPED = 1;
export const DROPPED_SILENTLY = 2;
export type Enqueued = typeof QUEUED | typeof DROPPED | typeof DROPPED_SILENTLY;

/** The parent of a root qdisc (TC_H_ROOT). */
export const ROOT = -1;

/** A handle packs a major and a minor number: `1:10` is 0x10010. */
export const majorOf = (handle: number): number => handle >>> 16;
export const minorOf = (handle: number): number => handle & 0xffff;

export abstract class Qdisc {
  abstract readonly kind: string;
  /** The handle as int32. Its minor number is 0. */
  handle = 0;
  /** {@link ROOT}, or the ID of the class that this qdisc is attached to. */
  parent = ROOT;
  /** The qdisc that has that class, or null. */
  owner: Qdisc | null = null;
  bytes = 0;
  packets = 0;
  dropped = 0;
  overlimits = 0;
  requeues = 0;
  backlogBytes = 0;
  backlogPackets = 0;
  private peeked: Skb | null = null;

  /**
   * Whether queued packets are detached from their sockets, because the qdisc models a long path rather than
   * a slow device.
   */
  get orphans(): boolean {
    return false;
  }

  /** Whether a call of {@link dequeue} could have an effect without another packet. */
  get needsDequeue(): boolean {
    return this.backlogPackets > 0;
  }

  /** Whether the qdisc must have the segments of this GSO packet instead of the packet. */
  needsSegments(skb: Skb): boolean {
    return this.children().some((child) => child.needsSegments(skb));
  }

  /** Queues or drops a packet, consuming it either way. */
  abstract enqueue(skb: Skb): Enqueued;

  /** Removes and returns the next packet that may leave at `nowNs`, or null. */
  protected abstract dequeueNext(nowNs: number): Skb | null;

  /** Returns the time at which {@link dequeue} may next succeed, or Infinity if that needs another packet. */
  abstract readyNs(nowNs: number): number;

  /** Drops all queued packets. */
  abstract purge(): void;

  /** Returns the child qdiscs in class order. */
  children(): readonly Qdisc[] {
    return [];
  }

  /** Attaches a qdisc to the class with the given minor number. Returns false if there is no such class. */
  graft(_minor: number, _child: Qdisc): boolean {
    return false;
  }

  /** Present if a class whose qdisc is deleted gets no default FIFO. */
  removeChild?(): void;

  dequeue(nowNs: number): Skb | null {
    const { peeked } = this;
    if (peeked === null) return this.dequeueNext(nowNs);
    this.peeked = null;
    return peeked;
  }

  /** Returns the packet that {@link dequeue} would return, without removing it (qdisc_peek_dequeued). */
  peek(nowNs: number): Skb | null {
    this.peeked ??= this.dequeueNext(nowNs);
    return this.peeked;
  }

  reset(): void {
    this.peeked?.drop(DROP.QDISC_DROP);
    this.peeked = null;
    this.purge();
    this.backlogBytes = 0;
    this.backlogPackets = 0;
  }

  protected countEnqueue(lenBytes: number): void {
    this.backlogBytes += lenBytes;
    this.backlogPackets++;
  }

  protected countDequeue({ wireLength, gsoSegs }: Skb): void {
    this.backlogBytes -= wireLength;
    this.backlogPackets--;
    this.bytes += wireLength;
    this.packets += gsoSegs;
  }

  /** Drops the packets of a qdisc that leaves its class, and takes them out of the backlogs above (qdisc_purge_queue). */
  detach(owner: Qdisc): void {
    const bytes = this.backlogBytes + (this.peeked?.wireLength ?? 0);
    const packets = this.backlogPackets + (this.peeked === null ? 0 : 1);
    owner.countLoss(bytes, packets);
    this.reset();
  }

  /** Takes a queued packet that is dropped out of the backlog, also of the qdiscs above (qdisc_tree_reduce_backlog). */
  protected countLoss(lenBytes: number, packets = 1): void {
    this.backlogBytes -= lenBytes;
    this.backlogPackets -= packets;
    this.owner?.countLoss(lenBytes, packets);
  }

  protected drop(skb: Skb, reason: DropReason = DROP.QDISC_DROP): typeof DROPPED {
    this.dropped++;
    skb.drop(reason);
    return DROPPED;
  }
}

/** A FIFO of packets, linked through `Skb.next`. */
export class PacketList {
  length = 0;
  head: Skb | null = null;
  private tail: Skb | null = null;

  push(skb: Skb): void {
    skb.next = null;
    if (this.tail === null) this.head = skb;
    else this.tail.next = skb;
    this.tail = skb;
    this.length++;
  }

  unshift(skb: Skb): void {
    skb.next = this.head;
    this.head = skb;
    this.tail ??= skb;
    this.length++;
  }

  shift(): Skb | null {
    const { head } = this;
    if (head === null) return null;
    this.head = head.next;
    head.next = null;
    if (this.head === null) this.tail = null;
    this.length--;
    return head;
  }

  clear(): void {
    for (let skb = this.shift(); skb !== null; skb = this.shift()) skb.drop(DROP.QDISC_DROP);
  }
}
