/** A traced capture of all interfaces that stops when it is full. */
import { NetworkCapture } from "../../engine/network-capture.ts";
import type { Lab } from "../lab.ts";

/** Traced frames cost memory and bypass the flow cache, so a recording stops at this many. */
export const MAX_RECORDED_FRAMES = 100_000;

export function boundedCapture(lab: Lab, name: string, maxFrames: number): NetworkCapture {
  const capture = new NetworkCapture(lab, name, { promiscuous: false, traces: true });
  const { recorder } = capture;
  const limiter = {
    // Taps cannot be removed while they handle a frame, so the capture stops in an event of its own.
    onWake: () => {
      if (recorder.frameCount < maxFrames) recorder.arrived.add(limiter);
      else lab.sim.schedule(lab.sim.now, limiter);
    },
    onEvent: () => capture.stop(),
  };
  recorder.arrived.add(limiter);
  return capture;
}
