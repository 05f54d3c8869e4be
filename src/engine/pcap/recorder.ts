/**
 * Records the frames of many devices in memory. It stores only numbers and bytes (`recorded-frames.ts`, or
 * `frame-log.ts` with traces), so capturing a frame costs one copy. With a {@link FrameQueue}, it passes the frames on instead, and holds only those
 * that a sink gives back.
 */

import { devSetPromiscuity } from "../core/dev-rx-flags.ts";
import type { CaptureTemplate } from "../core/flow-cache/capture-template.ts";
import { type BatchTap, IFF_LOOPBACK, type NetDevice } from "../core/net-device.ts";
import { PACKET_OUTGOING, type PacketType, type Skb } from "../core/skb.ts";
import type { LossWatcher, SkbPool } from "../core/skb-pool.ts";
import { PacketTrace, TRACE_NEIGH_WAIT } from "../core/trace.ts";
import { SEC, type Sim } from "../sim/sim.ts";
import { WaitQueue } from "../sim/wait-queue.ts";
import { EPOCH_SECONDS } from "../sim/wall-clock.ts";
import { ETH_P_ARP, ETH_P_IP, isIpEtherType } from "../wire/ethernet.ts";
import { ByteRange } from "./byte-range.ts";
import type { BulkPayloads } from "./capture-limits.ts";
import type { CapturedFrame } from "./frame.ts";
import { FrameLog } from "./frame-log.ts";
import type { FrameQueue } from "./frame-queue.ts";
import { LINKTYPE_ETHERNET, LINKTYPE_RAW } from "./link-type.ts";
import type { Sighting } from "./packet-index.ts";
import { PcapWriter } from "./pcap.ts";
import { type NumberedTap, RecordedFrames } from "./recorded-frames.ts";
import { addTap, removeTap } from "./tap.ts";

/** Bytes kept of a packet that no device captured: the longest IPv4 header and a TCP header. */
const UNSEEN_BYTES = 80;
const UNSEEN_BYTES6 = 120;
/** The number of such packets that a recorder with a queue keeps. */
const MAX_UNSEEN = 20_000;

/** Reports whether the frame `bytes[off, off+lenBytes)` is to be recorded. */
export type FramePredicate = (
  bytes: Uint8Array,
  view: DataView,
  off: number,
  lenBytes: number,
  linkType?: number,
) => boolean;

export interface RecorderOptions {
  /** Puts the devices into promiscuous mode while they are recorded. */
  readonly promiscuous?: boolean;
  /** Gives every packet a trace, for frame comments and journeys. */
  readonly traces?: boolean;
  /** Records only matching frames; null or absent records all. */
  readonly filter?: FramePredicate | null;
  /** Records only received or only sent frames. */
  readonly direction?: FrameDirection | null;
}

/** Receives each frame from its tap. It is called from the packet path, so it must not throw. */
export interface FrameOutput {
  /** `bulkBytes` is as in `Sighting`. */
  frame(interfaceId: number, timeNs: number, skb: Skb, frameOff: number, bulkBytes: number): void;
}

export type FrameDirection = "in" | "out";

/** An interface of the capture. */
export interface RecordedInterface {
  readonly machine: string;
  /** `host`, `ingress_sbox`, `ovl-mynet`, `ctr-web.1` … */
  readonly netns: string;
  readonly name: string;
  /** LINKTYPE_* of its frames. */
  readonly linkType: number;
}

/** A packet that was dropped before any device captured it, for example by a rule in OUTPUT. */
export interface UnseenPacket {
  readonly timeNs: number;
  /** Its first bytes from the IPv4 header on. */
  readonly bytes: Uint8Array;
  readonly trace: PacketTrace;
}

export interface PlacedPacket extends UnseenPacket {
  /** The number of frames that were captured before it. */
  readonly frameCount: number;
}

/** The tap of one device. It stores its interface number to save a lookup per frame. */
class PortTap implements NumberedTap {
  readonly recorder: Recorder;
  readonly interfaceId: number;
  readonly dev: NetDevice;

  constructor(recorder: Recorder, interfaceId: number, dev: NetDevice) {
    this.recorder = recorder;
    this.interfaceId = interfaceId;
    this.dev = dev;
  }

  get batchTap(): BatchTap | undefined {
    return this.recorder.acceptsBatches && (this.dev.flags & IFF_LOOPBACK) === 0 ? this.recorder : undefined;
  }

