/** Fair queueing that marks or drops packets of flows with a standing queue (RFC 8289, RFC 8290; sch_fq_codel.c). */
import type { Skb } from "../core/skb.ts";
import { MS } from "../sim/sim.ts";
import { Flow, FlowQueues } from "./flow-queues.ts";
import { isLocalTcp, markCongestion } from "./frame.ts";
import { type Enqueued, QUEUED } from "./qdisc.ts";

export interface FqCodelOptions {
  /** The limits of all flows together, in packets and in bytes of memory. */
  readonly limit: number;
  readonly memoryLimit: number;
  /** The most packets to drop at once at those limits. */
  readonly dropBatch: number;
  readonly flows: number;
  /** The bytes of a flow's turn. */
  readonly quantum: number;
  /** Drops start when the delay has exceeded the target for an interval. */
  readonly targetNs: number;
  readonly intervalNs: number;
  /** Whether to mark ECN-capable packets instead. */
  readonly ecn: boolean;
  /** The delay above which every ECN-capable packet is marked, or Infinity. */
  readonly ceThresholdNs: number;
}

const DEFAULTS = {
  limit: 10240,
  memoryLimit: 32 << 20,
  dropBatch: 64,
  flows: 1024,
  targetNs: 5 * MS,
  intervalNs: 100 * MS,
  ecn: true,
  ceThresholdNs: Number.POSITIVE_INFINITY,
};
const MIN_QUANTUM = 256;
/** The memory of a packet beyond its length, so that a full frame takes 2304 bytes. */
const PACKET_OVERHEAD = 790;
/**
 * The frames behind a local TCP segment that are no queue. A single sender keeps two bursts of two segments waiting.
 * Linux has one of them in the NIC and the other as one packet in the qdisc, so it drops none.
 */
const LOCAL_TCP_FRAMES = 3;

class CodelFlow extends Flow {
  /** The time from which the delay allows a drop, or 0 while it is below the target. */
  aboveNs = 0;
  isDropping = false;
  dropNs = 0;
  drops = 0;
  lastDrops = 0;
  /** The time between drops, as a fraction of the interval. */
  spacing = 1;

  /** Like Linux, moves `spacing` towards 1 / √drops by one Newton step. After a jump of `drops`, that would diverge. */
  updateSpacing(): void {
    const factor = (3 - this.drops * this.spacing * this.spacing) / 2;
    this.spacing = factor > 0 ? this.spacing * factor : 1 / Math.sqrt(this.drops);
  }
}

export class FqCodel extends FlowQueues<CodelFlow> {
  readonly kind = "fq_codel";
  options: FqCodelOptions;
  newFlowCount = 0;
  maxPacket = 0;
  ecnMarks = 0;
  ceMarks = 0;
  overlimitDrops = 0;
  private readonly frameBytes: number;

  /** `frameBytes` is the length of the device's longest frame. */
  constructor(frameBytes: number, key: number, clock: { readonly now: number }) {
    super(key, clock);
    this.frameBytes = frameBytes;
    this.options = { ...DEFAULTS, quantum: frameBytes };
  }

  change(changes: Partial<FqCodelOptions>): void {
    const all = { ...this.options, ...changes };
    this.options = {
      ...all,
      quantum: Math.max(all.quantum, MIN_QUANTUM),
      dropBatch: Math.max(all.dropBatch, 1),
    };
    while (this.isOverLimit()) this.dropFromFattest();
  }

  protected newFlow(): CodelFlow {
    return new CodelFlow();
  }

  enqueue(skb: Skb): Enqueued {
    const flow = this.flowOf(skb, this.options.flows);
    if (!flow.isActive) {
      flow.deficit = this.options.quantum;
      this.newFlowCount++;
    }
    skb.enqueuedUs = this.nowUs();
    this.maxPacket = Math.max(this.maxPacket, skb.wireLength);
    this.append(flow, skb);
    if (this.isOverLimit()) this.dropFromFattest();
    return QUEUED;
  }

  private isOverLimit(): boolean {
    const { backlogPackets, backlogBytes, options } = this;
    return (
      backlogPackets > options.limit || backlogBytes + backlogPackets * PACKET_OVERHEAD > options.memoryLimit
    );
  }

  /** Drops half the bytes of the largest flow, but at most one batch. */
  private dropFromFattest(): void {
    const flow = this.fattest();
    const keptBytes = flow.bytes >> 1;
    for (let n = 0; n < this.options.dropBatch && flow.bytes > keptBytes; n++) {
      this.dropQueued(flow.shift()!);
      this.overlimitDrops++;
      flow.drops++;
    }
  }

  /** Runs CoDel, which drops from the head of a flow at a rising rate while its delay stays above the target. */
  protected take(flow: CodelFlow): Skb | null {
    if (!this.isAboveTarget(flow)) flow.isDropping = false;
    else if (flow.isDropping) this.continueDropping(flow);
    else this.startDropping(flow);
    const skb = flow.shift();
    if (skb !== null && this.waitedUs(skb) * 1000 > this.options.ceThresholdNs && markCongestion(skb))
      this.ceMarks++;
    return skb;
  }

  private startDropping(flow: CodelFlow): void {
    const { now } = this.clock;
    const { intervalNs } = this.options;
    if (!this.markOrDrop(flow)) this.isAboveTarget(flow);
    flow.isDropping = true;
    // A queue that returns soon needs about the rate of drops that last removed it.
    const recent = flow.drops - flow.lastDrops;
    flow.drops = recent > 1 && now - flow.dropNs < 16 * intervalNs ? recent : 1;
    if (flow.drops === 1) flow.spacing = 1;
    else flow.updateSpacing();
    flow.lastDrops = flow.drops;
    flow.dropNs = now + intervalNs * flow.spacing;
  }

  private continueDropping(flow: CodelFlow): void {
    while (flow.isDropping && this.clock.now >= flow.dropNs) {
      flow.drops++;
      flow.updateSpacing();
      const isMarked = this.markOrDrop(flow);
      flow.isDropping = isMarked || this.isAboveTarget(flow);
      if (flow.isDropping) flow.dropNs += this.options.intervalNs * flow.spacing;
      if (isMarked) return;
    }
  }

  /** Signals congestion with the flow's first packet. Returns true if that has survived. */
  private markOrDrop(flow: CodelFlow): boolean {
    const isMarked = this.options.ecn && markCongestion(flow.list.head!);
    if (isMarked) this.ecnMarks++;
    else this.dropQueued(flow.shift()!);
    return isMarked;
  }

  /** Reports whether the delay has exceeded the target for an interval. A single frame is no queue. */
  private isAboveTarget(flow: CodelFlow): boolean {
    const { head } = flow.list;
    if (
      head === null ||
      this.waitedUs(head) * 1000 < this.options.targetNs ||
      this.backlogBytes - head.wireLength <= this.frameBytes * (isLocalTcp(head) ? LOCAL_TCP_FRAMES : 1)
    ) {
      flow.aboveNs = 0;
      return false;
    }
    if (flow.aboveNs === 0) flow.aboveNs = this.clock.now + this.options.intervalNs;
    return this.clock.now > flow.aboveNs;
  }

  private nowUs(): number {
    return (this.clock.now / 1000) | 0;
  }

  private waitedUs(skb: Skb): number {
    return (this.nowUs() - skb.enqueuedUs) | 0;
  }
}
