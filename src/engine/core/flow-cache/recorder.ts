/**
 * Records what the layers do with one packet, so that later packets of its flow can skip them. Code with a
 * side effect reports it on the spot:
 *
 *   if (rec !== null) rec.countShared(addRxCounters, dev, lenBytes);
 *
 * Code whose result can differ between packets of one flow calls {@link FlowRecorder.abort}. Some side
 * effects are detected without a report: buffer allocations (errors, copies, fragments), scheduled events,
 * kernel log lines and configuration changes.
 */

import { ipHeaderLen, ipProtocol } from "../../wire/inet.ts";
import { IPPROTO_ESP, IPPROTO_TCP, ipCheck, ipId } from "../../wire/ipv4.ts";
import { tcpCheck } from "../../wire/tcp.ts";
import { UDP_HLEN, udpCheck } from "../../wire/udp.ts";
import { VXLAN_HF_VNI } from "../../wire/vxlan.ts";
import type { Kernel } from "../kernel.ts";
import type { NetDevice, Tap } from "../net-device.ts";
import type { Skb } from "../skb.ts";
import type { PacketTrace } from "../trace.ts";
import {
  type Effect,
  FlowActions,
  type FlowEnd,
  type Hop,
  type IdentSource,
  type Periodic,
  type SegmentTracker,
  type TokenBucket,
} from "./actions.ts";
import type { TraceNote } from "./capture-template.ts";
import { FLOW_WAITS_RECORDED, FLOW_WAITS_SHARED } from "./flow-id.ts";
import {
  describeFlow,
  FrameShape,
  H_WORDS,
  HeaderCopy,
  InnerFields,
  isConstantByte,
  isPortByte,
  writeHeaders,
} from "./headers.ts";
import { FlowKey, KEY_TUNNEL, PLACE_BEFORE_QUEUE } from "./key.ts";
import { LAZY_OUTER_MIN } from "./lazy-encap.ts";
import { MISS } from "./miss-log.ts";
import type { SharedRecording } from "./shared-recording.ts";
import { ENTRY_OWNERS, type FlowOwner, SHARED_OWNER } from "./table.ts";

/**
 * The active recorder, or null if no packet is being recorded.
 *
 * This is a module variable for speed. Every layer tests it for every packet, and one load is cheaper than
 * following `dev.ns.kernel`; many of those places have no kernel at hand. Labs in one process can share it
 * because a recording is synchronous. If an exception interrupts one, {@link abandonRecording} resets the
 * variable.
 */
export let rec: FlowRecorder | null = null;

/**
 * Aborts the recording that an exception has left active, if there is one. Call it only where no recording can
 * be in progress. Checking on entry keeps try/finally off the packet path.
 */
export function abandonRecording(): void {
  if (rec !== null) rec.abort("interrupted by an exception");
}

const TAPS_MAX = 40;

/** The end of a path that stops at the backlog. */
function requeue(skb: Skb, kernel: Kernel): void {
  kernel.netifRx(skb);
}

function requeueShared(skb: Skb, kernel: Kernel): void {
  skb.flow = FLOW_WAITS_SHARED;
  kernel.netifRx(skb);
}

/** A shared path has a key of its own. */
const NO_KEY = new FlowKey();

/** The recorder's view of the flow cache. */
export interface RecordingSink {
  /** A counter of side effects. A change during a recording reveals one that was not reported. */
  readonly sideEffects: number;
  /** Allocates a flow ID. `innerKnown` is true if the ID also determines the headers inside a tunnel. */
  newFlowId(innerKnown: boolean): number;
  /** Stores a finished recording, unless it was aborted. */
  commit(recorder: FlowRecorder): void;
}

