/** A part of a buffer. It stands for a captured frame, because creating a Uint8Array costs more than copying a short frame. */
import { copyShort, isShort } from "./byte-writer.ts";

/** A buffer and a view of it. */
export interface ByteTarget {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

/** The bytes of a frame, which need not be in one piece. */
export interface FrameBytes {
  readonly length: number;
  /** Copies the first `count` bytes to the offset `at`, which the caller has reserved. */
  copyTo(out: ByteTarget, at: number, count: number): void;
}

/** The bytes of a frame that can be read in one piece. */
export interface FrameData extends FrameBytes {
  /** A view of a buffer, in which the frame starts at `off`. */
  readonly view: DataView;
  readonly off: number;
  readonly bytes: Uint8Array;
}

export class ByteRange implements FrameData {
  readonly view: DataView;
  readonly off: number;
  readonly length: number;
  private array: Uint8Array | null;

  /** `array` has the same bytes, if the caller already has one. */
  constructor(view: DataView, off: number, length: number, array: Uint8Array | null) {
    this.view = view;
    this.off = off;
    this.length = length;
    this.array = array;
  }

  static of(bytes: Uint8Array): ByteRange {
    return new ByteRange(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, bytes.length, bytes);
  }

  get bytes(): Uint8Array {
    this.array ??= new Uint8Array(this.view.buffer, this.view.byteOffset + this.off, this.length);
    return this.array;
  }

  copyTo(out: ByteTarget, at: number, count = this.length): void {
    if (isShort(count) && (this.array === null || count < this.length))
      copyShort(this.view, this.off, out.view, at, count);
    else out.bytes.set(count === this.length ? this.bytes : this.bytes.subarray(0, count), at);
  }
}
