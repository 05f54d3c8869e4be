/**
 * Stores the frames of a packet that may repeat a {@link Model}. Such a packet needs no objects for its frames, and they
 * share one copy of its payload.
 */
import { DOUBLE } from "../../util/double.ts";
import { PACKET_HOST, type PacketType, type Skb } from "../core/skb.ts";
import type { PacketTrace, TraceRecord } from "../core/trace.ts";
import type { Sim } from "../sim/sim.ts";
import type { ByteTarget, FrameBytes } from "./byte-range.ts";
import { ByteWriter, copyShort, equalBytes, isShort } from "./byte-writer.ts";
import type { Sighting } from "./packet-index.ts";
import { wallNsec, wallSec } from "./recorder.ts";
import type { Flow } from "./steady-flows.ts";

/** The place of a frame on its packet's path. */
export type Stop = Pick<Sighting, "interfaceId" | "type" | "traceCount">;

/** Does with a frame what a sink did with that of the model. The frame is valid only during the call. */
export type Repeater = (frame: SteadyFrame) => void;

/** The repeater of a sink that has written nothing of the model. */
export const IGNORE: Repeater = () => {};

/** A packet that was delivered without incident, and that the sinks can repeat. */
export interface Model {
  /** Successive models of a flow share this array while their path stays the same. */
  readonly stops: readonly Stop[];
  readonly records: readonly TraceRecord[];
  /** The `QueueSource.version` for which its comments hold. */
  readonly version: number;
  /** One for each sink. */
  readonly repeaters: readonly Repeater[];
}

/** The byte offsets of a frame's fields. The first two are doubles. */
const TIME = 0;
const NUMBER = 8;
const TICK = 16;
const BULK_BYTES = 20;
const HEAD_AT = 24;
const HEAD_BYTES = 28;
const PAYLOAD_AT = 32;
const PAYLOAD_BYTES = 36;
const FIELDS_BYTES = 40;

/** The head of a long frame has the bytes that routers and NAT change. The rest counts as payload. */
const LONG_HEAD_BYTES = 80;
/** The headers inside a tunnel can reach this far into that payload. */
const INNER_HEADER_BYTES = 96;
/** A head is at least an IPv4 header. */
const MIN_HEAD_BYTES = 20;
const NO_BYTES = new Uint8Array(0);

/** A frame of a steady packet. Each queue reads all of them into one such object. */
export class SteadyFrame implements FrameBytes {
  packetId = 0;
  /** Its position among the frames of its packet. */
  index = 0;
  /** As in `IndexedFrame` and `Sighting`. */
  number = 0;
  timeNs = DOUBLE;
  /** The time as captures have it. Most frames have that of the frame before. */
  sec = 0;
  nsec = 0;
  interfaceId = 0;
  type: PacketType = PACKET_HOST;
  tick = 0;
  bulkBytes = 0;
  length = 0;
  /** The frame is `headBytes` from the offset `headAt` of `view`, and then the payload. */
  view: DataView = new DataView(NO_BYTES.buffer);
  headAt = 0;
  headBytes = 0;
  payload: Uint8Array = NO_BYTES;
  /** The packet, whose later frames a repeater may look up. */
  packet: SteadyPacket | null = null;

  copyTo(out: ByteTarget, at: number, count: number): void {
    const { headBytes, payload } = this;
    const headCount = count < headBytes ? count : headBytes;
    if (isShort(headCount)) copyShort(this.view, this.headAt, out.view, at, headCount);
    else for (let i = 0; i < headCount; i++) out.bytes[at + i] = this.view.getUint8(this.headAt + i);
    if (count <= headBytes) return;
    out.bytes.set(count === this.length ? payload : payload.subarray(0, count - headBytes), at + headBytes);
  }
}

