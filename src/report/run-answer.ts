/** Words the verdict of `meshwire run` for its last line and its report. */

import type { LabFileRun } from "../lab/file/run.ts";
import type { Judgement, Verdict } from "../lab/verdict.ts";
import { plural } from "../util/plural.ts";
import type { Mismatch, RunAnswer } from "./model.ts";
import { pageVerdict } from "./page-verdict.ts";

/** The longest diff that is shown. */
const MAX_DIFF_LINES = 200;

const shortened = (diff: readonly string[]): readonly string[] =>
  diff.length <= MAX_DIFF_LINES
    ? diff
    : [...diff.slice(0, MAX_DIFF_LINES), `… ${plural(diff.length - MAX_DIFF_LINES, "more line")}`];

/** `updated` is the number of mismatches that `--update` accepts. */
function headlineOf({ results, failures, problems }: LabFileRun, verdict: Verdict, updated: number): string {
  const checked = results.filter(({ ok, problem }) => ok !== null && problem === null).length;
  const wrong = failures - problems;
  const counts = [
    ...(problems > 0 ? [`${plural(problems, "command")} could not run`] : []),
    ...(wrong > 0
      ? [`${wrong} of ${plural(checked, "checked command")} ${updated > 0 ? "updated" : "not as expected"}`]
      : []),
  ];
  if (counts.length === 0)
    counts.push(
      checked === 0 ? "no output was compared" : `${plural(checked, "checked command")} as expected`,
    );
  const state = { true: "passes", false: "fails", undecided: "is undecided" }[verdict];
  return `The run ${state}: ${counts.join(", ")}.`;
}

/** `end` is the judgement of the run, or the message of the error that has ended it. */
export function runAnswer(run: LabFileRun, end: Judgement | string, updated: number = 0): RunAnswer {
  const mismatches = run.results
    .filter(({ ok }) => ok === false)
    .map(
      ({ command: { line, machine, text }, diff, problem }): Mismatch => ({
        line,
        command: `${machine}$ ${text}`,
        diff: shortened(diff),
        problem,
      }),
    );
  const notes = run.live.lab.notes.lines;
  const verdict =
    typeof end === "string"
      ? pageVerdict({ verdict: "undecided", doubts: [], notes }, "The run ended with an error.", [end])
      : pageVerdict({ ...end, notes }, headlineOf(run, end.verdict, updated));
  return { ...verdict, mismatches };
}
