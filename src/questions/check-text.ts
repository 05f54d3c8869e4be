/** Prints the result of checking a cluster. */

import type { LabCheck } from "../lab/check/check-lab.ts";
import type { Finding } from "../lab/check/finding.ts";
import { formatDoubts } from "../lab/verdict.ts";
import { plural } from "../util/plural.ts";
import { wrap } from "../util/wrap.ts";
import { printCause, printUntriedFix } from "./cause-text.ts";
import type { Output } from "./output.ts";

/** Groups the findings that have the same cause and the same fix. */
export function byCause(findings: readonly Finding[]): Finding[][] {
  const groups = new Map<string, Finding[]>();
  for (const finding of findings) {
    const key = JSON.stringify([finding.cause.message, finding.cause.remedies[0]]);
    groups.set(key, [...(groups.get(key) ?? []), finding]);
  }
  return [...groups.values()];
}

/** `earlier` is the previous problem, whose fix is not printed twice. */
function printProblem(group: readonly Finding[], earlier: Finding | undefined, output: Output): void {
  const [{ cause, advice }] = group;
  const [remedy] = cause.remedies;
  printCause(cause, "Cause", output);
  for (const { where, problem: what } of group) output.out(`${wrap(`  - ${where}: ${what}`, "    ")}\n`);
  if (remedy !== undefined && JSON.stringify(remedy) === JSON.stringify(earlier?.cause.remedies[0]))
    output.out("  fix: as above\n");
  else if (remedy !== undefined) printUntriedFix(remedy, output);
  else if (advice !== undefined) output.out(`${wrap(`  fix: ${advice}`, "    ")}\n`);
  output.out("\n");
}

/** Prints each cause with its findings and its fix. */
export function printProblems(findings: readonly Finding[], output: Output): void {
  const problems = byCause(findings);
  for (const [i, group] of problems.entries()) printProblem(group, problems[i - 1]?.[0], output);
}

export function printWarnings(warnings: readonly string[], output: Output): void {
  for (const warning of warnings) output.out(`${wrap(`warning: ${warning}`, "  ")}\n`);
}

/** Prints the result of checking the clusters of a lab. */
export function printCluster({ nodes, findings, verdict, doubts, warnings }: LabCheck, output: Output): void {
  const problems = byCause(findings);
  printProblems(findings, output);
  printWarnings(warnings, output);
  output.out(formatDoubts(doubts));
  const count = problems.length === 0 ? "No problems" : plural(problems.length, "problem");
  const scope = nodes.length === 1 ? `on ${nodes[0]}, the only node` : `between ${nodes.join(", ")}`;
  const summary =
    verdict === "undecided"
      ? `The check is incomplete ${scope}; the parts that ran passed`
      : `${count} found ${scope}`;
  output.out(
    `${wrap(warnings.length === 0 ? summary : `${summary}; ${plural(warnings.length, "warning")}`)}\n`,
  );
}
