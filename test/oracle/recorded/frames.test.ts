/** Replays the regression cases and random cases of the frame oracle against the results of a real kernel. */
import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { CASES } from "../host-kernel.ts";
import { type RecordedFrames, replayFrames, UNRECORDED_CASE } from "./frames.ts";
import { readRecording } from "./store.ts";

const results = {
  ...readRecording<RecordedFrames>("frames").results,
  ...readRecording<RecordedFrames>("frames-6.1").results,
};

test("every regression case is recorded (npm run oracle -- record frames)", () => {
  expect(readdirSync(CASES).filter((file) => !(file in results))).toEqual([UNRECORDED_CASE]);
});

test.each(Object.keys(results))("frames, counters and conntrack entries equal those of Linux: %s", (name) => {
  expect(replayFrames(results[name])).toBeNull();
});