export class FlowRecorder {
  readonly actions = new FlowActions();
  /** The flow's H_* words for each tap, then for the end of the path. */
  readonly headers = new Int32Array((TAPS_MAX + 1) * H_WORDS);
  readonly owners: FlowOwner[] = [];
  readonly periodics: Periodic[] = [];
  /** The buffer offset of the IP header at the lookup point. */
  start = 0;
  /** The records that were added to the packet's trace. */
  readonly notes: TraceNote[] = [];
  skb: Skb | null = null;
  /** Set if the recording is for a shared path instead of one flow. */
  shared: SharedRecording | null = null;
  /** The reason why the recording was aborted, or "". */
  abortReason = "";
  /** The iptables rule that aborted the recording, or "". */
  abortRule = "";
  /** Whether the packet has reached the end of its path. */
  ended = false;
  /** Whether the packet is waiting in the backlog. Side effects in the meantime belong to other packets. */
  isQueued = false;
  idleTimeoutNs = Number.POSITIVE_INFINITY;
  expiresNs = Number.POSITIVE_INFINITY;
  maxLen = 0;
  identBucket = 0;
  /** The flow ID given to outgoing packets, or 0 if no lookup point follows. */
  flowId = 0;
  /** The flow's key, and the transmit hash of its socket. */
  readonly key = new FlowKey();
  txHash = 0;
  /** True during {@link replace}, when this recorder must not be reused. */
  isBusy = false;
  /** The inner headers at the lookup point. */
  readonly arrived = new InnerFields();
  private readonly sink: RecordingSink;
  private readonly copy = new HeaderCopy();
  private readonly before = new InnerFields();
  private readonly shape = new FrameShape();
  private lenBytes = 0;
  private gsoExcess = 0;
  private tail = 0;
  private view: DataView | null = null;
  private inner = 0;
  private outer = -1;
  private ipCheck = 0;
  private l4Check = 0;
  private innerKnown = false;
  private sideEffects = 0;
  private trace: PacketTrace | null = null;
  private tracePosition = 0;
  private rulesBefore = 0;

  constructor(sink: RecordingSink) {
    this.sink = sink;
  }

  /**
   * Starts a recording of a packet with `data` at its IP header. `innerKnown` is true if the upstream flow ID
   * determines the headers inside a tunnel. `idleTimeoutNs` is the default idle timeout, which reports can
   * shorten.
   */
  begin(skb: Skb, key: FlowKey, txHash: number, innerKnown: boolean, idleTimeoutNs: number): void {
    this.key.copyFrom(key);
    this.shared = null;
    this.txHash = txHash;
    this.actions.clear();
    this.owners.length = 0;
    this.periodics.length = 0;
    this.notes.length = 0;
    this.trace = skb.trace;
    this.tracePosition = skb.trace === null ? 0 : skb.trace.records.length;
    this.rulesBefore = skb.trace?.rulesEvaluated ?? 0;
    this.actions.isTraced = skb.trace !== null;
    this.actions.state.orphans = false;
    this.skb = skb;
    this.abortReason = "";
    this.abortRule = "";
    this.ended = false;
    this.isQueued = false;
    this.idleTimeoutNs = idleTimeoutNs;
    this.expiresNs = Number.POSITIVE_INFINITY;
    this.start = skb.data;
    this.lenBytes = skb.tail - skb.data;
    this.gsoExcess = skb.gsoExcess;
    this.maxLen = 0x7fffffff;
    this.flowId = 0;
    this.actions.startsClean = key.place >= 0 && (key.kind & KEY_TUNNEL) === 0;
    this.tail = skb.tail;
    this.view = skb.view;
    this.outer = -1;
    this.innerKnown = innerKnown;
    if (!this.copy.read(skb, skb.data)) this.abortReason = "headers too far into the buffer";
    this.readInnerHeader(skb.data);
  }

  /** Starts and activates the recording of a shared path. */
  beginShared(skb: Skb, shared: SharedRecording, innerKnown: boolean): void {
    this.begin(skb, NO_KEY, 0, innerKnown, Number.POSITIVE_INFINITY);
    this.shared = shared;
    this.activate();
  }

  /** The buffer offset of the outermost IP header. */
  get outermost(): number {
    return this.outer >= 0 ? this.outer : this.inner;
  }

  /** Reports that the packet lost its sender, if it had one. Other packets of its flow may have one. */
  orphaned(): void {
    this.actions.state.orphans = true;
  }

  /** Starts a leg of the path. */
  resume(): void {
    this.isQueued = false;
    if (!this.ended) this.activate();
  }

  /** Makes this the active recorder, unless the recording is aborted. */
  activate(): void {
    if (this.abortReason !== "") return;
    this.sideEffects = this.sink.sideEffects;
    rec = this;
  }

  /** Deactivates the recorder, and aborts the recording if a side effect went unreported. */
  pause(): void {
    if (rec !== this) return;
    rec = null;
    if (this.sink.sideEffects !== this.sideEffects)
      this.abortReason = "a side effect, such as a copy, an ICMP error or a log line";
  }

