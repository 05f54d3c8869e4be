/** Writes the frames that a capture holds in memory, with the steady packets of a streamed one. */
import { ALL_ENDED, FrameFeed, type FrameSink } from "../pcap/frame-feed.ts";
import type { Recorder } from "../pcap/recorder.ts";
import { indexedFrames, type MergedWriter } from "./merge.ts";

/** Most captures are one batch. */
const BATCH_BYTES = 16 << 20;

export type HeldSink = Omit<FrameSink, "end">;

/** Passes all frames that the recorder holds to `sink`. Those of packets that are still under way do not wait. */
export function passHeld(recorder: Recorder, sink: HeldSink): void {
  if (recorder.log === null) {
    sink.write(indexedFrames(recorder));
    sink.endBatch?.();
    return;
  }
  const source = { interfaces: recorder.interfaces, version: () => 0 };
  const feed = new FrameFeed(recorder.log, source, [{ ...sink, end: (writeRest) => writeRest() }]);
  feed.pass(ALL_ENDED, BATCH_BYTES);
  feed.end(BATCH_BYTES);
}

/** Returns the file of `writer`, to which `sink` adds the frames that the recorder holds. */
export function heldFile(
  recorder: Recorder,
  writer: MergedWriter,
  sink: HeldSink = sinkOf(writer),
): Uint8Array {
  const parts: Uint8Array[] = [];
  passHeld(recorder, { ...sink, endBatch: () => parts.push(writer.drain().slice()) });
  const file = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    file.set(part, at);
    at += part.length;
  }
  file.set(writer.header());
  return file;
}

/** Returns a sink that adds all frames to `writer`. */
export const sinkOf = (writer: MergedWriter): HeldSink => ({
  write: (frames) => writer.add(frames),
  repeaterOf: (model) => writer.repeaterOf(model),
});
