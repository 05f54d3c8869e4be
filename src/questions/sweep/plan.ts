/** Expands the declarations of a lab file and the user's overrides into the runs of a sweep. */

import { areSeeds, checkOverride, type Declarations, type Parameter } from "../../lab/file/parameters.ts";
import { parseRange, parseValue, type Value, type Values } from "../../lab/file/value-range.ts";
import { badArgument } from "../../util/arguments.ts";
import type { SweepRun } from "./result.ts";

/** At about nine runs per CPU second, this is more than a day on one core. */
const MAX_RUNS = 1_000_000;

/** Values that replace those of the lab file, by parameter name, `profile` or `seed`. */
export type Overrides = ReadonlyMap<string, Values>;

/** One of `count` equal parts of the grid; `index` counts from 1. */
export interface Shard {
  readonly index: number;
  readonly count: number;
}

const toArray = (values: Values): Value[] => Array.from({ length: values.length }, (_, i) => values.at(i)!);

/** Parses the `A,B,C` or `FROM..TO[:STEP]` of `--set`. Throws UsageError. */
export function parseValues(name: string, text: string, isBisected = false, declared?: Parameter): Values {
  const items = text.split(",");
  // Two numbers for a bisection are the ends of its range.
  const ends =
    isBisected && items.length === 2 ? [items.join(".."), items.toReversed().join("..")].map(parseRange) : [];
  const range = ends.find((values) => typeof values === "object" && values !== null) ?? parseRange(text);
  if (typeof range === "string") throw badArgument(`--set ${name}`, range);
  const mayBeEmpty =
    declared?.default === "" || (Array.isArray(declared?.grid) && declared.grid.includes(""));
  if (range === null && items.includes("") && !mayBeEmpty)
    throw badArgument(`--set ${name}`, "expected values separated by commas, or FROM..TO[:STEP]");
  return range ?? items.map(parseValue);
}

export class SweepPlan {
  readonly declarations: Declarations;
  readonly overrides: Overrides;
  readonly seeds: Values;

  /** `labSeed` is used if nothing lists seeds. Throws UsageError for an override that the lab file does not accept. */
  constructor(declarations: Declarations, labSeed: number, overrides: Overrides) {
    this.declarations = declarations;
    this.overrides = overrides;
    this.seeds = overrides.get("seed") ?? declarations.seeds ?? [labSeed];
    if (!areSeeds(this.seeds))
      throw badArgument("seed", "expected a range such as 1..20, or a list of non-negative integers");
    for (const [name, values] of overrides) {
      if (values.length === 0) throw badArgument(name, "expected at least one value");
      if (Array.isArray(values) && new Set(values.map(String)).size < values.length)
        throw badArgument(name, "the list has a value twice");
      if (name !== "seed")
        for (const value of Array.isArray(values) ? values : [values.at(0)])
          checkOverride(declarations, name, value);
    }
  }

  /** Returns every combination with every seed; the last parameter changes fastest. Throws UsageError if there are too many. */
  grid(): SweepRun[] {
    const axes = new Map([...this.declarations.parameters].map(([name, { grid }]) => [name, grid]));
    for (const [name, values] of this.overrides) if (name !== "seed") axes.set(name, values);
    this.checkSize([...axes]);
    let combinations: SweepRun["parameters"][] = [{}];
    for (const [name, values] of axes)
      combinations = combinations.flatMap((one) =>
        toArray(values).map((value) => ({ ...one, [name]: value })),
      );
    return combinations.flatMap((parameters) => this.runsOf(parameters));
  }

  /** Returns one combination with every seed. */
  runsOf(parameters: SweepRun["parameters"]): SweepRun[] {
    this.checkSize([]);
    return toArray(this.seeds).map((seed) => ({ parameters, seed: seed as number }));
  }

  /** Returns the defaults with the overrides applied. Throws UsageError if any override but `except` has several values. */
  point(call: string, except?: string): Record<string, Value> {
    const point = Object.fromEntries(
      [...this.declarations.parameters].map(([name, parameter]) => [name, parameter.default]),
    );
    for (const [name, values] of this.overrides) {
      if (name === "seed" || name === except) continue;
      if (values.length > 1) throw badArgument(call, `give \`${name}\` one value, not ${values.length}`);
      point[name] = values.at(0)!;
    }
    return point;
  }

  private checkSize(axes: readonly (readonly [string, Values])[]): void {
    const factors = [...axes, ["seed", this.seeds] as const].filter(([, { length }]) => length > 1);
    const runs = factors.reduce((product, [, { length }]) => product * length, 1);
    if (runs <= MAX_RUNS) return;
    const sizes = factors.map(([name, { length }]) => `${length} ${name}`).join(" x ");
    throw badArgument(
      "sweep",
      `the grid has ${runs} runs (${sizes}), and the limit is ${MAX_RUNS}; use fewer values, or bisect a range`,
    );
  }
}

/** Returns a shard's runs. Shards take turns, so that each gets slow and fast combinations alike. */
export const shardOf = (runs: readonly SweepRun[], { index, count }: Shard): SweepRun[] =>
  runs.filter((_, i) => i % count === index - 1);

/** Each takes seconds, and adds lines to a table. */
const MAX_SET_UPS = 100;

/**
 * Returns the combinations of `--set` alone; other parameters have their defaults. `parameters` includes the seed if
 * it is set. Throws UsageError.
 */
export function comparedRuns(
  declarations: Declarations,
  labSeed: number,
  set: Readonly<Record<string, string>>,
): { readonly point: SweepRun; readonly parameters: SweepRun["parameters"] }[] {
  const overrides = new Map(
    Object.entries(set).map(([name, text]) => [
      name,
      parseValues(name, text, false, declarations.parameters.get(name)),
    ]),
  );
  const count = [...overrides.values()].reduce((product, { length }) => product * length, 1);
  if (count > MAX_SET_UPS)
    throw badArgument("--set", `${count} set-ups exceed the limit of ${MAX_SET_UPS}; use fewer values`);
  const defaults = new Map(
    [...declarations.parameters].map(([name, one]) => [name, { ...one, grid: [one.default] }]),
  );
  return new SweepPlan({ ...declarations, parameters: defaults, seeds: null }, labSeed, overrides)
    .grid()
    .map((point) => ({
      point,
      parameters: overrides.has("seed") ? { ...point.parameters, seed: point.seed } : point.parameters,
    }));
}