  frame(_dev: NetDevice, skb: Skb, frameOff: number, outgoing: boolean): void {
    // libpcap omits frames that the loopback device sends, because it captures them again on receipt.
    if (outgoing && (this.dev.flags & IFF_LOOPBACK) !== 0) return;
    this.recorder.append(this.interfaceId, skb, frameOff, outgoing);
  }
}

export class Recorder implements BatchTap, LossWatcher {
  readonly interfaces: RecordedInterface[] = [];
  /** Woken when a frame was recorded. */
  readonly arrived = new WaitQueue();
  /** Packets dropped before any device captured them; filled only with traces. */
  readonly unseen: PlacedPacket[] = [];
  /** Such packets that still waited for ARP when the capture ended. */
  readonly waiting: PlacedPacket[] = [];
  /** Such packets of ARP. Their bytes start at its header. */
  readonly unseenArp: PlacedPacket[] = [];
  private tracedFrames = 0;
  /** Receives all frames, if it is set before the first. It needs traces. */
  queue: FrameQueue | null = null;
  /** Also receives all frames, if it is set before the first. Without a queue, the recorder then holds none. */
  output: FrameOutput | null = null;
  /** As in {@link RecorderOptions}. It may change between events only if the capture is streamed. */
  filter: FramePredicate | null;
  /** Omits background traffic. Like `filter`, it may change only if the capture is streamed. */
  skipsBackground = false;
  /** If set, the frames of a queue get their `Sighting.bulkBytes`. */
  bulk: BulkPayloads | null = null;
  /** The number of frames that went to the queue or the output, by interface. */
  private readonly queued: number[] = [];
  private readonly sim: Sim;
  private readonly options: RecorderOptions;
  private readonly taps = new Map<NetDevice, PortTap>();
  /** The interface numbers, by machine, namespace and name. */
  private readonly ids = new Map<string, number>();
  /** The pool whose packets are traced for this recorder, or null. */
  private tracedPool: SkbPool | null = null;
  /** The frames that it holds. */
  private readonly frames: RecordedFrames | FrameLog;
  /** The origins of the packets that were sent before tracing started or resumed. */
  private readonly earlier = new WeakSet<PacketTrace>();

  constructor(sim: Sim, options: RecorderOptions = {}) {
    this.sim = sim;
    this.options = options;
    this.filter = options.filter ?? null;
    this.frames = this.hasTraces ? new FrameLog() : new RecordedFrames();
  }

  /**
   * Starts recording a device and returns its interface number. A device that is attached again keeps its
   * number.
   */
  attach(dev: NetDevice, machine: string, netns: string): number {
    const running = this.taps.get(dev);
    if (running !== undefined) return running.interfaceId;
    const key = `${machine}\0${netns}\0${dev.name}`;
    const linkType = dev.hardHeaderLen === 0 ? LINKTYPE_RAW : LINKTYPE_ETHERNET;
    const id = this.ids.get(key) ?? this.interfaces.push({ machine, netns, name: dev.name, linkType }) - 1;
    this.ids.set(key, id);
    this.queued[id] ??= 0;
    const tap = new PortTap(this, id, dev);
    this.taps.set(dev, tap);
    addTap(dev, tap);
    this.startTracing(dev.ns.kernel.pool);
    if (this.options.promiscuous === true) devSetPromiscuity(dev, 1);
    return id;
  }

  /** Stops recording a device. */
  detach(dev: NetDevice): void {
    const tap = this.taps.get(dev);
    if (tap === undefined) return;
    this.taps.delete(dev);
    removeTap(dev, tap);
    if (this.options.promiscuous === true) devSetPromiscuity(dev, -1);
  }

  isOnlyTapOf(dev: NetDevice): boolean {
    return dev.tap === this.taps.get(dev);
  }

  /** Whether packets get traces. */
  get hasTraces(): boolean {
    return this.options.traces === true;
  }

  /** The frames that it holds, if they have traces. */
  get log(): FrameLog | null {
    return this.frames instanceof FrameLog ? this.frames : null;
  }

  private startTracing(pool: SkbPool): void {
    if (!this.hasTraces || this.tracedPool !== null) return;
    this.tracedPool = pool;
    pool.tracers++;
    pool.lossWatchers.push(this);
    pool.eachLive(({ trace }) => {
      if (trace !== null) this.earlier.add(trace.origin);
    });
  }

