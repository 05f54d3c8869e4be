/** A steady packet repeats a {@link Model}, so its frames need no objects and no comments of their own. */
import { PACKET_HOST, type PacketType } from "../core/skb.ts";
import type { TraceRecord } from "../core/trace.ts";
import type { FrameLog } from "./frame-log.ts";
import { SplitBytes } from "./split-frame.ts";
import { WallTime } from "./wall-time.ts";

/** Does with some frames what a sink did with those of the model. They are valid only during the call. */
export type Repeater = (frames: SteadyFrames) => void;

/** The repeater of a sink that has written nothing of the model. */
export const IGNORE: Repeater = () => {};

/** A packet that was delivered without incident, and that the sinks can repeat. */
export interface Model {
  /** For each frame, its `FrameLog.tag` and then its number of trace records. */
  readonly stops: readonly number[];
  readonly records: readonly TraceRecord[];
  /** The `FeedSource.version` for which its comments hold. */
  readonly version: number;
  /** One for each sink. */
  readonly repeaters: readonly Repeater[];
}

/** A frame of a steady packet. Each feed reads all of them into one such object. */
export class SteadyFrame extends SplitBytes {
  readonly log: FrameLog;
  packetId = 0;
  /** As in `IndexedFrame` and `Sighting`. */
  number = 0;
  interfaceId = 0;
  type: PacketType = PACKET_HOST;
  bulkBytes = 0;
  readonly time = new WallTime();

  constructor(log: FrameLog) {
    super();
    this.log = log;
  }
}

/** Frames of a steady packet that no other frame separates. Mostly, they are those of one machine. */
export class SteadyFrames {
  readonly model: Model;
  readonly packetId: number;
  /** The number of the first. */
  readonly number: number;
  /** Their positions among the frames of the packet start at `from`, and end before `to`. */
  readonly from: number;
  readonly to: number;
  private readonly frame: SteadyFrame;

  /** Takes the frame with this number and the position `from`, and those that follow it directly. */
  constructor(frame: SteadyFrame, model: Model, packetId: number, number: number, from: number) {
    this.frame = frame;
    this.model = model;
    this.packetId = packetId;
    this.number = number;
    this.from = from;
    let last = number;
    while (frame.log.nextOfPacket(last) === last + 1) last++;
    this.to = from + last + 1 - number;
  }

  /** A repeater may look up the later frames of the packet there. */
  get log(): FrameLog {
    return this.frame.log;
  }

  get count(): number {
    return this.to - this.from;
  }

  /** The number of the last. */
  get last(): number {
    return this.number + this.count - 1;
  }

  has(index: number): boolean {
    return index >= this.from && index < this.to;
  }

  /** Returns the frame at this position in the packet. It is valid until the next call. */
  at(index: number): SteadyFrame {
    const { frame } = this;
    frame.log.read(this.number + index - this.from, frame);
    frame.packetId = this.packetId;
    return frame;
  }
}
