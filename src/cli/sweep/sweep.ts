/** `meshwire sweep`: runs the grid of a lab file, a bisection or a shrink, and writes the results. */

import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, join } from "node:path";
import type { FileReader } from "../../host/fs/machine-files.ts";
import { loadLabFile } from "../../lab/file/load.ts";
import { RESULT_COLUMNS } from "../../lab/file/parameters.ts";
import { formatDoubts, type Judgement, judge, VERDICT_STATUS } from "../../lab/verdict.ts";
import { printNote } from "../../questions/output.ts";
import { type CommonKeys, commonKeys } from "../../questions/question.ts";
import { sweepCsv } from "../../questions/sweep/csv.ts";
import { type Expectations, readExpectations, verdictChanges } from "../../questions/sweep/expected.ts";
import { sweepJunit } from "../../questions/sweep/junit.ts";
import { checkMeasures, measureChanges } from "../../questions/sweep/measure-changes.ts";
import type { SweepPageData } from "../../questions/sweep/page/data.ts";
import { parseValues, type Shard, SweepPlan, shardOf } from "../../questions/sweep/plan.ts";
import { doubtsOfRun, runKey, type SweepResult, type SweepRun } from "../../questions/sweep/result.ts";
import { pageVerdict } from "../../report/page-verdict.ts";
import { badArgument } from "../../util/arguments.ts";
import { plural } from "../../util/plural.ts";
import { wrap } from "../../util/wrap.ts";
import { lockDirectory } from "../io/directory-lock.ts";
import { tryOutput } from "../io/failed-outputs.ts";
import {
  labReaders,
  prepareOutputFile,
  readLabText,
  readOwnOutput,
  readText,
  writeFile,
} from "../io/files.ts";
import { htmlPage } from "../io/html-page.ts";
import { JsonFile } from "../io/json-file.ts";
import type { Terminal } from "../io/terminal.ts";
import type { Executor } from "./executor.ts";
import { QueueExecutor } from "./queue-executor.ts";
import { connectQueue } from "./redis.ts";
import { LOG_FILE, PREVIOUS_FILE, ResultLog } from "./result-log.ts";
import { Runner } from "./runner.ts";
import { runSearch } from "./search.ts";
import {
  changeLines,
  groupLines,
  measureChangeLines,
  measureLines,
  progressText,
  rateLines,
  totalsLine,
} from "./summary.ts";
import { ThreadExecutor } from "./thread-executor.ts";

export interface SweepFlags {
  readonly out?: string;
  readonly jobs: number | null;
  readonly set?: Readonly<Record<string, string>>;
  readonly seed?: number;
  readonly shard?: Shard;
  readonly junit?: string;
  readonly expect?: string;
  /** Percent. */
  readonly tolerance?: number;
  readonly queue?: string;
  readonly bisect?: string;
  readonly shrink: boolean;
  readonly json?: string;
  /** Seconds. */
  readonly timeout: number;
  /** Megabytes. */
  readonly memory: number;
}

const CSV_FILE = "results.csv";
const PAGE_FILE = "sweep.html";
const PAGE_TITLE = "Sweep of";

/** Validates the lab file with its defaults, and returns its plan and a reader for the files that its runs need. */
function prepare(file: string, source: string, flags: SweepFlags): { plan: SweepPlan; read: FileReader } {
  const { readImport, readAdjacent } = labReaders(file);
  const imports = new Map<string, string | null>();
  const {
    declarations,
    spec,
    labFile: page,
  } = loadLabFile(file, source, null, (name) => imports.set(name, readImport(name)).get(name)!, readAdjacent);
  if (page.commands.every(({ expected, status }) => expected.length === 0 && status === null))
    throw badArgument(
      file,
      "no command has expected output, so every run would pass; add the output that means success",
    );
  const overrides = new Map(
    Object.entries(flags.set ?? {}).map(([name, text]) => [
      name,
      parseValues(name, text, name === flags.bisect, declarations.parameters.get(name)),
    ]),
  );
  if (flags.seed !== undefined) overrides.set("seed", [flags.seed]);
  return {
    plan: new SweepPlan(declarations, spec.seed, overrides),
    read: (name) => imports.get(name) ?? readAdjacent(name),
  };
}

async function openExecutor(
  { queue, jobs, timeout, memory }: SweepFlags,
  terminal: Terminal,
): Promise<Executor> {
  if (queue === undefined)
    return new ThreadExecutor(jobs ?? availableParallelism(), { timeoutSec: timeout, memoryMb: memory });
  return new QueueExecutor(await connectQueue(queue, terminal), timeout, terminal);
}

