/** Recognizes HTTP/1 and TLS messages by the first bytes of a TCP segment. Nothing is reassembled. */
import { asciiText } from "../../host/ascii.ts";
import type { Frames } from "./frames.ts";

/** The values of `Frames.message`. An HTTP response has its status, and a fatal alert has `TLS_ALERT` plus its description. */
export const HTTP_REQUEST = 1;
export const HTTP_HEAD = 2;
export const TLS_HELLO = 3;
export const TLS_ALERT = 1000;

export const isHttpStatus = (message: number): boolean => message >= 100 && message < 600;

const wordOf = (text: string): number =>
  [...text].reduce((word, char) => (word << 8) | char.charCodeAt(0), 0);
const METHODS = new Set(["GET ", "POST", "PUT ", "DELE", "PATC", "OPTI"].map(wordOf));
const [HEAD, HTTP] = ["HEAD", "HTTP"].map(wordOf);
/** The type of a TLS record with its major version, and the offsets of its other fields. */
const [ALERT_RECORD, HANDSHAKE_RECORD] = [0x1503, 0x1603];
const [MINOR_VERSION, RECORD_LENGTH, RECORD_BODY] = [2, 3, 5];
const [CLIENT_HELLO, FATAL] = [1, 2];
const ALERT_BYTES = 2;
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
}

function readResponse(frames: Frames, frame: number, bytes: Uint8Array): void {
  const [header] = asciiText(bytes).split("\r\n\r\n", 1);
  const status = /^HTTP\/1\.[01] ([1-5]\d\d)/.exec(header);
  if (status === null) return;
  frames.message[frame] = Number(status[1]);
  const leastBytes = header.length + Number(/\ncontent-length: *(\d+)/i.exec(header)?.[1] ?? 0);
  if (leastBytes > frames.detail[frame]) frames.announcedBytes.set(frame, leastBytes);
}
