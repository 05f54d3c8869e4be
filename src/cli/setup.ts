/** Reads the arguments that name a lab: its files, the request after them, and the set-ups of `--set`. */

import { existsSync } from "node:fs";
import { isKnownCommand } from "../lab/file/check-commands.ts";
import type { LoadedLabFile } from "../lab/file/load.ts";
import type { Declarations, ParameterValues } from "../lab/file/parameters.ts";
import { parseValue } from "../lab/file/value-range.ts";
import { setUpText, variedNames } from "../questions/set-ups.ts";
import { comparedRuns } from "../questions/sweep/plan.ts";
import { quotedWord } from "../userland/shell/runtime/tracing.ts";
import { UsageError } from "../util/errors.ts";
import { userWord } from "../util/user-shell.ts";
import { isMeantAsDump } from "./io/files.ts";
import { readInputs, readLabOrDumps } from "./io/lab-or-dumps.ts";

/** The flags that every question about a lab has. */
export type LabFlags = {
  readonly seed?: number;
  /** The text after each `NAME=` of `--set`. */
  readonly set?: Readonly<Record<string, string>>;
  readonly json?: string;
};

export interface LoadedSetUp {
  readonly loaded: LoadedLabFile;
  readonly parameters: ParameterValues;
  /** The parameters that differ between the set-ups, such as `seed=2`. */
  readonly label: string;
}

/**
 * Separates the files from the command or URL that follows them. With `--to`, there may be none. Throws UsageError
 * for a command that is not in quotes.
 */
export function splitRequest(
  name: string,
  words: readonly string[],
): { paths: string[]; request: string | undefined } {
  const last = words.at(-1)!;
  if (words.length === 1 || (existsSync(last) && isMeantAsDump(last)))
    return { paths: [...words], request: undefined };
  const paths = words.slice(0, -1);
  const start = paths.findIndex((word, i) => i > 0 && isKnownCommand(word) && !existsSync(word));
  if (start < 0) return { paths, request: last };
  const quoted = [...words.slice(0, start), words.slice(start).map(quotedWord).join(" ")].map(userWord);
  throw new UsageError(`${name}: put the command in quotes: ${quoted.join(" ")}`, 2);
}

/** A text parameter can hold commas, so its value is a list only if the lab file declares each item. */
function isList({ parameters, builtIn }: Declarations, name: string, text: string): boolean {
  if (builtIn?.includes(name)) return false;
  const declared = parameters.get(name);
  if (name === "seed" || name === "profile" || typeof declared?.default !== "string") return true;
  const values = Array.from({ length: declared.grid.length }, (_, i) => `${declared.grid.at(i)}`);
  return (
    !values.includes(text) && (text.includes("..") || text.split(",").every((item) => values.includes(item)))
  );
}

/** Loads one lab file or dumps for each combination of the values of `--set`. Throws for bad input. */
export function readSetUps(
  name: string,
  paths: readonly string[],
  { seed, set = {} }: LabFlags,
  inputs = readInputs(paths),
): LoadedSetUp[] {
  const load = (own: number | undefined, values: ParameterValues): LoadedLabFile =>
    readLabOrDumps(name, paths, own ?? null, Object.keys(values).length > 0 ? values : undefined, inputs);
  const valuesOf = (entries: readonly [string, string][]): ParameterValues =>
    Object.fromEntries(entries.map(([key, text]) => [key, parseValue(text)]));
  const entries = Object.entries(set);
  const mayVary = ([key, text]: [string, string]): boolean => key === "seed" || /,|\.\./.test(text);
  const first = load(seed, valuesOf(entries.filter((entry) => !mayVary(entry))));
  if (!entries.some(mayVary)) return [{ loaded: first, parameters: valuesOf(entries), label: "" }];
  const lists = entries.filter((entry) => mayVary(entry) && isList(first.declarations, ...entry));
  const fixed = valuesOf(entries.filter((entry) => !lists.includes(entry)));
  const runs = comparedRuns(first.declarations, first.spec.seed, Object.fromEntries(lists));
  const names = variedNames(runs);
  return runs.map(({ point, parameters }) => ({
    loaded: load(point.seed, { ...point.parameters, ...fixed }),
    parameters: { ...parameters, ...fixed },
    label: setUpText(parameters, names),
  }));
}
