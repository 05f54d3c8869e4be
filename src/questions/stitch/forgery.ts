/** Recognizes a RST that a box on the path sent in the name of one end. */
import { isSignal, type Packet, passesFile } from "./connections.ts";
import type { Frames } from "./frames.ts";
import type { Exchange } from "./outcome.ts";
import type { Routes } from "./routes.ts";
import type { Forgery } from "./types.ts";

/** Compares the path of a RST with that of the latest segment of its alleged sender. Returns null if they agree. */
export function forgeryOf(frames: Frames, routes: Routes, exchange: Exchange, reset: Packet): Forgery | null {
  const { first } = reset;
  const place = frames.place[first];
  const usual = exchange.packets
    .slice(0, exchange.packets.indexOf(reset))
    .findLast(
      (one) =>
        one.isReply === reset.isReply &&
        !isSignal(frames, one.first) &&
        passesFile(frames, one, frames.fileOf(first)),
    );
  if (usual === undefined) return null;
  const file = frames.fileOf(first);
  const before = frames.fileName(file);
  const entry = usual.path.findIndex((frame) => frames.fileOf(frame) === file);
  if (frames.directionOf(first) === "out" && frames.directionOf(usual.path[entry]) === "in")
    return { after: before, before };
  const twin = usual.path.find((frame) => frames.place[frame] === place);
  const hasOtherTtl = twin !== undefined && frames.ttl[twin] !== frames.ttl[first];
  if (entry === 0) return hasOtherTtl && frames.directionOf(first) !== "out" ? { after: null, before } : null;
  const upstream = frames.fileOf(usual.path[entry - 1]);
  if (passesFile(frames, reset, upstream)) return null;
  if (routes.wasCapturing(upstream, first)) return { after: frames.fileName(upstream), before };
  return hasOtherTtl ? { after: null, before } : null;
}
