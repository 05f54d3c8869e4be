/**
 * Fair queueing: sfq (sch_sfq.c) and fq_codel (sch_fq_codel.c). fq_codel also marks or drops packets of flows
 * with a standing queue (RFC 8289, RFC 8290).
 */
import { DROP } from "../core/drop-reason.ts";
import { skbGetHash } from "../core/flow-dissector.ts";
import type { Skb } from "../core/skb.ts";
import { frameType, markCongestion, networkOffset } from "./frame.ts";
import { type Enqueued, PacketList, Qdisc, QUEUED } from "./qdisc.ts";

const TARGET_NS = 5e6;
const INTERVAL_NS = 100e6;
/** The maximum number of packets that fq_codel drops at once on overflow. */
const DROP_BATCH = 64;

class Flow {
  readonly list = new PacketList();
  /** The enqueue time of each packet. */
  readonly enqueuedNs: number[] = [];
  bytes = 0;
  deficit = 0;
  isActive = false;
  /** CoDel state (RFC 8289): first_above_time, dropping, drop_next, count and lastcount. */
  aboveNs = 0;
  isDropping = false;
  dropNs = 0;
  drops = 0;
  lastDrops = 0;
}

export class Fair extends Qdisc {
  readonly kind: "sfq" | "fq_codel";
  readonly quantum: number;
  readonly limit: number;
  private readonly flowCount: number;
  private readonly flows = new Map<number, Flow>();
  private newFlows: Flow[] = [];
  private oldFlows: Flow[] = [];
  private readonly key: number;
  private readonly clock: { readonly now: number };
  /** The hash perturbation interval. It is stored, but colliding flows are never rehashed. */
  perturbSec = 0;
  newFlowCount = 0;
  maxPacket = 0;
  ecnMarks = 0;

  /** `key` is the key of the flow hash. */
  constructor(kind: "sfq" | "fq_codel", quantum: number, key: number, clock: { readonly now: number }) {
    super();
    this.kind = kind;
    this.quantum = quantum;
    this.limit = kind === "sfq" ? 127 : 10240;
    this.flowCount = 1024;
    this.key = key;
    this.clock = clock;
  }

  private flowOf(skb: Skb): Flow {
    skb.netOff = networkOffset(skb);
    const hash = (skbGetHash(skb, frameType(skb), this.key) >>> 0) % this.flowCount;
    let flow = this.flows.get(hash);
    if (flow === undefined) {
      flow = new Flow();
      this.flows.set(hash, flow);
    }
    return flow;
  }

  enqueue(skb: Skb): Enqueued {
    const flow = this.flowOf(skb);
    const length = skb.wireLength;
    flow.list.push(skb);
    flow.enqueuedNs.push(this.clock.now);
    flow.bytes += length;
    this.maxPacket = Math.max(this.maxPacket, length);
    this.countEnqueue(length);
    if (!flow.isActive) {
      flow.isActive = true;
      flow.deficit = this.quantum;
      this.newFlows.push(flow);
      this.newFlowCount++;
    }
    if (this.backlogPackets > this.limit) this.dropFromFattest();
    return QUEUED;
  }

  /** Drops from the largest flow: one packet for sfq, and half its bytes (at most one batch) for fq_codel. */
  private dropFromFattest(): void {
    let fattest: Flow | null = null;
    for (const flow of this.flows.values()) if (flow.bytes > (fattest?.bytes ?? 0)) fattest = flow;
    const threshold = fattest!.bytes / 2;
    const maxDrops = this.kind === "sfq" ? 1 : DROP_BATCH;
    for (let n = 0, bytes = 0; n < maxDrops && bytes < threshold; n++) bytes += this.dropHead(fattest!);
  }

  private dropHead(flow: Flow): number {
    const skb = this.next(flow)!;
    const length = skb.wireLength;
    this.countLoss(length);
    this.dropped++;
    skb.drop(DROP.QDISC_DROP);
    return length;
  }

  /** Sets CE in the flow's first packet. Returns false if that is not ECN-capable. */
  private markHead(flow: Flow): boolean {
    if (!markCongestion(flow.list.head!)) return false;
    this.ecnMarks++;
    return true;
  }

  private next(flow: Flow): Skb | null {
    const skb = flow.list.shift();
    if (skb === null) return null;
    flow.enqueuedNs.shift();
    flow.bytes -= skb.wireLength;
    return skb;
  }

  protected dequeueNext(nowNs: number): Skb | null {
    for (;;) {
      const isNew = this.newFlows.length > 0;
      const flows = isNew ? this.newFlows : this.oldFlows;
      const [flow] = flows;
      if (flow === undefined) return null;
      if (flow.deficit <= 0) {
        flow.deficit += this.quantum;
        flows.shift();
        this.oldFlows.push(flow);
        continue;
      }
      if (this.kind === "fq_codel") this.codel(flow, nowNs);
      const skb = this.next(flow);
      if (skb !== null) {
        flow.deficit -= skb.wireLength;
        this.countDequeue(skb);
        return skb;
      }
      flows.shift();
      if (isNew && this.oldFlows.length > 0) this.oldFlows.push(flow);
      else flow.isActive = false;
    }
  }

  /**
   * Runs CoDel, which drops from the head of a flow at a rising rate while its delay stays above the target.
   */
  private codel(flow: Flow, nowNs: number): void {
    let isAboveTarget = this.isAboveTarget(flow, nowNs);
    if (flow.isDropping) {
      if (!isAboveTarget) flow.isDropping = false;
      while (flow.isDropping && nowNs >= flow.dropNs) {
        flow.drops++;
        if (this.markHead(flow)) {
          flow.dropNs += INTERVAL_NS / Math.sqrt(flow.drops);
          return;
        }
        this.dropHead(flow);
        isAboveTarget = this.isAboveTarget(flow, nowNs);
        if (isAboveTarget) flow.dropNs += INTERVAL_NS / Math.sqrt(flow.drops);
        else flow.isDropping = false;
      }
    } else if (isAboveTarget) {
      if (!this.markHead(flow)) {
        this.dropHead(flow);
        this.isAboveTarget(flow, nowNs);
      }
      flow.isDropping = true;
      const recent = flow.drops - flow.lastDrops;
      flow.drops = recent > 1 && nowNs - flow.dropNs < 16 * INTERVAL_NS ? recent : 1;
      flow.lastDrops = flow.drops;
      flow.dropNs = nowNs + INTERVAL_NS / Math.sqrt(flow.drops);
    }
  }

  private isAboveTarget(flow: Flow, nowNs: number): boolean {
    const { head } = flow.list;
    if (
      head === null ||
      nowNs - flow.enqueuedNs[0] < TARGET_NS ||
      this.backlogBytes - head.wireLength <= this.quantum
    ) {
      flow.aboveNs = 0;
      return false;
    }
    if (flow.aboveNs === 0) {
      flow.aboveNs = nowNs + INTERVAL_NS;
      return false;
    }
    return nowNs > flow.aboveNs;
  }

  readyNs(): number {
    return Number.POSITIVE_INFINITY;
  }

  purge(): void {
    for (const flow of this.flows.values()) flow.list.clear();
    this.flows.clear();
    this.newFlows = [];
    this.oldFlows = [];
  }
}
