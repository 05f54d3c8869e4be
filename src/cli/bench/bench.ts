/** `meshwire bench`: measures the path, the network and the emulator for each set-up of a lab file. */

import { type Doubt, formatDoubts, judge, VERDICT_STATUS } from "../../lab/verdict.ts";
import {
  type Baseline,
  changesOf,
  FORMAT_VERSION,
  hadFreeEncryption,
  mismatchDoubts,
  readBaseline,
} from "../../questions/bench/baseline.ts";
import { dropCountJson } from "../../questions/bench/delivery.ts";
import { faultOf } from "../../questions/bench/figures.ts";
import type { BenchPageData } from "../../questions/bench/page/data.ts";
import { failUsage } from "../../questions/ends.ts";
import { prepareOutputFile, readText, writeFile } from "../io/files.ts";
import { htmlPage } from "../io/html-page.ts";
import type { Terminal } from "../io/terminal.ts";
import { runJobs } from "../launch/thread-pool.ts";
import { printNote } from "../setup.ts";
import { baselineText, notesOf } from "./comparison.ts";
import { EXACT_FIGURES } from "./exact.ts";
import { kernelLauncher } from "./kernel/kernel.ts";
import type { BenchRun } from "./run.ts";
import { SectionPrinter } from "./section-printer.ts";
import { type SetUp, type SetUpFlags, setUpsOf } from "./set-up.ts";
import { timeEmulator, timeKernel } from "./timed.ts";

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

/** Measures and prints the figures in the order of their sections. */
async function measureAll(
  setUps: readonly SetUp[],
  flags: BenchFlags,
  terminal: Terminal,
): Promise<{ runs: BenchRun[]; doubts: Doubt[] }> {
  const { flows, bytes = null, captureCost: captures, kernel: needsKernel = false } = flags;
  const needsEmulator = setUps.length === 1 || captures || bytes !== null || flags.json !== undefined;
  const countsFlows = flags.baseline !== undefined;
  const jobs = setUps.map((setUp) => ({ setUp, flows, bytes, countsFlows }));
  const results = await runJobs(EXACT_FIGURES, jobs, flags.jobs, terminal);
  const exact = results.map(({ figures }) => figures);
  const doubts = results.flatMap((result) => result.doubts);
  const printer = new SectionPrinter(terminal, needsKernel);
  printer.print(exact);
  if (needsKernel || needsEmulator) printer.warn(exact, doubts);
  try {
    const kernel = needsKernel ? timeKernel(setUps, { flows, bytes }, terminal) : [];
    printer.print(exact.map((figures, i) => ({ ...figures, ...kernel[i] })));
    const emulator = needsEmulator ? timeEmulator(setUps, { flows, bytes, captures }, terminal) : [];
    const runs = exact.map((figures, i) => ({ ...figures, ...emulator[i], ...kernel[i] }));
    printer.print(runs);
    return { runs, doubts };
  } catch (error) {
    printer.abandon();
    throw error;
  }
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