/** Runs what the log lacks. If the process is interrupted, the log has every run that had finished. */
async function runMissing(
  runner: Runner,
  log: ResultLog,
  runs: readonly SweepRun[],
  terminal: Terminal,
): Promise<void> {
  const missing = runs.filter((run) => !log.results.has(runKey(run)));
  if (missing.length < runs.length)
    terminal.out(`Resuming: ${runs.length - missing.length} of ${plural(runs.length, "run")} are done.\n\n`);
  const startMs = performance.now();
  let [done, failed] = [0, 0];
  terminal.progress(`starting ${plural(missing.length, "run")}`);
  await runner.runAll(missing, (finished) => {
    log.add(finished);
    if (finished.result.verdict === "fail") failed++;
    terminal.progress(progressText(++done, missing.length, failed, performance.now() - startMs));
  });
}

/** One run that is undecided leaves the sweep undecided. */
function judgementOf(unexpected: readonly SweepResult[]): Judgement {
  const doubts = unexpected.flatMap(doubtsOfRun);
  return judge(unexpected.length > 0 && doubts.length === 0, doubts);
}

/** Throws UsageError if the directory has a file with the name of a result that no sweep has written. */
function assertOwnResults(directory: string): void {
  for (const [name, mark] of [
    [CSV_FILE, RESULT_COLUMNS.join(",")],
    [PAGE_FILE, `<title>${PAGE_TITLE} `],
  ]) {
    const path = join(directory, name);
    if (existsSync(path) && !readOwnOutput(path).includes(mark))
      throw badArgument(
        "--out",
        `${path} is not the result of a sweep; move it, or choose another directory`,
      );
  }
}

/** The runs of a sweep, and what it does with their results. */
interface GridSweep {
  readonly file: string;
  readonly source: string;
  readonly grid: readonly SweepRun[];
  readonly out: string;
  readonly measures: readonly string[];
  readonly expectations: Expectations | null;
}

/** Checks the inputs and outputs, so that a mistake is reported before any run. */
function prepareGrid(file: string, source: string, plan: SweepPlan, flags: SweepFlags): GridSweep {
  const { out = `${basename(file, ".md")}-sweep`, junit, expect, tolerance } = flags;
  const { measures } = plan.declarations;
  const grid = plan.grid();
  const expectations =
    expect === undefined ? null : readExpectations(readText(expect), expect, grid, plan.declarations);
  if (tolerance !== undefined) {
    if (expectations === null) throw badArgument("--tolerance", "it needs --expect");
    if (measures.length === 0)
      throw badArgument(
        "--tolerance",
        `${file} has no measure; name a wildcard under \`sweep: { measure: [NAME] }\``,
      );
    checkMeasures(expectations, measures);
  }
  for (const name of [LOG_FILE, CSV_FILE, PAGE_FILE]) prepareOutputFile(join(out, name));
  if (junit !== undefined) prepareOutputFile(junit);
  assertOwnResults(out);
  return { file, source, grid, out, measures, expectations };
}

/** Returns the summary's last line about the measures. */
function measuresVerdict(changed: number, { expect, tolerance }: SweepFlags): string {
  if (tolerance === undefined)
    return changed === 0
      ? `All measures are as in ${expect}.`
      : `Measures changed in ${plural(changed, "run")}. Add --tolerance PERCENT to fail for that.`;
  return changed === 0
    ? `All measures are within ${tolerance}% of ${expect}.`
    : `Measures changed by more than ${tolerance}% in ${plural(changed, "run")}.`;
}

/** Compares results with what is expected. `endings` are the summary's lines after the totals. */
function assess({ measures, expectations }: GridSweep, results: readonly SweepResult[], flags: SweepFlags) {
  const { expect, tolerance } = flags;
  const flagged = verdictChanges(results, expectations);
  const changes = flagged.filter(({ result, expected }) => result.verdict !== (expected ?? "pass"));
  const moved = expectations === null ? [] : measureChanges(results, expectations, measures, tolerance ?? 0);
  const unexpected = new Map(flagged.map(({ result }) => [result, result]));
  for (const { result, message } of tolerance === undefined ? [] : moved)
    if (!unexpected.has(result)) unexpected.set(result, { ...result, message });
  const endings =
    expectations === null
      ? []
      : [
          `${changes.length === 0 ? "All" : `${results.length - changes.length} of the`} verdicts are as in ${expect}.`,
          ...(measures.length === 0 ? [] : [measuresVerdict(moved.length, flags)]),
        ];
  const common = commonKeys(judgementOf([...unexpected.keys()]), [
    ...new Set(results.flatMap(({ notes = [] }) => notes)),
  ]);
  const notes = [...common.notes, ...(expectations?.notes ?? [])];
  return { flagged, changes, moved, unexpected, endings, common, notes };
}

