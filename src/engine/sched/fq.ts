/** The fq qdisc (sch_fq.c): fair queueing with a rate limit for each flow. It also makes local TCP senders pace. */

import type { Skb } from "../core/skb.ts";
import { MS, SEC } from "../sim/sim.ts";
import { Flow, FlowList, FlowQueues } from "./flow-queues.ts";
import { isLocalTcp } from "./frame.ts";
import { type Enqueued, PacketList, QUEUED } from "./qdisc.ts";

export interface FqOptions {
  /** The limits of all flows together and of each, in packets. */
  readonly limit: number;
  readonly flowLimit: number;
  /** The bytes of a flow's turn, and of its first one. */
  readonly quantum: number;
  readonly initialQuantum: number;
  /** The limit of each flow in bytes per second, or 0. */
  readonly maxRate: number;
  /** If false, senders are not paced, and `maxRate` has no effect. */
  readonly pacing: boolean;
  /** A flow that was idle for this long starts with a full turn. */
  readonly refillDelayNs: number;
  /** The size of a hash table in Linux. It only appears in listings. */
  readonly buckets: number;
}

const DEFAULTS = {
  limit: 10000,
  flowLimit: 100,
  maxRate: 0,
  pacing: true,
  refillDelayNs: 40 * MS,
  buckets: 1024,
};
/** Forwarded packets share this many flows. Linux has one for each local socket, which a wider hash stands for. */
export const FQ_ORPHAN_FLOWS = 1024;
const SOCKET_FLOWS = 65536;
const FAST_PATH_PACKETS = 8;

class PacedFlow extends Flow {
  /** The time of its last packet, and the earliest time of its next. */
  sentNs = 0;
  nextNs = 0;
}

export class Fq extends FlowQueues<PacedFlow> {
  readonly kind = "fq";
  options: FqOptions;
  /** The flows that wait for `maxRate`. */
  throttled = new FlowList<PacedFlow>();
  throttleCount = 0;
  flowLimitDrops = 0;
  /** Packets that found no flow waiting. They leave first, in the order of their arrival. */
  private readonly fastPath = new PacketList();
  private readonly hasFastPath: boolean;
  private releaseNs = Number.POSITIVE_INFINITY;

  /** `frameBytes` is the length of the device's longest frame. */
  constructor(frameBytes: number, key: number, clock: { readonly now: number }, hasFastPath: boolean) {
    super(key, clock);
    this.hasFastPath = hasFastPath;
    this.options = { ...DEFAULTS, quantum: 2 * frameBytes, initialQuantum: 10 * frameBytes };
  }

  change(changes: Partial<FqOptions>): void {
    this.options = { ...this.options, ...changes };
  }

  protected newFlow(): PacedFlow {
    const flow = new PacedFlow();
    flow.deficit = this.options.initialQuantum;
    return flow;
  }

  enqueue(skb: Skb): Enqueued {
    const { options } = this;
    const { sender } = skb;
    if (this.backlogPackets >= options.limit) return this.drop(skb);
    if (options.pacing) sender?.startPacing?.();
    if (this.takesFastPath(skb)) {
      this.fastPath.push(skb);
      this.countEnqueue(skb.wireLength);
      return QUEUED;
    }
    const flow = this.flowOf(skb, sender === null ? FQ_ORPHAN_FLOWS : SOCKET_FLOWS);
    // Linux counts a local TCP burst as one packet, and TCP Small Queues allows only a few of those.
    if (flow.list.length >= options.flowLimit && !isLocalTcp(skb)) {
      this.flowLimitDrops++;
      return this.drop(skb);
    }
    if (!flow.isActive && this.clock.now - flow.sentNs > options.refillDelayNs)
      flow.deficit = Math.max(flow.deficit, options.quantum);
    this.append(flow, skb);
    return QUEUED;
  }

  /** A paced segment reaches Linux's fq before its time, and so joins its flow (fq_fastpath_check). */
  private takesFastPath(skb: Skb): boolean {
    if (!this.hasFastPath || this.options.maxRate > 0 || isLocalTcp(skb)) return false;
    const waitingFlows = this.newFlows.length + this.oldFlows.length + this.throttled.length;
    return waitingFlows === 0 && this.fastPath.length < FAST_PATH_PACKETS;
  }

  protected override dequeueNext(): Skb | null {
    const skb = this.fastPath.shift();
    if (skb !== null) {
      this.countDequeue(skb);
      return skb;
    }
    if (this.releaseNs <= this.clock.now) this.release();
    return super.dequeueNext();
  }

  protected take(flow: PacedFlow): Skb | null {
    const { now } = this.clock;
    const { pacing, maxRate } = this.options;
    const skb = flow.nextNs > now ? null : flow.shift();
    if (skb === null) return null;
    flow.sentNs = now;
    if (pacing && maxRate > 0) {
      const gapNs = Math.min((skb.wireLength * SEC) / maxRate, SEC);
      // A late packet makes up for its delay with at most half of the gap.
      flow.nextNs = now + Math.floor(gapNs - Math.min(gapNs / 2, now - flow.nextNs));
    }
    return skb;
  }

  protected override throttle(flow: PacedFlow): void {
    this.throttleCount++;
    this.hold(flow);
  }

  private hold(flow: PacedFlow): void {
    this.throttled.push(flow);
    this.releaseNs = Math.min(this.releaseNs, flow.nextNs);
  }

  /** Returns the throttled flows that are due to the round robin. */
  private release(): void {
    this.releaseNs = Number.POSITIVE_INFINITY;
    for (let left = this.throttled.length; left > 0; left--) {
      const flow = this.throttled.shift();
      if (flow.nextNs <= this.clock.now) this.oldFlows.push(flow);
      else this.hold(flow);
    }
  }

  override readyNs(): number {
    return this.releaseNs;
  }

  override purge(): void {
    super.purge();
    this.fastPath.clear();
    this.throttled = new FlowList();
    this.releaseNs = Number.POSITIVE_INFINITY;
  }
}
