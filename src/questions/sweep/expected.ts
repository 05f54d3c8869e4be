/** Matches the rows of an earlier results.csv with the runs of a sweep, and compares the verdicts. */

import type { Declarations } from "../../lab/file/parameters.ts";
import type { Values } from "../../lab/file/value-range.ts";
import { badArgument } from "../../util/arguments.ts";
import { plural } from "../../util/plural.ts";
import { unitOf, valueFinder } from "./cell-value.ts";
import { type CsvRow, readRows } from "./csv.ts";
import { doubtsOfRun, runKey, type SweepResult, type SweepRun, type Verdict } from "./result.ts";
import type { VerdictChange } from "./types.ts";

const VERDICTS: readonly Verdict[] = ["pass", "fail", "error", "timeout"];
/** A range that `--set` replaces may be too long to list. */
const MAX_DECLARED_VALUES = 100_000;

/** The expected outcome of one run. */
export interface Expectation {
  readonly verdict: Verdict;
  /** Its other columns, such as the measures, are available as text. */
  readonly row: CsvRow;
}

export interface Expectations {
  /** By {@link runKey}. */
  readonly byRun: ReadonlyMap<string, Expectation>;
  /** Names the rows and runs that have no counterpart. */
  readonly notes: readonly string[];
}

/** A parameter, or the seed. */
interface Axis {
  readonly name: string;
  readonly find: (cell: string) => string[];
  /** Reports whether a cell that matches no value is nevertheless a valid one. */
  readonly isOtherValue: (cell: string) => boolean;
  readonly example: string;
}

function axisOf(name: string, swept: readonly unknown[], declared: Values | null): Axis {
  const values = new Set(swept.map(String));
  for (let i = 0; i < Math.min(declared?.length ?? 0, MAX_DECLARED_VALUES); i++)
    values.add(String(declared!.at(i)));
  // Without a list of values, only their form can be checked.
  const units = new Set(declared === null ? [...values].map(unitOf) : []);
  const isOtherValue = (cell: string): boolean => cell !== "" && units.has(unitOf(cell));
  return { name, find: valueFinder(values), isOtherValue, example: String(swept[0]) };
}

function axesOfRuns(runs: readonly SweepRun[], declarations: Declarations | null): Axis[] {
  const names = new Set(runs.flatMap(({ parameters }) => Object.keys(parameters)));
  const parameters = [...names].map((name) =>
    axisOf(
      name,
      runs.map((run) => run.parameters[name]),
      declarations?.parameters.get(name)?.grid ?? null,
    ),
  );
  const seeds = runs.map(({ seed }) => seed);
  return [...parameters, axisOf("seed", seeds, null)];
}

function verdictOf(row: CsvRow): Verdict {
  const cell = row.cell("verdict")!;
  const verdict = VERDICTS.find((word) => word === cell.toLowerCase().replace(/ed$/, ""));
  if (verdict !== undefined && unitOf(row.cell("seed")!) === "") return verdict;
  const found = [row.cell("seed"), cell].map((text) => JSON.stringify(text)).join(" and ");
  throw badArgument(
    row.place,
    `expected a seed and one of the verdicts ${VERDICTS.join(", ")}, found ${found}`,
  );
}

/** Returns the key of the row's run, a reason if a cell is not understood, or null for a run of another sweep. */
function identify(row: CsvRow, axes: readonly Axis[]): { key: string } | { reason: string } | null {
  const values = new Map<string, string>();
  for (const { name, find, isOtherValue, example } of axes) {
    const cell = row.cell(name);
    if (cell === undefined) return { reason: `no column is named \`${name}\`` };
    const found = find(cell);
    const quoted = JSON.stringify(cell);
    if (found.length > 1)
      throw badArgument(row.place, `${name} ${quoted} may be ${found.join(" or ")}; write one of these`);
    if (found.length === 1) values.set(name, found[0]);
    else if (!isOtherValue(cell))
      return { reason: `${quoted} is not a value of \`${name}\`, such as ${example}` };
  }
  const { seed, ...parameters } = Object.fromEntries(values);
  return values.size < axes.length ? null : { key: runKey({ parameters, seed: Number(seed) }) };
}

/**
 * Reads the expectations for `runs`. `declarations` supplies the values that `runs` leave out. Throws UsageError, which
 * names `file`, for a bad file, and for a known failure that may belong to a run but matches none: that run would be
 * expected to pass.
 */
export function readExpectations(
  csv: string,
  file: string,
  runs: readonly SweepRun[],
  declarations: Declarations | null,
): Expectations {
  const axes = axesOfRuns(runs, declarations);
  const keys = new Set(runs.map(runKey));
  const byRun = new Map<string, Expectation>();
  const unmatched: (Expectation & { reason?: string })[] = [];
  for (const row of readRows(csv, file)) {
    const verdict = verdictOf(row);
    const run = identify(row, axes);
    if (run === null || !("key" in run) || !keys.has(run.key)) {
      unmatched.push({ verdict, row, ...run });
      continue;
    }
    const earlier = byRun.get(run.key) ?? { verdict, row };
    if (earlier.verdict !== verdict)
      throw badArgument(
        row.place,
        `the same run has the verdict ${verdict} here and ${earlier.verdict} in row ${earlier.row.number}; remove one`,
      );
    byRun.set(run.key, earlier);
  }
  const unlisted = keys.size - byRun.size;
  const unclear = unmatched.filter(({ reason }) => reason !== undefined);
  const failure = unclear.find(({ verdict }) => verdict !== "pass");
  if (failure !== undefined && unlisted > 0)
    throw badArgument(failure.row.place, `${failure.reason}; correct the file, or remove the row`);
  const [first] = [...unclear, ...unmatched];
  const notes = [];
  if (first !== undefined)
    notes.push(
      `${file} has ${plural(unmatched.length, "row")} for no run of this sweep, such as row ${first.row.number}${first.reason === undefined ? "" : `: ${first.reason}`}`,
    );
  if (unlisted > 0) notes.push(`${file} does not list ${plural(unlisted, "run")}, which must therefore pass`);
  return { byRun, notes };
}

/** Returns the results that differ from the expected verdicts, or are undecided. A run that is not listed is expected to pass. */
export function verdictChanges(
  results: readonly SweepResult[],
  expectations: Expectations | null,
): VerdictChange[] {
  return results
    .map((result) => ({ result, expected: expectations?.byRun.get(runKey(result))?.verdict ?? null }))
    .filter(
      ({ result, expected }) => result.verdict !== (expected ?? "pass") || doubtsOfRun(result).length > 0,
    );
}
