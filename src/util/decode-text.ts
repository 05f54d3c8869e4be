/** Turns the bytes of a user's text file into text. */

import { getBOMEncoding, TextDecoder } from "@exodus/bytes/encoding-lite.js";

/**
 * Decodes UTF-8, or the UTF-16 that a byte order mark announces, as in the files of Windows PowerShell. The mark stays,
 * because bash reads it too. An invalid byte becomes U+FFFD.
 */
export const decodeText = (bytes: Uint8Array): string =>
  new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { ignoreBOM: true }).decode(bytes);
