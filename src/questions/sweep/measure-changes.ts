/** Compares the measures of a sweep with those of an earlier results.csv. */
import { badArgument } from "../../util/arguments.ts";
import { changeText, exceedsTolerance } from "../../util/tolerance.ts";
import { numbersOf } from "./cell-value.ts";
import type { Expectations } from "./expected.ts";
import { runKey, type SweepResult } from "./result.ts";

/** A run with measures that are not the expected ones. */
export interface MeasureChange {
  readonly result: SweepResult;
  /** Such as `rate: 100 -> 50 (-50%)`. */
  readonly message: string;
}

/** Throws UsageError unless every run that is expected to pass has a number for each measure. */
export function checkMeasures({ byRun }: Expectations, names: readonly string[]): void {
  for (const { verdict, row } of byRun.values())
    for (const name of verdict === "pass" ? names : []) {
      const cell = row.cell(name);
      if (cell === undefined)
        throw badArgument(row.place, `no column is named \`${name}\`; use the results.csv of this lab file`);
      if (cell !== "" && numbersOf(cell).length === 0)
        throw badArgument(row.place, `expected a number for \`${name}\`, found ${JSON.stringify(cell)}`);
    }
}

function difference(cell: string, now: number | undefined, percent: number): string | null {
  const readings = numbersOf(cell);
  if (readings.length === 0) return now === undefined ? null : `no value -> ${now}`;
  if (now === undefined) return `${readings[0]} -> no value`;
  if (readings.some((before) => !exceedsTolerance(before, now, percent))) return null;
  return `${readings[0]} -> ${now}${changeText(readings[0], now)}`;
}

/**
 * Returns the runs in which a measure rose or fell by more than `percent`, or has a value on one side only. A sweep
 * cannot know which direction is better.
 */
export function measureChanges(
  results: readonly SweepResult[],
  { byRun }: Expectations,
  names: readonly string[],
  percent: number,
): MeasureChange[] {
  return results.flatMap((result) => {
    const row = byRun.get(runKey(result))?.row;
    const texts = names.flatMap((name) => {
      const text = difference(row?.cell(name) ?? "", result.measures[name], percent);
      return text === null ? [] : `${name}: ${text}`;
    });
    return texts.length === 0 ? [] : { result, message: texts.join(", ") };
  });
}
