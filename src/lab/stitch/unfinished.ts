/** Finds TCP connections whose packets arrived, but whose programs seem not to have finished. Only their protocol could tell. */
import { SEC } from "../../engine/sim/sim.ts";
import { TCP_FIN, TCP_RST } from "../../engine/wire/tcp.ts";
import { isSignal, isSyn, type Packet } from "./connections.ts";
import { type Frames, SEGMENT } from "./frames.ts";
import type { Exchange } from "./outcome.ts";
import { acknowledged } from "./segments.ts";

/** A client that closes sooner after its data was not waiting for a response. A window that is closed for less is flow control. */
const MIN_WAIT_NS = SEC;

export interface Unfinished {
  readonly kind: "zero-window" | "aborted" | "empty" | "silent";
  /** The frame that shows it. */
  readonly frame: number;
}

export function unfinishedOf(frames: Frames, exchange: Exchange): Unfinished | null {
  if (exchange.ending.outcome !== "answered") return null;
  const segments = exchange.packets.filter(({ first }) => frames.kind[first] === SEGMENT);
  if (segments.length === 0) return null;
  const close = segments.find(
    (one) => (frames.flags[one.first] & (TCP_FIN | TCP_RST)) !== 0 && !exchange.hasStopped(one),
  );
  return (
    closedWindow(frames, segments) ??
    abort(frames, segments, close) ??
    missingResponse(frames, segments, close)
  );
}

function closedWindow(frames: Frames, segments: readonly Packet[]): Unfinished | null {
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

function abort(frames: Frames, segments: readonly Packet[], close: Packet | undefined): Unfinished | null {
  if (!close?.isReply || !isSignal(frames, close.first)) return null;
  // A client that ignores the RST goes on, and closes in the normal way.
  const hasFin = segments.some(({ first }) => (frames.flags[first] & TCP_FIN) !== 0);
  return hasFin ? null : { kind: "aborted", frame: close.first };
}

function missingResponse(
  frames: Frames,
  segments: readonly Packet[],
  close: Packet | undefined,
): Unfinished | null {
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
