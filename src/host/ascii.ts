/**
 * Byte strings, which hold one byte per character (ISO 8859-1). Programs use them on sockets. `toByteString`
 * and `fromByteString` convert from and to the UTF-8 text of files, pipes and arguments.
 */
import { byteText, decodeAscii, utf8Encode } from "../util/utf8.ts";

const MAX_ARGUMENTS = 8192;
/** From this length on, the platform's codec is worth a try. */
const CODEC_MIN_BYTES = 512;

export function asciiBytes(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

export function asciiText(bytes: Uint8Array): string {
  const ascii = bytes.length >= CODEC_MIN_BYTES ? decodeAscii(bytes) : null;
  if (ascii !== null) return ascii;
  // Spreading the bytes would use their iterator, which is several times slower.
  if (bytes.length <= MAX_ARGUMENTS) return Reflect.apply(String.fromCharCode, null, bytes);
  let text = "";
  for (let i = 0; i < bytes.length; i += MAX_ARGUMENTS)
    text += asciiText(bytes.subarray(i, i + MAX_ARGUMENTS));
  return text;
}

const isAscii = (text: string): boolean => !/[^\x00-\x7f]/.test(text);

/** Encodes text as UTF-8 and returns it as a byte string. */
export const toByteString = (text: string): string => (isAscii(text) ? text : asciiText(utf8Encode(text)));

/** Decodes a byte string from a socket as UTF-8. */
export const fromByteString = (text: string): string => (isAscii(text) ? text : byteText(asciiBytes(text)));
