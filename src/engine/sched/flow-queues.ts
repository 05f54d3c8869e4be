/** The base of qdiscs with a queue for each flow, served by deficit round robin with new flows first (RFC 8290). */
import { skbGetHash } from "../core/flow-dissector.ts";
import type { Skb } from "../core/skb.ts";
import { frameType, networkOffset } from "./frame.ts";
import { PacketList, Qdisc } from "./qdisc.ts";

export class Flow {
  readonly list = new PacketList();
  bytes = 0;
  /** The bytes that the flow may still send in its turn. */
  deficit = 0;
  /** False while the flow is in no list of the round robin. */
  isActive = false;
  next: this | null = null;

  push(skb: Skb): void {
    this.list.push(skb);
    this.bytes += skb.wireLength;
  }

  shift(): Skb | null {
    const skb = this.list.shift();
    if (skb !== null) this.bytes -= skb.wireLength;
    return skb;
  }
}

export class FlowList<F extends Flow> {
  length = 0;
  head: F | null = null;
  private tail: F | null = null;

  push(flow: F): void {
    flow.next = null;
    if (this.length++ === 0) this.head = flow;
    else this.tail!.next = flow;
    this.tail = flow;
  }

  /** Removes the first flow, which must exist. */
  shift(): F {
    const flow = this.head!;
    this.head = flow.next;
    this.length--;
    return flow;
  }
}

export abstract class FlowQueues<F extends Flow> extends Qdisc {
  abstract readonly options: { readonly quantum: number };
  readonly flows = new Map<number, F>();
  newFlows = new FlowList<F>();
  oldFlows = new FlowList<F>();
  protected readonly clock: { readonly now: number };
  private readonly key: number;

  /** `key` is the key of the flow hash. */
  constructor(key: number, clock: { readonly now: number }) {
    super();
    this.key = key;
    this.clock = clock;
  }

  /** An empty flow becomes new again only after it has had its turn. */
  override get needsDequeue(): boolean {
    return this.backlogPackets + this.newFlows.length + this.oldFlows.length > 0;
  }

  protected abstract newFlow(): F;

  /** Removes the next packet of a flow whose turn it is. Returns null if it has none to send now. */
  protected abstract take(flow: F): Skb | null;

  /** Takes over a flow that has packets, but may not send yet. */
  protected throttle(_flow: F): void {}

  protected flowOf(skb: Skb, buckets: number): F {
    skb.netOff = networkOffset(skb);
    const bucket = (skbGetHash(skb, frameType(skb), this.key) >>> 0) % buckets;
    let flow = this.flows.get(bucket);
    if (flow === undefined) {
      flow = this.newFlow();
      this.flows.set(bucket, flow);
    }
    return flow;
  }

  /** Queues a packet. An inactive flow joins the end of `flows`. */
  protected append(flow: F, skb: Skb, flows = this.newFlows): void {
    flow.push(skb);
    this.countEnqueue(skb.wireLength);
    if (!flow.isActive) flows.push(flow);
    flow.isActive = true;
  }

  /** Drops a packet that was taken from a flow. */
  protected dropQueued(skb: Skb): void {
    this.countLoss(skb.wireLength);
    this.drop(skb);
  }

  /** Returns the active flow with the most bytes. */
  protected fattest(): F {
    let fattest = (this.newFlows.head ?? this.oldFlows.head)!;
    for (let flow = this.newFlows.head; flow !== null; flow = flow.next)
      if (flow.bytes > fattest.bytes) fattest = flow;
    for (let flow = this.oldFlows.head; flow !== null; flow = flow.next)
      if (flow.bytes > fattest.bytes) fattest = flow;
    return fattest;
  }

  protected dequeueNext(): Skb | null {
    const { newFlows, oldFlows } = this;
    for (;;) {
      const flows = newFlows.length > 0 ? newFlows : oldFlows;
      const flow = flows.head;
      if (flow === null) return null;
      if (flow.deficit <= 0) {
        flow.deficit += this.options.quantum;
        oldFlows.push(flows.shift());
        continue;
      }
      const skb = this.take(flow);
      if (skb !== null) {
        flow.deficit -= skb.wireLength;
        this.countDequeue(skb);
        return skb;
      }
      flows.shift();
      if (flow.list.length > 0) this.throttle(flow);
      // Otherwise a flow could stay new for ever, and starve the old ones.
      else if (flows === newFlows && oldFlows.length > 0) oldFlows.push(flow);
      else flow.isActive = false;
    }
  }

  readyNs(): number {
    return Number.POSITIVE_INFINITY;
  }

  purge(): void {
    for (const flow of this.flows.values()) flow.list.clear();
    this.flows.clear();
    this.newFlows = new FlowList();
    this.oldFlows = new FlowList();
  }
}
