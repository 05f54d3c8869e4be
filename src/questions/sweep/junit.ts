/** Writes results as JUnit XML, for CI systems. */
import { groupBy } from "../../util/group-by.ts";
import { doubtsOfRun, failureTitle, parametersText, replayCommand, type SweepResult } from "./result.ts";

/** XML 1.0 cannot hold control characters or unpaired surrogates, even as references. */
const escapeXml = (text: string): string =>
  text
    .replace(/[\0-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff\p{Surrogate}]/gu, "\ufffd")
    .replace(/[&<>"]/g, (char) => `&#${char.charCodeAt(0)};`);

function details(file: string, result: SweepResult): string {
  const { seed, command, cause, message } = result;
  return [
    `seed ${seed}: ${failureTitle(result)}`,
    command,
    message,
    cause?.message,
    ...(result.doubts ?? []).map(({ what }) => what),
    replayCommand(file, result),
  ]
    .filter((line) => line !== undefined)
    .join("\n");
}

/**
 * Returns one test case per combination of parameters, with the failing seeds and their replay commands. `file`
 * names the lab file. `unexpected` selects the results to report; by default, all that did not pass.
 */
export function sweepJunit(
  results: readonly SweepResult[],
  file = "lab.md",
  unexpected: readonly SweepResult[] = results.filter(
    ({ verdict, doubts }) => verdict !== "pass" || doubts !== undefined,
  ),
): string {
  const reported = new Set(unexpected);
  const counts = { failure: 0, error: 0 };
  const cases = groupBy(results, ({ parameters }) => parametersText(parameters)).map((runs) => {
    const open = `  <testcase classname="${escapeXml(file)}" name="${escapeXml(parametersText(runs[0].parameters) || "defaults")}"`;
    const wrong = runs.filter((one) => reported.has(one));
    if (wrong.length === 0) return `${open}/>\n`;
    const tag = wrong.every((one) => doubtsOfRun(one).length > 0) ? "error" : "failure";
    counts[tag]++;
    const message = `seeds ${wrong.map(({ seed }) => seed).join(", ")}: ${failureTitle(wrong[0])}; ${replayCommand(file, wrong[0])}`;
    const body = wrong.map((one) => details(file, one)).join("\n\n");
    return `${open}>\n    <${tag} message="${escapeXml(message)}">${escapeXml(body)}</${tag}>\n  </testcase>\n`;
  });
  const totals = `tests="${cases.length}" failures="${counts.failure}" errors="${counts.error}"`;
  return `<?xml version="1.0" encoding="UTF-8"?>\n<testsuites ${totals}>\n<testsuite name="${escapeXml(file)}" ${totals}>\n${cases.join("")}</testsuite>\n</testsuites>\n`;
}
