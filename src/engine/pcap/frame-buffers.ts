/**
 * First-in, first-out storage for the bytes of frames. It reuses its buffers, because the garbage collector lets
 * hundreds of megabytes of dead ones accumulate.
 */

import type { ByteTarget } from "./byte-range.ts";
import { SPARE_BYTES } from "./byte-writer.ts";

/** Most captures are small, so the sizes of the buffers double from this one. */
const FIRST_BYTES = 1 << 14;
/** It exceeds the longest frame. */
const BUFFER_BYTES = 1 << 18;

export interface FrameBuffer extends ByteTarget {
  /** Its index in {@link FrameBuffers.all}. */
  readonly id: number;
  /** The number of the last frame that needs its bytes. */
  lastUse: number;
}

export class FrameBuffers {
  readonly all: FrameBuffer[] = [];
  current: FrameBuffer = this.create(FIRST_BYTES);
  /** The full buffers, oldest first. */
  private readonly used: FrameBuffer[] = [];
  private readonly free: FrameBuffer[] = [];
  private freeAt = 0;
  private capacity = FIRST_BYTES;

  /** Returns the offset of room in the {@link current} buffer, for the frame with this number. */
  reserve(lenBytes: number, number: number): number {
    if (this.freeAt + lenBytes + SPARE_BYTES > this.capacity) this.startBuffer(lenBytes + SPARE_BYTES);
    this.current.lastUse = number;
    this.freeAt += lenBytes;
    return this.freeAt - lenBytes;
  }

  /** Releases the buffers that only frames before the one with this number need. */
  releaseBefore(number: number): void {
    while (this.used.length > 0 && this.used[0].lastUse < number) {
      const buffer = this.used.shift()!;
      if (buffer.bytes.length === BUFFER_BYTES) this.free.push(buffer);
    }
  }

  private startBuffer(lenBytes: number): void {
    const doubled = Math.min(2 * this.capacity, BUFFER_BYTES);
    this.used.push(this.current);
    this.current = this.free.pop() ?? this.create(lenBytes > doubled ? BUFFER_BYTES : doubled);
    this.capacity = this.current.bytes.length;
    this.freeAt = 0;
  }

  private create(sizeBytes: number): FrameBuffer {
    const bytes = new Uint8Array(sizeBytes);
    const buffer = { id: this.all.length, bytes, view: new DataView(bytes.buffer), lastUse: 0 };
    this.all.push(buffer);
    return buffer;
  }
}
