/** Links the library's journeys, which are plain data, to their capture and their network. */
import type { Kernel } from "../core/kernel.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { SkbPool } from "../core/skb-pool.ts";
import type { Recorder } from "../pcap/recorder.ts";
import type { Fate, Journey } from "./journey.ts";
import { journeyOf, liveTraces } from "./journey-of.ts";
import type { MergedWriter } from "./merge.ts";
import type { PacketPath } from "./packet-paths.ts";

export interface JourneySource {
  readonly path: PacketPath;
  readonly capture: { readonly recorder: Recorder; mergedWriter(): MergedWriter };
  readonly kernels: ReadonlyMap<string, Kernel>;
  /** The namespaces of each machine when the journey ended. Some may have been deleted since. */
  readonly earlier: readonly (readonly NetNs[])[];
}

/** The key is the fate, which a shallow copy of a journey shares. */
const sources = new WeakMap<Fate, JourneySource>();

/** Returns undefined for a journey that was read from JSON. */
export const sourceOf = ({ fate }: Journey): JourneySource | undefined => sources.get(fate);

/** Returns a function that makes the journey of a path in the capture. It is valid until virtual time advances. */
export function journeyMaker(
  { kernels, pool }: Pick<JourneySource, "kernels"> & { readonly pool: SkbPool },
  capture: JourneySource["capture"],
): (path: PacketPath) => Journey {
  const earlier = Array.from(kernels.values(), ({ namespaces }) => namespaces.slice());
  const live = liveTraces(pool);
  // A packet in a queue has passed rules since its last frame.
  pool.eachLive((skb) => {
    if (skb.trace?.snapshot?.count !== skb.trace?.records.length) skb.snapshot();
  });
  return (path) => {
    const journey = journeyOf(path, live);
    // The trace of a pending packet goes on, but its journey must not change.
    const frozen = journey.fate.kind === "pending" ? { ...path, trace: path.trace.fork() } : path;
    sources.set(journey.fate, { path: frozen, capture, kernels, earlier });
    return journey;
  };
}
