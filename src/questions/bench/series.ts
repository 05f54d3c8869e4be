/** The samples behind a run's figures, reduced to what its page plots and its captures show. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { sum } from "../../util/sum.ts";
import type { Curve } from "./page/data.ts";
import { percentileOf, type RequestOutcome, sortedTimesMs, timesByBackend } from "./request.ts";
import type { SlowRequest } from "./slowest.ts";
import { partsOf } from "./spread.ts";

const MAX_POINTS = 250;
/** A rate needs many packets for each point. */
const RATE_POINTS = 50;

/** Backends share a bar if their medians are within this factor. */
const ALIKE = 1.05;

export type CurveName =
  "upload" | "download" | "latency" | "queue" | "idleDistribution" | "loadedDistribution";

/** Backends with nearly the same idle latency. */
interface BackendGroup {
  readonly names: readonly string[];
  /** The fraction of all requests that they answered. */
  readonly share: number;
  readonly medianMs: number;
}

/** Times are in seconds from the end of the warm-up, rates in Mbit/s, and latencies in ms. */
export interface Series extends Partial<Record<CurveName, Curve>> {
  /** The fastest come first. */
  readonly backends?: readonly BackendGroup[];
  readonly slowestIdle?: readonly SlowRequest[];
  readonly slowestLoaded?: readonly SlowRequest[];
}

const point = (x: number, y: number): Curve[number] => [Number(x.toPrecision(4)), Number(y.toPrecision(4))];
const binsOf = <T>(items: readonly T[], most: number): T[][] => partsOf(items, Math.min(items.length, most));

/** Returns the means of samples that are evenly spread over a time. */
function meanCurve(values: readonly number[], durationNs: number, most: number): Curve {
  const bins = binsOf(values, most);
  return bins.map((bin, i) => point(((i + 0.5) * durationNs) / bins.length / SEC, sum(bin) / bin.length));
}

/** `bytes` arrived in steps of equal length. */
export function rateCurve(bytes: readonly number[], durationNs: number): Curve {
  const rates = bytes.map((one) => (8 * one * bytes.length * SEC) / durationNs / 1e6);
  return meanCurve(rates, durationNs, RATE_POINTS);
}

export function waitCurve(waitsNs: readonly number[], durationNs: number): Curve {
  const waitsMs = waitsNs.map((ns) => ns / MS);
  return meanCurve(waitsMs, durationNs, MAX_POINTS);
}

/** Returns the latency of the answered requests by their starts. Of very many, it has a sample. */
export function latencyCurve(requests: readonly RequestOutcome[], fromNs: number): Curve {
  const answered = requests.filter(({ tookNs }) => tookNs !== null);
  // The first of each bin could always be that of one backend.
  return binsOf(answered, MAX_POINTS)
    .map((bin, i) => bin[(i >> 1) % bin.length])
    .map((one) => point((one.startNs - fromNs) / SEC, one.tookNs! / MS));
}

/** Returns the percentage of all requests that were answered within each time. */
export function distributionCurve(requests: readonly RequestOutcome[]): Curve {
  const points = sortedTimesMs(requests).map((ms, i) => point(ms, (100 * (i + 1)) / requests.length));
  return points.length === 0
    ? []
    : [[points[0][0], 0], ...binsOf(points, MAX_POINTS).map((bin) => bin.at(-1)!)];
}

export function idleSeries(requests: readonly RequestOutcome[]): Series {
  const all = timesByBackend(requests)
    .map(({ name, timesMs }) => ({ name, count: timesMs.length, medianMs: percentileOf(timesMs, 50)! }))
    .sort((a, b) => a.medianMs - b.medianMs);
  const groups: (typeof all)[] = [];
  for (const backend of all) {
    const last = groups.at(-1);
    if (last && backend.medianMs <= ALIKE * last[0].medianMs) last.push(backend);
    else groups.push([backend]);
  }
  const backends = groups.map((group) => ({
    names: group.map(({ name }) => name),
    share: sum(group, ({ count }) => count) / requests.length,
    medianMs: group[group.length >> 1].medianMs,
  }));
  return { idleDistribution: distributionCurve(requests), backends };
}
