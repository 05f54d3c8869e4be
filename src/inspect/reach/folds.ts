/** Classes for the many prefixes that NETMAP maps to one. */

import {
  type Box,
  DESTINATION,
  intersect,
  pairsOf,
  type Ranges,
  sizeOf,
  subtract,
  union,
} from "../../lab/rules/ranges.ts";
import type { ExploredClass } from "./explore.ts";
import { moved, type PacketClass } from "./packet-class.ts";
import { combined, type Probed } from "./prober.ts";

/** The outcomes of the hosts of one prefix, which all other prefixes of the class repeat. */
export interface Fold {
  readonly block: Ranges;
  readonly parts: readonly { readonly hosts: Ranges; readonly facts: Probed }[];
}

/** NETMAP may fold so many prefixes into one before they share a row. */
const MAX_FOLDED = 16;
const MAX_UNFOLDED = 2 ** 16;

export interface Probe extends ExploredClass {
  readonly packets: PacketClass;
}

/**
 * NETMAP without `-d` maps millions of prefixes to the same hosts. This tries the hosts of the first probe's prefix, and
 * returns one class with all their outcomes for the prefixes that nothing tells apart. It spares the addresses in `exact`.
 */
export function folded(
  first: Probe,
  exact: Ranges,
  send: (box: Box, start: Box) => Probe,
): ExploredClass | null {
  const { block } = first.packets;
  const parts: Fold["parts"][number][] = [];
  for (let [probe, rest] = [first, block]; rest.length > 0;) {
    const alike = subtract(probe.packets.box[DESTINATION], exact);
    const isFolded = sizeOf(alike) > MAX_FOLDED * sizeOf(block) && subtract(block, alike).length === 0;
    if (!isFolded || sizeOf(probe.packets.block) > sizeOf(block)) break;
    const box = probe.box.with(DESTINATION, alike);
    parts.push({ hosts: intersect(rest, probe.box[DESTINATION]), facts: probe.facts });
    rest = subtract(rest, probe.box[DESTINATION]);
    if (rest.length === 0)
      return {
        protocol: first.protocol,
        box,
        facts: combined(parts.map(({ facts }) => facts)),
        isServed: true,
        fold: { block, parts },
      };
    probe = send(box, box.with(DESTINATION, rest));
  }
  return null;
}

/** Returns some of `addresses`, among which each host of the folds occurs that occurs at all. */
export function sampleOf(addresses: Ranges, folds: readonly Fold[]): Ranges {
  const period = folds.map(periodOf).reduce((a, b) => (a > b ? a : b));
  return intersect(
    addresses,
    union(pairsOf(addresses).map(([first]) => [first, ...moved([first], period - 1n)])),
  );
}

const periodOf = ({ block }: Fold): bigint => BigInt(block[1]) - BigInt(block[0]) + 1n;

/** Divides a sample of a folded class by its outcomes. Each range gets at most {@link MAX_UNFOLDED} prefixes. */
export function unfolded(fold: Fold, sample: Ranges): Fold["parts"] {
  const period = periodOf(fold);
  const offsets = pairsOf(sample).flatMap((range) => {
    const [first, last] = range.map((address) => BigInt(address) / period);
    const length = Math.min(Number(last - first) + 1, MAX_UNFOLDED);
    return Array.from({ length }, (_, i) => (first + BigInt(i)) * period - BigInt(fold.block[0]));
  });
  return fold.parts.map(({ hosts, facts }) => ({
    hosts: intersect(sample, union(offsets.map((offset) => moved(hosts, offset)))),
    facts,
  }));
}
