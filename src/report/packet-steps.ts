/** Places the captured frames of a packet among the hops and decisions of its journey. */

import { hopsOf } from "../engine/trace/hops.ts";
import type { Journey } from "../engine/trace/journey.ts";
import { decisionsOf } from "../engine/trace/journey-of.ts";
import type { PacketPath, Stop } from "../engine/trace/packet-paths.ts";
import type { Step } from "./model.ts";

/** Converts what the recorder knows into indexes of the report. */
export interface StepIndexes {
  /** `recorded` is an index in the recorder, or -1 for a packet that no device captured. */
  frame(recorded: number): number;
  device(stop: Stop): number;
  readonly endDevice: number;
}

/** Returns one step per frame on the path, and one for the decisions that precede the first frame of a hop. */
export function stepsOf(path: PacketPath, { hops }: Journey, indexes: StepIndexes): Step[] {
  const pathHops = hopsOf(path);
  const steps: Step[] = [];
  let firstRecord = 0;
  for (const [hop, { stops, records, before }] of pathHops.entries()) {
    for (const [i, stop] of stops.entries()) {
      const earlier = records.slice(0, stop.count - firstRecord);
      const decision = decisionsOf(earlier, before.proto).length;
      const device = indexes.device(stop);
      if (i === 0 && decision > 0) steps.push({ hop, decision: 0, frame: -1, device });
      steps.push({ hop, decision, frame: indexes.frame(stop.frame), device });
    }
    firstRecord += records.length;
  }
  // A journey has one more hop if its packet was dropped in a namespace before any device there captured it.
  if (hops.length > pathHops.length)
    steps.push({ hop: pathHops.length, decision: 0, frame: -1, device: indexes.endDevice });
  return steps;
}