export class SteadyPacket {
  /** Its index in its {@link SteadyPackets}. */
  readonly slot: number;
  id = 0;
  trace: PacketTrace | null = null;
  /** The buffer of its latest frame. The packet has ended or moved if that has another trace. */
  skb: Skb | null = null;
  flow: Flow | null = null;
  /** The stops that it is expected to pass. It has passed the first {@link frameCount}. */
  stops: readonly Stop[] = [];
  frameCount = 0;
  /** The number of its latest frame in the capture. */
  lastNumber = 0;
  /** Set once the packet has ended, and is known to repeat this model. */
  model: Model | null = null;
  /** The fields of all frames, and then their heads and payloads. */
  private readonly store = new ByteWriter();
  /** The position of the latest payload in the store. */
  private payloadAt = 0;
  private payloadBytes = 0;
  /** The `PacketTrace.replayedFrom` of the latest frame with that payload. */
  private replayedFrom = 0;
  /** The payload that was read last. The next packet mostly has its own at the same place. */
  private payload: Uint8Array = NO_BYTES;
  private payloadOf: Uint8Array = NO_BYTES;
  private readPayloadAt = 0;
  /** The index of the frame that was read last. */
  private cursor = 0;

  constructor(slot: number) {
    this.slot = slot;
  }

  start(id: number, trace: PacketTrace, flow: Flow): void {
    this.id = id;
    this.trace = trace;
    this.flow = flow;
    this.stops = flow.model!.stops;
    this.frameCount = 0;
    this.payloadBytes = 0;
    this.cursor = 0;
    this.store.length = 0;
    this.store.reserve(this.stops.length * FIELDS_BYTES);
  }

  /** Lets go of the packet's objects. */
  clear(): void {
    this.trace = null;
    this.skb = null;
    this.flow = null;
    this.model = null;
  }

  /** The bytes that it stores. */
  get sizeBytes(): number {
    return this.store.length;
  }

  /** Reports whether this is the packet's next stop. */
  expects(interfaceId: number, type: PacketType): boolean {
    if (this.frameCount === this.stops.length) return false;
    const stop = this.stops[this.frameCount];
    return (
      stop.interfaceId === interfaceId && stop.type === type && stop.traceCount === this.trace!.records.length
    );
  }

  /** Stores the frame at the next stop, which starts at the offset `off` of the packet's buffer. */
  add(sim: Sim, number: number, skb: Skb, off: number, bulkBytes: number): void {
    const { store } = this;
    this.skb = skb;
    this.lastNumber = number;
    const payloadBytes = isShort(skb.tail - off) ? 0 : this.storePayload(skb, off);
    const headBytes = skb.tail - off - payloadBytes;
    const headAt = store.reserve(headBytes);
    const { view } = store;
    copyShort(skb.view, off, view, headAt, headBytes);
    const at = this.frameCount++ * FIELDS_BYTES;
    view.setFloat64(at + TIME, sim.now, true);
    view.setFloat64(at + NUMBER, number, true);
    view.setInt32(at + TICK, this.trace!.tick(), true);
    view.setInt32(at + BULK_BYTES, bulkBytes, true);
    view.setInt32(at + HEAD_AT, headAt, true);
    view.setInt32(at + HEAD_BYTES, headBytes, true);
    view.setInt32(at + PAYLOAD_AT, this.payloadAt, true);
    view.setInt32(at + PAYLOAD_BYTES, payloadBytes, true);
  }

  numberAt(index: number): number {
    return this.store.view.getFloat64(index * FIELDS_BYTES + NUMBER, true);
  }

  timeNsAt(index: number): number {
    return this.store.view.getFloat64(index * FIELDS_BYTES + TIME, true);
  }