  /** Reports whether a packet was already under way when the capture started or resumed. */
  wasUnderWay({ origin }: PacketTrace): boolean {
    return this.earlier.has(origin);
  }

  /** Returns the trace of a packet, which it gets now if it has none, and marks it as captured. */
  private capturedTrace(skb: Skb): PacketTrace {
    if (skb.trace === null) {
      skb.trace = new PacketTrace();
      this.earlier.add(skb.trace);
    }
    skb.trace.isCaptured = true;
    skb.trace.hasFrame = true;
    skb.trace.origin.daemon ??= skb.daemon;
    this.tracedFrames++;
    return skb.trace;
  }

  /** Stops recording all devices. Recorded frames remain readable. */
  stop(): void {
    for (const dev of this.taps.keys()) this.detach(dev);
    if (this.tracedPool !== null) {
      this.tracedPool.tracers--;
      this.tracedPool.lossWatchers.splice(this.tracedPool.lossWatchers.indexOf(this), 1);
    }
    this.tracedPool = null;
  }

  /** Fills {@link waiting}. Call it before the last {@link stop}. */
  keepWaiting(): void {
    this.tracedPool?.eachLive((skb) => {
      if (waitsUnseen(skb)) this.keep(skb, this.waiting);
    });
  }

  lost(skb: Skb): void {
    if (isIpEtherType(skb.protocol)) this.keep(skb, this.unseen);
    else if (skb.protocol === ETH_P_ARP) this.keep(skb, this.unseenArp);
  }

  private keep(skb: Skb, packets: PlacedPacket[]): void {
    if (skb.netOff < 0 || this.filter !== null) return;
    if (this.skipsBackground && skb.daemon !== null) return;
    if (this.queue !== null && packets.length >= MAX_UNSEEN) return;
    const bytes = skb.bytes.slice(
      skb.netOff,
      Math.min(skb.tail, skb.netOff + (skb.protocol === ETH_P_IP ? UNSEEN_BYTES : UNSEEN_BYTES6)),
    );
    const trace = skb.trace!;
    trace.origin.daemon ??= skb.daemon;
    packets.push({ timeNs: this.sim.now, bytes, trace, frameCount: this.tracedFrames });
  }

  /** Records the frame from `frameOff` to the packet's tail. */
  append(interfaceId: number, skb: Skb, frameOff: number, outgoing: boolean): void {
    const lenBytes = skb.tail - frameOff;
    if (this.skipsBackground && skb.daemon !== null) return;
    const { direction } = this.options;
    if (direction != null && outgoing !== (direction === "out")) return;
    if (this.filter !== null) {
      const { linkType } = this.interfaces[interfaceId];
      if (!this.filter(skb.bytes, skb.view, frameOff, lenBytes, linkType)) return;
    }
    const { sim, queue, output, frames } = this;
    const tag = interfaceId * 8 + (outgoing ? PACKET_OUTGOING : skb.pktType);
    if (queue !== null) {
      this.capturedTrace(skb);
      const bulkBytes = this.bulk?.bytesOf(this.interfaces[interfaceId].linkType, skb, frameOff) ?? 0;
      this.queued[interfaceId]++;
      output?.frame(interfaceId, sim.now, skb, frameOff, bulkBytes);
      queue.add(tag, skb, frameOff, bulkBytes);
    } else if (output !== null) {
      this.queued[interfaceId]++;
      output.frame(interfaceId, sim.now, skb, frameOff, 0);
    } else {
      if (frames instanceof FrameLog) {
        this.capturedTrace(skb);
        frames.add(sim, tag, skb, frameOff, 0);
      } else frames.add(sim.now, tag, skb.words, frameOff, lenBytes);
      this.arrived.wake();
    }
  }

  /**
   * Whether the frames of a replayed packet can be stored as one record, because none needs to be inspected.
   */
  get acceptsBatches(): boolean {
    return this.filter === null && !this.hasTraces && this.options.direction == null && !this.isStreamed;
  }

  packet(template: CaptureTemplate, from: number, to: number, skb: Skb): void {
    (this.frames as RecordedFrames).addPacket(this.sim.now, template, from, to, skb);
    this.arrived.wake();
  }

  /** The number of frames that were captured but are not held, because the capture is streamed. */
  get omittedFrames(): number {
    return this.isStreamed ? this.queued.reduce((sum, count) => sum + count, 0) - this.frameCount : 0;
  }

