/** Words the comment of a frame that stands for several interfaces, from the comments of the frames at those. */
import { RTN_LOCAL } from "../core/dst.ts";
import { PACKET_OUTGOING } from "../core/skb.ts";
import type { PacketTrace } from "../core/trace.ts";
import type { IndexedFrame } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import type { ViewedCapture } from "./client-view.ts";
import { machineOf } from "./comment-summary.ts";
import { eventsOf, kindOf } from "./events.ts";
import { type FrameComment, stepComments, type WrittenComment } from "./frame-comment.ts";
import { dropOfCopy, hasArrived, interfaceLabel, placeOf } from "./packet-fate.ts";

/** Consecutive or selected frames, and the comment of each. */
export interface CommentedFrames<Comment = WrittenComment> {
  readonly frames: readonly IndexedFrame[];
  readonly comments: readonly Comment[];
}

const interfaceOf = ({ recorder }: ViewedCapture, { sighting }: IndexedFrame): RecordedInterface =>
  recorder.interfaces[sighting.interfaceId];

/** Lists the changes, by machine if that is known for all, or returns "". It omits the ends of tunnels. */
export function changesAlong(
  capture: ViewedCapture,
  { frames, comments }: CommentedFrames<FrameComment>,
): string {
  const hasMachines =
    capture.hasAllInterfaces &&
    comments.every(({ changes, otherMachines }) => changes.length === 0 || otherMachines.length === 0);
  let text = "";
  let named: string | null = null;
  for (let i = 0; i < frames.length; i++)
    for (const change of comments[i].changes) {
      const name = hasMachines ? `${interfaceOf(capture, frames[i]).machine}: ` : "";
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
    const { steps, loss, otherMachines } = comments[i];
    const others = otherMachines.length === 0 ? "" : `, and uncaptured: ${otherMachines.join(", ")}`;
    const label = `[${interfaceLabel(interfaceOf(capture, frames[i]))}${others}]`;
    texts.push(...stepComments(steps === "" ? label : `${label}\n${steps}`, loss));
  }
  return texts;
}

/** Says what a packet still waits for, or returns "". `lastSeen` is the interface of its last frame. */
export function waitText(trace: PacketTrace, lastSeen: RecordedInterface): string {
  const kind = kindOf(trace.records.at(-1));
  if (kind === "handshake-wait") {
    const routed = placeOf(eventsOf(trace.records, "route").at(-1)?.dst.dev ?? null);
    const place = routed === null || routed.machine === lastSeen.machine ? lastSeen : routed;
    return `Waiting at ${interfaceLabel(place)}: WireGuard has no handshake with the peer`;
  }
  if (kind !== "neighbour-wait") return "";
  const { place, reason } = dropOfCopy(trace)!;
  return `Waiting at ${interfaceLabel(place!)}: ${reason}`;
}

/** Describes the last frame of a packet that was not dropped. It may have gone on to interfaces that were not captured. */
export function arrivalText(capture: ViewedCapture, last: IndexedFrame): string {
  const [trace, at] = [last.sighting.trace!, interfaceOf(capture, last)];
  const waiting = waitText(trace, at);
  if (waiting !== "") return waiting;
  const receiver = hasArrived(trace) ? receiverOf(last, at) : undefined;
  if (receiver === undefined) return `Passed ${interfaceLabel(at)}`;
  return receiver === at.machine ? `Delivered via ${interfaceLabel(at)}` : `Delivered on ${receiver}`;
}

/** Returns the machine at which a packet arrived after its last frame, or undefined if its steps do not show that. */
function receiverOf({ sighting }: IndexedFrame, at: RecordedInterface): string | undefined {
  const route = eventsOf(sighting.trace!.records.slice(sighting.traceCount), "route").at(-1);
  if (route === undefined) return sighting.type === PACKET_OUTGOING ? undefined : at.machine;
  return route.dst.type === RTN_LOCAL ? machineOf(route) : undefined;
}

export function isSameHop(a: FrameComment, b: FrameComment): boolean {
  return (
    a === b ||
    (a.steps === b.steps &&
      a.loss?.text === b.loss?.text &&
      a.otherMachines.length === b.otherMachines.length &&
      a.otherMachines.every((machine, i) => machine === b.otherMachines[i]) &&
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
