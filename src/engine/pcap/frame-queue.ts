/**
 * Passes the frames of a running capture to sinks, in order and in bounded memory. A frame waits until its packet has
 * arrived or was dropped, because its comment describes what happens after it.
 *
 * Most packets of a long flow are steady: they pass the same interfaces with the same trace records as an earlier one,
 * their model. The sinks then repeat what they did with that. Any other packet is expanded to ordinary frames.
 */
import type { PacketType, Skb } from "../core/skb.ts";
import type { SkbPool } from "../core/skb-pool.ts";
import { type PacketTrace, TRACE_LOCAL } from "../core/trace.ts";
import type { Sim } from "../sim/sim.ts";
import { FrameBuffers } from "./frame-buffers.ts";
import {
  claimRecords,
  type IndexedFrame,
  type IndexedPacket,
  PacketIndex,
  type Sighting,
} from "./packet-index.ts";
import { type Flow, follows, isPlain, SteadyFlows } from "./steady-flows.ts";
import { IGNORE, type Repeater, SteadyFrame, SteadyPacket, SteadyPackets } from "./steady-packet.ts";

/** The queue is flushed whenever frames of this size have been added. No batch is much larger. */
const BATCH_BYTES = 2 << 20;
/** Steady packets are flushed this much more often if that is cheap. They and their output then stay in the processor's cache. */
const STEADY_BATCHES = 8;
/** Beyond this size, the oldest frames are passed on although their packets are still under way. */
const MAX_QUEUED_BYTES = 40 << 20;
/** An estimate of the memory that a frame and its trace records take besides the frame's bytes. */
export const FRAME_OVERHEAD_BYTES = 400;
/** The same for a frame of a steady packet, which has only trace records. */
const STEADY_OVERHEAD_BYTES = 300;

/** A consumer of a running capture. It is called from the packet path, so it must not throw. */
export interface FrameSink {
  /** Receives the next ordinary frames, if there are any. Their bytes are valid until the end of the batch. */
  write(frames: readonly IndexedFrame[]): void;
  /**
   * Returns the receiver of the packets that repeat `model`, or null if the sink needs their ordinary frames. The model
   * has been delivered, and the sink has just written its first frame.
   */
  repeaterOf?(model: IndexedPacket): Repeater | null;
  /** Follows the calls of {@link write} and of the repeaters in one batch. */
  endBatch?(): void;
  /** Ends the capture. `writeRest` passes on the frames that still waited, and the sink may call it later. */
  end(writeRest: () => void): void;
}

/** What a queue needs to know about its capture. */
export interface QueueSource {
  readonly sim: Sim;
  readonly pool: SkbPool;
  readonly interfaces: readonly { readonly linkType: number }[];
  /** Returns a number that changes whenever the same steps may get another comment. */
  version(): number;
}

/** A steady packet has one entry for each of its frames. */
type Entry = IndexedFrame | SteadyPacket;

const sizeOf = ({ sighting }: IndexedFrame): number => sighting.data.length + FRAME_OVERHEAD_BYTES;
const steadySizeOf = (packet: SteadyPacket): number =>
  packet.sizeBytes + packet.frameCount * STEADY_OVERHEAD_BYTES;

export class FrameQueue {
  /** See {@link BATCH_BYTES}. No frame or comment depends on it. */
  batchBytes = BATCH_BYTES;
  /** The number of packets that have repeated a model. */
  repeated = 0;
  private readonly index = new PacketIndex();
  /** Holds the bytes of the ordinary frames. */
  readonly buffers = new FrameBuffers(this.index);
  private readonly source: QueueSource;
  private readonly sinks: readonly FrameSink[];
  private readonly entries: Entry[] = [];
  /** The number of the frame of the first entry. */
  private firstNumber = 0;
  private queuedBytes = 0;
  /** The next flush comes after frames that have this size as ordinary frames. */
  private bytesToFlush = BATCH_BYTES;
  private readonly flows = new SteadyFlows();
  private hasModels = false;
  private readonly steady = new SteadyPackets();
  private readonly frame = new SteadyFrame();
  /** During a flush: whether it waits for TCP to accept a segment, and the result of {@link packetsUnderWay}. */
  private waitsForTcp = false;
  private underWay: Set<PacketTrace> | null = null;

  constructor(source: QueueSource, sinks: readonly FrameSink[]) {
    this.source = source;
    this.sinks = sinks;
  }

  /** Adds an ordinary frame. */
  add(sighting: Sighting): void {
    const frame = this.index.add(sighting);
    this.entries.push(frame);
    this.queuedBytes += sizeOf(frame);
    this.grow(sighting.data.length);
  }

