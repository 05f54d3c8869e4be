/** The front matter keys `parameters` and `sweep`, and the substitution of `<name>` by a parameter's value. */

import { type Document, isPair, isScalar, visit } from "yaml";
import * as z from "zod";
import { badArgument, isObject } from "../../util/arguments.ts";
import { nearest, suggestion } from "../../util/suggestion.ts";
import type { YamlPlace } from "../orchestrator.ts";
import { PROFILE_NAMES } from "../registry.ts";
import { fillWildcards, wildcardNames } from "./expectation.ts";
import { parseRange, type Value, type Values, valueRange } from "./value-range.ts";

export const parametersSchema = z.record(z.string(), z.unknown());

export const sweepSchema = z.strictObject({
  profile: z.unknown().optional(),
  seed: z.unknown().optional(),
  measure: z.unknown().optional(),
});

/** Values by parameter name. The name `profile` stands for the Docker profile. */
export type ParameterValues = Readonly<Record<string, Value>>;

export interface Parameter {
  readonly default: Value;
  /** The values that a sweep runs. */
  readonly grid: Values;
  /** The values that a bisection searches, in order. */
  readonly scale: Values;
}

/** What a lab file declares about its variations. */
export interface Declarations {
  /** Includes `profile` if `sweep` lists profiles. */
  readonly parameters: ReadonlyMap<string, Parameter>;
  /** The text parameters of a script. Like `profile`, they are columns of a result only if they are set. */
  readonly builtIn?: readonly string[];
  /** The seeds of a sweep; null if it uses the lab's seed only. */
  readonly seeds: Values | null;
  /** The wildcards whose values are numeric results. */
  readonly measures: readonly string[];
}

const RANGE_KEYS = ["default", "from", "to", "step"];
/** These names are columns of a sweep's results. */
export const RESULT_COLUMNS = ["seed", "verdict", "line", "cause", "machine", "message"];

const isValue = (value: unknown): value is Value => ["string", "number", "boolean"].includes(typeof value);
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [value]);

function listParameter(values: readonly unknown[], place: YamlPlace): Parameter {
  if (values.length === 0 || !values.every(isValue))
    throw place.keyError(
      "expected a list of numbers or strings, such as [1500, 1400], or { from: 1200, to: 1500 }",
    );
  if (new Set(values.map(String)).size < values.length) throw place.keyError("the list has a value twice");
  return { default: values[0], grid: values, scale: values };
}

function rangeParameter(keys: Readonly<Record<string, unknown>>, place: YamlPlace): Parameter {
  for (const [key, value] of Object.entries(keys)) {
    if (!RANGE_KEYS.includes(key))
      throw place.at(key).keyError(`unknown key \`${key}\`${suggestion(key, RANGE_KEYS)}`);
    if (!isValue(value))
      throw place.at(key).keyError(`\`${key}\`: expected a number, with or without a unit`);
  }
  const { from, to, step, default: initial = from } = keys as Partial<Record<string, Value>>;
  if (from === undefined || to === undefined || initial === undefined)
    throw place.keyError("a range needs `from` and `to`");
  const scale = valueRange(from, to, step);
  if (typeof scale === "string") throw place.keyError(scale);
  return { default: initial, grid: step === undefined ? [initial] : scale, scale };
}

/** Reports whether all values are seeds. A range is evenly spaced, so its first two values decide. */
export const areSeeds = (values: Values): boolean =>
  (Array.isArray(values) ? values : [values.at(0), values.at(1)]).every(
    (seed) => Number.isSafeInteger(seed) && seed >= 0,
  );

function seedsOf(value: unknown, place: YamlPlace): Values {
  const seeds =
    (typeof value === "string" ? parseRange(value) : null) ?? listParameter(listOf(value), place).grid;
  if (typeof seeds === "string") throw place.keyError(seeds);
  if (!areSeeds(seeds))
    throw place.keyError("`seed`: expected a range such as 1..20, or a list of non-negative integers");
  return seeds;
}

