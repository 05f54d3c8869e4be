/** The bytes of a frame in two pieces: its head, and a payload that it shares with other frames of its packet. */
import { ByteRange, type ByteTarget, type FrameBytes, type FrameData } from "./byte-range.ts";
import { ByteWriter, copyShort, isShort } from "./byte-writer.ts";

const NO_BYTES = new Uint8Array(0);
const NO_BUFFER: ByteTarget = { bytes: NO_BYTES, view: new DataView(NO_BYTES.buffer) };

export class SplitBytes implements FrameBytes {
  length = 0;
  head: ByteTarget = NO_BUFFER;
  headAt = 0;
  headBytes = 0;
  /** The buffer of the remaining bytes. */
  rest: ByteTarget = NO_BUFFER;
  restAt = 0;
  /** The part of {@link rest} that was copied last. The next frame of a packet needs it too. */
  private copied: Uint8Array = NO_BYTES;
  private copiedFrom: ByteTarget = NO_BUFFER;
  private copiedAt = 0;
  private copiedBytes = 0;

  copyTo(out: ByteTarget, at: number, count: number): void {
    const { headBytes } = this;
    const headCount = count < headBytes ? count : headBytes;
    if (isShort(headCount)) copyShort(this.head.view, this.headAt, out.view, at, headCount);
    else for (let i = 0; i < headCount; i++) out.bytes[at + i] = this.head.bytes[this.headAt + i];
    if (count > headBytes) out.bytes.set(this.restView(count - headBytes), at + headBytes);
  }

  private restView(lenBytes: number): Uint8Array {
    const { rest, restAt } = this;
    if (restAt !== this.copiedAt || lenBytes !== this.copiedBytes || rest !== this.copiedFrom) {
      this.copied = rest.bytes.subarray(restAt, restAt + lenBytes);
      this.copiedFrom = rest;
      this.copiedAt = restAt;
      this.copiedBytes = lenBytes;
    }
    return this.copied;
  }
}

/** The room for the joined frames of one batch. */
export class JoinedFrames {
  readonly out = new ByteWriter();
  batch = 0;

  startBatch(): void {
    this.out.length = 0;
    this.batch++;
  }
}

/** It joins its pieces only for a reader, so a frame that waits for its batch takes no memory for its payload. */
export class SplitFrame extends SplitBytes implements FrameData {
  private readonly room: JoinedFrames | null;
  private joined: ByteRange | null = null;
  private joinedIn = 0;

  /** Without `room`, the joined bytes get a buffer of their own. */
  constructor(room: JoinedFrames | null) {
    super();
    this.room = room;
  }

  get view(): DataView {
    return this.whole().view;
  }

  get off(): number {
    return this.whole().off;
  }

  get bytes(): Uint8Array {
    return this.whole().bytes;
  }

  private whole(): ByteRange {
    const room = this.room;
    const { length } = this;
    if (this.joined !== null && (room === null || room.batch === this.joinedIn)) return this.joined;
    const at = room?.out.reserve(length) ?? 0;
    this.joined =
      room === null ? ByteRange.of(new Uint8Array(length)) : new ByteRange(room.out.view, at, length, null);
    this.joinedIn = room?.batch ?? 0;
    this.copyTo(room?.out ?? this.joined, at, length);
    return this.joined;
  }
}
