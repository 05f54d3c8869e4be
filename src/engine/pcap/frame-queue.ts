/**
 * Passes the frames of a running capture to sinks, in order and in bounded memory. A frame waits until its packet has
 * arrived or was dropped, because its comment describes what happens after it.
 */
import type { SkbPool } from "../core/skb-pool.ts";
import { type PacketTrace, TRACE_LOCAL } from "../core/trace.ts";
import { FrameBuffers } from "./frame-buffers.ts";
import { claimRecords, type IndexedFrame, PacketIndex, type Sighting } from "./packet-index.ts";

/** The queue is flushed whenever it has grown by this much. */
const BATCH_BYTES = 2 << 20;
/** Beyond this size, the oldest frames are passed on although their packets are still under way. */
const MAX_QUEUED_BYTES = 40 << 20;
/** An estimate of the memory that a frame and its trace records take besides the frame's bytes. */
export const FRAME_OVERHEAD_BYTES = 400;

/** A consumer of a running capture. It is called from the packet path, so it must not throw. */
export interface FrameSink {
  /** Receives the next frames. Their bytes are valid only during the call. */
  write(frames: readonly IndexedFrame[]): void;
  /** Receives the last frames. Their packets were still under way when the capture stopped. Their bytes remain valid. */
  end(frames: readonly IndexedFrame[]): void;
}

const sizeOf = ({ sighting }: IndexedFrame): number => sighting.data.length + FRAME_OVERHEAD_BYTES;

export class FrameQueue {
  /** Holds the bytes of the queued frames. */
  readonly buffers = new FrameBuffers();
  private readonly pool: SkbPool;
  private readonly sinks: readonly FrameSink[];
  private readonly index = new PacketIndex();
  private readonly frames: IndexedFrame[] = [];
  private queuedBytes = 0;
  private flushAtBytes = BATCH_BYTES;

  constructor(pool: SkbPool, sinks: readonly FrameSink[]) {
    this.pool = pool;
    this.sinks = sinks;
  }

  add(sighting: Sighting): void {
    const frame = this.index.add(sighting);
    this.frames.push(frame);
    this.queuedBytes += sizeOf(frame);
    if (this.queuedBytes >= this.flushAtBytes) this.flush();
  }

  /** Passes on the frames before the first that must wait. Frames from before `waitFromNs` wait no longer. */
  flush(waitFromNs = 0): void {
    if (this.frames.length === 0) return;
    const underWay = this.packetsUnderWay();
    this.index.retain(underWay);
    let count = 0;
    let previous: PacketTrace | null = null;
    let isUnderWay = false;
    for (const frame of this.frames) {
      const { trace, timeNs } = frame.sighting;
      if (trace !== previous) isUnderWay = trace !== null && underWay.has(trace.origin);
      previous = trace;
      if (isUnderWay && timeNs >= waitFromNs && this.queuedBytes <= MAX_QUEUED_BYTES) break;
      this.queuedBytes -= sizeOf(frame);
      count++;
    }
    this.flushAtBytes = this.queuedBytes + BATCH_BYTES;
    if (count === 0) return;
    const ready = this.take(count);
    for (const sink of this.sinks) sink.write(ready);
    this.buffers.releaseBefore(this.frames[0]?.sighting.data ?? null);
  }

  /** Passes on all frames and ends the sinks. */
  end(): void {
    this.flush();
    const rest = this.take(this.frames.length);
    for (const sink of this.sinks) sink.end(rest);
  }

  private take(count: number): IndexedFrame[] {
    const frames = this.frames.splice(0, count);
    claimRecords(frames);
    return frames;
  }

  /** Returns the origins of the packets that exist and are not yet in a socket's receive queue. */
  private packetsUnderWay(): Set<PacketTrace> {
    const origins = new Set<PacketTrace>();
    this.pool.eachLive(({ trace }) => {
      if (trace !== null && trace.records.at(-1)?.kind !== TRACE_LOCAL) origins.add(trace.origin);
    });
    return origins;
  }
}