  /** Fills `frame` with the frame that has this number in the capture. It is fastest if they are read in order. */
  read(number: number, frame: SteadyFrame): void {
    while (this.numberAt(this.cursor) !== number)
      this.cursor = this.cursor + 1 === this.frameCount ? 0 : this.cursor + 1;
    const { view } = this.store;
    const at = this.cursor * FIELDS_BYTES;
    const stop = this.stops[this.cursor];
    const payloadBytes = view.getInt32(at + PAYLOAD_BYTES, true);
    frame.packet = this;
    frame.packetId = this.id;
    frame.index = this.cursor;
    frame.number = number;
    const timeNs = view.getFloat64(at + TIME, true);
    if (timeNs !== frame.timeNs) {
      frame.timeNs = timeNs;
      frame.sec = wallSec(timeNs) | 0;
      frame.nsec = wallNsec(timeNs) | 0;
    }
    frame.interfaceId = stop.interfaceId;
    frame.type = stop.type;
    frame.tick = view.getInt32(at + TICK, true);
    frame.bulkBytes = view.getInt32(at + BULK_BYTES, true);
    frame.view = view;
    frame.headAt = view.getInt32(at + HEAD_AT, true);
    frame.headBytes = view.getInt32(at + HEAD_BYTES, true);
    frame.length = frame.headBytes + payloadBytes;
    if (payloadBytes > 0)
      frame.payload = this.payloadView(view.getInt32(at + PAYLOAD_AT, true), payloadBytes);
  }

  /** Stores the end of a long frame, unless an earlier frame ends alike, and returns its length. */
  private storePayload(skb: Skb, off: number): number {
    const { store, payloadBytes } = this;
    const from = skb.tail - payloadBytes;
    const { replayedFrom } = this.trace!;
    const isSamePath = replayedFrom !== 0 && replayedFrom === this.replayedFrom;
    this.replayedFrom = replayedFrom;
    const isStored =
      payloadBytes > 0 &&
      from - off >= MIN_HEAD_BYTES &&
      isShort(from - off) &&
      equalBytes(skb.view, from, store.view, this.payloadAt, isSamePath ? INNER_HEADER_BYTES : payloadBytes);
    if (isStored) return payloadBytes;
    this.payloadAt = store.length;
    this.payloadBytes = skb.tail - off - LONG_HEAD_BYTES;
    store.copy(skb.bytes, off + LONG_HEAD_BYTES, this.payloadBytes);
    return this.payloadBytes;
  }

  private payloadView(at: number, lenBytes: number): Uint8Array {
    const { bytes } = this.store;
    if (at !== this.readPayloadAt || lenBytes !== this.payload.length || bytes !== this.payloadOf) {
      this.payload = bytes.subarray(at, at + lenBytes);
      this.payloadOf = bytes;
      this.readPayloadAt = at;
    }
    return this.payload;
  }
}

/**
 * The steady packets of one capture, which it reuses with their buffers. A Map could find them too, but V8 links the
 * obsolete tables of a busy Map to each other, which would keep all their traces alive until a full collection.
 */
export class SteadyPackets {
  private readonly all: SteadyPacket[] = [];
  private readonly spare: SteadyPacket[] = [];

  /** Returns the packet with this origin, if it can get further frames. */
  find(origin: PacketTrace): SteadyPacket | null {
    const slots = origin.steadySlots;
    if (slots === null) return null;
    for (let i = 0; i < slots.length; i++) {
      const packet = slots[i] < this.all.length ? this.all[slots[i]] : null;
      if (packet?.trace === origin && packet.model === null) return packet;
    }
    return null;
  }

  start(id: number, trace: PacketTrace, flow: Flow): SteadyPacket {
    if (this.spare.length === 0) {
      this.all.push(new SteadyPacket(this.all.length));
      this.spare.push(this.all[this.all.length - 1]);
    }
    const packet = this.spare.pop()!;
    packet.start(id, trace, flow);
    if (trace.steadySlots === null) trace.steadySlots = [packet.slot];
    else trace.steadySlots.push(packet.slot);
    return packet;
  }

  release(packet: SteadyPacket): void {
    packet.clear();
    this.spare.push(packet);
  }

  /** Frees the buffers after the last frame. */
  clear(): void {
    this.all.length = 0;
    this.spare.length = 0;
  }
}
