/** Recognizes HTTP/1, TLS and Redis messages by the first and last bytes of a TCP segment. Nothing is reassembled. */
import { asciiText } from "../../host/ascii.ts";
import { ALERTS } from "../../host/tls/connection.ts";
import type { Frames } from "./frames.ts";

/** The values of `Frames.message`. An HTTP response has its status, and a fatal alert has `TLS_ALERT` plus its description. */
export const HTTP_REQUEST = 1;
export const HTTP_HEAD = 2;
export const TLS_HELLO = 3;
export const REDIS_COMMAND = 4;
/** An encrypted alert, which is nearly always the one that closes the connection. */
export const TLS_CLOSE = 5;
/** From here to `TLS_RECORD_PAIR`, a segment can carry a request. A pair is two data records of equal length. */
export const TLS_CIPHER_CHANGE = 6;
export const TLS_DATA = 7;
export const TLS_RECORD_PAIR = 8;
export const TLS_ALERT = 1000;
export const DNS_PORT = 53;

/** The values of `Frames.tail`. An open tail cannot end a response in chunks. */
export const [HIDDEN_TAIL, OPEN_TAIL, BLANK_LINE, LAST_CHUNK] = [0, 1, 2, 3];
export const LAST_CHUNK_BYTES = "0\r\n\r\n".length;

export const isHttpStatus = (message: number): boolean => message >= 100 && message < 600;

const wordOf = (text: string): number =>
  [...text].reduce((word, char) => (word << 8) | char.charCodeAt(0), 0);
const METHODS = new Set(["GET ", "POST", "PUT ", "DELE", "PATC", "OPTI"].map(wordOf));
const [HEAD, HTTP] = ["HEAD", "HTTP"].map(wordOf);
/** The type of a TLS record with its major version, and the offsets of its other fields. */
const [CIPHER_RECORD, ALERT_RECORD, HANDSHAKE_RECORD, DATA_RECORD] = [0x1403, 0x1503, 0x1603, 0x1703];
const [MINOR_VERSION, RECORD_LENGTH, RECORD_BODY] = [2, 3, 5];
const [CLIENT_HELLO, FATAL] = [1, 2];
const ALERT_BYTES = 2;
/** TLS 1.3 sends an alert as data: two bytes, their type, and the authentication tag. */
const HIDDEN_ALERT_BYTES = 19;
/** `*N\r\n` with any digit starts an array of arguments. */
const [REDIS_MASK, REDIS_ARRAY] = [0xfff0ffff | 0, wordOf("*0\r\n")];
const MAX_HEADER_BYTES = 512;
const [CRLF, TWO_CRLF, ZERO, LF] = [0x0d0a, 0x0d0a0d0a, 0x30, 0x0a];
const MAX_SIZE_DIGITS = 7;
/** Every version since TLS 1.2 has this minor version in its data records. */
const DATA_MINOR_VERSION = 3;
const MAX_RECORD_BYTES = 2 ** 14 + 2048;

/** Sets the `message` and the `tail` of a segment whose captured payload lies between `off` and `end`. */
export function readMessage(frames: Frames, frame: number, view: DataView, off: number, end: number): void {
  if (end - off >= LAST_CHUNK_BYTES && end - off === frames.detail[frame])
    frames.tail[frame] = tailOf(view, off, end);
  if (end - off < RECORD_BODY + ALERT_BYTES) {
    announce(frames, frame, chunksEnd(view, off, end) - off);
    return;
  }
  const word = view.getInt32(off);
  const record = word >>> 16;
  const body = view.getUint8(off + RECORD_BODY);
  if (METHODS.has(word)) frames.message[frame] = HTTP_REQUEST;
  else if (word === HEAD) frames.message[frame] = HTTP_HEAD;
  else if (word === HTTP) readResponse(frames, frame, view, off, end);
  // HAProxy's ssl-hello-chk sends an SSL 3.0 hello, and takes the alert for a sign of health.
  else if (record === HANDSHAKE_RECORD && body === CLIENT_HELLO && view.getUint8(off + MINOR_VERSION) > 0)
    frames.message[frame] = TLS_HELLO;
  else if (record === ALERT_RECORD && body === FATAL && view.getUint16(off + RECORD_LENGTH) === ALERT_BYTES)
    frames.message[frame] = TLS_ALERT + view.getUint8(off + RECORD_BODY + 1);
  else if (record === CIPHER_RECORD) frames.message[frame] = TLS_CIPHER_CHANGE;
  else if (record === ALERT_RECORD || record === DATA_RECORD) {
    frames.message[frame] = encryptedMessage(
      record,
      view.getUint16(off + RECORD_LENGTH),
      frames.detail[frame],
    );
    announce(frames, frame, recordsEnd(view, off, end) - off);
  } else if ((word & REDIS_MASK) === REDIS_ARRAY) frames.message[frame] = REDIS_COMMAND;
  else announce(frames, frame, chunksEnd(view, off, end) - off);
}

