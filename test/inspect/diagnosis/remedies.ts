/** Diagnoses a request in a running lab, and applies remedies as a trial does. */

import { diagnoseCommand } from "../../../src/inspect/command/observation.ts";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { commandsOf, type Remedy, trialCommandsOf } from "../../../src/inspect/fix/remedy.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

export type Live = LabFileRun["live"];

/** `dump` is the text of any file that the lab file imports. */
export function started(source: string, dump?: string): Live {
  const run = new LabFileRun(
    loadLabFile("t.md", source, null, () => dump ?? null),
    { traces: false, recordRun: false },
  );
  run.run();
  return run.live;
}

export const faultsOf = (live: Live, machine: string, text: string): readonly Fault[] =>
  diagnoseCommand(live.lab, () => ({ machine, text, result: live.shell(machine, text) })).faults;

export const printed = (remedy: Remedy): string[] =>
  commandsOf(remedy).map(({ machine, command }) => `${machine}$ ${command}`);

/** Throws if a command fails. */
export function apply(live: Live, remedy: Remedy): void {
  for (const { machine, command } of trialCommandsOf(remedy)) {
    const { status, text } = live.shell(machine, command);
    if (status !== 0) throw new Error(`${command}: ${text}`);
  }
}
