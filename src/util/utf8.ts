/**
 * UTF-8 (RFC 3629). ASCII uses the platform's codec, and everything else is converted here. Pipes and files
 * hold strings, so an invalid byte is represented by a lone surrogate from U+DC80 to U+DCFF, which encodes
 * back to that byte.
 */

/** Declared here because they are in Node.js and browsers, but not in the ECMAScript library. */
declare const TextEncoder: new () => {
  encode(text: string): Uint8Array;
  encodeInto(text: string, to: Uint8Array): { readonly read: number };
};
declare const TextDecoder: new (
  label: string,
  options: { readonly ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
/** Up to this length, a loop is faster than the platform's codec. */
const SHORT = 12;

const LONE_BYTE = 0xdc00;

/** Returns the character that represents one byte. `joinedText` combines such characters. */
export const byteCharacter = (byte: number): string =>
  String.fromCharCode(byte < 0x80 ? byte : LONE_BYTE + byte);

export function utf8Encode(text: string): Uint8Array {
  const { length } = text;
  if (length > SHORT) {
    const bytes = encoder.encode(text);
    // The lengths are only equal for ASCII.
    return bytes.length === length ? bytes : encodeLong(text);
  }
  const ascii = new Uint8Array(length);
  let all = 0;
  for (let i = 0; i < length; i++) all |= ascii[i] = text.charCodeAt(i);
  return all < 0x80 ? ascii : encodeLong(text);
}

/** Encodes `text` into `to`, which has one byte for each character. Returns false unless the text is ASCII. */
export function asciiInto(text: string, to: Uint8Array): boolean {
  return encoder.encodeInto(text, to).read === text.length;
}

function encodeLong(text: string): Uint8Array {
  const out: number[] = [];
  for (const char of text) {
    const c = char.codePointAt(0)!;
    if (c < 0x80) out.push(c);
    else if (c < 0x800) out.push(0xc0 | (c >> 6), 0x80 | (c & 0x3f));
    else if (c >= LONE_BYTE + 0x80 && c <= LONE_BYTE + 0xff) out.push(c - LONE_BYTE);
    else if (c < 0x10000) out.push(0xe0 | (c >> 12), 0x80 | ((c >> 6) & 0x3f), 0x80 | (c & 0x3f));
    else out.push(0xf0 | (c >> 18), 0x80 | ((c >> 12) & 0x3f), 0x80 | ((c >> 6) & 0x3f), 0x80 | (c & 0x3f));
  }
  return Uint8Array.from(out);
}

/** Returns the number of continuation bytes after a lead byte, or -1 if it is not a lead byte. */
function continuation(lead: number): number {
  if (lead < 0x80) return 0;
  if (lead >= 0xc2 && lead < 0xe0) return 1;
  if (lead >= 0xe0 && lead < 0xf0) return 2;
  return lead >= 0xf0 && lead < 0xf5 ? 3 : -1;
}

const REPLACEMENT = "\ufffd";
const missing = (): string => REPLACEMENT;

/** Decodes UTF-8, replacing invalid bytes with U+FFFD. */
export const utf8Decode = (bytes: Uint8Array): string => decode(bytes, missing);

/** Decodes arbitrary bytes so that `utf8Encode` restores them exactly. */
export const byteText = (bytes: Uint8Array): string => decode(bytes, byteCharacter);

/** Recombines escaped bytes in `text` that together form valid UTF-8. */
export const joinedText = (text: string): string =>
  /[\udc80-\udcff]/.test(text) ? byteText(utf8Encode(text)) : text;

/** Returns `text` with one character per byte, so that it can be split at any byte. */
export const bytewise = (text: string): string =>
  /^[\x00-\x7f\udc80-\udcff]*$/.test(text) ? text : Array.from(utf8Encode(text), byteCharacter).join("");

/** Decodes with the platform's codec. Returns null if a byte is not ASCII. */
export function decodeAscii(bytes: Uint8Array): string | null {
  const text = decoder.decode(bytes);
  return text.length === bytes.length && !text.includes(REPLACEMENT) ? text : null;
}

function decode(bytes: Uint8Array, otherwise: (byte: number) => string): string {
  const { length } = bytes;
  if (length > SHORT) return decodeAscii(bytes) ?? decodeLong(bytes, otherwise);
  // V8 spreads a plain array much faster than a typed one.
  const codes = new Array<number>(length);
  let all = 0;
  for (let i = 0; i < length; i++) all |= codes[i] = bytes[i];
  return all < 0x80 ? String.fromCharCode(...codes) : decodeLong(bytes, otherwise);
}

/** The smallest valid code point for each number of continuation bytes. */
const MIN_CODE_POINT = [0, 0x80, 0x800, 0x10000];

function decodeLong(bytes: Uint8Array, otherwise: (byte: number) => string): string {
  let text = "";
  for (let i = 0; i < bytes.length;) {
    const more = continuation(bytes[i]);
    let code = more === 0 ? bytes[i] : bytes[i] & (0x3f >> more);
    let good = more >= 0 && i + more < bytes.length;
    for (let k = 1; good && k <= more; k++) {
      good = (bytes[i + k] & 0xc0) === 0x80;
      code = (code << 6) | (bytes[i + k] & 0x3f);
    }
    good &&= code >= MIN_CODE_POINT[more] && code < 0x110000 && (code < 0xd800 || code > 0xdfff);
    text += good ? String.fromCodePoint(code) : otherwise(bytes[i]);
    i += good ? more + 1 : 1;
  }
  return text;
}
