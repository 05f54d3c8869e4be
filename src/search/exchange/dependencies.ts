/** Finds what exchanges need from a real network. A row needs an exchange that works, but fails under a stress. */

import { type Exchange, runExchanges } from "./exchange.ts";
import { type Frame, filterFrames } from "./frames.ts";
import { type Stress, stressesFor } from "./stresses.ts";
import type { Testbed } from "./testbed.ts";
import type { Dependency } from "./types.ts";

interface Outcome {
  readonly working: readonly Exchange[];
  /** The distinct frames, in the order of their first arrival. */
  readonly frames: readonly Frame[];
}

const frameKey = (frame: Frame): string => Object.values(frame).join();

function runUnder(testbed: Testbed, exchanges: readonly Exchange[], stresses: readonly Stress[]): Outcome {
  const frames = new Map<string, Frame>();
  const droppedKeys = new Set(stresses.flatMap(({ dropped }) => dropped ?? []).map(frameKey));
  const working = testbed.onBranches(exchanges, [], (group) => {
    for (const stress of stresses) stress.apply?.();
    filterFrames(testbed.lab, (frame) => {
      const key = frameKey(frame);
      frames.set(key, frame);
      return !droppedKeys.has(key);
    });
    const failures = runExchanges(testbed.lab, group);
    return group.filter((_, i) => failures[i] === null);
  });
  return { working, frames: [...frames.values()] };
}

/**
 * Returns the first stress that breaks an exchange, together with those before it. A dropped frame proves nothing: it
 * may be a keepalive or a mirrored copy. And rp_filter also drops ARP, which no counter shows.
 */
function firstBreaking(
  stresses: readonly Stress[],
  breaks: (some: readonly Stress[]) => boolean,
): Stress | undefined {
  if (stresses.length === 0 || !breaks(stresses)) return undefined;
  let harmless = 0;
  let harmful = stresses.length;
  while (harmful - harmless > 1) {
    const middle = (harmless + harmful) >> 1;
    if (breaks(stresses.slice(0, middle))) harmful = middle;
    else harmless = middle;
  }
  return stresses[harmless];
}

/** Returns at most one dependency of each kind, or null if no exchange works. The testbed must have a saved start. */
export function dependenciesOf(testbed: Testbed, exchanges: readonly Exchange[]): Dependency[] | null {
  const byKind: (Stress | undefined)[] = [];
  // The frames of one branch would hide the asymmetry of another.
  for (const group of Map.groupBy(exchanges, ({ branch }) => branch).values()) {
    const { working, frames } = runUnder(testbed, group, []);
    if (working.length === 0) continue;
    const breaks = (stresses: readonly Stress[]): boolean => {
      const stressed = runUnder(testbed, group, stresses);
      return working.some((exchange) => !stressed.working.includes(exchange));
    };
    const hasUdp = working.some(({ protocol }) => protocol === "udp");
    for (const [kind, stresses] of stressesFor(testbed.lab, frames, hasUdp).entries())
      byKind[kind] ??= firstBreaking(stresses, breaks);
  }
  return byKind.length === 0 ? null : byKind.flatMap((stress) => stress?.row ?? []);
}
