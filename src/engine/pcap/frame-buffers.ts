/**
 * First-in, first-out storage for the bytes of frames. It reuses its buffers, because the garbage collector lets
 * hundreds of megabytes of dead ones accumulate.
 */

import type { Skb } from "../core/skb.ts";
import { ByteRange } from "./byte-range.ts";
import { copyShort, isShort } from "./byte-writer.ts";

/** A multiple of 4 that exceeds the longest frame. */
const BUFFER_BYTES = 1 << 18;

export class FrameBuffers {
  /** The buffers with frames, oldest first. */
  private readonly used: DataView[] = [];
  private readonly free: DataView[] = [];
  private current: ArrayBufferLike = new ArrayBuffer(0);
  private view: DataView = new DataView(this.current);
  private length = BUFFER_BYTES;

  /** Returns a copy of a packet's bytes from `off` to its tail. It is valid until it is released. */
  add({ bytes, view: from, tail }: Skb, off: number): ByteRange {
    const lenBytes = tail - off;
    if (this.length + lenBytes >= BUFFER_BYTES) this.startBuffer();
    const view = this.view;
    const start = this.length;
    const copy = isShort(lenBytes) ? null : new Uint8Array(this.current, start, lenBytes);
    this.length += lenBytes;
    if (copy === null) copyShort(from, off, view, start, lenBytes);
    else copy.set(bytes.subarray(off, tail));
    return new ByteRange(view, start, lenBytes, copy);
  }

  /** Releases the copies that are older than `oldest`, or all if that is null. */
  releaseBefore(oldest: ByteRange | null): void {
    while (this.used.length > 1 && this.used[0] !== oldest?.view) this.free.push(this.used.shift()!);
  }

  private startBuffer(): void {
    this.view = this.free.pop() ?? new DataView(new ArrayBuffer(BUFFER_BYTES));
    this.current = this.view.buffer;
    this.used.push(this.view);
    this.length = 0;
  }
}
