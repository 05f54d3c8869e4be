/** Measures CPU time within one process, checks the work, and measures the machine's speed with a fixed loop. */
import Benchmark from "benchmark";
import { countLookups } from "../src/cli/bench/cache-use.ts";
import { cpuNs } from "../src/cli/bench/cpu-time.ts";
import { MS, SEC, US } from "../src/engine/sim/sim.ts";
import type { Lab } from "../src/lab/lab.ts";
import { median } from "../src/util/median.ts";

/** Enough for V8 to optimise one small function, and the whole packet path. */
export const CALL_WARM_UP_NS = 100 * MS;
const PATH_WARM_UP_NS = 700 * MS;

/** One line of the result. */
export interface Row {
  readonly group: string;
  readonly name: string;
  /** Nanoseconds of CPU time per packet or per call. */
  readonly ns: number;
  /** The same for the fastest short call, by the monotonic clock. Only the paths have it. */
  readonly peakNs?: number;
  /** Sizes, memory use and the like. */
  readonly note: string;
  /** The fraction of flow cache lookups that hit. Absent if the work does not use the cache. */
  readonly cacheHitRate?: number;
}

/**
 * Returns the median CPU ns per unit of `round`, which returns its number of units. Further rounds warm up first.
 */
export function perUnit(rounds: number, round: () => number, warmUpNs = PATH_WARM_UP_NS): number {
  warmUpFor(warmUpNs, round);
  const results: number[] = [];
  for (let i = 0; i < rounds; i++) {
    const start = cpuNs();
    const units = round();
    results.push((cpuNs() - start) / units);
  }
  return median(results);
}

/** Without `process`, benchmark.js reads `Date.now`. This one returns CPU time, which other load changes far less. */
const CpuBenchmark = Benchmark.runInContext({
  process: null,
  Date: { now: () => cpuNs() / MS },
}) as typeof Benchmark;
const SAMPLE_NS = 8 * MS;
const CALL_SAMPLES = 5;
const CALLS = 200;

export function warmUpFor(durationNs: number, work: () => void): void {
  for (const until = cpuNs() + durationNs; cpuNs() < until;) work();
}

/** Returns benchmark.js's mean CPU time of `work` in ns. */
function meanNs(work: () => void, minSamples: number): number {
  const start = cpuNs();
  work();
  // Left to itself, benchmark.js would discard several samples that are slightly too short.
  const initCount = Math.ceil(SAMPLE_NS / Math.max(cpuNs() - start, US));
  const options = { initCount, minSamples, minTime: SAMPLE_NS / 2 / SEC, maxTime: 0 };
  const bench = new CpuBenchmark(work, options).run();
  if (bench.error !== undefined) throw bench.error;
  return bench.stats.mean * SEC;
}

/** Returns the CPU ns of one call of a small function, after a warm-up. */
export function perCall(fn: () => void): number {
  // benchmark.js compiles a new loop for each sample, which is slower than the smallest functions.
  const calls = (): void => {
    for (let i = 0; i < CALLS; i++) fn();
  };
  warmUpFor(CALL_WARM_UP_NS, calls);
  return meanNs(calls, CALL_SAMPLES) / CALLS;
}

export type Timing = Pick<Row, "ns" | "cacheHitRate">;

/** Returns the result of `measureNs`, with the hit rate of the lab's flow caches during it. */
export function withHitRate(lab: Lab, measureNs: () => number): Timing {
  let ns = 0;
  const { hits, lookups } = countLookups(lab, () => {
    ns = measureNs();
  });
  return hits === 0 ? { ns } : { ns, cacheHitRate: hits / lookups };
}

/** Takes one sample of `send`, which has been warmed up and sends that many `packets`. */
export const perPacket = (lab: Lab, send: () => void, packets: number): Timing =>
  withHitRate(lab, () => meanNs(send, 1) / packets);

/** A turn lasts long enough to refill the processor's caches after the previous row. */
const TURN_MS = 4;
const MIN_TURN_CALLS = 4;

/**
 * Returns the ns of the fastest call of `work` in one turn. Of calls that take under a millisecond, some meet no other load.
 * The monotonic clock, unlike the process's CPU time, omits V8's compiler threads.
 */
export function fastestCallNs(work: () => void, nowMs = (): number => performance.now()): number {
  let bestMs = Infinity;
  // An interruption must not use up the turn, so each call counts with the best time.
  for (let calls = 0; calls < MIN_TURN_CALLS || calls * bestMs < TURN_MS; calls++) {
    const startMs = nowMs();
    work();
    bestMs = Math.min(bestMs, nowMs() - startMs);
  }
  return bestMs * MS;
}

/**
 * Runs the measurements in turns, so that none gets warmer code than another, and returns the best result of each.
 * Other load and late compilations only ever add time.
 */
export function bestInTurns<T extends Timing>(passes: number, measurements: readonly (() => T)[]): T[] {
  const results = Array.from({ length: passes }, () => measurements.map((measure) => measure()));
  return results.reduce((best, pass) => pass.map((result, i) => (result.ns < best[i].ns ? result : best[i])));
}

export function expectAll(name: string, wanted: number, got: number): void {
  if (got !== wanted) throw new Error(`${name}: ${got} of ${wanted} packets arrived`);
}

export function expectNoLeak(lab: Lab): void {
  lab.wait(SEC);
  // A packet of gossip or a heartbeat may be on a link at this moment.
  for (let ms = 0; ms < 100 && lab.pool.outstanding !== 0; ms++) lab.wait(MS);
  if (lab.pool.outstanding !== 0) throw new Error(`${lab.pool.outstanding} packet buffers leaked`);
}

const CALIBRATION_STEPS = 20_000_000;

/**
 * Returns the CPU ns of one step of a fixed integer loop (xorshift and a 4 KiB table), for comparing
 * machines.
 */
export function calibrate(): number {
  const table = new Int32Array(1024);
  let state = 1;
  const step = perUnit(
    3,
    () => {
      for (let i = 0; i < CALIBRATION_STEPS; i++) {
        state ^= state << 13;
        state ^= state >>> 17;
        state ^= state << 5;
        table[state & 1023] += state;
      }
      return CALIBRATION_STEPS;
    },
    CALL_WARM_UP_NS,
  );
  if (table[0] === 1 && state === 0) throw new Error("calibration went wrong");
  return step;
}
