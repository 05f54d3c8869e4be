/** Holds the lost replies of one connection until a frame of its client reports them. */

import type { Loss } from "./comment-summary.ts";

/** A frame lists at most this many of the replies that were lost before it. */
const MAX_LISTED = 20;

export interface LostReply {
  readonly packetId: number;
  readonly loss: Loss;
  /** The number of its last frame, which the drop follows. */
  readonly lastFrame: number;
}

export interface LossReport {
  readonly listed: LostReply[];
  /** Includes those that are not listed. */
  count: number;
}

export class LostReplies {
  /** A reply's fate is known at its first frame. These are still under way, in the order of their drops. */
  private readonly underWay: LostReply[] = [];
  private report: LossReport | null = null;

  get isEmpty(): boolean {
    return this.report === null && this.underWay.length === 0;
  }

  /** Adds a reply at its first frame, which has the number `frameNumber`. */
  add(reply: LostReply, frameNumber: number): void {
    this.advance(frameNumber);
    const before = this.underWay.findLastIndex(({ lastFrame }) => lastFrame < reply.lastFrame);
    this.underWay.splice(before + 1, 0, reply);
  }

  /** Removes and returns the replies that were dropped before a frame, or returns null if there are none. */
  takeBefore(frameNumber: number): LossReport | null {
    this.advance(frameNumber);
    const { report } = this;
    this.report = null;
    return report;
  }

  private advance(frameNumber: number): void {
    const { underWay } = this;
    while (underWay.length > 0 && underWay[0].lastFrame < frameNumber) {
      const reply = underWay.shift()!;
      this.report ??= { listed: [], count: 0 };
      if (++this.report.count <= MAX_LISTED) this.report.listed.push(reply);
    }
  }
}
