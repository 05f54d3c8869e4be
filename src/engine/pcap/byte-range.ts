/** A part of a buffer. It stands for a captured frame, because creating a Uint8Array costs more than copying a short frame. */
import { type ByteWriter, copyShort, isShort } from "./byte-writer.ts";

export class ByteRange {
  /** A view of the buffer, in which the range starts at `off`. */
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

  /** Copies the bytes to the offset `at`, which the caller has reserved. */
  copyTo(out: ByteWriter, at: number): void {
    if (this.array === null && isShort(this.length))
      copyShort(this.view, this.off, out.view, at, this.length);
    else out.bytes.set(this.bytes, at);
  }
}
