/** LZW as Go's compress/lzw writes it, least significant bits first, with literals of 8 bits. */

const CLEAR = 256;
const END = 257;
const FIRST_WIDTH = 9;
const MOST_WIDTH = 12;
const LAST_CODE = 4095;

/** Where texts are written before their length is known: one call at a time. */
let room = new Uint8Array(65536);

/** The room with at least so many bytes, and what it held. */
function roomOf(bytes: number): Uint8Array<ArrayBuffer> {
  if (bytes > room.length) {
    const larger = new Uint8Array(2 * bytes);
    larger.set(room);
    room = larger;
  }
  return room;
}

/** A quarter full at most. A larger table, or a slot for every key, loses more to the processor's cache than it saves. */
const SLOT_BITS = 14;
const SLOTS = 1 << SLOT_BITS;
/** Texts by code and next letter, as `key << 12 | code`; 0: free. Empty between calls. */
const slots = new Int32Array(SLOTS);
/** Which slots are taken, by code. */
const taken = new Uint16Array(LAST_CODE + 1);

function forget(highest: number): void {
  for (let code = END + 1; code <= highest; code++) slots[taken[code]] = 0;
}

/** One long function: so V8 sees soon how much there is to do, and compiles it well. */
export function lzwCompress(bytes: Uint8Array): Uint8Array {
  const table = slots;
  const end = bytes.length;
  // Each letter costs a code at most, and the table begins anew after thousands of them.
  const out = roomOf(2 * end + 8);
  let length = 0;
  let highest = END;
  let width = FIRST_WIDTH;
  let code = bytes[0];
  // A text begins with an order to forget.
  let held = CLEAR;
  let bits = FIRST_WIDTH;
  for (let i = 1; i <= end; i++) {
    let letter = 0;
    let at = -1;
    if (i < end) {
      letter = bytes[i];
      const key = (code << 8) | letter;
      // Codes follow each other, and so do letters: with a plainer hash the taken slots make long runs.
      at = Math.imul(key, 0x9e3779b1) >>> (32 - SLOT_BITS);
      let found = table[at];
      while (found !== 0 && found >>> 12 !== key) found = table[(at = (at + 1) & (SLOTS - 1))];
      if (found !== 0) {
        code = found & LAST_CODE;
        continue;
      }
    }
    held |= code << bits;
    bits += width;
    // One or two bytes are whole: no processor could guess which.
    out[length] = held;
    out[length + 1] = held >> 8;
    length += bits >> 3;
    held >>= bits & ~7;
    bits &= 7;
    if (++highest === 1 << width) width++;
    if (highest === LAST_CODE) {
      held |= CLEAR << bits;
      for (bits += width; bits >= 8; bits -= 8) {
        out[length++] = held;
        held >>>= 8;
      }
      forget(highest - 1);
      highest = END;
      width = FIRST_WIDTH;
    } else if (at >= 0) {
      taken[highest] = at;
      table[at] = (code << 20) | (letter << 12) | highest;
    }
    code = letter;
  }
  forget(highest);
  for (held |= END << bits, bits += width; bits > 0; bits -= 8) {
    out[length++] = held;
    held >>>= 8;
  }
  return out.slice(0, length);
}

/** By code: where the text begins that it stands for, and how long it is. Only codes that a call has set are read. */
const starts = new Int32Array(LAST_CODE + 1);
const lengths = new Int32Array(LAST_CODE + 1);

/** RangeError: that is no such text. */
export function lzwExpand(bytes: Uint8Array): Uint8Array {
  let out = roomOf(bytes.length);
  let highest = END;
  let width = FIRST_WIDTH;
  let held = 0;
  let bits = 0;
  let length = 0;
  for (let at = 0; ; ) {
    for (; bits < width; bits += 8) {
      if (at >= bytes.length) throw new RangeError("too short");
      held |= bytes[at++] << bits;
    }
    const code = held & ((1 << width) - 1);
    held >>>= width;
    bits -= width;
    if (code === END) return out.slice(0, length);
    if (code === CLEAR) {
      highest = END;
      width = FIRST_WIDTH;
      continue;
    }
    if (code > highest) throw new RangeError("unknown code");
    const start = length;
    const end = length + (code < CLEAR ? 1 : lengths[code]);
    if (end > out.length) out = roomOf(end);
    if (code < CLEAR) out[length++] = code;
    else for (let from = starts[code]; length < end; ) out[length++] = out[from++];
    // The next code stands for this text and the first letter of what follows, which may be that code's own.
    if (highest < LAST_CODE) {
      highest++;
      starts[highest] = start;
      lengths[highest] = end - start + 1;
      if (highest === 1 << width && width < MOST_WIDTH) width++;
    }
  }
}