  /** Adds the frame from `off` to the tail of a traced packet, and returns true, if the packet is steady so far. */
  addSteady(interfaceId: number, type: PacketType, skb: Skb, off: number, bulkBytes: number): boolean {
    if (!this.hasModels) return false;
    const trace = skb.trace!;
    const packet = this.steady.find(trace.origin) ?? this.startSteady(interfaceId, skb, off);
    if (packet === null) return false;
    if (packet.trace !== trace || !packet.expects(interfaceId, type)) {
      this.expand(packet);
      return false;
    }
    this.queuedBytes -= steadySizeOf(packet);
    packet.add(this.source.sim, this.index.takeFrameNumber(), skb, off, bulkBytes);
    this.queuedBytes += steadySizeOf(packet);
    this.entries.push(packet);
    this.grow(skb.tail - off);
    return true;
  }

  /**
   * Passes on the frames before the first that must wait. Frames from before `waitFromNs` wait no longer. Call it
   * between events.
   */
  flush(waitFromNs = 0): void {
    this.waitsForTcp = false;
    this.passOn(waitFromNs);
  }

  /** Passes on all frames and ends the sinks. */
  end(): void {
    this.flush();
    const version = this.source.version();
    for (const entry of this.entries) if (entry instanceof SteadyPacket) this.settle(entry, version);
    const rest = this.entries.splice(0);
    claimRecords(rest.filter(isOrdinary));
    const { firstNumber } = this;
    this.sinks.forEach((sink, i) => {
      sink.end(() => this.writeBatch(i, rest, firstNumber));
    });
    this.steady.clear();
  }

  private grow(frameBytes: number): void {
    this.bytesToFlush -= frameBytes + FRAME_OVERHEAD_BYTES;
    if (this.bytesToFlush > 0) return;
    // This flush can come in the middle of TCP's input, or while a segment waits for a hole to be filled.
    this.waitsForTcp = true;
    this.passOn(0);
  }

  /** Returns a steady packet for the first frame of a packet whose flow has a model, or else null. */
  private startSteady(interfaceId: number, skb: Skb, off: number): SteadyPacket | null {
    const trace = skb.trace!;
    if (!isPlain(trace) || this.index.has(trace)) return null;
    const { linkType } = this.source.interfaces[interfaceId];
    const flow = this.flows.of(interfaceId, linkType, skb.view, off, skb.tail);
    if (flow === null || flow.model === null) return null;
    const packet = this.steady.start(this.index.takePacketId(), trace, flow);
    this.queuedBytes += steadySizeOf(packet);
    return packet;
  }

  /** Replaces the entries of a steady packet with ordinary frames. */
  private expand(packet: SteadyPacket): void {
    const { index } = this;
    const frame = this.frame;
    const trace = packet.trace!;
    index.addPacket(trace, packet.id);
    for (let i = 0; i < packet.frameCount; i++) {
      packet.read(packet.numberAt(i), frame);
      const { number, timeNs, interfaceId, type, tick, bulkBytes } = frame;
      const { traceCount } = packet.stops[i];
      const data = this.buffers.addBytes(frame);
      const ordinary = index.add(
        { timeNs, interfaceId, type, data, trace, traceCount, tick, bulkBytes },
        number,
      );
      this.entries[number - this.firstNumber] = ordinary;
      this.queuedBytes += sizeOf(ordinary);
    }
    this.queuedBytes -= steadySizeOf(packet);
    this.steady.release(packet);
  }

  /** Decides whether a packet repeats its flow's model, and expands it otherwise. */
  private settle(packet: SteadyPacket, version: number): void {
    if (packet.model !== null) return;
    const flow = packet.flow!;
    const { model } = flow;
    if (
      model?.stops === packet.stops &&
      packet.frameCount === model.stops.length &&
      follows(packet.trace!, model, version)
    ) {
      packet.model = model;
      flow.misses = 0;
      this.repeated++;
    } else this.expand(packet);
  }

  private passOn(waitFromNs: number): void {
    const version = this.source.version();
    let count = 0;
    for (let from = -1; from < count; ) {
      from = count;
      count = this.passBatch(from, waitFromNs, version);
    }
    this.entries.splice(0, count);
    this.firstNumber += count;
    this.buffers.releaseBefore(this.firstNumber);
    // Without the search for packets under way, a flush of a short queue costs little.
    const isCheap = this.hasModels && this.underWay === null && this.queuedBytes < this.batchBytes;
    this.bytesToFlush = isCheap ? Math.floor(this.batchBytes / STEADY_BATCHES) : this.batchBytes;
    if (this.underWay !== null) this.index.retain(this.underWay);
    this.underWay = null;
  }

