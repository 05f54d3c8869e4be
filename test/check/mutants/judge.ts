/** Compares the answer of `check` on a mutant of a real cluster with the outcome of its requests. */

import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { labFileOfDumps } from "../../../src/lab/file/dumps.ts";
import type { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { rootFindings, suspectedReasons } from "../../../src/repair/plan/reasons.ts";
import type { Reason } from "../../../src/repair/plan/types.ts";
import { COLLECT } from "../../lab/import/round-trip/collect.ts";
import type { Change } from "../faults/grammar.ts";
import type { Shell } from "../faults/shell.ts";
import { runLab } from "./clusters.ts";

export interface Answer {
  /** `right` means that every cause is on the mutated machine, and `mixed` that some are. */
  readonly grade: "passes" | "undecided" | "right" | "mixed" | "elsewhere";
  readonly reasons: readonly Reason[];
  readonly doubts: readonly string[];
}

export function answerOf({ lab }: LiveLab, machine = ""): Answer {
  const { verdict, findings, doubts } = checkLab(lab);
  const reasons = suspectedReasons(rootFindings(findings));
  const named = reasons.filter((one) => one.machine === machine).length;
  const failure = named === 0 ? "elsewhere" : named === reasons.length ? "right" : "mixed";
  const grade = ({ true: "passes", undecided: "undecided", false: failure } as const)[verdict];
  return { grade, reasons, doubts: doubts.map(({ what }) => what) };
}

/** Collects the dumps of the nodes, except the `known` ones, and returns the lab that `check` makes of them. */
export function dumpedLab(
  nodes: readonly string[],
  sh: Shell,
  known: ReadonlyMap<string, string> = new Map(),
): LiveLab {
  const dumps = nodes.map((name) => ({ name, text: known.get(name) ?? sh(name, COLLECT).stdout }));
  return runLab(labFileOfDumps(dumps), new Map(dumps.map(({ name, text }) => [name, text])));
}

export interface Judged {
  readonly mutation: Change;
  /** A request failed, or reached another service. */
  readonly isBroken: boolean;
  readonly dumps: Answer;
  /** The requests worked after the fixes that were printed for the dumps. Absent if there were none. */
  readonly isCured?: boolean;
}

/** Types the fixes of an answer. Returns false if it has none. */
export function applyFixes({ reasons }: Answer, sh: Shell): boolean {
  const commands = reasons
    .flatMap(({ fix }) => fix?.commands ?? [])
    .filter(({ machine }) => machine !== "lab");
  const distinct = new Map(commands.map((one) => [JSON.stringify(one), one]));
  for (const { machine, command } of distinct.values()) sh(machine, command);
  return commands.length > 0;
}