/** Prints the summary, writes the JUnit file, and returns the verdict. */
function summarize(
  sweep: GridSweep,
  results: readonly SweepResult[],
  flags: SweepFlags,
  terminal: Terminal,
): CommonKeys {
  const { file, measures, expectations } = sweep;
  const { junit } = flags;
  const { flagged, changes, moved, unexpected, endings, common, notes } = assess(sweep, results, flags);
  if (junit !== undefined) {
    const reported = results.map((result) => unexpected.get(result) ?? result);
    tryOutput(() => writeFile(junit, sweepJunit(reported, file, [...unexpected.values()])));
  }
  const lines = [
    ...rateLines(results),
    ...measureLines(results, measures),
    ...(expectations === null ? groupLines(file, results) : changeLines(file, changes)),
    ...measureChangeLines(moved),
    totalsLine(results),
    ...endings,
  ];
  for (const note of notes) terminal.err(`${wrap(`note: ${note}`)}\n`);
  terminal.out(`${lines.join("\n")}\n`);
  // The summary has already printed the message of an unexpected error, so only its remedy is missing.
  const doubts = flagged.flatMap(({ result, expected }) =>
    doubtsOfRun([expected, "pass"].includes(result.verdict) ? result : { ...result, message: "" }),
  );
  terminal.out(formatDoubts(judge(false, doubts).doubts));
  return common;
}

async function runGrid(sweep: GridSweep, runner: Runner, flags: SweepFlags, json: JsonFile): Promise<number> {
  const { terminal } = json;
  const { file, source, grid, out } = sweep;
  const runs = shardOf(grid, flags.shard ?? { index: 1, count: 1 });
  const log = new ResultLog(out, source, grid, runs, (name) => runner.hashOf(name));
  if (log.setAside > 0)
    terminal.out(`Moved ${plural(log.setAside, "outdated result")} to ${join(out, PREVIOUS_FILE)}.\n\n`);
  await runMissing(runner, log, runs, terminal);

  // The files cover all shards that share the directory; the summary and the exit status cover this one.
  const resultsOf = (some: readonly SweepRun[]): SweepResult[] =>
    some.flatMap((run) => log.results.get(runKey(run)) ?? []);
  const all = resultsOf(grid);
  const whole = assess(sweep, all, flags);
  const verdict = pageVerdict({ ...whole.common, notes: whole.notes }, totalsLine(all), whole.endings);
  const page = htmlPage({
    name: "sweep",
    title: `${PAGE_TITLE} ${file}`,
    data: { ...({ file, results: all } satisfies SweepPageData), verdict },
    fallback: `${CSV_FILE} has the same results.`,
  });
  const hasCsv = tryOutput(() => writeFile(join(out, CSV_FILE), sweepCsv(all)));
  const hasPage = tryOutput(() => writeFile(join(out, PAGE_FILE), page));
  const common = summarize(sweep, resultsOf(runs), flags, terminal);
  if (hasCsv && hasPage) terminal.out(`Results: ${join(out, PAGE_FILE)}, ${CSV_FILE} and ${LOG_FILE}\n`);
  json.write(() => ({ ...common, results: resultsOf(runs) }));
  return VERDICT_STATUS[common.verdict];
}

/** Resolves to the exit status. Rejects with ScenarioError, UsageError and FileError. */
export async function runSweep(file: string, flags: SweepFlags, terminal: Terminal): Promise<number> {
  const source = readLabText(file);
  const { plan, read } = prepare(file, source, flags);
  const isSearch = flags.bisect !== undefined || flags.shrink;
  const json = new JsonFile(flags.json, terminal);
  if (isSearch && flags.out !== undefined)
    printNote("a search writes nothing to --out; use --json FILE", terminal);
  const sweep = isSearch ? null : prepareGrid(file, source, plan, flags);
  const unlock = sweep && (await lockDirectory(sweep.out, "wait for that sweep, or choose another --out"));
  let executor: Executor | undefined;
  try {
    executor = await openExecutor(flags, terminal);
    const runner = new Runner(executor, { file, source }, read);
    return await (sweep === null
      ? runSearch(file, plan, runner, flags.bisect, json)
      : runGrid(sweep, runner, flags, json));
  } finally {
    await executor?.close();
    unlock?.();
  }
}
