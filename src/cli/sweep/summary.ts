/** The text that a sweep prints: its progress, tables of pass rates and measures, and the failures with their replay commands. */

import type { MeasureChange } from "../../questions/sweep/measure-changes.ts";
import {
  axesOf,
  failureGroups,
  failureTitle,
  parametersText,
  replayCommand,
  type SweepResult,
  tally,
  tallyText,
} from "../../questions/sweep/result.ts";
import type { VerdictChange } from "../../questions/sweep/types.ts";
import { aligned } from "../../util/aligned.ts";
import { groupBy } from "../../util/group-by.ts";
import { numberText } from "../../util/number-text.ts";
import { plural } from "../../util/plural.ts";
import { COLUMNS, wrap } from "../../util/wrap.ts";
import { launcherWords } from "../typed-line.ts";

const MAX_ROWS = 40;
const MAX_LISTED = 10;
const BAR_WIDTH = 24;

/** Returns a progress bar with an estimate of the remaining time. */
export function progressText(done: number, total: number, failed: number, elapsedMs: number): string {
  const filled = Math.floor((BAR_WIDTH * done) / total);
  const leftSec = Math.ceil((elapsedMs / 1000 / done) * (total - done));
  const left = leftSec < 120 ? `${leftSec} s` : `${Math.round(leftSec / 60)} min`;
  return `[${"#".repeat(filled).padEnd(BAR_WIDTH, ".")}] ${done}/${total} runs, ${failed} failed, ${left} left`;
}

/** What a table shows for the runs of a cell, and the heading of its only column. */
interface Statistic {
  readonly heading: string;
  readonly of: (group: readonly SweepResult[]) => string;
}

/** Returns a row per combination of `rowNames`, and a column per value of `column` if there is one. */
function table(
  results: readonly SweepResult[],
  statistic: Statistic,
  rowNames: readonly string[],
  column: { name: string; values: string[] } | null,
): string[] {
  const cellsOf = ({ parameters }: SweepResult): string[] => rowNames.map((name) => String(parameters[name]));
  const cell = (group: readonly SweepResult[]): string => (group.length === 0 ? "-" : statistic.of(group));
  const rows = groupBy(results, (result) => JSON.stringify(cellsOf(result))).map((group) => [
    ...cellsOf(group[0]),
    ...(column?.values.map((value) =>
      cell(group.filter(({ parameters }) => String(parameters[column.name]) === value)),
    ) ?? [cell(group)]),
  ]);
  const heads = column?.values.map((value, i) => (i === 0 ? `${column.name}=${value}` : value)) ?? [
    statistic.heading,
  ];
  return aligned([[...rowNames, ...heads], ...rows]);
}

/** Returns a table of the whole grid if that fits on a screen, and else one for each parameter alone. */
function tables(results: readonly SweepResult[], statistic: Statistic): string[] {
  const axes = axesOf(results);
  const names = axes.map(({ name }) => name);
  const combinations = axes.reduce((product, { values }) => product * values.length, 1);
  for (const column of [...(axes.length > 1 ? axes.toReversed() : []), null]) {
    if (
      axes.length === 0 ||
      combinations / (column?.values.length ?? 1) > MAX_ROWS ||
      (column?.values.length ?? 0) > COLUMNS
    )
      continue;
    const lines = table(
      results,
      statistic,
      names.filter((name) => name !== column?.name),
      column,
    );
    if (lines.every(({ length }) => length <= COLUMNS)) return [...lines, ""];
  }
  return axes
    .filter(({ values }) => values.length <= MAX_ROWS)
    .flatMap(({ name }) => [...table(results, statistic, [name], null), ""]);
}

export const rateLines = (results: readonly SweepResult[]): string[] =>
  tables(results, { heading: "passed", of: (group) => tallyText(tally(group)) });

/** Returns the mean of each measure, over the runs that have it. */
export function measureLines(results: readonly SweepResult[], names: readonly string[]): string[] {
  return names.flatMap((name) => {
    const mean = (group: readonly SweepResult[]): string => {
      const values = group.flatMap(({ measures }) => measures[name] ?? []);
      return values.length === 0
        ? "-"
        : numberText(values.reduce((sum, value) => sum + value) / values.length);
    };
    const lines = tables(results, { heading: name, of: mean });
    return lines.length === 0 ? [`Mean of ${name}: ${mean(results)}`, ""] : [`Mean of ${name}:`, ...lines];
  });
}

const indented = (text: string | undefined): string[] => text?.split("\n").map((line) => `  ${line}`) ?? [];

/** Describes one failure or error, with the command that replays it. */
export function failureLines(file: string, result: SweepResult): string[] {
  return [
    ...indented(result.command),
    ...indented(result.message),
    ...indented(result.cause?.message).map((line) => wrap(line)),
    `  replay: ${[...launcherWords(), replayCommand(file, result)].join(" ")}`,
  ];
}

const rest = (count: number, what: string): string[] =>
  count > MAX_LISTED ? [`results.csv has ${count - MAX_LISTED} more ${what}.`, ""] : [];

export function groupLines(file: string, results: readonly SweepResult[]): string[] {
  const groups = failureGroups(results);
  const lines = groups
    .slice(0, MAX_LISTED)
    .flatMap(({ example, results: { length } }) => [
      `${length} ${length === 1 ? "run" : "runs"}: ${failureTitle(example)}`,
      ...failureLines(file, example),
      "",
    ]);
  return [...lines, ...rest(groups.length, "kinds of failure")];
}

export function changeLines(file: string, changes: readonly VerdictChange[]): string[] {
  const lines = changes
    .slice(0, MAX_LISTED)
    .flatMap(({ result, expected }) => [
      `${expected === null ? "not listed" : `expected ${expected}`}, found ${result.verdict}${result.verdict === "fail" ? ` (${failureTitle(result)})` : ""}`,
      ...failureLines(file, result),
      "",
    ]);
  return [...lines, ...rest(changes.length, "changed verdicts")];
}

export function measureChangeLines(changes: readonly MeasureChange[]): string[] {
  if (changes.length === 0) return [];
  const lines = changes
    .slice(0, MAX_LISTED)
    .map(({ result: { parameters, seed }, message }) =>
      wrap(`  ${parametersText({ ...parameters, seed })}: ${message}`, "    "),
    );
  return ["Changed measures:", ...lines, "", ...rest(changes.length, "runs with changed measures")];
}

/** Returns `60 runs: 41 passed, 17 failed, 2 errors`. */
export function totalsLine(results: readonly SweepResult[]): string {
  const count = (wanted: string): number => results.filter(({ verdict }) => verdict === wanted).length;
  const unjudged = ["error", "timeout"]
    .filter((verdict) => count(verdict) > 0)
    .map((verdict) => `, ${plural(count(verdict), verdict)}`);
  return `${results.length} ${results.length === 1 ? "run" : "runs"}: ${count("pass")} passed, ${count("fail")} failed${unjudged.join("")}${unjudged.length > 0 ? " (marked !)" : ""}`;
}
