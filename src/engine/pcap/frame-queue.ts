/**
 * Decides when the frames of a running capture go to its sinks, so that they take bounded memory. A frame waits until its
 * packet has arrived or was dropped, because its comment describes what happens after it.
 */
import type { Skb } from "../core/skb.ts";
import type { SkbPool } from "../core/skb-pool.ts";
import { type PacketTrace, TRACE_LOCAL } from "../core/trace.ts";
import type { Sim } from "../sim/sim.ts";
import {
  type FeedSource,
  FRAME_OVERHEAD_BYTES,
  FrameFeed,
  type FrameSink,
  type PacketState,
  type PacketStates,
} from "./frame-feed.ts";
import { FrameLog } from "./frame-log.ts";

/** The queue is flushed whenever frames of this size have been added. No batch is much larger. */
const BATCH_BYTES = 2 << 20;
/** A packet is overdue if it is still under way when the later frames take this much memory. */
export const MAX_QUEUED_MB = 40;
/** The queue looks for overdue packets this often while that memory fills, whatever the size of a batch. */
const MARKS = 20;

export interface QueueSource extends FeedSource {
  readonly sim: Sim;
  readonly pool: SkbPool;
}

export class FrameQueue implements PacketStates {
  /** See {@link BATCH_BYTES}. No frame or comment depends on it. */
  batchBytes = BATCH_BYTES;
  maxQueuedBytes = MAX_QUEUED_MB << 20;
  readonly feed: FrameFeed;
  private readonly log = new FrameLog();
  private readonly source: QueueSource;
  /** The size that the frames since the last flush have as ordinary frames. */
  private addedBytes = 0;
  /** The numbers of frames at the latest marks, and the size of the log at the last. */
  private readonly marks: number[] = [];
  private markedBytes = 0;
  /** During a flush: the frames that wait no longer, and whether the others wait for TCP to accept their segments. */
  private overdueBefore = 0;
  private waitFromNs = 0;
  private waitsForTcp = false;
  /** During a flush: whether it may search the pool, and the result of {@link packetsUnderWay}. */
  private maySearch = false;
  private underWay: Map<PacketTrace, boolean> | null = null;

  constructor(source: QueueSource, sinks: readonly FrameSink[]) {
    this.source = source;
    this.feed = new FrameFeed(this.log, source, sinks);
  }

  /** Adds the frame from `off` to the tail of a traced packet. `tag` and `bulkBytes` are as in `FrameLog`. */
  add(tag: number, skb: Skb, off: number, bulkBytes: number): void {
    this.log.add(this.source.sim, tag, skb, off, bulkBytes);
    this.addedBytes += skb.tail - off + FRAME_OVERHEAD_BYTES;
    if ((this.log.sizeBytes - this.markedBytes) * MARKS >= this.maxQueuedBytes) this.mark();
    if (this.addedBytes >= this.batchBytes) this.flushBatch();
  }

  /**
   * Passes on the frames before the first that must wait. Frames from before `waitFromNs` wait no longer. Call it
   * between events.
   */
  flush(waitFromNs = 0): void {
    this.waitFromNs = waitFromNs;
    this.passOn(false, true);
    this.waitFromNs = 0;
  }

  /** Passes on all frames and ends the sinks. */
  end(): void {
    this.flush();
    this.feed.end(2 * this.batchBytes);
  }

  stateAt(number: number): PacketState {
    const trace = this.log.trace(number);
    if (!trace.origin.isReshaped && !this.isUnderWay(trace)) return "ended";
    if (!this.maySearch) return "waits";
    const isMoving = this.packetsUnderWay().get(trace.origin);
    if (isMoving === undefined) return "ended";
    if (number < this.overdueBefore) return isMoving ? "overdue" : "under way";
    return this.log.timeNs(number) < this.waitFromNs ? "under way" : "waits";
  }

  /** The search of the pool costs much, and delivered packets need none. So it waits until the queue has stopped moving. */
  private flushBatch(): void {
    const { feed } = this;
    const { passed } = feed;
    if (feed.hasModels) this.passOn(true, false);
    if (feed.passed === passed) this.passOn(true, true);
  }

  private mark(): void {
    this.markedBytes = this.log.sizeBytes;
    if (this.marks.push(this.log.count) < MARKS) return;
    this.overdueBefore = this.marks.shift()!;
    if (this.feed.passed < this.overdueBefore) this.passOn(true, true);
  }

  /** A flush from a tap can come in the middle of TCP's input, or while a segment waits for a hole to be filled. */
  private passOn(waitsForTcp: boolean, maySearch: boolean): void {
    const { feed } = this;
    this.waitsForTcp = waitsForTcp;
    this.maySearch = maySearch;
    feed.pass(this, 2 * this.batchBytes);
    if (this.underWay !== null) feed.retain(this.underWay);
    this.log.releaseBefore(feed.passed);
    this.underWay = null;
    this.addedBytes = 0;
  }

  /** Reports whether the packet in a live buffer is not yet in a socket's receive queue. */
  private isUnderWay(trace: PacketTrace): boolean {
    return !isDelivered(trace) || (trace.isAtTcp && this.waitsForTcp);
  }

  /** Returns the origins of all such packets, and for each whether it has a copy that has not reached a socket. */
  private packetsUnderWay(): Map<PacketTrace, boolean> {
    if (this.underWay !== null) return this.underWay;
    const origins = new Map<PacketTrace, boolean>();
    this.source.pool.eachLive(({ trace }) => {
      if (trace !== null && this.isUnderWay(trace))
        origins.set(trace.origin, !isDelivered(trace) || origins.get(trace.origin) === true);
    });
    this.underWay = origins;
    return origins;
  }
}

const isDelivered = ({ records }: PacketTrace): boolean =>
  records.length > 0 && records[records.length - 1].kind === TRACE_LOCAL;
