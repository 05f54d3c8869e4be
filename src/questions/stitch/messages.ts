/** Recognizes HTTP/1, TLS and Redis messages by the first bytes of a TCP segment. Nothing is reassembled. */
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

/** Sets the `message` of a segment whose captured payload lies between `off` and `end`. */
export function readMessage(frames: Frames, frame: number, view: DataView, off: number, end: number): void {
  if (end - off < RECORD_BODY + ALERT_BYTES) return;
  const word = view.getInt32(off);
  const record = word >>> 16;
  const body = view.getUint8(off + RECORD_BODY);
  if (METHODS.has(word)) frames.message[frame] = HTTP_REQUEST;
  else if (word === HEAD) frames.message[frame] = HTTP_HEAD;
  else if (word === HTTP)
    readResponse(frames, frame, new Uint8Array(view.buffer, off, Math.min(end - off, MAX_HEADER_BYTES)));
  // HAProxy's ssl-hello-chk sends an SSL 3.0 hello, and takes the alert for a sign of health.
  else if (record === HANDSHAKE_RECORD && body === CLIENT_HELLO && view.getUint8(off + MINOR_VERSION) > 0)
    frames.message[frame] = TLS_HELLO;
  else if (record === ALERT_RECORD && body === FATAL && view.getUint16(off + RECORD_LENGTH) === ALERT_BYTES)
    frames.message[frame] = TLS_ALERT + view.getUint8(off + RECORD_BODY + 1);
  else if (record === CIPHER_RECORD) frames.message[frame] = TLS_CIPHER_CHANGE;
  else if (record === ALERT_RECORD || record === DATA_RECORD)
    frames.message[frame] = encryptedMessage(
      record,
      view.getUint16(off + RECORD_LENGTH),
      frames.detail[frame],
    );
  else if ((word & REDIS_MASK) === REDIS_ARRAY) frames.message[frame] = REDIS_COMMAND;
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

function readResponse(frames: Frames, frame: number, bytes: Uint8Array): void {
  const [header] = asciiText(bytes).split("\r\n\r\n", 1);
  const status = /^HTTP\/1\.[01] ([1-5]\d\d)/.exec(header);
  if (status === null) return;
  frames.message[frame] = Number(status[1]);
  const length = /\ncontent-length: *(\d+)/i.exec(header);
  if (length === null) frames.unknownLengths.add(frame);
  const leastBytes = header.length + Number(length?.[1] ?? 0);
  if (leastBytes > frames.detail[frame]) frames.announcedBytes.set(frame, leastBytes);
}
