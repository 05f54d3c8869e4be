/** Finds TCP connections whose packets arrived, but whose programs seem not to have finished. */
import { SEC } from "../../engine/sim/sim.ts";
import { TCP_FIN, TCP_RST } from "../../engine/wire/tcp.ts";
import { isSignal, isSyn, type Packet } from "./connections.ts";
import { type Frames, SEGMENT } from "./frames.ts";
import { HTTP_HEAD, HTTP_REQUEST, isHttpStatus, TLS_HELLO } from "./messages.ts";
import type { Exchange } from "./outcome.ts";
import { acknowledged } from "./segments.ts";

/** A client that closes sooner after its data was not waiting for a response. A window that is closed for less is flow control. */
const MIN_WAIT_NS = SEC;
/** The statuses whose Content-Length announces no body. */
const BODILESS = [204, 304];
const CONTINUE = 100;
const SEQUENCE_SPACE = 2 ** 32;

export interface Unfinished {
  readonly kind: "zero-window" | "aborted" | "empty" | "silent" | "truncated";
  /** The frame that shows it. */
  readonly frame: number;
  /** False if healthy programs do the same: one-way traffic needs no response, and some servers close with a RST. */
  readonly isDoubt: boolean;
}

type Sighting = Omit<Unfinished, "isDoubt">;

export function unfinishedOf(frames: Frames, exchange: Exchange): Unfinished | null {
  const segments = exchange.packets.filter(({ first }) => frames.kind[first] === SEGMENT);
  if (segments.length === 0) return null;
  const close = segments.find(
    (one) => (frames.flags[one.first] & (TCP_FIN | TCP_RST)) !== 0 && !exchange.hasStopped(one),
  );
  const window = closedWindow(frames, segments);
  if (window !== null) return { ...window, isDoubt: true };
  const sighting = abort(frames, segments, close) ?? missingResponse(frames, segments, close);
  if (close?.isReply && isTruncated(frames, segments, close))
    return { ...(sighting ?? { kind: "truncated", frame: close.first }), isDoubt: true };
  return sighting && { ...sighting, isDoubt: isResponseOwed(frames, segments) };
}

/** Reports whether the client's last turn starts with a message that demands a response. */
function isResponseOwed({ detail, message }: Frames, segments: readonly Packet[]): boolean {
  const data = segments.filter(({ first, isRepeat }) => detail[first] > 0 && !isRepeat);
  const request =
    data[data.findLastIndex(({ isReply, first }) => isReply && message[first] !== CONTINUE) + 1];
  return request !== undefined && [HTTP_REQUEST, HTTP_HEAD, TLS_HELLO].includes(message[request.first]);
}

/** Reports whether the server closed before the end of its last HTTP response. */
function isTruncated(frames: Frames, segments: readonly Packet[], close: Packet): boolean {
  const { message } = frames;
  const response = segments.findLast(({ isReply, first }) => isReply && isHttpStatus(message[first]));
  if (response === undefined || BODILESS.includes(message[response.first])) return false;
  const request = segments.findLast(
    ({ isReply, first, start }) => !isReply && message[first] !== 0 && start < response.ack,
  );
  if (request === undefined || message[request.first] !== HTTP_REQUEST) return false;
  const sentBytes =
    (frames.seqOf(close.first) + frames.detail[close.first] - frames.seqOf(response.first)) >>> 0;
  const announcedBytes = frames.announcedBytes.get(response.first) ?? 0;
  return sentBytes < announcedBytes && announcedBytes < SEQUENCE_SPACE;
}

function closedWindow(frames: Frames, segments: readonly Packet[]): Sighting | null {
  if (frames.zeroWindows.size === 0) return null;
  for (const side of [false, true]) {
    const sent = segments.filter(({ isReply, first }) => isReply === side && !isSignal(frames, first));
    const closed = sent[sent.findLastIndex(({ first }) => !frames.zeroWindows.has(first)) + 1];
    if (closed === undefined) continue;
    if (frames.timeNs[sent.at(-1)!.first] - frames.timeNs[closed.first] >= MIN_WAIT_NS)
      return { kind: "zero-window", frame: closed.first };
  }
  return null;
}

function abort(frames: Frames, segments: readonly Packet[], close: Packet | undefined): Sighting | null {
  if (!close?.isReply || !isSignal(frames, close.first)) return null;
  // A client that ignores the RST goes on, and closes in the normal way.
  const hasFin = segments.some(({ first }) => (frames.flags[first] & TCP_FIN) !== 0);
  return hasFin ? null : { kind: "aborted", frame: close.first };
}

function missingResponse(
  frames: Frames,
  segments: readonly Packet[],
  close: Packet | undefined,
): Sighting | null {
  const { timeNs } = frames;
  const data = segments.filter(({ first, isRepeat }) => frames.detail[first] > 0 && !isRepeat);
  const request = data.at(-1);
  if (request === undefined || request.isReply || !isSyn(frames, segments[0].first)) return null;
  // The client acknowledges a response that the captures missed. A FIN takes one sequence number.
  if (acknowledged(frames, segments, true) > request.ack + 1) return null;
  // In a dialogue, the client may have the last word. It is only suspicious if the client then waits and gives up.
  if (data.some(({ isReply }) => isReply) && (close === undefined || close.isReply)) return null;
  if (close?.isReply) return { kind: "empty", frame: close.first };
  const { first, count } = frames.files[frames.fileOf(request.first)];
  const waitNs = timeNs[close?.first ?? first + count - 1] - timeNs[request.first];
  return waitNs < MIN_WAIT_NS ? null : { kind: "silent", frame: request.last };
}