  /** Discards the recording, because the packet's handling cannot be replayed. */
  abort(reason: string): void {
    this.abortReason = reason;
    rec = null;
  }

  /**
   * Reports that an object shared by all flows of the path counted this packet, with a length of `lenBytes`.
   */
  countShared<T>(effect: Effect<T>, target: T, lenBytes = this.lenBytes, arg = 0): void {
    this.collectTrace();
    this.actions.effects.add(effect as Effect<unknown>, target, lenBytes - this.lenBytes, arg);
  }

  /** Reports that one of the flow's connections counted this packet. */
  countPerFlow<T extends FlowOwner>(effect: Effect<T>, owner: T, lenBytes = this.lenBytes, arg = 0): void {
    this.shared?.abort("a connection without a step");
    if (owner.flows === SHARED_OWNER) this.countShared(effect, owner, lenBytes, arg);
    else
      this.actions.perFlowEffects.add(
        effect as Effect<unknown>,
        this.ownerIndex(owner),
        lenBytes - this.lenBytes,
        arg,
      );
  }

  /** Reports that a connection must see every segment of the flow. */
  tracked(tracker: SegmentTracker, context: unknown, conn: FlowOwner, dir: number): void {
    this.actions.trackers.push({ tracker, context, owner: this.ownerIndex(conn), dir });
  }

  /**
   * Reports that a rate limit examined the packet at `off`, and whether it had the tokens. Only packets with the same
   * result are replayed.
   */
  limited(bucket: TokenBucket, off: number, conforms: boolean): void {
    this.shared?.abort("a rate limit");
    const { limits, backlogWaits } = this.actions;
    // A replay consults all buckets at its start. Only one that refuses every packet is independent of the order.
    if (backlogWaits > 0 && (conforms || bucket.countsBytes)) this.abort("a rate limit in a later namespace");
    if (limits.some((limit) => limit.bucket === bucket && limit.conforms))
      this.abort("a rate limit that applies twice");
    limits.push({ bucket, off, conforms });
  }

  /** Expires the flow after `ns` without packets. */
  idleTimeout(ns: number): void {
    if (ns < this.idleTimeoutNs) this.idleTimeoutNs = ns;
  }

  /** Expires the flow at time `ns`, regardless of traffic. */
  expireAt(ns: number): void {
    if (ns < this.expiresNs) this.expiresNs = ns;
  }

  /** Restricts the flow to packets at most `bytes` longer than this one. Of a GSO packet, one segment counts. */
  limitLength(bytes: number): void {
    this.maxLen = Math.min(this.maxLen, this.lenBytes - this.gsoExcess + bytes);
  }

  /** Reports that the packet was sent to a neighbour. Replays stop while that needs ARP. */
  hop(neighbour: Hop): void {
    this.actions.hops.push(neighbour);
  }

  /** Reports that the packet updated a periodically sampled counter. */
  periodic(counter: Periodic): void {
    if (!this.periodics.includes(counter)) this.periodics.push(counter);
  }

  /** Reports that the packet took an outer IP ID from `bucket` of a generator. */
  ident(source: IdentSource, bucket: number): void {
    if (this.actions.ident !== null) this.abort("more than one generated IP ID");
    this.actions.ident = source;
    this.actions.identLeg = this.actions.backlogWaits;
    this.identBucket = bucket;
  }

  /**
   * Reports that a decision depends on `bits` of the 32-bit word at `off`, counted from the outermost IP
   * header. Aborts unless those bits are constant within the flow.
   */
  reads(off: number, bits: number): void {
    const isTunnel = this.outer >= 0 || (this.innerKnown && !this.isEncrypted);
    const ip = this.outermost;
    for (let i = 0; i < 4; i++) {
      if (((bits >>> (24 - 8 * i)) & 0xff) === 0) continue;
      if (!isConstantByte(this.view!, ip, off + i, isTunnel))
        this.abort("match on a field that varies within the flow");
      else if (isPortByte(off + i)) this.shared?.abort("a match on the bytes of a port");
    }
  }

  /** Reports that the packet was encapsulated. The outer IP header is at `off`. */
  encap(off: number): void {
    if (this.outer >= 0 || off < LAZY_OUTER_MIN) this.abort("nested tunnel");
    this.outer = off;
  }

