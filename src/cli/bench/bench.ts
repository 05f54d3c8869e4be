/** `meshwire bench`: measures the path, the network and the emulator for each set-up of a lab file. */

import { type Doubt, formatDoubts, judge, VERDICT_STATUS } from "../../lab/verdict.ts";
import {
  type Baseline,
  changesOf,
  hadFreeEncryption,
  mismatchDoubts,
  readBaseline,
} from "../../questions/bench/baseline.ts";
import { dropCountJson } from "../../questions/bench/delivery.ts";
import { faultOf, type SetUpFigures } from "../../questions/bench/figures.ts";
import type { BenchPageData } from "../../questions/bench/page/data.ts";
import { printCause } from "../../questions/cause-text.ts";
import { failUsage } from "../../questions/ends.ts";
import { printNote } from "../../questions/output.ts";
import { type CommonKeys, commonKeys } from "../../questions/question.ts";
import { wrap } from "../../util/wrap.ts";
import { prepareOutputFile, readText, writeFile } from "../io/files.ts";
import { htmlPage } from "../io/html-page.ts";
import { JsonFile } from "../io/json-file.ts";
import type { Terminal } from "../io/terminal.ts";
import { runJobs } from "../launch/thread-pool.ts";
import { baselineText, notesOf } from "./comparison.ts";
import { EXACT_FIGURES, type ExactResult } from "./exact.ts";
import { kernelLauncher } from "./kernel/kernel.ts";
import type { BenchRun } from "./run.ts";
import { SectionPrinter } from "./section-printer.ts";
import { type SetUp, type SetUpFlags, setUpsOf } from "./set-up.ts";
import { timeEmulator, timeKernel } from "./timed.ts";

const DEFAULT_TOLERANCE_PERCENT = 5;

export type BenchFlags = SetUpFlags & {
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
  readonly verbose?: boolean;
};

/** Prints the exact figures of the set-ups that work, and then measures and prints their CPU times. */
function addTimes(
  setUps: readonly SetUp[],
  exact: readonly SetUpFigures[],
  doubts: readonly Doubt[],
  flags: BenchFlags,
  terminal: Terminal,
): BenchRun[] {
  const { flows, bytes = null, captureCost: captures, kernel: needsKernel = false } = flags;
  const needsEmulator = setUps[0].prefix === "" || captures || bytes !== null || flags.json !== undefined;
  const printer = new SectionPrinter(terminal, needsKernel, flags.verbose === true);
  printer.print(exact);
  if (needsKernel || needsEmulator) printer.warn(exact, doubts);
  try {
    const kernel = needsKernel ? timeKernel(setUps, { flows, bytes }, terminal) : [];
    printer.print(exact.map((figures, i) => ({ ...figures, ...kernel[i] })));
    const emulator = needsEmulator ? timeEmulator(setUps, { flows, bytes, captures }, terminal) : [];
    const runs = exact.map((figures, i) => ({ ...figures, ...emulator[i], ...kernel[i] }));
    printer.print(runs);
    return runs;
  } catch (error) {
    printer.abandon();
    throw error;
  }
}

/** `runs` are those of the results that have figures. */
function documentOf(
  common: CommonKeys,
  results: readonly ExactResult[],
  runs: readonly BenchRun[],
): CommonKeys {
  const timed = [...runs];
  const objects = results.map(({ figures, parameters, from, to, address, causes }) => {
    const run = figures && timed.shift()!;
    if (run === null)
      return { parameters, from, to, address, causes, path: null, responsePath: null, network: null };
    return {
      ...run,
      causes,
      losses: run.losses?.map(dropCountJson),
      refusals: run.refusals?.map(dropCountJson),
    };
  });
  return { ...common, ...(objects.length === 1 ? objects[0] : { runs: objects }) };
}

