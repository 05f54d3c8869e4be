/** LZW compatible with Go's compress/lzw: least significant bit first, 8-bit literals. */

const CLEAR = 256;
const END = 257;
const MIN_WIDTH = 9;
const MAX_WIDTH = 12;
const MAX_CODE = 4095;

/** Scratch buffer for output of unknown length. The functions that use it are not reentrant. */
let scratch = new Uint8Array(65536);

/** Grows the scratch buffer to at least `bytes`, preserving its contents, and returns it. */
function growScratch(bytes: number): Uint8Array<ArrayBuffer> {
  if (bytes > scratch.length) {
    const larger = new Uint8Array(2 * bytes);
    larger.set(scratch);
    scratch = larger;
  }
  return scratch;
}

/**
 * Keeps the hash table at most a quarter full. A larger or directly indexed table loses more to cache misses
 * than it saves.
 */
const SLOT_BITS = 14;
const SLOTS = 1 << SLOT_BITS;
/**
 * Hash table from prefix code and next byte to code, stored as `key << 12 | code`. Free slots are 0, and all
 * are free between calls.
 */
const slots = new Int32Array(SLOTS);
/** The slot of each code, for clearing the table. */
const slotOfCode = new Uint16Array(MAX_CODE + 1);

function clearTable(highest: number): void {
  for (let code = END + 1; code <= highest; code++) slots[slotOfCode[code]] = 0;
}

/**
 * Compresses `bytes`. This is one long function so that V8 finds it hot early and optimises it as a whole.
 */
export function lzwCompress(bytes: Uint8Array): Uint8Array {
  const table = slots;
  const end = bytes.length;
  // Each input byte produces at most one code, and clear codes are thousands of codes apart.
  const out = growScratch(2 * end + 8);
  let length = 0;
  let highest = END;
  let width = MIN_WIDTH;
  let code = bytes[0];
  // The stream starts with a clear code.
  let bitBuffer = CLEAR;
  let bits = MIN_WIDTH;
  for (let i = 1; i <= end; i++) {
    let literal = 0;
    let at = -1;
    if (i < end) {
      literal = bytes[i];
      const key = (code << 8) | literal;
      // Codes and bytes tend to be consecutive, so a simpler hash would cause long probe sequences.
      at = Math.imul(key, 0x9e3779b1) >>> (32 - SLOT_BITS);
      let found = table[at];
      while (found !== 0 && found >>> 12 !== key) found = table[(at = (at + 1) & (SLOTS - 1))];
      if (found !== 0) {
        code = found & MAX_CODE;
        continue;
      }
    }
    bitBuffer |= code << bits;
    bits += width;
    // One or two bytes are complete. Write both, because a branch here would be unpredictable.
    out[length] = bitBuffer;
    out[length + 1] = bitBuffer >> 8;
    length += bits >> 3;
    bitBuffer >>= bits & ~7;
    bits &= 7;
    if (++highest === 1 << width) width++;
    if (highest === MAX_CODE) {
      bitBuffer |= CLEAR << bits;
      for (bits += width; bits >= 8; bits -= 8) {
        out[length++] = bitBuffer;
        bitBuffer >>>= 8;
      }
      clearTable(highest - 1);
      highest = END;
      width = MIN_WIDTH;
    } else if (at >= 0) {
      slotOfCode[highest] = at;
      table[at] = (code << 20) | (literal << 12) | highest;
    }
    code = literal;
  }
  clearTable(highest);
  for (bitBuffer |= END << bits, bits += width; bits > 0; bits -= 8) {
    out[length++] = bitBuffer;
    bitBuffer >>>= 8;
  }
  return out.slice(0, length);
}

/** Output offset and length of each code's string. A call reads only the entries that it has set. */
const starts = new Int32Array(MAX_CODE + 1);
const lengths = new Int32Array(MAX_CODE + 1);

/** Decompresses `bytes`. Throws RangeError on invalid input. */
export function lzwDecompress(bytes: Uint8Array): Uint8Array {
  let out = growScratch(bytes.length);
  let highest = END;
  let width = MIN_WIDTH;
  let bitBuffer = 0;
  let bits = 0;
  let length = 0;
  for (let at = 0; ;) {
    for (; bits < width; bits += 8) {
      if (at >= bytes.length) throw new RangeError("too short");
      bitBuffer |= bytes[at++] << bits;
    }
    const code = bitBuffer & ((1 << width) - 1);
    bitBuffer >>>= width;
    bits -= width;
    if (code === END) return out.slice(0, length);
    if (code === CLEAR) {
      highest = END;
      width = MIN_WIDTH;
      continue;
    }
    if (code > highest) throw new RangeError("unknown code");
    const start = length;
    const end = length + (code < CLEAR ? 1 : lengths[code]);
    if (end > out.length) out = growScratch(end);
    if (code < CLEAR) out[length++] = code;
    else for (let from = starts[code]; length < end;) out[length++] = out[from++];
    // The next code is this string plus the first byte of the following one, which may be that same code.
    if (highest < MAX_CODE) {
      highest++;
      starts[highest] = start;
      lengths[highest] = end - start + 1;
      if (highest === 1 << width && width < MAX_WIDTH) width++;
    }
  }
}
