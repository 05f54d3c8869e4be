/** A capture that is half full serves only the requests that have already started. */
import { afterEach, expect, test, vi } from "vitest";
import { NetworkCapture } from "../../../src/engine/network-capture.ts";
import { Recorder } from "../../../src/engine/pcap/recorder.ts";
import { Sampler } from "../../../src/questions/load/sampler.ts";
import { startLab } from "../../check/labs.ts";
import { HOME, planOf } from "./runs.ts";

const { lab } = startLab(HOME);
afterEach(() => {
  vi.restoreAllMocks();
});

test.each([
  [6000, 0, 0],
  [6001, 0, 1],
  [6001, 1, 0],
])("with %i frames and a request that is %i ns old, %i captures stop", (frames, ageNs, stops) => {
  const sampler = new Sampler(lab, planOf());
  const stop = vi.spyOn(NetworkCapture.prototype, "stop");
  sampler.anticipate();
  vi.spyOn(Recorder.prototype, "frameCount", "get").mockReturnValue(frames);
  sampler.release(lab.sim.now - ageNs);
  expect(stop).toHaveBeenCalledTimes(stops);
  sampler.release(Infinity);
  expect(stop).toHaveBeenCalledOnce();
});