function printCauses(results: readonly ExactResult[], setUps: readonly SetUp[], terminal: Terminal): void {
  for (const [i, { figures, from, to, causes, verdict }] of results.entries()) {
    if (causes.length === 0) continue;
    const outcome = figures === null ? "no request reaches a server" : "some requests always fail";
    const scope = verdict === "false" ? "" : " in the lab";
    terminal.out(`\n${wrap(`${setUps[i].prefix}${from} -> ${to} is broken${scope}: ${outcome}.`)}\n`);
    for (const cause of causes) printCause(cause, "Cause", terminal);
  }
  if (results.some(({ causes }) => causes.length > 0))
    terminal.out("`meshwire explain` searches for a fix.\n");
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

/** Prints the changes against a baseline of the same set-ups, and returns whether a figure is worse. */
function compare(
  baseline: Baseline,
  runs: readonly BenchRun[],
  setUps: readonly SetUp[],
  { baseline: file, tolerance = DEFAULT_TOLERANCE_PERCENT }: BenchFlags,
  terminal: Terminal,
): boolean {
  const changes = comparableRuns(runs, setUps, baseline, tolerance, terminal).map((run, i) =>
    changesOf(baseline.runs[i], run, tolerance),
  );
  terminal.out(baselineText(runs, changes, file!, tolerance));
  return changes.flat().some(({ isWorse }) => isWorse);
}

function writeReport(path: string, data: BenchPageData, terminal: Terminal): void {
  const fallback = "`meshwire bench --json` writes the same results.";
  writeFile(path, htmlPage({ name: "bench", title: `Benchmark of ${data.file}`, data, fallback }));
  terminal.out(`\nReport: ${path} (open it in a browser)\n`);
}

/** Runs the benchmark and prints its report. Resolves to the exit status, which is 1 if a path is broken or worse than the baseline. */
export async function benchLabFile(file: string, flags: BenchFlags, plain: Terminal): Promise<number> {
  if (flags.tolerance !== undefined && flags.baseline === undefined)
    failUsage("--tolerance needs --baseline");
  // Fail before the labs run.
  if (flags.kernel) kernelLauncher();
  const all = setUpsOf(file, flags);
  const stored =
    flags.baseline === undefined ? null : readBaseline(readText(flags.baseline), flags.baseline, all);
  const json = new JsonFile(flags.json, plain, true);
  const { terminal } = json;
  if (flags.report !== undefined) prepareOutputFile(flags.report);
  const job = { flows: flags.flows, bytes: flags.bytes ?? null, countsFlows: stored !== null };
  const results = await runJobs(
    EXACT_FIGURES,
    all.map((setUp) => ({ ...job, setUp })),
    flags.jobs,
    terminal,
  );
  const measured = <T>(items: readonly T[]): T[] => items.filter((_, i) => results[i].figures !== null);
  const setUps = measured(all);
  const labDoubts = results.flatMap(({ doubts }) => doubts);
  const exact = results.flatMap(({ figures }) => figures ?? []);
  const runs = exact.length === 0 ? [] : addTimes(setUps, exact, labDoubts, flags, terminal);
  printCauses(results, all, terminal);
  const notes = notesOf(runs);
  for (const note of [...notes, ...(stored?.notes ?? [])]) printNote(note, terminal);
  const baseline = stored && { ...stored, runs: measured(stored.runs) };
  const mismatches = baseline === null ? [] : mismatchDoubts(baseline, runs, flags.baseline!);
  const isCompared = baseline !== null && mismatches.length === 0 && runs.length > 0;
  const isWorse = isCompared && compare(baseline, runs, setUps, flags, terminal);
  // Without a comparison, what is not modelled stays a note. A failed set-up means that another lab was measured.
  const isBroken = ({ figures, causes }: ExactResult): boolean =>
    causes.length > 0 || faultOf(figures!) !== null;
  const judgement = judge(isWorse || results.some(({ verdict }) => verdict === "false"), [
    ...results.flatMap((one) =>
      one.doubts.filter(({ kind }) => isCompared || isBroken(one) || kind === "failed"),
    ),
    ...mismatches,
    // With --set, the user has chosen what to compare.
    ...(isCompared && flags.set === undefined ? baseline.doubts : []),
  ]);
  terminal.err(formatDoubts(judgement.doubts));
  const allNotes = new Set([...results.flatMap((result) => result.notes), ...notes]);
  json.write(() => documentOf(commonKeys(judgement, [...allNotes]), results, runs));
  if (flags.report !== undefined && runs.length > 0)
    writeReport(flags.report, { file, runs, notes }, terminal);
  return VERDICT_STATUS[judgement.verdict];
}
