/** Times the first packets of new flows: the handshake of TCP, or one datagram. */

import { NetworkCapture } from "../../engine/network-capture.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Lab } from "../../lab/lab.ts";
import { DropLog } from "../../questions/account/drops.ts";
import type { Traffic } from "../../questions/bench/traffic.ts";
import { BATCH } from "../../questions/bench/traffic.ts";
import { steadyLink, withLinks } from "../../search/exchange/conditions.ts";
import { median } from "../../util/median.ts";
import { sum } from "../../util/sum.ts";
import { cpuNs } from "./cpu-time.ts";
import { withoutFlowCache } from "./stopwatch.ts";
import { UdpTraffic } from "./udp-traffic.ts";

const PART_FLOWS = 8 * BATCH;
/** V8 optimises a function after 30,000 calls (`v8-flags.js`), and the rate can rest on a plateau until then. */
const WARM_UP_PARTS = 80;
/**
 * The median part of a round counts. Up to every eighth meets a long garbage collection, whose cost depends on the heap that
 * earlier rows have left, and so on their order.
 */
const ROUND_PARTS = 9;
const ROUNDS = 5;
/** The warm-up goes on while a round's typical part takes less than this fraction of the best one before. */
const STILL_RISING = 0.95;
/** The most CPU time, in plain rounds. It includes the pauses, in which a cluster's own traffic can cost far more than the flows. */
const MAX_TIME = { round: 20, warmUp: 400 };
/** Conntrack and IPVS keep the entry of a reset connection for 10 s. */
const PAUSE_NS = 11 * SEC;
/** Up to this share of the flows may be lost, for example to a full queue. */
const MAX_LOST = 0.05;

/** New flows per CPU second, in the median, the slowest and the fastest round. */
export interface ConnectionRate {
  readonly perSecond: number;
  readonly min: number;
  readonly max: number;
  /** False if the warm-up ran out of time, so that the rate may be too low. */
  readonly isWarm: boolean;
}

export interface ConnectionRates {
  /** Null if the path does not admit enough flows. */
  readonly newConnections: (ConnectionRate & { readonly uncached: ConnectionRate }) | null;
  /** The reason, in that case. */
  readonly newConnectionsFailure?: string;
}

class RefusedError extends Error {}

/** Opens flows and closes them again. Returns the CPU time of opening one, in ns. */
function timePart(lab: Lab, traffic: Traffic, captures: boolean): number {
  const [drops, before] = [new DropLog(lab, "all"), traffic.flows];
  const capture = captures ? new NetworkCapture(lab, "bench", { promiscuous: false, traces: false }) : null;
  const startNs = cpuNs();
  traffic.open(PART_FLOWS, false);
  traffic.drain();
  const spentNs = cpuNs() - startNs;
  capture?.stop();
  drops.stop();
  const lost = drops.on(() => true);
  // A flow of UDP counts as opened whatever becomes of its datagram.
  const opened =
    traffic.flows - before - (traffic instanceof UdpTraffic ? sum(lost, ({ packets }) => packets) : 0);
  traffic.keepFirst(before);
  lab.wait(PAUSE_NS);
  if (opened >= (1 - MAX_LOST) * PART_FLOWS) return spentNs / opened;
  throw new RefusedError(
    `${PART_FLOWS - Math.max(0, opened)} of ${PART_FLOWS} further ones failed${lost.length > 0 ? `: ${lost[0].text}` : ""}`,
  );
}

/**
 * Repeats `round` for at least `minParts`, and until it stops getting faster. Returns false if the CPU clock reaches `untilNs`
 * first.
 */
export function warmUpFlows(round: () => readonly number[], minParts: number, untilNs: number): boolean {
  for (let [parts, bestNs] = [0, Infinity]; cpuNs() < untilNs;) {
    const partsNs = round();
    parts += partsNs.length;
    if (parts >= minParts && median(partsNs) >= STILL_RISING * bestNs) return true;
    bestNs = Math.min(bestNs, median(partsNs));
  }
  return false;
}

/** Adds flows to `traffic`, with the flow cache and then without it. */
export function measureConnections(
  lab: Lab,
  traffic: Traffic,
  { captures, roundNs }: { readonly captures: boolean; readonly roundNs: number },
): ConnectionRates {
  /** Returns the time per flow of each part. */
  const round = (): number[] => {
    const partsNs: number[] = [];
    const untilNs = cpuNs() + MAX_TIME.round * roundNs;
    do partsNs.push(timePart(lab, traffic, captures));
    while (partsNs.length < ROUND_PARTS && cpuNs() < untilNs);
    return partsNs;
  };
  const rate = (minParts: number): ConnectionRate => {
    const isWarm = warmUpFlows(round, minParts, cpuNs() + MAX_TIME.warmUp * roundNs);
    const rounds = Array.from({ length: ROUNDS }, round).map((partsNs) => SEC / median(partsNs));
    return { perSecond: median(rounds), min: Math.min(...rounds), max: Math.max(...rounds), isWarm };
  };
  try {
    return withLinks(lab, steadyLink, () => ({
      newConnections: {
        ...rate(WARM_UP_PARTS),
        // V8 has optimised the sockets by now.
        uncached: withoutFlowCache(lab, () => rate(0)),
      },
    }));
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return { newConnections: null, newConnectionsFailure: error.message };
  }
}
