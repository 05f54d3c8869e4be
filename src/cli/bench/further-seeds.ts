/** Repeats each set-up whose path loses or delays packets at random with further seeds, and each whose limit they could decide. */

import { judgeLimits, type Limits } from "../../questions/bench/assertions.ts";
import { faultOf } from "../../questions/bench/figures.ts";
import { hasRandomPath, MIN_SEEDS, summarize } from "../../questions/bench/summary.ts";
import type { Terminal } from "../io/terminal.ts";
import { runJobs } from "../launch/thread-pool.ts";
import { EXACT_FIGURES, type ExactResult } from "./exact.ts";
import type { BenchRun } from "./run.ts";
import type { SetUp } from "./set-up.ts";

/** Returns the further runs that work, and a note for each that does not. Seeds that the user chose get none. */
export async function furtherRuns(
  setUps: readonly SetUp[],
  results: readonly ExactResult[],
  limits: Limits,
  threads: number | null,
  terminal: Terminal,
): Promise<{ runs: BenchRun[]; notes: string[] }> {
  const working = (some: readonly ExactResult[]): BenchRun[] =>
    some.flatMap(({ figures }) => (figures === null || faultOf(figures) !== null ? [] : figures));
  const needsSeeds = (run: BenchRun): boolean =>
    hasRandomPath(run) || judgeLimits(summarize([run])[0], limits).needsSeeds;
  const random = "seed" in setUps[0].parameters ? [] : working(results).filter(needsSeeds);
  const jobs = random.flatMap((run) => {
    const first = setUps[results.findIndex(({ figures }) => figures === run)];
    return Array.from({ length: MIN_SEEDS - 1 }, (_, i) => {
      const seed = (run.seed + i + 1) >>> 0;
      const setUp = { ...first, point: { ...first.point, seed }, prefix: `seed=${seed} ${first.prefix}` };
      return { setUp, flows: 1, bytes: null, countsFlows: false };
    });
  });
  const further = await runJobs(EXACT_FIGURES, jobs, threads, terminal);
  return {
    runs: working(further),
    notes: jobs
      .filter((_, i) => working([further[i]]).length === 0)
      .map(({ setUp }) => `${setUp.prefix}the path is broken with this further seed, so the figures omit it`),
  };
}