  /**
   * Passes on one batch from the entry `from`, and returns the index of the next entry. A batch ends at a new model, so that
   * the next packet can repeat it.
   */
  private passBatch(from: number, waitFromNs: number, version: number): number {
    const { entries } = this;
    const ordinary: IndexedFrame[] = [];
    const ended: SteadyPacket[] = [];
    let proposer: Flow | null = null;
    let roomBytes = 2 * this.batchBytes;
    let to = from;
    for (; to < entries.length && roomBytes > 0 && proposer === null; to++) {
      const sinceNs = this.queuedBytes <= MAX_QUEUED_BYTES ? waitFromNs : Number.POSITIVE_INFINITY;
      let entry = entries[to];
      if (entry instanceof SteadyPacket && entry.model === null) {
        if (entry.timeNsAt(0) >= sinceNs && this.isSteadyUnderWay(entry)) break;
        this.settle(entry, version);
        entry = entries[to];
      }
      if (entry instanceof SteadyPacket) {
        if (entry.lastNumber !== this.firstNumber + to) continue;
        roomBytes -= entry.frameCount * entry.sizeBytes;
        this.queuedBytes -= steadySizeOf(entry);
        ended.push(entry);
        continue;
      }
      const { trace, timeNs } = entry.sighting;
      const isUnderWay = trace !== null && this.packetsUnderWay().has(trace.origin);
      if (isUnderWay && timeNs >= sinceNs) break;
      roomBytes -= sizeOf(entry);
      this.queuedBytes -= sizeOf(entry);
      ordinary.push(entry);
      if (!isUnderWay) proposer = this.flowThatProposes(entry, version);
    }
    if (to === from) return to;
    const batch = entries.slice(from, to);
    claimRecords(ordinary);
    for (let i = 0; i < this.sinks.length; i++) this.writeBatch(i, batch, this.firstNumber + from);
    for (const packet of ended) this.steady.release(packet);
    if (proposer !== null) this.makeModel(proposer, ordinary.at(-1)!.copy!.packet, version);
    return to;
  }

  private writeBatch(sinkIndex: number, batch: readonly Entry[], firstNumber: number): void {
    const { frame } = this;
    const sink = this.sinks[sinkIndex];
    let ordinary: IndexedFrame[] = [];
    for (let i = 0; i < batch.length; i++) {
      const entry = batch[i];
      if (isOrdinary(entry)) {
        ordinary.push(entry);
        continue;
      }
      const repeat = entry.model!.repeaters[sinkIndex];
      if (repeat === IGNORE) continue;
      if (ordinary.length > 0) {
        sink.write(ordinary);
        ordinary = [];
      }
      entry.read(firstNumber + i, frame);
      repeat(frame);
    }
    sink.write(ordinary);
    sink.endBatch?.();
  }

  /** Returns the flow of a packet that has ended, if this is its first frame and it should become the model. */
  private flowThatProposes(frame: IndexedFrame, version: number): Flow | null {
    const packet = frame.copy?.packet;
    if (packet?.frames[0] !== frame) return null;
    const { interfaceId, data } = frame.sighting;
    const { linkType } = this.source.interfaces[interfaceId];
    const flow = this.flows.of(interfaceId, linkType, data.view, data.off, data.off + data.length);
    return flow?.proposes(packet, version) ? flow : null;
  }

  private makeModel(flow: Flow, packet: IndexedPacket, version: number): void {
    const repeaters = this.sinks.map((sink) => sink.repeaterOf?.(packet) ?? null);
    if (!repeaters.every((repeater) => repeater !== null)) return;
    flow.setModel(this.flows.stopsOf(packet, flow), version, repeaters);
    this.hasModels = true;
  }

  /** A packet that has moved to another buffer does not count, so it is expanded and then waits. */
  private isSteadyUnderWay({ skb, trace }: SteadyPacket): boolean {
    return skb!.trace === trace && this.isUnderWay(trace!);
  }

  /** Reports whether the packet in a live buffer is not yet in a socket's receive queue. */
  private isUnderWay({ records, isAtTcp }: PacketTrace): boolean {
    return records.at(-1)?.kind !== TRACE_LOCAL || (isAtTcp && this.waitsForTcp);
  }

  /** Returns the origins of all such packets. */
  private packetsUnderWay(): Set<PacketTrace> {
    if (this.underWay !== null) return this.underWay;
    const origins = new Set<PacketTrace>();
    this.source.pool.eachLive(({ trace }) => {
      if (trace !== null && this.isUnderWay(trace)) origins.add(trace.origin);
    });
    this.underWay = origins;
    return origins;
  }
}

const isOrdinary = (entry: Entry): entry is IndexedFrame => !(entry instanceof SteadyPacket);
