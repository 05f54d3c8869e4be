/**
 * The end of a buffer that stays unused. V8's mid-tier compiler takes an access of a DataView near its end for one that is out
 * of bounds, and then no compiler inlines that call again.
 */
export const SPARE_BYTES = 256;

/** A growing byte buffer for capture files. It is little-endian; pcap-savefile(5) lets the writer choose. */
export class ByteWriter {
  /** The buffer and a view of it. {@link reserve} may replace both. */
  bytes = new Uint8Array(1024);
  view = new DataView(this.bytes.buffer);
  /** Bytes written so far. */
  length = 0;
  private capacity = this.bytes.length - SPARE_BYTES;

  /** Makes room for `count` more bytes, which the caller fills, and returns the offset of the first. */
  reserve(count: number): number {
    const at = this.length;
    this.length += count;
    if (this.length > this.capacity) this.grow();
    return at;
  }

  private grow(): void {
    const bigger = new Uint8Array(Math.max(this.length + SPARE_BYTES, this.bytes.length * 2));
    bigger.set(this.bytes);
    this.bytes = bigger;
    this.capacity = bigger.length - SPARE_BYTES;
    this.view = new DataView(bigger.buffer);
  }

  u16(value: number): void {
    const at = this.reserve(2);
    this.view.setUint16(at, value, true);
  }

  u32(value: number): void {
    const at = this.reserve(4);
    this.view.setUint32(at, value, true);
  }

  /** Overwrites four bytes written before. */
  patch32(at: number, value: number): void {
    this.view.setUint32(at, value, true);
  }

  /** Copies `bytes[off, off+lenBytes)`. */
  copy(bytes: Uint8Array, off: number, lenBytes: number): void {
    const at = this.reserve(lenBytes);
    this.bytes.set(lenBytes === bytes.length ? bytes : bytes.subarray(off, off + lenBytes), at);
  }

  /** Pads with zeros to a multiple of 4 bytes. */
  pad4(): void {
    for (let at = this.reserve(-this.length & 3); at < this.length; at++) this.bytes[at] = 0;
  }

  /** Empties the buffer and returns its bytes. They are valid until the next write. */
  drain(): Uint8Array {
    const bytes = this.bytes.subarray(0, this.length);
    this.length = 0;
    return bytes;
  }

  /** Passes the bytes to `write` and removes them, except those after the last whole piece of `pieceBytes`. */
  drainPieces(pieceBytes: number, write: (pieces: Uint8Array) => void): void {
    const { bytes, length } = this;
    if (length < pieceBytes) return;
    this.length %= pieceBytes;
    write(bytes.subarray(0, length - this.length));
    bytes.copyWithin(0, length - this.length, length);
  }

  /** Returns a copy of the bytes written. */
  finish(): Uint8Array {
    return this.bytes.slice(0, this.length);
  }
}

/** Up to this length, copying words is faster than creating a view of the source. */
const SHORT_BYTES = 192;

/** Reports whether {@link copyShort} suits this length. */
export const isShort = (lenBytes: number): boolean => lenBytes >= 4 && lenBytes <= SHORT_BYTES;

/** Copies at least 4 bytes without allocating. */
export function copyShort(from: DataView, off: number, to: DataView, start: number, lenBytes: number): void {
  const last = lenBytes - 16;
  // Doubles need half as many accesses as words, and all but NaN keep their bits. The last step may overlap the one before.
  for (let i = 0; last >= 0; i = i + 16 < last ? i + 16 : last) {
    const a = from.getFloat64(off + i, true);
    const b = from.getFloat64(off + i + 8, true);
    if (Number.isNaN(a) || Number.isNaN(b)) break;
    to.setFloat64(start + i, a, true);
    to.setFloat64(start + i + 8, b, true);
    if (i === last) return;
  }
  copyWords(from, off, to, start, lenBytes);
}

function copyWords(from: DataView, off: number, to: DataView, start: number, lenBytes: number): void {
  const last = lenBytes - 4;
  for (let i = 0; i < last; i += 4) to.setInt32(start + i, from.getInt32(off + i, true), true);
  to.setInt32(start + last, from.getInt32(off + last, true), true);
}

/** Compares at least 4 bytes without allocating. */
export function equalBytes(a: DataView, off: number, b: DataView, start: number, lenBytes: number): boolean {
  const last = lenBytes - 4;
  let differs = a.getInt32(off + last, true) ^ b.getInt32(start + last, true);
  let i = 0;
  for (; i + 12 <= last && differs === 0; i += 16)
    differs =
      (a.getInt32(off + i, true) ^ b.getInt32(start + i, true)) |
      (a.getInt32(off + i + 4, true) ^ b.getInt32(start + i + 4, true)) |
      (a.getInt32(off + i + 8, true) ^ b.getInt32(start + i + 8, true)) |
      (a.getInt32(off + i + 12, true) ^ b.getInt32(start + i + 12, true));
  for (; i < last && differs === 0; i += 4) differs = a.getInt32(off + i, true) ^ b.getInt32(start + i, true);
  return differs === 0;
}