  /** Reports that the packet was decapsulated. The inner IP header is at `off`. */
  decap(off: number): void {
    if (!this.innerKnown) this.abort(MISS.UPSTREAM);
    else if (this.outer >= 0 || !this.arrived.equals(this.view!, this.inner))
      this.abort("tunnel within one machine");
    else this.readInnerHeader(off);
    this.innerKnown = false;
  }

  /** Passes the frame at `frameOff` to a tap, and records that. */
  tapFrame(tap: Tap, dev: NetDevice, skb: Skb, frameOff: number, outgoing: boolean): void {
    this.shared?.abort("a capture");
    const { taps, backlogWaits } = this.actions;
    this.collectTrace();
    if (taps.length === TAPS_MAX) this.abort("too many taps");
    else if (this.describe(skb, frameOff, taps.length)) {
      const { pktType } = skb;
      taps.push({ dev, tap, outgoing, pktType, shape: this.shape.copy(), leg: backlogWaits });
    }
    const before = this.sink.sideEffects;
    tap.frame(dev, skb, frameOff, outgoing);
    this.sideEffects += this.sink.sideEffects - before;
  }

  /** Reports that a packet enters the backlog. Aborts if it is not the recorded packet. */
  queued(skb: Skb): void {
    if (skb !== this.skb) {
      this.abort("packet was replaced");
      return;
    }
    if (this.shared?.endsAtBacklog) {
      this.shared.queued(skb);
      if (this.finish(requeueShared, skb.dev!.ns.kernel, skb, skb.macOff)) skb.flow = FLOW_WAITS_SHARED;
      return;
    }
    if (this.key.place === PLACE_BEFORE_QUEUE) {
      if (this.finish(requeue, skb.dev!.ns.kernel, skb, this.inner)) this.assignFlowId(skb);
      return;
    }
    this.isQueued = true;
    skb.flow = FLOW_WAITS_RECORDED;
    this.collectTrace();
    this.actions.backlogWaits++;
    this.actions.effectsBeforeWait.push(this.actions.effects.effects.length);
    this.actions.tapsBeforeWait.push(this.actions.taps.length);
  }

  /** Ends the path at a link, and calls `end` to send the frame at `data`. */
  transmit<T>(end: FlowEnd<T>, target: T, skb: Skb): void {
    this.actions.endsAtLink = true;
    if (this.finish(end, target, skb, skb.data)) this.assignFlowId(skb);
    const before = this.sink.sideEffects;
    end(skb, target);
    this.skipEffectsSince(before);
  }

  /** Leaves out what the end of the path has done, because a replay calls that too. */
  private skipEffectsSince(before: number): void {
    this.sideEffects += this.sink.sideEffects - before;
    if (this.trace !== null) this.tracePosition = this.trace.records.length;
  }

  /**
   * Ends the path at a function that transforms the packet, such as encryption, and calls it. The result
   * carries the flow ID to the next lookup point. Recording continues after `end` returns.
   */
  replace<T>(end: FlowEnd<T>, target: T, skb: Skb): void {
    this.passOn(end, target, skb, this.outermost);
  }

  /** Like {@link replace}, for a qdisc that takes the frame at `data`. */
  enqueue<T>(end: FlowEnd<T>, target: T, skb: Skb): void {
    this.passOn(end, target, skb, skb.data);
  }

  private passOn<T>(end: FlowEnd<T>, target: T, skb: Skb, start: number): void {
    const isRecorded = this.finish(end, target, skb, start);
    if (isRecorded) this.assignFlowId(skb);
    const before = this.sink.sideEffects;
    rec = null;
    this.isBusy = isRecorded;
    end(skb, target);
    this.isBusy = false;
    this.skipEffectsSince(before);
    if (isRecorded) rec = this;
  }

  /**
   * Ends the path at a socket, with the transport header at `transOff`. The caller then delivers the packet.
   */
  deliver<T>(end: FlowEnd<T>, target: T, skb: Skb): void {
    const start = this.outermost;
    if (!this.finish(end, target, skb, start)) return;
    this.pause();
    this.sink.commit(this);
  }

