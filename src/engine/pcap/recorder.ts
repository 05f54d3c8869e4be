/** Taps many devices, and passes the frames that it selects to one sink (`recorder-sinks.ts`). */

import { devSetPromiscuity } from "../core/dev-rx-flags.ts";
import { type BatchTap, IFF_LOOPBACK, type NetDevice } from "../core/net-device.ts";
import { PACKET_OUTGOING, type Skb } from "../core/skb.ts";
import type { Sim } from "../sim/sim.ts";
import { WaitQueue } from "../sim/wait-queue.ts";
import { FrameLog } from "./frame-log.ts";
import { LINKTYPE_ETHERNET, LINKTYPE_RAW } from "./link-type.ts";
import { PacketTracer } from "./packet-tracer.ts";
import { type NumberedTap, RecordedFrames } from "./recorded-frames.ts";
import { MemorySink, type RecorderSink } from "./recorder-sinks.ts";
import { Recording } from "./recording.ts";
import { addTap, removeTap } from "./tap.ts";

/** Reports whether the frame `bytes[off, off+lenBytes)` is to be recorded. */
export type FramePredicate = (
  bytes: Uint8Array,
  view: DataView,
  off: number,
  lenBytes: number,
  linkType?: number,
) => boolean;

export type FrameDirection = "in" | "out";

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

/** An interface of the capture. */
export interface RecordedInterface {
  readonly machine: string;
  /** `host`, `ingress_sbox`, `ovl-mynet`, `ctr-web.1` … */
  readonly netns: string;
  readonly name: string;
  /** LINKTYPE_* of its frames. */
  readonly linkType: number;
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
    return (this.dev.flags & IFF_LOOPBACK) === 0 ? this.recorder.batchTap : undefined;
  }

  frame(_dev: NetDevice, skb: Skb, frameOff: number, outgoing: boolean): void {
    // libpcap omits frames that the loopback device sends, because it captures them again on receipt.
    if (outgoing && (this.dev.flags & IFF_LOOPBACK) !== 0) return;
    this.recorder.append(this.interfaceId, skb, frameOff, outgoing);
  }
}

export class Recorder extends Recording {
  /** Receives the frames. At first, it stores them in this recording. Replace it only before the first frame. */
  sink: RecorderSink;
  /** null without traces. */
  readonly tracer: PacketTracer | null;
  /** Woken when the first sink has stored a frame. */
  readonly arrived = new WaitQueue();
  /** As in {@link RecorderOptions}. It may change between events only if the capture is streamed. */
  filter: FramePredicate | null;
  /** Omits background traffic. Like `filter`, it may change only if the capture is streamed. */
  skipsBackground = false;
  private readonly direction: FrameDirection | null;
  private readonly isPromiscuous: boolean;
  private readonly taps = new Map<NetDevice, PortTap>();
  /** The interface numbers, by machine, namespace and name. */
  private readonly ids = new Map<string, number>();
  /** The number of frames that each interface has passed to the sink, except those of batches. */
  private readonly passed: number[] = [];

  constructor(sim: Sim, { promiscuous = false, traces = false, filter, direction }: RecorderOptions = {}) {
    super(traces ? new FrameLog() : new RecordedFrames());
    this.sink = new MemorySink(sim, this.frames, this.arrived);
    // A filter needs a frame, so it rejects a packet that has none.
    const isWanted = (skb: Skb): boolean =>
      this.filter === null && !(this.skipsBackground && skb.daemon !== null);
    this.tracer = traces ? new PacketTracer(sim, this, isWanted) : null;
    this.filter = filter ?? null;
    this.direction = direction ?? null;
    this.isPromiscuous = promiscuous;
  }

  /** Starts recording a device and returns its interface number. A device that is attached again keeps its number. */
  attach(dev: NetDevice, machine: string, netns: string): number {
    const running = this.taps.get(dev);
    if (running !== undefined) return running.interfaceId;
    const key = `${machine}\0${netns}\0${dev.name}`;
    const linkType = dev.hardHeaderLen === 0 ? LINKTYPE_RAW : LINKTYPE_ETHERNET;
    const id = this.ids.get(key) ?? this.interfaces.push({ machine, netns, name: dev.name, linkType }) - 1;
    this.ids.set(key, id);
    this.passed[id] ??= 0;
    const tap = new PortTap(this, id, dev);
    this.taps.set(dev, tap);
    addTap(dev, tap);
    this.tracer?.start(dev.ns.kernel.pool);
    if (this.isPromiscuous) devSetPromiscuity(dev, 1);
    return id;
  }

  /** Stops recording a device. */
  detach(dev: NetDevice): void {
    const tap = this.taps.get(dev);
    if (tap === undefined) return;
    this.taps.delete(dev);
    removeTap(dev, tap);
    if (this.isPromiscuous) devSetPromiscuity(dev, -1);
  }

  /** Stops recording all devices. Recorded frames remain readable. */
  stop(): void {
    for (const dev of this.taps.keys()) this.detach(dev);
    this.tracer?.stop();
  }

  /** The devices that are being recorded. */
  get devices(): Pick<ReadonlySet<NetDevice>, "has" | "size"> {
    return this.taps;
  }

  /** Records the frame from `frameOff` to the packet's tail. */
  append(interfaceId: number, skb: Skb, frameOff: number, outgoing: boolean): void {
    const { direction, filter } = this;
    if (this.skipsBackground && skb.daemon !== null) return;
    if (direction !== null && outgoing !== (direction === "out")) return;
    if (filter !== null) {
      const { linkType } = this.interfaces[interfaceId];
      if (!filter(skb.bytes, skb.view, frameOff, skb.tail - frameOff, linkType)) return;
    }
    this.tracer?.captured(skb);
    this.passed[interfaceId]++;
    this.sink.add(interfaceId * 8 + (outgoing ? PACKET_OUTGOING : skb.pktType), skb, frameOff);
  }

  /** The sink's `batchTap`, unless each frame must be inspected. */
  get batchTap(): BatchTap | undefined {
    return this.filter === null && this.direction === null ? this.sink.batchTap : undefined;
  }

  /** Whether packets get traces. */
  get hasTraces(): boolean {
    return this.tracer !== null;
  }

  /** The number of frames that were captured but are not held, because the capture is streamed. */
  get omittedFrames(): number {
    return Math.max(0, this.passed.reduce((sum, count) => sum + count, 0) - this.frameCount);
  }

  /** Returns the interfaces that have captured a frame. */
  activeInterfaces(): Set<number> {
    const active = new Set(this.passed.flatMap((count, id) => (count > 0 ? [id] : [])));
    for (let i = 0; i < this.frameCount; i++) active.add(this.frameInterface(i));
    return active;
  }

  isOnlyTapOf(dev: NetDevice): boolean {
    return dev.tap === this.taps.get(dev);
  }
}
