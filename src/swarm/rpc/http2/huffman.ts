/**
 * The HPACK Huffman code (RFC 7541, appendix B), limited to codes of up to 8 bits, which cover names, paths
 * and numbers. Strings with other characters are sent as literals, as the RFC allows.
 */

/** Characters by code length. The code is canonical: within a length, codes ascend in character order. */
const BY_LENGTH: readonly (readonly [bits: number, chars: string])[] = [
  [5, "012aceiost"],
  [6, " %-./3456789=A_bdfghlmnpru"],
  [7, ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"],
  [8, "&*,;XZ"],
];

/** Code length of each character, or 0 if it is unsupported. `codes` holds the codes. */
const lengths = new Uint8Array(128);
const codes = new Uint8Array(128);
/** Decoding table from the next eight bits to the character whose code they start with, or 0. */
const chars = new Uint8Array(256);

function buildTables(): void {
  let next = 0;
  let length = BY_LENGTH[0][0];
  for (const [bits, list] of BY_LENGTH) {
    next <<= bits - length;
    length = bits;
    for (const char of list) {
      const charCode = char.charCodeAt(0);
      lengths[charCode] = bits;
      codes[charCode] = next;
      chars.fill(charCode, next << (8 - bits), (next + 1) << (8 - bits));
      next++;
    }
  }
}
buildTables();

/** Encodes a string. Returns null if it has an unsupported character. */
export function huffmanEncode(text: string): readonly number[] | null {
  const bytes: number[] = [];
  let bitBuffer = 0;
  let count = 0;
  for (let i = 0; i < text.length; i++) {
    const charCode = text.charCodeAt(i);
    const bits = charCode < lengths.length ? lengths[charCode] : 0;
    if (bits === 0) return null;
    bitBuffer = (bitBuffer << bits) | codes[charCode];
    count += bits;
    while (count >= 8) {
      count -= 8;
      bytes.push(bitBuffer >> count);
      bitBuffer &= (1 << count) - 1;
    }
  }
  // Pad the last byte with ones.
  if (count > 0) bytes.push((bitBuffer << (8 - count)) | (0xff >> count));
  return bytes;
}

export function huffmanDecode(bytes: Uint8Array): string {
  const text: number[] = [];
  let bitBuffer = 0;
  let count = 0;
  for (let i = 0; ;) {
    if (count < 8) {
      // Read ones past the end; they match no character.
      bitBuffer = ((bitBuffer & 0xff) << 8) | (i < bytes.length ? bytes[i++] : 0xff);
      count += 8;
    }
    const charCode = chars[(bitBuffer >> (count - 8)) & 0xff];
    if (charCode === 0) return String.fromCharCode(...text);
    text.push(charCode);
    count -= lengths[charCode];
  }
}