  /**
   * Like {@link deliver}, but tags the packet with a flow ID for a lookup point that follows `end`. With `macOff`, a replay
   * also restores the link header, which an IPsec tunnel passes on to its inner packet.
   */
  handOff<T>(end: FlowEnd<T>, target: T, skb: Skb, macOff = -1): void {
    const ct = skb.ct as FlowOwner | null;
    if (ct !== null) this.actions.ct = ct.flows === SHARED_OWNER ? ct : this.ownerIndex(ct);
    if (!this.finish(end, target, skb, macOff < 0 ? this.inner : macOff)) return;
    this.assignFlowId(skb);
    this.pause();
    this.sink.commit(this);
  }

  /**
   * Whether a tunnel packet is ESP, plain or in UDP, and not VXLAN. Its flow ID then identifies the inner flow, but the ciphertext still varies.
   */
  private get isEncrypted(): boolean {
    const view = this.view!;
    const payload = this.inner + ipHeaderLen(view, this.inner) + UDP_HLEN;
    return (this.arrived.ttlProto & 0xff) === IPPROTO_ESP || view.getInt32(payload) !== VXLAN_HF_VNI;
  }

  private assignFlowId(skb: Skb): void {
    if (this.shared !== null) return;
    this.flowId = this.sink.newFlowId(this.outer >= 0 || this.innerKnown);
    skb.flow = this.flowId;
  }

  /** Records the end of the path and the final headers from `start`. Returns false if the recording is aborted. */
  private finish<T>(end: FlowEnd<T>, target: T, skb: Skb, start: number): boolean {
    if (this.abortReason === "" && (this.ended || skb !== this.skb || skb.tail !== this.tail))
      this.abort("packet was replaced");
    if (skb.trace !== this.trace) this.abort("trace was replaced");
    this.collectTrace();
    if (this.abortReason !== "" || !this.describe(skb, start, this.actions.taps.length)) return false;
    const { actions } = this;
    actions.end = end as FlowEnd<unknown>;
    actions.target = target;
    actions.shape = this.shape;
    actions.state.read(skb);
    actions.rulesEvaluated = (skb.trace?.rulesEvaluated ?? 0) - this.rulesBefore;
    this.shared?.end(skb);
    this.ended = this.abortReason === "";
    return this.ended;
  }

  /** Records the headers as entry `index`. Aborts and returns false if a replay would not reproduce them. */
  private describe(skb: Skb, start: number, index: number): boolean {
    const { shape, inner, headers, copy, before } = this;
    if (this.abortReason !== "") return false;
    if (skb.view !== this.view || !shape.read(skb, start, inner, this.outer)) {
      this.abort("buffer was replaced or header layout is unsupported");
      return false;
    }
    describeFlow(shape, headers, index * H_WORDS, skb, this.arrived, before);
    const id = this.outer < 0 ? 0 : ipId(skb.view, this.outer);
    writeHeaders(shape, headers, index * H_WORDS, copy, this.ipCheck, this.l4Check, id);
    if (!copy.matches(skb, shape)) {
      this.abort("header rewrite cannot be replayed");
      return false;
    }
    before.read(skb.view, inner);
    return true;
  }

  /** Collects the trace records that were added since the last report. */
  private collectTrace(): void {
    const { trace, actions } = this;
    if (trace === null) return;
    const { records } = trace;
    const { effects, taps, backlogWaits: leg } = actions;
    for (; this.tracePosition < records.length; this.tracePosition++) {
      const record = records[this.tracePosition];
      this.notes.push({ record, effects: effects.effects.length, taps: taps.length, leg });
    }
  }

  private readInnerHeader(inner: number): void {
    const view = this.view!;
    this.inner = inner;
    this.arrived.read(view, inner);
    this.before.read(view, inner);
    this.ipCheck = ipCheck(view, inner);
    const l4 = inner + ipHeaderLen(view, inner);
    this.l4Check = ipProtocol(view, inner) === IPPROTO_TCP ? tcpCheck(view, l4) : udpCheck(view, l4);
  }

  private ownerIndex(owner: FlowOwner): number {
    const known = this.owners.findIndex(({ id, owners }) => id === owner.id && owners === owner.owners);
    if (known >= 0) return known;
    if (this.owners.length === ENTRY_OWNERS) this.abort("too many connections");
    this.actions.owners.push(owner.owners);
    return this.owners.push(owner) - 1;
  }
}
