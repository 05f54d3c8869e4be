/** Sweeps for the library. They run on the calling thread, without a time or memory limit. */

import { loadLabFile } from "../../lab/file/load.ts";
import type { Declarations } from "../../lab/file/parameters.ts";
import { parseRange, type Value, type Values } from "../../lab/file/value-range.ts";
import {
  anInteger,
  anObject,
  aString,
  badArgument,
  type Check,
  check,
  listOf,
  oneOf,
  optional,
  options,
  recordOf,
} from "../../util/arguments.ts";
import { sweepCsv as csvOf } from "./csv.ts";
import { readExpectations, verdictChanges } from "./expected.ts";
import { sweepJunit as junitOf } from "./junit.ts";
import { SweepPlan, shardOf } from "./plan.ts";
import type { SweepResult, SweepRun } from "./result.ts";
import { runJob } from "./run-job.ts";
import { bisectSearch, type Search, shrinkSearch } from "./search.ts";
import type { BisectOptions, Boundary, SearchOptions, Shrunk, SweepOptions, VerdictChange } from "./types.ts";

const aValue = check("a number, a string or a boolean", (value) =>
  ["string", "number", "boolean"].includes(typeof value) ? (value as Value) : null,
);

const someValues: Check<Values> = (value, name) => {
  if (Array.isArray(value)) return listOf(aValue)(value, name);
  const range = typeof value === "string" ? parseRange(value) : null;
  if (typeof range === "string") throw badArgument(name, range);
  return range ?? [aValue(value, name)];
};

const COMMON = {
  source: aString,
  file: optional(aString),
  files: optional(recordOf(aString)),
  set: optional(recordOf(someValues)),
};
const searchOptions = options(COMMON);
const sweepOptions = options({
  ...COMMON,
  shard: optional(options({ index: anInteger(1), count: anInteger(1) })),
});
const bisectOptions = options({ ...COMMON, parameter: aString });

const someResults = listOf((value, name) => {
  const { parameters, seed, verdict, measures } = anObject(value, name);
  recordOf(aValue)(parameters, `${name}: parameters`);
  anInteger(0)(seed, `${name}: seed`);
  oneOf(["pass", "fail", "error", "timeout"])(verdict, `${name}: verdict`);
  anObject(measures, `${name}: measures`);
  return value as SweepResult;
});

/** The parameters of each result's lab file, which tell a row for another run from a mistyped one. */
const declarationsOf = new WeakMap<SweepResult, Declarations>();

function prepare({
  source,
  file = "lab.md",
  files: given = {},
  set = {},
}: ReturnType<typeof searchOptions>): { plan: SweepPlan; run: (run: SweepRun) => SweepResult } {
  const directories = Object.keys(given).flatMap((name) =>
    [...name.matchAll(/\//g)].map(({ index }) => [name.slice(0, index + 1), ""]),
  );
  const files: Record<string, string> = { ...Object.fromEntries(directories), ...given };
  const { declarations, spec } = loadLabFile(file, source, null, (name) =>
    Object.hasOwn(files, name) ? files[name] : null,
  );
  return {
    plan: new SweepPlan(declarations, spec.seed, new Map(Object.entries(set))),
    run(run) {
      const { result } = runJob({ file, source, files, ...run });
      declarationsOf.set(result, declarations);
      return result;
    },
  };
}

function drive<T>(search: Search<T>, run: (next: SweepRun) => SweepResult): T {
  let step = search.next();
  while (!step.done) step = search.next(step.value.map(run));
  return step.value;
}

/**
 * Runs a lab file with every combination of its parameters and seeds, and returns the results in the order of the
 * grid. Throws ScenarioError for a bad lab file, and UsageError for a bad option or more than a million runs.
 */
export function sweep(settings: SweepOptions): SweepResult[] {
  const { shard = { index: 1, count: 1 }, ...rest } = sweepOptions(settings, "sweep");
  anInteger(1, shard.count)(shard.index, "sweep: shard: index");
  const { plan, run } = prepare(rest);
  return shardOf(plan.grid(), shard).map(run);
}

/** Finds the boundary between passing and failing values of a parameter. Throws like `sweep`, and UsageError if a run ends in an error. */
export function bisect(settings: BisectOptions): Boundary {
  const { parameter, ...rest } = bisectOptions(settings, "bisect");
  const { plan, run } = prepare(rest);
  return drive(bisectSearch(plan, parameter), run);
}

/** Reduces the failing combination in `set` to the parameters that matter. Throws like `bisect`. */
export function shrink(settings: SearchOptions): Shrunk {
  const { plan, run } = prepare(searchOptions(settings, "shrink"));
  return drive(shrinkSearch(plan), run);
}

/**
 * Returns the results that are undecided, or whose verdicts differ from the text of an earlier results.csv. A run that it does
 * not list is expected to pass. Throws UsageError if the text is not such a file, or has a known failure that
 * it cannot match.
 */
export function changedVerdicts(results: readonly SweepResult[], csv: string): VerdictChange[] {
  someResults(results, "changedVerdicts: results");
  const name = "changedVerdicts: csv";
  const declarations = declarationsOf.get(results[0]) ?? null;
  return verdictChanges(results, readExpectations(aString(csv, name), name, results, declarations));
}

/** Returns the text of results.csv. Throws UsageError for a wrong argument. */
export function sweepCsv(results: readonly SweepResult[]): string {
  return csvOf(someResults(results, "sweepCsv: results"));
}

/**
 * Returns a JUnit report with one test case for each combination. The results in `unexpected`, by default those that
 * did not pass, make their cases fail. Throws UsageError for a wrong argument.
 */
export function sweepJunit(
  results: readonly SweepResult[],
  file?: string,
  unexpected?: readonly SweepResult[],
): string {
  return junitOf(
    someResults(results, "sweepJunit: results"),
    optional(aString)(file, "sweepJunit: file"),
    optional(someResults)(unexpected, "sweepJunit: unexpected"),
  );
}
