/** Finds the path of one frame among the copies and fragments of its packet. The frames must have traces. */
import type { IndexedFrame } from "../pcap/packet-index.ts";
import { dropOfCopy, endsHarmlessly, fateOfCopies, isOtherHost } from "./packet-fate.ts";

/** Reports whether the buffer that `later` shows, or one that it was copied from, was captured before as `earlier`. */
export function leadsTo({ sighting: earlier }: IndexedFrame, { sighting: later }: IndexedFrame): boolean {
  let untilTick = later.tick;
  for (let trace = later.trace; trace !== null; trace = trace.parent) {
    if (trace === earlier.trace) return earlier.tick < untilTick;
    untilTick = trace.madeAt;
  }
  return false;
}

/** Reports whether a packet reached only hosts with other MAC addresses. All interfaces must be captured. */
export function isMisaddressed(frame: IndexedFrame): boolean {
  const { frames } = frame.copy!.packet;
  const isRejected = ({ sighting }: IndexedFrame): boolean => isOtherHost(sighting.trace!);
  return (
    isRejected(frame) && frames.every((one) => isRejected(one) || frames.some((later) => leadsTo(one, later)))
  );
}

/** Reports whether a frame shows a flooded copy that nobody wanted. An overlay's VXLAN device has no peer for those. */
export function isStray(frame: IndexedFrame, path: readonly IndexedFrame[]): boolean {
  const trace = frame.sighting.trace!;
  return !path.includes(frame) && (endsHarmlessly(trace) || dropOfCopy(trace)?.cause === "VXLAN_NO_REMOTE");
}

/** Returns the frames from the sender through `frame` to the receiver or the drop. It omits flooded copies. */
export function pathThrough(frame: IndexedFrame): readonly IndexedFrame[] {
  const { frames } = frame.copy!.packet;
  if (frames.every(({ copy }) => copy === frame.copy)) return frames;
  const ends = frames.filter((end) => end.copy!.lastFrame === end && (end === frame || leadsTo(frame, end)));
  const { copy } = fateOfCopies(ends.map(({ sighting }) => sighting.trace!));
  const last = ends.find(({ sighting }) => sighting.trace === copy)!;
  return frames.filter((other) => other === last || leadsTo(other, last));
}
