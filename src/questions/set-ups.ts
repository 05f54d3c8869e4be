/** Names the set-ups of `--set`, and lays out the text that compares them. */

import type { Declarations, Parameter, ParameterValues } from "../lab/file/parameters.ts";
import { aligned } from "../util/aligned.ts";
import { groupBy } from "../util/group-by.ts";
import { userWord } from "../util/user-shell.ts";
import { COLUMNS, wrap } from "../util/wrap.ts";

export interface Parameterized {
  readonly parameters: ParameterValues;
}

/** Returns the names of the parameters that have several values. */
export function variedNames(setUps: readonly Parameterized[]): string[] {
  const names = new Set(setUps.flatMap(({ parameters }) => Object.keys(parameters)));
  return [...names].filter(
    (name) => new Set(setUps.map(({ parameters }) => String(parameters[name]))).size > 1,
  );
}

/** Returns `mode=host rules=0` for those names. */
export const setUpText = (parameters: ParameterValues, names: readonly string[]): string =>
  names.map((name) => `${name}=${parameters[name] ?? "(unset)"}`).join(" ");

/** The most values, and the most parameters, that the advice of {@link sharedText} lists. */
const MAX_ADVISED = { values: 8, parameters: 3 };

/** Returns the option that compares a parameter's declared values, or null if it has no others that `--set` can list. */
function comparingOption(name: string, { grid, default: first }: Parameter): string | null {
  const count = Math.min(grid.length, MAX_ADVISED.values);
  const step = count > 1 ? (grid.length - 1) / (count - 1) : 0;
  const values = new Set(
    [first, ...Array.from({ length: count }, (_, i) => grid.at(Math.round(i * step)))].map(String),
  );
  if (values.size < 2 || [...values].some((value) => /^$|,|\.\./.test(value))) return null;
  return `--set ${userWord(`${name}=${[...values].join()}`)}`;
}

/** A generated lab has a parameter for each of its workloads. */
const MAX_LISTED_DEFAULTS = 3;

/**
 * Names the parameters that have one value in all set-ups, which no row shows, and with `advises` says how to compare
 * others. Returns "" if there are none.
 */
export function sharedText(
  setUps: readonly Parameterized[],
  { parameters: declared }: Declarations,
  advises = true,
): string {
  const [{ parameters }] = setUps;
  const varied = variedNames(setUps);
  const names = Object.keys(parameters).filter((name) => name !== "seed" && !varied.includes(name));
  if (names.length === 0) return "";
  const isDefault = (name: string): boolean =>
    String(declared.get(name)?.default) === String(parameters[name]);
  const defaults = names.filter(isDefault).length;
  const values = names
    .filter((name) => defaults <= MAX_LISTED_DEFAULTS || !isDefault(name))
    .map((name) => `${name}=${userWord(String(parameters[name]))}${isDefault(name) ? " (default)" : ""}`);
  if (defaults > MAX_LISTED_DEFAULTS) values.push(`the defaults of ${defaults} parameters`);
  const measured = `Measured with ${values.join(", ")}.`;
  if (!advises) return measured;
  const options = names.flatMap(
    (name) => (declared.has(name) && comparingOption(name, declared.get(name)!)) || [],
  );
  const advice = options.slice(0, MAX_ADVISED.parameters).join(" or ") || `--set ${names[0]}=A,B`;
  return `${measured} To compare other values, use ${advice}.`;
}

/** Returns `seed 1`, `seeds 1 to 5` or `seeds 1, 4`. */
export function seedListText(all: readonly number[]): string {
  const seeds = [...new Set(all)].sort((a, b) => a - b);
  if (seeds.length === 1) return `seed ${seeds[0]}`;
  const isRange = seeds.length > 2 && seeds.every((seed, i) => seed === seeds[0] + i);
  return `seeds ${isRange ? `${seeds[0]} to ${seeds.at(-1)}` : seeds.join(", ")}`;
}

