/** Data of any length that repeats a short pattern. A write queue need not store it, and sums each part of it only once. */
import { csumPartial } from "../wire/checksum.ts";

/** No segment is longer. */
const WINDOW_BYTES = 1 << 16;

/** Fills by doubling, because a call for each byte would cost more than its transfer. */
export function repeated(pattern: Uint8Array, size: number): Uint8Array {
  const bytes = new Uint8Array(size);
  bytes.set(pattern);
  for (let filled = pattern.length; filled < size; filled *= 2) bytes.copyWithin(filled, 0, filled);
  return bytes;
}

/** A phase is an offset in the pattern. */
export class RepeatedBytes {
  readonly length: number;
  readonly period: number;
  private readonly window: Uint8Array;
  /** By phase: the part that was read last, and its sum or -1. Most segments have the same length. */
  private readonly parts: Uint8Array[];
  private readonly sums: number[];

  constructor(pattern: Uint8Array, length: number) {
    this.length = length;
    this.period = pattern.length;
    this.window = repeated(pattern, Math.min(length, WINDOW_BYTES) + pattern.length);
    this.parts = new Array<Uint8Array>(pattern.length).fill(this.window);
    this.sums = new Array<number>(pattern.length).fill(-1);
  }

  /** Copies `count` bytes from a phase to `out[at]`. */
  copy(phase: number, count: number, out: Uint8Array, at: number): void {
    for (let done = 0; done < count; done += WINDOW_BYTES)
      out.set(this.part((phase + done) % this.period, Math.min(count - done, WINDOW_BYTES)), at + done);
  }

  /** Returns `csumPartial` of a segment's `count` bytes from a phase. */
  sum(phase: number, count: number): number {
    this.part(phase, count);
    if (this.sums[phase] < 0) this.sums[phase] = csumPartial(new DataView(this.window.buffer), phase, count);
    return this.sums[phase];
  }

  private part(phase: number, count: number): Uint8Array {
    if (this.parts[phase].length !== count) {
      this.parts[phase] = this.window.subarray(phase, phase + count);
      this.sums[phase] = -1;
    }
    return this.parts[phase];
  }
}
