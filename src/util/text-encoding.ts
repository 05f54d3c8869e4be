/**
 * Detects and converts the encoding of text files: UTF-8, UTF-16 (RFC 2781) as written by PowerShell's `>`
 * and Notepad, or Latin-1. A byte order mark stays in the text, so that the file can be written back
 * unchanged.
 */
export type Encoding = "utf8" | "utf16le" | "utf16be" | "latin1";

export function decodeText(bytes: Uint8Array): { text: string; encoding: Encoding } {
  const encoding = encodingOf(bytes);
  const buffer = Buffer.from(bytes);
  if (encoding === "utf16be") return { text: swapped(buffer).toString("utf16le"), encoding };
  return { text: buffer.toString(encoding), encoding };
}

/** Encodes text. It falls back to UTF-8 if Latin-1 cannot represent the text. */
export function encodeText(text: string, encoding: Encoding): Uint8Array {
  if (encoding === "latin1" && /[^\0-\xff]/.test(text)) return Buffer.from(text, "utf8");
  return encoding === "utf16be" ? swapped(Buffer.from(text, "utf16le")) : Buffer.from(text, encoding);
}

/** Swaps the bytes of each 16-bit unit, and drops a trailing odd byte. */
const swapped = (buffer: Buffer): Buffer => Buffer.from(buffer.subarray(0, buffer.length & ~1)).swap16();

/** Detects UTF-16 by its byte order mark, or by the zero byte in a leading ASCII character. */
function encodingOf(bytes: Uint8Array): Encoding {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (second === 0 && first !== 0)) return "utf16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0 && bytes.length > 1))
    return "utf16be";
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    return "utf8";
  } catch {
    return "latin1";
  }
}
