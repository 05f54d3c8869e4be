/** The chunked transfer coding (RFC 9112, section 7.1). */

export const LAST_CHUNK = "0\r\n\r\n";

/** Returns one chunk, or "" for no data. */
export const encodeChunk = (data: string): string =>
  data === "" ? "" : `${data.length.toString(16)}\r\n${data}\r\n`;

export const encodeChunked = (body: string): string => encodeChunk(body) + LAST_CHUNK;
