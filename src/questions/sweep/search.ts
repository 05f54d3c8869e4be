/**
 * Bisection and shrinking. Each search is a generator that yields the runs that it needs next and receives their
 * results, so that the library can drive it synchronously and the command on threads or a queue.
 */

import { undeclaredText } from "../../lab/file/parameters.ts";
import { type Value, type Values, valueRange } from "../../lab/file/value-range.ts";
import { badArgument } from "../../util/arguments.ts";
import type { SweepPlan } from "./plan.ts";
import { parametersText, type SweepResult, type SweepRun } from "./result.ts";
import type { Boundary, Shrunk } from "./types.ts";

export type Search<T> = Generator<readonly SweepRun[], T, readonly SweepResult[]>;

/** Returns the first failure of some runs, or null. Throws UsageError for an error, which would mislead a search. */
function firstFailure(results: readonly SweepResult[], call: string): SweepResult | null {
  const broken = results.find(({ verdict }) => verdict === "error" || verdict === "timeout");
  if (broken !== undefined)
    throw badArgument(
      call,
      `the run ${parametersText({ ...broken.parameters, seed: broken.seed })} has no verdict: ${broken.message}`,
    );
  return results.find(({ verdict }) => verdict === "fail") ?? null;
}

function scaleOf({ declarations, overrides }: SweepPlan, name: string): Values {
  const declared = declarations.parameters.get(name);
  if (declared === undefined)
    throw badArgument(
      "bisect",
      undeclaredText(name, [...declarations.parameters.keys()], "{ from: LOW, to: HIGH }"),
    );
  const scale = overrides.get(name) ?? declared.scale;
  if (scale.length < 2)
    throw badArgument(
      "bisect",
      `\`${name}\` has one value; declare it as { from: LOW, to: HIGH }, or set ${name}=LOW..HIGH`,
    );
  if (!Array.isArray(scale)) return scale;
  // A list of numbers need not be written in order.
  const isAscending = (a: Value, b: Value): boolean => typeof valueRange(a, b) !== "string";
  const areNumbers = scale.every((value) => isAscending(scale[0], value) || isAscending(value, scale[0]));
  return areNumbers ? scale.toSorted((a, b) => (isAscending(a, b) ? -1 : 1)) : scale;
}

/** Finds where the verdict changes along a parameter, assuming that it changes once. A value passes if all seeds do. */
export function* bisectSearch(plan: SweepPlan, name: string): Search<Boundary> {
  const scale = scaleOf(plan, name);
  const point = plan.point("bisect", name);
  function* probe(index: number): Search<{ index: number; failure: SweepResult | null }> {
    return {
      index,
      failure: firstFailure(yield plan.runsOf({ ...point, [name]: scale.at(index)! }), "bisect"),
    };
  }
  const ends = [yield* probe(0), yield* probe(scale.length - 1)];
  let passing = ends.findLast(({ failure }) => failure === null);
  let failing = ends.find(({ failure }) => failure !== null);
  while (passing !== undefined && failing !== undefined && Math.abs(passing.index - failing.index) > 1) {
    const middle = yield* probe(Math.floor((passing.index + failing.index) / 2));
    if (middle.failure === null) passing = middle;
    else failing = middle;
  }
  const valueAt = (end: typeof passing): Value | null => (end === undefined ? null : scale.at(end.index)!);
  return { pass: valueAt(passing), fail: valueAt(failing), failure: failing?.failure ?? null };
}

/** Resets parameters to their defaults one at a time, for as long as the same line still fails with the same seed. */
export function* shrinkSearch(plan: SweepPlan): Search<Shrunk> {
  let failure = firstFailure(yield plan.runsOf(plan.point("shrink")), "shrink");
  if (failure === null) return { parameters: {}, failure };
  const defaultOf = (name: string): Value | undefined => plan.declarations.parameters.get(name)?.default;
  const changed = ({ parameters }: SweepRun): [string, Value][] =>
    Object.entries(parameters).filter(([name, value]) => String(value) !== String(defaultOf(name)));
  // Resetting one parameter can make an earlier one unnecessary, so repeat until nothing changes.
  for (let before: SweepResult | null = null; before !== failure;) {
    before = failure;
    for (const [name] of changed(before)) {
      const { [name]: _, ...others }: SweepRun["parameters"] = failure.parameters;
      const initial = defaultOf(name);
      const [result]: readonly SweepResult[] = yield [
        {
          parameters: initial === undefined ? others : { ...failure.parameters, [name]: initial },
          seed: failure.seed,
        },
      ];
      if (result.verdict === "fail" && result.line === failure.line) failure = result;
    }
  }
  return { parameters: Object.fromEntries(changed(failure)), failure };
}
