/** Compares the JSON of `check` with the truth about a cluster. */

import type { ClusterCheck } from "../../../src/repair/plan/types.ts";
import type { Change } from "./grammar.ts";

/** Whether the answer meets each criterion that applies to it. */
export type Grades = Record<string, boolean>;

type Cause = Pick<ClusterCheck["causes"][number], "machine" | "message" | "evidence">;
type Mistake = Pick<Change, "machine" | "words">;

function names({ machine, message, evidence }: Cause, mistake: Mistake): boolean {
  const text = [message, ...evidence].join("\n");
  const has = (word: string) => new RegExp(`(?<!\\w)(${word.replaceAll(".", "\\.")})(?!\\w)`, "i").test(text);
  return machine === mistake.machine && mistake.words.every(has);
}

export function gradeBroken(
  { verdict, causes }: { verdict: ClusterCheck["verdict"]; causes: readonly Cause[] },
  mistakes: readonly Mistake[],
): Grades {
  const machinesOf = (all: readonly { machine: string }[]) =>
    [...new Set(all.map(({ machine }) => machine))].sort().join();
  return {
    "broken: does not pass": verdict !== "true",
    "broken: fails": verdict === "false",
    "broken: right machine": machinesOf(causes) === machinesOf(mistakes),
    "broken: object named": mistakes.every((mistake) => causes.some((cause) => names(cause, mistake))),
    "broken: one cause per mistake": causes.length === mistakes.length,
  };
}
