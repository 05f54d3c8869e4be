/** Estimates from the variation within one run how far chance could move its figures. The intervals aim at 95%. */

import { MS } from "../../engine/sim/sim.ts";
import { countInterval, percentileInterval, Z_95 } from "../../util/count-interval.ts";
import { numberText } from "../../util/number-text.ts";
import { sum } from "../../util/sum.ts";
import type { Recording } from "../account/watch.ts";
import { usesBbr } from "./connection.ts";
import { ROUND } from "./repeats.ts";
import {
  meanOf,
  percentileOf,
  RANKS,
  type RequestOutcome,
  sortedTimesMs,
  timesByBackend,
} from "./request.ts";
import type { Interval, Intervals, LoadedFigures } from "./types.ts";

/** Few batches are long enough to be nearly independent. `T` is Student's factor for that many. */
const BATCHES = 6;
const T = 2.57;
/** A percentile has not settled if the thirds of the load differ by more than this fraction of it. */
const MAX_DRIFT = 0.15;
const MEDIAN_SLACK = 2;
/** Nor has it if a queue that adds this fraction of the latency has filled fewer times than this for each stream. */
const QUEUED_FRACTION = 0.25;
const MIN_REDUCTIONS = 2;

/** Splits a list into parts of nearly equal length. */
export const partsOf = <T>(items: readonly T[], count: number): T[][] =>
  Array.from({ length: count }, (_, i) =>
    items.slice(Math.round((i * items.length) / count), Math.round(((i + 1) * items.length) / count)),
  );

/**
 * Returns the interval of a rate, from the bytes that each step carried (the method of batch means). If it rests on few
 * random `losses`, the batches hide how much their number varies, and TCP's rate follows its square root.
 */
export function rateInterval(
  rate: number,
  stepsNs: readonly number[],
  bytes: readonly number[],
  losses = Infinity,
): Interval {
  const totalNs = sum(stepsNs);
  const batches = Array.from({ length: BATCHES }, () => ({ ns: 0, bytes: 0 }));
  let ns = 0;
  for (const [i, stepNs] of stepsNs.entries()) {
    const batch = batches[Math.min(BATCHES - 1, Math.floor((BATCHES * ns) / totalNs))];
    batch.ns += stepNs;
    batch.bytes += bytes[i];
    ns += stepNs;
  }
  const mean = sum(bytes) / totalNs;
  const variance = sum(batches, (one) => ((one.bytes / one.ns / mean || 0) - 1) ** 2) / (BATCHES - 1);
  const margin = Math.max(T * Math.sqrt(variance / BATCHES), Z_95 / 2 / Math.sqrt(losses));
  return [rate * Math.max(0, 1 - margin), rate * (1 + margin)];
}

/** Returns a percentile of each third of the requests, which must be in starting order. */
const byThirds = (requests: readonly RequestOutcome[], rank: number): number[] =>
  partsOf(requests, 3).flatMap((third) => percentileOf(sortedTimesMs(third), rank) ?? []);

const spanOf = (values: readonly number[]): Interval => [Math.min(...values), Math.max(...values)];

/**
 * Returns the intervals of the figures of requests, from their order statistics. Those assume independent requests, but
 * neighbours under load meet the same queue. There, an interval also covers each third of the time.
 */
export function requestIntervals(
  section: "network" | "loaded",
  requests: readonly RequestOutcome[],
): Intervals {
  const times = sortedTimesMs(requests);
  const percentiles = RANKS.filter(() => times.length > 0).map((rank) => {
    const values = [
      ...percentileInterval(times, rank),
      ...(section === "loaded" ? byThirds(requests, rank) : []),
    ];
    return [`${section}.requestMs.p${rank}`, spanOf(values)];
  });
  return {
    ...Object.fromEntries(percentiles),
    [`${section}.failedRequests`]: countInterval(requests.length - times.length),
  };
}

function meanInterval(times: readonly number[]): Interval {
  const mean = meanOf(times)!;
  const margin = (Z_95 * Math.sqrt(sum(times, (ms) => (ms - mean) ** 2))) / times.length;
  return [Math.max(0, mean - margin), mean + margin];
}

/** Returns the intervals of the lowest median among the backends, of the next one, and so on. */
export function rankedMedians(requests: readonly RequestOutcome[]): Interval[] {
  const medians = timesByBackend(requests).map(({ timesMs }) => percentileInterval(timesMs, 50));
  const [lows, highs] = [0, 1].map((end) => medians.map((interval) => interval[end]).sort((a, b) => a - b));
  return lows.map((low, i) => [low, highs[i]]);
}

/** Returns the intervals of idle requests, each of which may have met another backend or a loss. */
export function idleIntervals(requests: readonly RequestOutcome[], isRandomPath: boolean): Intervals {
  const times = sortedTimesMs(requests);
  const { "network.failedRequests": failures, ...percentiles } = requestIntervals("network", requests);
  const medians = rankedMedians(requests);
  return {
    ...percentiles,
    // Where nothing is lost at random, the first failure is a change.
    ...((isRandomPath || times.length < requests.length) && { "network.failedRequests": failures }),
    ...(times.length > 0 && {
      "network.meanRequestMs": meanInterval(times),
      "network.backendMs.fastest": medians[0],
      "network.backendMs.slowest": medians.at(-1)!,
    }),
  };
}

/** Returns `total` requests that go through `cycle` again and again, from its index `start`. */
export const repeated = <T>(cycle: readonly T[], total: number, start = 0): T[] =>
  Array.from({ length: total }, (_, i) => cycle[(start + i) % cycle.length]);

/** Returns the intervals of idle requests that take the backends in turn. Chance only decides which comes first. */
export function cycleIntervals(cycle: readonly RequestOutcome[], total: number): Intervals {
  const outcomes = Array.from({ length: ROUND }, (_, start) => sortedTimesMs(repeated(cycle, total, start)));
  return Object.fromEntries([
    ...RANKS.map((rank) => [
      `network.requestMs.p${rank}`,
      spanOf(outcomes.map((times) => percentileOf(times, rank)!)),
    ]),
    ["network.meanRequestMs", spanOf(outcomes.map((times) => meanOf(times)!))],
  ]);
}

/** Returns why a longer load may give another latency, or null. */
export function unsettledReason(
  requests: readonly RequestOutcome[],
  { stepsNs, senders, queues }: Pick<Recording, "stepsNs" | "senders" | "queues">,
): LoadedFigures["unsettled"] {
  const times = sortedTimesMs(requests);
  if (times.length === 0) return null;
  for (const rank of [50, 95]) {
    // With two backends, one request more or less moves the median from one's time to the other's.
    const slack = rank === 50 ? MEDIAN_SLACK : 0;
    const low = Math.min(...byThirds(requests, rank + slack));
    const high = Math.max(...byThirds(requests, rank - slack));
    if (high - low > MAX_DRIFT * percentileOf(times, rank)!)
      return {
        percentile: rank,
        reason: `p${rank} moved between ${numberText(low)} and ${numberText(high)} ms`,
      };
  }
  // A sender does not fill the queue of its own link.
  const growing = senders.filter(
    ({ sk, throttled }) => !usesBbr(sk) && sk.isCwndLimited && throttled < stepsNs.length / 2,
  );
  const isQueued = (queues[0]?.meanNs ?? 0) / MS > QUEUED_FRACTION * percentileOf(times, 50)!;
  return isQueued && sum(growing, ({ reductions }) => reductions) < MIN_REDUCTIONS * growing.length
    ? { percentile: 50, reason: "the load ended before TCP had filled the queue twice" }
    : null;
}
