/** Times traffic in rounds, after V8 has optimised its path. Each round gives a CPU time per packet, in ns. */
import { BATCH, type Traffic } from "../../questions/bench/traffic.ts";
import { median } from "../../util/median.ts";
import { cpuNs, warmUp } from "./cpu-time.ts";

const ROUNDS = 5;
/** Rounds are noisy if they differ by more than this fraction of their median. */
const MAX_SPREAD = 0.25;
/** The first packets of each flow are slower, so they are sent before the measurement. */
const FIRST_PACKETS = 12;
/** The first packets take at most as long as this many rounds. */
const FIRST_PACKETS_ROUNDS = 200;

/** V8 optimises a function after 30,000 calls (`v8-flags.js`), and some see only the data or only the ACKs. */
export const WARM_UP_PACKETS = 60_000;
/** If V8 has optimised the path already, only the flow cache has to fill. */
const WARM_PATH_PACKETS = 10_000;
/** The times of {@link steadyRounds}, as multiples of a plain round. */
const STEADY = { round: 3, maxWarmUp: 100 };
const MAX_STEADY_ROUNDS = 15;

export const isNoisy = (rounds: readonly number[]): boolean =>
  Math.max(...rounds) - Math.min(...rounds) > MAX_SPREAD * median(rounds);

function timeRound(traffic: Traffic, roundNs: number, work: () => void): number {
  const before = traffic.counts.packets;
  const start = cpuNs();
  let spent = 0;
  while (spent < roundNs) {
    work();
    spent = cpuNs() - start;
  }
  return spent / (traffic.counts.packets - before);
}

function sendFirstPackets(traffic: Traffic, maxNs: number): void {
  const until = cpuNs() + maxNs;
  for (let left = FIRST_PACKETS * traffic.flows; left > 0 && cpuNs() < until; left -= BATCH)
    traffic.sendBatch();
}

/** Returns several rounds, after a warm-up in rounds of the same length. */
export function timeRounds(traffic: Traffic, roundNs: number, work: () => void): number[] {
  const round = (): number => timeRound(traffic, roundNs, work);
  sendFirstPackets(traffic, FIRST_PACKETS_ROUNDS * roundNs);
  warmUp(round);
  return Array.from({ length: ROUNDS }, round);
}

/**
 * Returns the first run of short rounds that agree, or the last rounds if none do. The warm-up counts packets, so it is
 * short for a path that an earlier set-up has made fast, and long for new code.
 */
export function steadyRounds(traffic: Traffic, roundNs: number, work: () => void, isWarm: boolean): number[] {
  const round = (): number => timeRound(traffic, STEADY.round * roundNs, work);
  const warmPackets = traffic.counts.packets + (isWarm ? WARM_PATH_PACKETS : WARM_UP_PACKETS);
  sendFirstPackets(traffic, FIRST_PACKETS_ROUNDS * roundNs);
  const until = cpuNs() + STEADY.maxWarmUp * roundNs;
  while (traffic.counts.packets < warmPackets && cpuNs() < until) work();
  const rounds = Array.from({ length: ROUNDS }, round);
  while (rounds.length < MAX_STEADY_ROUNDS && isNoisy(rounds.slice(-ROUNDS))) rounds.push(round());
  return rounds.slice(-ROUNDS);
}