/** Validates both keys. `profile` is the top-level profile, which stays the default. */
export function parseDeclarations(
  data: { parameters?: Record<string, unknown>; sweep?: z.infer<typeof sweepSchema>; profile?: unknown },
  root: YamlPlace,
): Declarations {
  const parameters = new Map<string, Parameter>();
  for (const [name, value] of Object.entries(data.parameters ?? {})) {
    const place = root.at("parameters", name);
    if (wildcardNames(`<${name}>`)[0] !== name)
      throw place.keyError(`invalid name \`${name}\`: start with a letter, and use letters, digits, - and _`);
    if (name === "profile" || name === "seed") throw place.keyError(`\`${name}\` belongs under \`sweep:\``);
    if (RESULT_COLUMNS.includes(name))
      throw place.keyError(`\`${name}\` is a column of the results; choose another name`);
    const parameter = isObject(value) ? rangeParameter(value, place) : listParameter(listOf(value), place);
    parameters.set(name, parameter);
  }
  const { profile, seed, measure = [] } = data.sweep ?? {};
  if (profile !== undefined) {
    const names: readonly unknown[] = PROFILE_NAMES;
    if (!listOf(profile).every((one) => names.includes(one)))
      throw root
        .at("sweep", "profile")
        .keyError(`\`profile\`: expected a list of ${PROFILE_NAMES.join(", ")}`);
    const listed = listParameter(listOf(profile), root.at("sweep", "profile"));
    parameters.set(
      "profile",
      names.includes(data.profile) ? { ...listed, default: data.profile as string } : listed,
    );
  }
  const measures = listOf(measure).map(String);
  const taken = measures.find((name) => parameters.has(name) || RESULT_COLUMNS.includes(name));
  if (taken !== undefined)
    throw root
      .at("sweep", "measure")
      .keyError(`\`${taken}\` is already a column of the results; rename the wildcard`);
  return { parameters, seeds: seed === undefined ? null : seedsOf(seed, root.at("sweep", "seed")), measures };
}

/** Throws UsageError unless the lab file accepts this value for `name`. */
export function checkOverride({ parameters, builtIn = [] }: Declarations, name: string, value: Value): void {
  const profiles: readonly string[] = PROFILE_NAMES;
  if (name === "profile" && !profiles.includes(String(value)))
    throw badArgument(`profile=${value}`, `unknown profile${suggestion(String(value), profiles)}`);
  if (name === "profile" || parameters.has(name) || builtIn.includes(name)) return;
  const known = [...new Set([...parameters.keys(), ...builtIn, "profile"])];
  const item = /^\w[\w./%-]*$/.test(String(value)) ? value : JSON.stringify(value);
  throw badArgument(`${name}=${value}`, undeclaredText(name, known, `[${item}]`));
}

/** Suggests a similar name among the `known` ones, or else shows how to declare `name` with these `values`. */
export function undeclaredText(name: string, known: readonly string[], values: string): string {
  const problem = `the lab file declares no parameter \`${name}\`${suggestion(name, known)}`;
  if (nearest(name, known) !== null) return problem;
  return `${problem}
Declare it in the front matter, and write <${name}> in place of a value:
  parameters:
    ${name}: ${values}`;
}

/** Returns the defaults with `overrides` applied. Throws UsageError for a parameter that is not declared. */
export function chooseValues(declarations: Declarations, overrides: ParameterValues): Map<string, Value> {
  const values = new Map([...declarations.parameters].map(([name, parameter]) => [name, parameter.default]));
  for (const [name, value] of Object.entries(overrides)) {
    checkOverride(declarations, name, value);
    values.set(name, value);
  }
  return values;
}

/** Replaces `<name>` in text. Other words in angle brackets stay, `<profile>` included. */
export const fillParameters = (text: string, values: ReadonlyMap<string, Value>): string =>
  fillWildcards(text, (name) => (name === "profile" ? undefined : values.get(name)?.toString()));

/**
 * Substitutes parameters in the values of the front matter, and returns the names that it found. The nodes keep
 * their positions, so errors still point into the file. A value that is only `<name>` takes the parameter's type.
 */
export function fillFrontMatter(document: Document, values: ReadonlyMap<string, Value>): string[] {
  const used: string[] = [];
  visit(document, {
    Scalar(role, node, parents) {
      const top = parents.find(isPair)?.key;
      if (
        role === "key" ||
        typeof node.value !== "string" ||
        (isScalar(top) && (top.value === "parameters" || top.value === "sweep"))
      )
        return;
      const names = wildcardNames(node.value).filter((name) => values.has(name));
      used.push(...names);
      node.value =
        node.value === `<${names[0]}>`
          ? (values.get(names[0]) ?? node.value)
          : fillParameters(node.value, values);
    },
  });
  return used;
}
