/** Words the comment of a frame that stands for several interfaces, from the comments of the frames at those. */
import type { PacketTrace } from "../core/trace.ts";
import type { IndexedFrame } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import type { ViewedCapture } from "./client-view.ts";
import { kindOf } from "./events.ts";
import { type FrameComment, stepComments, type WrittenComment } from "./frame-comment.ts";
import { dropOfCopy, hasArrived, interfaceLabel } from "./packet-fate.ts";

/** Consecutive or selected frames, and the comment of each. */
export interface CommentedFrames<Comment = WrittenComment> {
  readonly frames: readonly IndexedFrame[];
  readonly comments: readonly Comment[];
}

const interfaceOf = ({ recorder }: ViewedCapture, { sighting }: IndexedFrame): RecordedInterface =>
  recorder.interfaces[sighting.interfaceId];

/** Lists the changes by machine, or returns "". It omits the ends of tunnels. */
export function changesAlong(
  capture: ViewedCapture,
  { frames, comments }: CommentedFrames<FrameComment>,
): string {
  let text = "";
  let named: string | null = null;
  for (let i = 0; i < frames.length; i++)
    for (const change of comments[i].changes) {
      const name = capture.hasAllInterfaces ? `${interfaceOf(capture, frames[i]).machine}: ` : "";
      // Each fragment repeats a step, and so does DNAT on a loopback device. Two routers can also set the same TTL.
      if (change.leavesTunnel || (name === named && text.endsWith(change.text))) continue;
      text += name === named ? ", " : named === null ? name : `; ${name}`;
      text += change.text;
      named = name;
    }
  return text;
}

/** Returns the steps at each interface, below its name. */
export function stepsAlong(
  capture: ViewedCapture,
  { frames, comments }: CommentedFrames<FrameComment>,
): string[] {
  const texts: string[] = [];
  for (let i = 0; i < frames.length; i++) {
    const { steps, loss } = comments[i];
    const label = `[${interfaceLabel(interfaceOf(capture, frames[i]))}]`;
    texts.push(...stepComments(steps === "" ? label : `${label}\n${steps}`, loss));
  }
  return texts;
}

/** Says what a packet still waits for, or returns "". `lastSeen` is the interface of its last frame. */
export function waitText(trace: PacketTrace, lastSeen: RecordedInterface): string {
  const kind = kindOf(trace.records.at(-1));
  if (kind === "handshake-wait")
    return `Waiting at ${interfaceLabel(lastSeen)}: WireGuard has no handshake with the peer`;
  if (kind !== "neighbour-wait") return "";
  const { place, reason } = dropOfCopy(trace)!;
  return `Waiting at ${interfaceLabel(place!)}: ${reason}`;
}

/** Describes the last frame of a packet that was not dropped. If only some interfaces are captured, it may have gone on. */
export function arrivalText(capture: ViewedCapture, last: IndexedFrame): string {
  const [trace, at] = [last.sighting.trace!, interfaceOf(capture, last)];
  return waitText(trace, at) || `${hasArrived(trace) ? "Delivered via" : "Passed"} ${interfaceLabel(at)}`;
}

export function isSameHop(a: FrameComment, b: FrameComment): boolean {
  return (
    a === b ||
    (a.steps === b.steps &&
      a.loss?.text === b.loss?.text &&
      a.changes.every(({ text }, i) => text === b.changes[i]?.text))
  );
}

/**
 * Returns the kind of the last record of a packet whose last frame this is, or else -1. Packets with the same steps up to
 * a frame have the same {@link arrivalText} only if it is equal.
 */
export function endingOf(frame: IndexedFrame): number {
  const { lastFrame, records } = frame.copy!;
  return lastFrame === frame ? (records.at(-1)?.kind ?? 0) : -1;
}