/** Describes some of the set-ups by as few parameters as tell them from the others. Returns "" for all of them. */
function scopeText(some: readonly Parameterized[], all: readonly Parameterized[]): string {
  const labelsOf = (names: readonly string[]): Set<string> =>
    new Set(some.map(({ parameters }) => setUpText(parameters, names)));
  const others = all.filter((one) => !some.includes(one));
  const suffices = (names: readonly string[]): boolean => {
    const labels = labelsOf(names);
    return others.every(({ parameters }) => !labels.has(setUpText(parameters, names)));
  };
  const needed = variedNames(all).reduceRight((names, name) => {
    const fewer = names.filter((one) => one !== name);
    return suffices(fewer) ? fewer : names;
  }, variedNames(all));
  return [...labelsOf(needed)].join(", ");
}

/** A text with the set-ups that have it, such as `link=wan`. The scope is "" if all do. */
export interface ScopedText {
  readonly text: string;
  readonly scope: string;
}

/** Returns each distinct text of the set-ups once. */
export function scopedTexts<T extends Parameterized>(
  setUps: readonly T[],
  textsOf: (setUp: T) => readonly string[],
): ScopedText[] {
  const texts = setUps.map(textsOf);
  return [...new Set(texts.flat())].map((text) => ({
    text,
    scope: scopeText(
      setUps.filter((_, i) => texts[i].includes(text)),
      setUps,
    ),
  }));
}

/** Returns `text (link=wan)`, or only the text if all set-ups have it. */
export const withScope = ({ text, scope }: ScopedText): string =>
  scope === "" ? text : `${text} (${scope})`;

/** Lays out rows of a label and a cell for each set-up. Set-ups that do not fit continue in further tables. */
export function columnLines(rows: readonly (readonly string[])[]): string[] {
  const count = rows[0].length - 1;
  const table = (from: number, size: number): string[] =>
    aligned(rows.map(([label, ...cells]) => [label, ...cells.slice(from, from + size)]));
  for (let tables = 1; ; tables++) {
    const size = Math.ceil(count / tables);
    const lines = Array.from({ length: Math.ceil(count / size) }, (_, i) => ["", ...table(i * size, size)]);
    if (size === 1 || lines.flat().every(({ length }) => length <= COLUMNS)) return lines.flat().slice(1);
  }
}

/** The answer for one set-up, as a part of a table. */
export interface Column {
  /** The lines above the table. One that differs between the set-ups becomes a detail. */
  readonly heading: readonly string[];
  /** Its cells by the labels of their rows. */
  readonly cells: ReadonlyMap<string, string>;
  /** The wrapped paragraphs below the table. Each is printed once, however many set-ups have it. */
  readonly details: readonly string[];
}

/** Returns one table of all set-ups, followed by what they have in common, and then by what differs. */
export function columnsText(columns: readonly (Column & Parameterized)[]): string {
  const labels = new Set(columns.flatMap(({ cells }) => [...cells.keys()]));
  const table = columnLines([
    ...variedNames(columns).map((name) => [name, ...columns.map(({ parameters }) => `${parameters[name]}`)]),
    ...[...labels].map((label) => [label, ...columns.map(({ cells }) => cells.get(label) ?? "-")]),
  ]);
  const heading = scopedTexts(columns, (column) => column.heading.map((line) => wrap(line)));
  const details = groupBy(
    [...heading.filter(({ scope }) => scope !== ""), ...scopedTexts(columns, (column) => column.details)],
    ({ scope }) => scope,
  ).sort((a, b) => Number(a[0].scope !== "") - Number(b[0].scope !== ""));
  const paragraphs = [
    heading.flatMap(({ text, scope }) => (scope === "" ? text : [])),
    table,
    ...details.map((group) => [
      ...(group[0].scope === "" ? [] : [wrap(`With ${group[0].scope}:`)]),
      ...group.map(({ text }) => text),
    ]),
  ];
  return paragraphs.flatMap((lines) => (lines.length === 0 ? [] : `${lines.join("\n")}\n`)).join("\n");
}
