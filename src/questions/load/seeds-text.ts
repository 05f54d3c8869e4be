/** Says which seeds the runs of a load cover, and how far their outages differ. */

import {
  type LoadRun,
  longestMs,
  ratesOf,
  runName,
  setUpName,
  staysDown,
} from "../../questions/load/comparison.ts";
import { secondsText } from "../../questions/load/wording.ts";
import { seedListText, variedNames } from "../set-ups.ts";

export const seedsOf = (runs: readonly LoadRun[]): number[] =>
  [...new Set(runs.map(({ seed }) => seed))].sort((a, b) => a - b);

export const seedsText = (runs: readonly LoadRun[]): string => seedListText(seedsOf(runs));

function rangeText(values: readonly number[], format: (value: number) => string): string {
  const [least, most] = [format(Math.min(...values)), format(Math.max(...values))];
  return least === most ? least : `${least} to ${most}`;
}

function spreadText(runs: readonly LoadRun[]): string {
  const down = runs.filter(staysDown);
  const lengths = runs.filter((run) => !staysDown(run)).map(longestMs);
  const failed = runs.map((run) => run.failed);
  const parts = [`${rangeText(failed, String)} failed`];
  if (lengths.length > 0) parts.push(`longest outage ${rangeText(lengths, secondsText)}`);
  if (down.length > 0) parts.push(lengths.length > 0 ? `no recovery with ${seedsText(down)}` : "no recovery");
  return parts.join(", ");
}

/** Returns a line for each set-up and failure that ran with several seeds and lost requests. */
export function seedRanges(runs: readonly LoadRun[]): string[] {
  const names = variedNames(runs).filter((name) => name !== "seed");
  const rates = ratesOf(runs);
  const groups = Map.groupBy(runs, ({ failure, ...run }) =>
    runName({ setUp: setUpName(run, names, rates), failure }),
  );
  return [...groups]
    .filter(([, group]) => seedsOf(group).length > 1 && group.some(({ failed }) => failed > 0))
    .map(([name, group]) => `Over ${seedsText(group)}${name && ` (${name})`}: ${spreadText(group)}.`);
}
