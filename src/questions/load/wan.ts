/** A WAN is a segment with a latency of 1 ms or more. This file says what crosses one during a load. */

import type { Segment } from "../../engine/drivers/segment.ts";
import { MS } from "../../engine/sim/sim.ts";
import type { Lab } from "../../lab/lab.ts";
import type { WanBytes } from "./types.ts";

const isWan = (segment: Segment): boolean =>
  segment.options.latencyNs >= MS || segment.longestLatencyNs() >= MS;

/** Reports whether two machines differ, and share no faster segment. */
export function crosses({ spec, segments }: Lab, a: string, b: string): boolean {
  if (a === b) return false;
  const [own, other] = [a, b].map((machine) => spec.machines.find(({ name }) => name === machine)!.nics);
  return !own.some(
    ({ segment }) => !isWan(segments.get(segment)!) && other.some((nic) => nic.segment === segment),
  );
}

/** Returns a function that lists what the machines have sent on the WANs since this call. */
export function watchWan({ segments }: Lab): () => WanBytes[] {
  const start = [...segments.values()].map((one) => ({
    one,
    wasWan: isWan(one),
    before: one.bytesByMachine(),
  }));
  return () =>
    start
      .filter(({ one, wasWan }) => wasWan || isWan(one))
      .flatMap(({ one, before }) =>
        [...one.bytesByMachine()].map(([machine, bytes]) => ({
          segment: one.name,
          machine,
          bytes: bytes - (before.get(machine) ?? 0),
        })),
      )
      .filter(({ bytes }) => bytes > 0);
}
