/** `meshwire bench`: measures the path, the network and the emulator for each set-up of a lab file. */

import {
  type Baseline,
  changesOf,
  FORMAT_VERSION,
  hadFreeEncryption,
  mismatchDoubts,
  readBaseline,
} from "../../lab/bench/baseline.ts";
import { dropCountJson } from "../../lab/bench/delivery.ts";
import { faultOf } from "../../lab/bench/figures.ts";
import type { BenchPageData } from "../../lab/bench/page/data.ts";
import { failUsage } from "../../lab/bench/target.ts";
import { type Doubt, formatDoubts, judge, VERDICT_STATUS } from "../../lab/verdict.ts";
import { SysError } from "../../util/errors.ts";
import { prepareOutputFile, readText, writeFile } from "../io/files.ts";
import { htmlPage } from "../io/html-page.ts";
import type { Terminal } from "../io/terminal.ts";
import type { TaskTerminal } from "../launch/task.ts";
import { jobProgress, runJobs } from "../launch/thread-pool.ts";
import { printNote } from "../setup.ts";
import { baselineText, comparisonText, notesOf } from "./comparison.ts";
import { EXACT_FIGURES } from "./exact.ts";
import { kernelLauncher, measureKernel } from "./kernel/kernel.ts";
import { type BenchResult, measure, openTraffic } from "./measure.ts";
import { reportText } from "./report.ts";
import { type BenchRun, isTimed } from "./run.ts";
import { type Measurement, type SetUp, type SetUpFlags, setUpsOf, withSetUp } from "./set-up.ts";

/** Shorter rounds end while V8 still compiles the packet path. */
const ROUND_NS = 200_000_000;
/** A comparison spends less time on the figures that follow the packet rate. */
const COMPARISON_ROUND_NS = 15_000_000;
const DEFAULT_TOLERANCE_PERCENT = 5;

export interface BenchFlags extends SetUpFlags {
  readonly jobs: number;
  readonly flows: number;
  readonly bytes?: number;
  readonly captureCost: boolean;
  readonly kernel?: boolean;
  readonly baseline?: string;
  /** Percent. */
  readonly tolerance?: number;
  readonly report?: string;
  readonly json?: string;
}

/** CPU times are measured while no other thread runs: `cpuNs` counts the whole process, and cores share their caches. */
async function measureAll(
  setUps: readonly SetUp[],
  flags: BenchFlags,
  terminal: Terminal,
): Promise<{ runs: BenchRun[]; doubts: Doubt[] }> {
  const { flows, bytes = null, captureCost: captures } = flags;
  // Only the first pass prints the labs' notes.
  const quiet: TaskTerminal = { ...terminal, err() {} };
  const inTurn = <T>(measurement: Measurement<T>): T[] =>
    setUps.map((setUp, i) =>
      withSetUp(setUp, { ...quiet, progress: jobProgress(quiet, i, setUps.length) }, measurement),
    );
  const roundNs = setUps.length === 1 ? ROUND_NS : COMPARISON_ROUND_NS;
  const timeEmulator =
    (rateRoundNs: number): Measurement<BenchResult | null> =>
    (start, progress) => {
      const started = start();
      try {
        return measure(started.live, started, { flows, bytes, captures, roundNs, rateRoundNs }, progress);
      } catch (error) {
        if (error instanceof SysError) return null;
        throw error;
      }
    };
  const timeKernel: Measurement<Pick<BenchRun, "kernel">> = (start, progress) => {
    const started = start();
    progress("measuring in the kernel");
    return { kernel: measureKernel(started.live, started, openTraffic(started, { flows, bytes }).traffic) };
  };
  const needsEmulator = setUps.length === 1 || captures || bytes !== null || flags.json !== undefined;
  const countsFlows = flags.baseline !== undefined;
  const jobs = setUps.map((setUp) => ({ setUp, flows, bytes, countsFlows }));
  const exact = await runJobs(EXACT_FIGURES, jobs, flags.jobs, terminal);
  // A discarded pass lets the first set-up find V8 in the same state as the others do.
  if (needsEmulator && setUps.length > 1) withSetUp(setUps.at(-1)!, quiet, timeEmulator(roundNs));
  const emulator = needsEmulator ? inTurn(timeEmulator(ROUND_NS)) : [];
  for (const { prefix } of setUps.filter((_, i) => emulator[i] === null))
    printNote(
      `${prefix}the emulator was not timed, because its parallel connections broke under load`,
      terminal,
    );
  const kernel = flags.kernel ? inTurn(timeKernel) : [];
  return {
    runs: exact.map(({ figures }, i) => ({ ...figures, ...emulator[i], ...kernel[i] })),
    doubts: exact.flatMap(({ doubts }) => doubts),
  };
}