function announce(frames: Frames, frame: number, leastBytes: number): void {
  if (leastBytes > frames.detail[frame]) frames.announcedBytes.set(frame, leastBytes);
}

function tailOf(view: DataView, off: number, end: number): number {
  if (view.getInt32(end - 4) !== TWO_CRLF) return OPEN_TAIL;
  const line = end - LAST_CHUNK_BYTES;
  const isLast = view.getUint8(line) === ZERO && (line === off || view.getUint8(line - 1) === LF);
  return isLast ? LAST_CHUNK : BLANK_LINE;
}

/** Returns the end of the last TLS data record whose header lies between `off` and `end`. */
function recordsEnd(view: DataView, off: number, end: number): number {
  let at = off;
  while (at + RECORD_BODY <= end && view.getUint16(at) === DATA_RECORD) {
    const bodyBytes = view.getUint16(at + RECORD_LENGTH);
    if (view.getUint8(at + MINOR_VERSION) !== DATA_MINOR_VERSION || bodyBytes > MAX_RECORD_BYTES) break;
    at += RECORD_BODY + bodyBytes;
  }
  return at;
}

function hexDigit(char: number): number {
  if (char >= ZERO && char <= ZERO + 9) return char - ZERO;
  const letter = (char | 0x20) - 0x61;
  return letter >= 0 && letter < 6 ? 10 + letter : -1;
}

/** Returns the earliest end of a body whose chunks start at `off`, or `off` if none starts there. */
function chunksEnd(view: DataView, off: number, end: number): number {
  let chunk = off;
  for (;;) {
    let size = 0;
    let at = chunk;
    for (; at < end && at < chunk + MAX_SIZE_DIGITS; at++) {
      const digit = hexDigit(view.getUint8(at));
      if (digit < 0) break;
      size = 16 * size + digit;
    }
    if (size === 0 || at + 2 > end || view.getUint16(at) !== CRLF)
      return chunk === off ? off : chunk + LAST_CHUNK_BYTES;
    chunk = at + 2 + size + 2;
  }
}

function encryptedMessage(record: number, bodyBytes: number, segmentBytes: number): number {
  const recordBytes = RECORD_BODY + bodyBytes;
  const isAlert = record === ALERT_RECORD || bodyBytes === HIDDEN_ALERT_BYTES;
  if (isAlert && segmentBytes === recordBytes) return TLS_CLOSE;
  return segmentBytes === 2 * recordBytes ? TLS_RECORD_PAIR : TLS_DATA;
}

export function alertText(message: number): string {
  const description = message - TLS_ALERT;
  const name = Object.entries(ALERTS).find(([, value]) => value === description)?.[0];
  const words = name?.replace(/[A-Z]/g, "_$&").toLowerCase();
  return `the fatal TLS alert ${words ?? description}`;
}

function readResponse(frames: Frames, frame: number, view: DataView, off: number, end: number): void {
  const text = asciiText(new Uint8Array(view.buffer, off, Math.min(end - off, MAX_HEADER_BYTES)));
  const [header] = text.split("\r\n\r\n", 1);
  const status = /^HTTP\/1\.[01] ([1-5]\d\d)/.exec(header);
  if (status === null) return;
  frames.message[frame] = Number(status[1]);
  const isWhole = header.length < text.length;
  if (/\ntransfer-encoding:[^\r]*chunked/i.test(header)) {
    frames.unknownLengths.set(frame, "chunks");
    const body = off + header.length + "\r\n\r\n".length;
    if (isWhole) announce(frames, frame, Math.max(chunksEnd(view, body, end), body + LAST_CHUNK_BYTES) - off);
    return;
  }
  const length = /\ncontent-length: *(\d+)/i.exec(header);
  if (length === null) frames.unknownLengths.set(frame, isWhole ? "close" : "hidden");
  announce(frames, frame, header.length + Number(length?.[1] ?? 0));
}
