/** Asks `check` about a specimen as the program does, and types the commands that it prints. */

import { labFileOfDumps } from "../../../src/lab/file/dumps.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { withStandInCipher } from "../../../src/lab/file/unread-traffic.ts";
import { CHECK } from "../../../src/questions/check.ts";
import { answer } from "../../../src/questions/question.ts";
import { subjectOf } from "../../../src/questions/start.ts";
import type { ClusterCheck, PlanCommand } from "../../../src/repair/plan/types.ts";
import { COLLECT } from "../../lab/import/round-trip/collect.ts";
import { type Grades, gradeBroken } from "./grade.ts";
import { firstFailure } from "./requests.ts";
import { type Specimen, start } from "./specimen.ts";

export function dumpsOf({ source, dumped }: Specimen): { name: string; text: string }[] {
  if (dumped.length === 0) return [];
  const sh = start(source)!;
  return dumped.map((machine) => ({ name: `${machine}.dump`, text: sh(machine, COLLECT).stdout }));
}

/** Without `plans`, it asks as the prompt does, which has no lab file for fresh runs. */
export function check(specimen: Specimen, dumps = dumpsOf(specimen), plans = true): ClusterCheck {
  const source = dumps.length > 0 ? labFileOfDumps(dumps) : specimen.source;
  const read = (file: string) => dumps.find(({ name }) => name === file)?.text ?? null;
  const loaded = withStandInCipher(CHECK.prepare!(loadLabFile("lab.md", source, null, read), {}), "");
  const subject = subjectOf(loaded, { err() {}, progress() {} });
  const asked = plans ? subject : { live: subject.live, results: subject.run.results };
  return JSON.parse(JSON.stringify(CHECK.json!(answer(CHECK, asked, {}))));
}

export const printedCommands = ({ plan, causes }: ClusterCheck): PlanCommand[] =>
  plan.status === "verified"
    ? plan.steps.flatMap(({ commands }) => commands)
    : causes.flatMap(({ fix }) => fix?.commands ?? []);

/** The commands for dumps also run in the lab from which the dumps came. */
function cures({ cluster, source }: Specimen, commands: readonly PlanCommand[]): boolean {
  const own = ["lab", ...cluster.routers, ...cluster.nodes.map(({ name }) => name)];
  if (commands.length === 0 || commands.some(({ machine }) => !own.includes(machine))) return false;
  const sh = start(source)!;
  const outputs = new Map<string, string>();
  for (const { machine, command, output } of commands) {
    const typed = command.replace(/<[\w.-]+>/g, (name) => outputs.get(name) ?? name);
    const { stdout } = sh(machine, typed);
    if (output !== undefined) outputs.set(output, stdout.trim());
  }
  sh("lab", "wait 120s");
  return firstFailure(cluster, sh) === undefined;
}

export function grade(specimen: Specimen, result: ClusterCheck, plans = true): Grades {
  const { failure, changes } = specimen;
  if (failure === undefined)
    return { [`healthy, ${changes.length > 0 ? "unnoticed change" : "only noise"}: passes`]: result.ok };
  return {
    ...gradeBroken(result, changes),
    ...(plans && { "broken: commands cure": cures(specimen, printedCommands(result)) }),
  };
}
