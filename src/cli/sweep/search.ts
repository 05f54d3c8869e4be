/** `meshwire sweep --bisect` and `--shrink`. */

import { Notes } from "../../engine/core/notes.ts";
import { type Doubt, formatDoubts, judge, VERDICT_STATUS } from "../../lab/verdict.ts";
import { printNote } from "../../questions/output.ts";
import { commonKeys } from "../../questions/question.ts";
import type { SweepPlan } from "../../questions/sweep/plan.ts";
import {
  failureTitle,
  parametersText,
  type SweepResult,
  tally,
  tallyText,
} from "../../questions/sweep/result.ts";
import { bisectSearch, type Search, shrinkSearch } from "../../questions/sweep/search.ts";
import type { Boundary, Shrunk } from "../../questions/sweep/types.ts";
import type { JsonFile } from "../io/json-file.ts";
import type { Terminal } from "../io/terminal.ts";
import type { Runner } from "./runner.ts";
import { failureLines } from "./summary.ts";

/** Runs a search, and prints a line for each of its steps. Adds the doubts of passing runs to `doubts`. */
async function drive<T>(
  search: Search<T>,
  runner: Runner,
  terminal: Terminal,
  notes: Notes,
  doubts: Doubt[],
): Promise<T> {
  let step = search.next();
  while (!step.done) {
    const results: SweepResult[] = [];
    const label = parametersText(step.value[0].parameters) || "defaults";
    terminal.progress(label);
    await runner.runAll(step.value, ({ result }, index) => (results[index] = result));
    for (const note of results.flatMap((result) => result.notes ?? [])) notes.add(note);
    terminal.out(`${label}: ${tallyText(tally(results))} passed\n`);
    doubts.push(...results.flatMap((result) => (result.verdict === "pass" ? (result.doubts ?? []) : [])));
    step = search.next(results);
  }
  return step.value;
}

function boundaryLines(name: string, { pass, fail }: Boundary): string[] {
  if (pass === null || fail === null)
    return [`No boundary: both ends of the range of ${name} ${pass === null ? "fail" : "pass"}.`];
  return [
    `${name}=${pass} passes, and ${name}=${fail} fails.`,
    "Bisection assumes that the verdict changes only once.",
  ];
}

function shrunkLines({ parameters, failure }: Shrunk): string[] {
  if (failure === null) return ["This combination passes. Give a failing one with --set NAME=VALUE."];
  return [
    Object.keys(parameters).length === 0
      ? "It also fails with every parameter at its default."
      : `The failure needs only ${parametersText(parameters)}.`,
  ];
}

/** Resolves to 0 if the search found a boundary or a failure to shrink, to 2 if a pass is in doubt, and to 1 otherwise. */
export async function runSearch(
  file: string,
  plan: SweepPlan,
  runner: Runner,
  bisect: string | undefined,
  json: JsonFile,
): Promise<number> {
  const { terminal } = json;
  const notes = new Notes();
  notes.watch((note) => printNote(note, terminal));
  const doubts: Doubt[] = [];
  const found = await drive<Boundary | Shrunk>(
    bisect === undefined ? shrinkSearch(plan) : bisectSearch(plan, bisect),
    runner,
    terminal,
    notes,
    doubts,
  );
  const { failure } = found;
  const lines = "pass" in found ? boundaryLines(bisect!, found) : shrunkLines(found);
  if (failure !== null) lines.push("", `Failure at ${failureTitle(failure)}`, ...failureLines(file, failure));
  terminal.out(`\n${lines.join("\n")}\n`);
  const isMissing = failure === null || ("pass" in found && found.pass === null);
  const judgement = judge(isMissing && doubts.length === 0, doubts);
  const result = "pass" in found ? { pass: found.pass, fail: found.fail } : found;
  json.write(() => ({ ...commonKeys(judgement, notes.lines), ...result }));
  terminal.out(formatDoubts(judgement.doubts));
  return VERDICT_STATUS[judgement.verdict];
}
