/**
 * Links captured frames to their packets. It numbers the packets, and divides the trace records of each among its frames:
 * a frame gets those up to the packet's next frame, and a record that several copies share goes to the first of them.
 */

import type { PacketType } from "../core/skb.ts";
import type { PacketTrace, TraceRecord } from "../core/trace.ts";
import type { FrameData } from "./byte-range.ts";

/** More records than any trace has. Infinity would be stored as a separate object in every frame. */
const ALL_RECORDS = 0x3fffffff;
const NO_RECORDS: readonly TraceRecord[] = [];

/** A frame as a device saw it. */
export interface Sighting {
  readonly timeNs: number;
  readonly interfaceId: number;
  /** PACKET_OUTGOING, or the type of a received frame. */
  readonly type: PacketType;
  readonly data: FrameData;
  /** The length of the whole frame, if `data` has only its start. */
  readonly origLen?: number;
  /** Null in a capture without traces. */
  readonly trace: PacketTrace | null;
  /** The number of records that the trace had. */
  readonly traceCount: number;
  /** Orders the frame among the copies of its packet (`PacketTrace.madeAt`). */
  readonly tick: number;
  /** The payload at the end of a bulk segment (`PacketTrace.isBulk`), if the recorder looks for that; otherwise 0. */
  readonly bulkBytes: number;
}

/** One direction of a connection. */
export interface ClientFlow {
  /** Both directions share this object. */
  readonly client: {
    /** Identifies the captured namespace that is nearest to the client. */
    readonly namespace: number;
    /** Whether the client's own interface is not captured, so that replies are last seen leaving that namespace. */
    readonly isUpstream: boolean;
  };
  readonly isReply: boolean;
}

/** A packet with all its copies and fragments. */
export interface IndexedPacket {
  /** Counts from 1, in the order of the packets' first frames. */
  readonly id: number;
  readonly frames: IndexedFrame[];
  /** Whether the `FrameSelection` keeps it in memory. */
  isSelected: boolean;
  /** Whether the `FrameQueue` was full, and passed it on while it was under way. */
  isOverdue: boolean;
  /** Set by the `ClientView`, except for background traffic. */
  flow: ClientFlow | null;
  /** The number of frames that `PathFrames` has divided into legs, and the keys of those legs. */
  dividedFrames: number;
  readonly legKeys: string[];
}

export interface IndexedFrame {
  readonly sighting: Sighting;
  /** The number of frames that were captured before it. */
  readonly number: number;
  /** Null in a capture without traces. */
  readonly copy: PacketCopy | null;
  /** The frame's share of the trace records is [from, to). `to` is past the end for the last frame of a copy. */
  from: number;
  to: number;
  /** The `FrameComment` that was last made for it, which starts at the record `commentFrom`. Several files need it. */
  comment: unknown;
  commentFrom: number;
}

/** One buffer of a packet, which has a trace of its own. */
class PacketCopy {
  readonly packet: IndexedPacket;
  readonly records: readonly TraceRecord[];
  lastFrame: IndexedFrame | null = null;
  private readonly parent: PacketCopy | null;
  /** The number of records that it shares with its parent. */
  private inherited = 0;
  /** The number of leading records that frames have claimed. */
  private claimed = 0;

  constructor(packet: IndexedPacket, { records }: PacketTrace, parent: PacketCopy | null) {
    this.packet = packet;
    this.records = records;
    this.parent = parent;
    if (parent === null) return;
    while (this.inherited < records.length && records[this.inherited] === parent.records[this.inherited])
      this.inherited++;
  }

  /** Claims the records before index `to`, and returns how many of them were claimed before. */
  claim(to: number): number {
    const own = Math.min(this.claimed, to);
    this.claimed = Math.max(this.claimed, to);
    return Math.max(own, this.parent?.claim(Math.min(to, this.inherited)) ?? 0);
  }
}

export class PacketIndex {
  private copies = new Map<PacketTrace, PacketCopy>();
  private packets = 0;
  private frameCount = 0;
  /** The copy of the previous frame, which usually has the next one too. */
  private last: PacketCopy | null = null;

  /** Adds the next frame of the capture, or the frame with this number. Those of a packet must come in order. */
  add(sighting: Sighting, number = this.frameCount++): IndexedFrame {
    const { trace } = sighting;
    if (trace?.records !== this.last?.records) this.last = trace === null ? null : this.copyOf(trace);
    const copy = this.last;
    const frame = {
      sighting,
      number,
      copy,
      from: 0,
      to: ALL_RECORDS,
      comment: null,
      commentFrom: -1,
    };
    if (copy === null) return frame;
    if (copy.lastFrame !== null) copy.lastFrame.to = sighting.traceCount;
    copy.lastFrame = frame;
    copy.packet.frames.push(frame);
    return frame;
  }

  takePacketId(): number {
    return ++this.packets;
  }

  /** Forgets all packets but those with these origins. The others must get no further frames. */
  retain(origins: ReadonlySet<PacketTrace>): void {
    if (this.copies.size === 0) return;
    const retained = new Map<PacketTrace, PacketCopy>();
    for (const [trace, copy] of this.copies) if (origins.has(trace.origin)) retained.set(trace, copy);
    this.copies = retained;
    this.last = null;
  }

  private copyOf(trace: PacketTrace): PacketCopy {
    const known = this.copies.get(trace);
    if (known !== undefined) return known;
    const parent = trace.parent === null ? null : this.copyOf(trace.parent);
    const copy = new PacketCopy(
      parent?.packet ?? {
        id: this.takePacketId(),
        frames: [],
        isSelected: false,
        isOverdue: false,
        flow: null,
        dividedFrames: 0,
        legKeys: [],
      },
      trace,
      parent,
    );
    this.copies.set(trace, copy);
    return copy;
  }
}

/** Returns the records of a frame's buffer. If that was divided, they go on to the drop of a piece that has no frame. */
export const recordsOf = ({ sighting: { trace } }: IndexedFrame): readonly TraceRecord[] =>
  (trace?.lostPiece ?? trace)?.records ?? NO_RECORDS;

/** Fixes the first record of each frame. Call it in capture order, once the next frames of these packets are known. */
export function claimRecords(frames: readonly IndexedFrame[]): void {
  for (const frame of frames)
    if (frame.copy !== null) frame.from = frame.copy.claim(Math.min(frame.to, frame.copy.records.length));
}