  private get isStreamed(): boolean {
    return this.queue !== null || this.output !== null;
  }

  /** Returns the interfaces that have captured a frame. */
  activeInterfaces(): Set<number> {
    const active = new Set(this.queued.flatMap((count, id) => (count > 0 ? [id] : [])));
    for (let i = 0; i < this.frameCount; i++) active.add(this.frameInterface(i));
    return active;
  }

  /** The number of frames that are held. */
  get frameCount(): number {
    return this.frames.count;
  }

  frameTimeNs(index: number): number {
    return this.frames.timeNs(index);
  }

  /** LINKTYPE_* of a frame. */
  frameLinkType(index: number): number {
    return this.interfaces[this.frameInterface(index)].linkType;
  }

  frameInterface(index: number): number {
    return this.frames.tag(index) >> 3;
  }

  /** Returns PACKET_OUTGOING, or the type of a received frame, such as PACKET_HOST or PACKET_BROADCAST. */
  framePacketType(index: number): PacketType {
    return (this.frames.tag(index) & 7) as PacketType;
  }

  frameOutgoing(index: number): boolean {
    return this.framePacketType(index) === PACKET_OUTGOING;
  }

  /** Returns the bytes of a frame, which must not be modified. */
  frameBytes(index: number): Uint8Array {
    return this.frames.bytes(index);
  }

  /** Returns the trace of a frame's packet, or null if it had none. */
  frameTrace(index: number): PacketTrace | null {
    return index >= 0 && index < this.frameCount ? (this.log?.trace(index) ?? null) : null;
  }

  /** Orders the frame among the copies of its packet (`PacketTrace.madeAt`). */
  frameTick(index: number): number {
    return this.log?.tick(index) ?? 0;
  }

  frameTraceCount(index: number): number {
    return this.log?.traceCount(index) ?? 0;
  }

  /** Returns all that is known about a frame. */
  sightingAt(index: number): Sighting {
    if (this.frames instanceof FrameLog) return this.frames.sighting(index, null);
    return {
      timeNs: this.frameTimeNs(index),
      interfaceId: this.frameInterface(index),
      type: this.framePacketType(index),
      data: ByteRange.of(this.frameBytes(index)),
      trace: null,
      traceCount: 0,
      tick: 0,
      bulkBytes: 0,
    };
  }

  /** Returns a frame as a reader of the capture file would. */
  frameAt(index: number): CapturedFrame {
    const timeNs = this.frameTimeNs(index);
    const bytes = this.frameBytes(index);
    return {
      sec: wallSec(timeNs),
      nsec: wallNsec(timeNs),
      bytes,
      origLen: bytes.length,
      interfaceId: this.frameInterface(index),
      comment: "",
    };
  }

  /** Returns the frames of one interface as a pcap file. */
  pcap(interfaceId: number): Uint8Array {
    const writer = new PcapWriter(false, this.interfaces[interfaceId].linkType);
    for (let i = 0; i < this.frameCount; i++) {
      if (this.frameInterface(i) !== interfaceId) continue;
      const bytes = this.frameBytes(i);
      const timeNs = this.frameTimeNs(i);
      writer.add(wallSec(timeNs), wallNsec(timeNs), bytes, 0, bytes.length);
    }
    return writer.finish();
  }
}

/** Reports whether an IP packet waits for ARP in its sender, so that no capture has seen it yet. */
export const waitsUnseen = ({ trace, protocol }: Skb): boolean =>
  trace?.isCaptured === false && isIpEtherType(protocol) && trace.records.at(-1)?.kind === TRACE_NEIGH_WAIT;

/** Converts virtual time to seconds since 1970. */
export function wallSec(timeNs: number): number {
  return EPOCH_SECONDS + Math.floor(timeNs / SEC);
}

/** Returns the nanoseconds since {@link wallSec}. V8 would compute `%` of doubles in a library call. */
export function wallNsec(timeNs: number): number {
  return timeNs - Math.floor(timeNs / SEC) * SEC;
}

/** The timestamp of a frame. Most frames have that of the frame before, and writers are fastest with int32 values. */
export class WallTime {
  sec = 0;
  nsec = 0;
  private timeNs = Number.NaN;

  set(timeNs: number): void {
    if (timeNs === this.timeNs) return;
    this.timeNs = timeNs;
    this.sec = wallSec(timeNs) | 0;
    this.nsec = wallNsec(timeNs) | 0;
  }
}
