/** Writes the short frames of steady packets by copying the pcapng blocks of an earlier packet, with all their comments. */
import { isShort } from "./byte-writer.ts";
import { type CaptureLimits, keptBytesOf } from "./capture-limits.ts";
import type { PcapngWriter } from "./pcapng.ts";
import type { SteadyFrames } from "./steady-packet.ts";

/** Blocks take kilobytes, so they are kept only after this many packets without them. */
const PACKETS_BEFORE = 64;

/** The blocks of one model, from one position on. */
export class SteadyBlocks {
  private readonly writer: PcapngWriter;
  private readonly limits: CaptureLimits;
  private blocks: Uint8Array | null = null;
  private count = 0;
  private packetsLeft = PACKETS_BEFORE;

  constructor(writer: PcapngWriter, limits: CaptureLimits) {
    this.writer = writer;
    this.limits = limits;
  }

  /** Writes all of these frames if it has blocks that fit them, and reports whether it did. */
  write(frames: SteadyFrames): boolean {
    const { writer, blocks } = this;
    if (blocks === null || frames.count !== this.count) return false;
    const start = writer.addBlocks(blocks);
    for (let i = frames.from, at = start; i < frames.to; i++) {
      const frame = frames.at(i);
      at = writer.replaceFrame(at, frame, keptBytesOf(frame.length, frame.bulkBytes, this.limits));
      if (at >= 0) continue;
      writer.removeFrom(start);
      return false;
    }
    this.packetsLeft = PACKETS_BEFORE;
    return true;
  }

  /** Notes that the writer has these frames from `start` on, because {@link write} has failed. */
  offer(frames: SteadyFrames, start: number): void {
    if (--this.packetsLeft > 0) return;
    const { length, bulkBytes } = frames.at(frames.from);
    this.blocks = isShort(keptBytesOf(length, bulkBytes, this.limits)) ? this.writer.blocksFrom(start) : null;
    this.count = frames.count;
    this.packetsLeft = PACKETS_BEFORE;
  }
}
