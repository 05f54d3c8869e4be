/**
 * First-in, first-out storage for the bytes of frames. It reuses its buffers, because the garbage collector lets
 * hundreds of megabytes of dead ones accumulate.
 */

import type { Skb } from "../core/skb.ts";
import { ByteRange, type ByteTarget, type FrameBytes } from "./byte-range.ts";
import { copyShort, isShort } from "./byte-writer.ts";

/** A multiple of 4 that exceeds the longest frame. */
const BUFFER_BYTES = 1 << 18;

interface FrameBuffer extends ByteTarget {
  /** The number of frames that had been captured when it became full. */
  frameCount: number;
}

export class FrameBuffers {
  private readonly counter: { readonly frameCount: number };
  /** The full buffers, oldest first. */
  private readonly used: FrameBuffer[] = [];
  private readonly free: FrameBuffer[] = [];
  private current: FrameBuffer | null = null;
  private length = BUFFER_BYTES;

  /** `counter` has the number of frames that have been captured. */
  constructor(counter: { readonly frameCount: number }) {
    this.counter = counter;
  }

  /** Returns a copy of a packet's bytes from `off` to its tail. It is valid until it is released. */
  add({ bytes, view: from, tail }: Skb, off: number): ByteRange {
    const lenBytes = tail - off;
    const start = this.reserve(lenBytes);
    const { view, bytes: to } = this.current!;
    const copy = isShort(lenBytes) ? null : to.subarray(start, start + lenBytes);
    if (copy === null) copyShort(from, off, view, start, lenBytes);
    else copy.set(bytes.subarray(off, tail));
    return new ByteRange(view, start, lenBytes, copy);
  }

  /** Like {@link add}, for a frame that was captured earlier. */
  addBytes(frame: FrameBytes): ByteRange {
    const start = this.reserve(frame.length);
    frame.copyTo(this.current!, start, frame.length);
    return new ByteRange(this.current!.view, start, frame.length, null);
  }

  /** Releases the copies of the frames before the one with this number. */
  releaseBefore(number: number): void {
    while (this.used.length > 0 && this.used[0].frameCount <= number) this.free.push(this.used.shift()!);
  }

  /** Returns the offset of room in the current buffer. */
  private reserve(lenBytes: number): number {
    if (this.length + lenBytes >= BUFFER_BYTES) this.startBuffer();
    this.length += lenBytes;
    return this.length - lenBytes;
  }

  private startBuffer(): void {
    if (this.current !== null) {
      this.current.frameCount = this.counter.frameCount;
      this.used.push(this.current);
    }
    this.current = this.free.pop() ?? newBuffer();
    this.length = 0;
  }
}

function newBuffer(): FrameBuffer {
  const bytes = new Uint8Array(BUFFER_BYTES);
  return { bytes, view: new DataView(bytes.buffer), frameCount: 0 };
}