function jsonText(runs: readonly BenchRun[]): string {
  const objects = runs.map((run) => ({
    ...run,
    losses: run.losses?.map(dropCountJson),
    refusals: run.refusals?.map(dropCountJson),
  }));
  const json = { version: FORMAT_VERSION, ...(runs.length === 1 ? objects[0] : { runs: objects }) };
  return `${JSON.stringify(json, null, 1)}\n`;
}

/** Returns the runs as the baseline's release would have measured them. */
function comparableRuns(
  runs: readonly BenchRun[],
  setUps: readonly SetUp[],
  baseline: Baseline,
  tolerance: number,
  terminal: Terminal,
): BenchRun[] {
  const differs = runs.map(
    ({ network }, i) => network.encryptionNs > 0 && hadFreeEncryption(baseline.runs[i]),
  );
  if (differs.includes(true))
    printNote(
      "the baseline predates `encryption-cost`, so it is compared with a run in which that is 0",
      terminal,
    );
  return runs.map((run, i) => {
    const before = baseline.runs[i];
    // Pacing changes which packets meet the random losses, and that alone must not fail an older baseline.
    const mayBePacing = !before.paced && changesOf(before, run, tolerance).some(({ isWorse }) => isWorse);
    if (!differs[i] && !mayBePacing) return run;
    if (!differs[i])
      printNote(
        `${setUps[i].prefix}the baseline predates paced transfers, so it is compared with a run without pacing`,
        terminal,
      );
    const encryptionNs = differs[i] ? 0 : undefined;
    const job = { setUp: setUps[i], flows: 1, bytes: null, countsFlows: false, encryptionNs, isPaced: false };
    return { ...run, ...EXACT_FIGURES.run(job, { ...terminal, err() {} }).figures };
  });
}

/** Runs the benchmark and prints its report. Resolves to the exit status, which is 1 if a path is broken or worse than the baseline. */
export async function benchLabFile(file: string, flags: BenchFlags, terminal: Terminal): Promise<number> {
  const { json, report, tolerance = DEFAULT_TOLERANCE_PERCENT } = flags;
  if (flags.tolerance !== undefined && flags.baseline === undefined)
    failUsage("--tolerance needs --baseline");
  // Fail before the labs run.
  if (flags.kernel) kernelLauncher();
  const setUps = setUpsOf(file, flags);
  const baseline =
    flags.baseline === undefined ? null : readBaseline(readText(flags.baseline), flags.baseline, setUps);
  for (const path of [json, report]) if (path !== undefined) prepareOutputFile(path);
  const { runs, doubts: labDoubts } = await measureAll(setUps, flags, terminal);
  const notes = notesOf(runs);
  terminal.out(runs.length === 1 && isTimed(runs[0]) ? reportText(runs[0]) : comparisonText(runs));
  for (const note of [...notes, ...(baseline?.notes ?? [])]) printNote(note, terminal);
  if (json !== undefined) writeFile(json, jsonText(runs));
  if (report !== undefined)
    writeFile(
      report,
      htmlPage({
        name: "bench",
        title: `Benchmark of ${file}`,
        data: { file, runs, notes } satisfies BenchPageData,
        fallback: "`meshwire bench --json` writes the same results.",
      }),
    );
  const isBroken = runs.some((run) => faultOf(run) !== null);
  const mismatches = baseline === null ? [] : mismatchDoubts(baseline, runs, flags.baseline!);
  if (baseline === null || mismatches.length > 0) {
    // Without a comparison, what is not modelled stays a note. A failed set-up means that another lab was measured.
    const failed = labDoubts.filter(({ kind }) => kind === "failed");
    const { verdict, doubts } = judge(isBroken, [...failed, ...mismatches]);
    terminal.err(formatDoubts(doubts));
    return VERDICT_STATUS[verdict];
  }
  const changes = comparableRuns(runs, setUps, baseline, tolerance, terminal).map((run, i) =>
    changesOf(baseline.runs[i], run, tolerance),
  );
  terminal.out(baselineText(runs, changes, flags.baseline!, tolerance));
  const { verdict, doubts } = judge(isBroken || changes.flat().some(({ isWorse }) => isWorse), [
    ...labDoubts,
    // With --set, the user has chosen what to compare.
    ...(flags.set === undefined ? baseline.doubts : []),
  ]);
  terminal.err(formatDoubts(doubts));
  return VERDICT_STATUS[verdict];
}
