/**
 * Results of functions of bytes, kept for the next one who has the same bytes. Gossip is passed on from node to node, a table is told
 * to one after the other, all nodes write the same certificates down: nearly all that is compressed, expanded or decoded has been before.
 * Who asks must bring the bytes, all of them.
 */

/** More than one packet. There are few such texts at a time, and they may be long. */
const LARGE_BYTES = 2048;
const LARGE_SLOTS = 16;
/** So many bytes of a text, evenly spread, say where it is kept. */
const HASHED_BYTES = 32;
/** From here on words are compared. */
const WORDS_BYTES = 96;

function areEqual(a: Uint8Array, b: Uint8Array): boolean {
  const { length } = a;
  if (a === b) return true;
  if (length !== b.length) return false;
  let i = 0;
  if (length >= WORDS_BYTES) {
    if (a.buffer === b.buffer && a.byteOffset === b.byteOffset) return true;
    const x = new DataView(a.buffer, a.byteOffset);
    const y = new DataView(b.buffer, b.byteOffset);
    for (; i + 3 < length; i += 4) if (x.getInt32(i, true) !== y.getInt32(i, true)) return false;
  }
  for (; i < length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** What is known of bytes. Neither those that are handed in nor what is kept is ever written again. */
export class ByteMap<T> {
  private readonly slots: number;
  private readonly known: ({ readonly bytes: Uint8Array; readonly value: T } | undefined)[];

  /** `slots`: a power of two; a text takes the place of another that falls on the same one. */
  constructor(slots: number) {
    this.slots = slots;
    // V8 makes a dictionary of an array that is written here and there.
    this.known = new Array(slots).fill(undefined);
  }

  find(bytes: Uint8Array): T | undefined {
    const found = this.known[this.slotOf(bytes)];
    return found !== undefined && areEqual(found.bytes, bytes) ? found.value : undefined;
  }

  keep(bytes: Uint8Array, value: T): void {
    this.known[this.slotOf(bytes)] = { bytes, value };
  }

  private slotOf(bytes: Uint8Array): number {
    const { length } = bytes;
    const step = 1 + Math.floor(length / HASHED_BYTES);
    let hash = length;
    for (let i = 0; i < length; i += step) hash = ((hash << 5) | (hash >>> 27)) ^ bytes[i];
    return (
      (Math.imul(hash, 0x9e3779b1) >>> 16) &
      ((length > LARGE_BYTES ? Math.min(this.slots, LARGE_SLOTS) : this.slots) - 1)
    );
  }
}

/** Results of a function; who made the bytes out of the result can keep it, and nobody has to work it out. */
export class ByteMemo<T> extends ByteMap<T> {
  private readonly work: (bytes: Uint8Array) => T;

  constructor(slots: number, work: (bytes: Uint8Array) => T) {
    super(slots);
    this.work = work;
  }

  of(bytes: Uint8Array): T {
    const known = this.find(bytes);
    if (known !== undefined) return known;
    // A part of something longer would hold on to all of that.
    const own = 2 * bytes.length < bytes.buffer.byteLength ? bytes.slice() : bytes;
    const result = this.work(own);
    this.keep(own, result);
    return result;
  }
}
