/** Diagnoses failures for the report. That must happen when they occur, because a later command may repair the fault. */

import { causeOf } from "../inspect/command/faults.ts";
import { Observation } from "../inspect/command/observation.ts";
import { clientsOf, isRequest } from "../inspect/diagnosis/command-line.ts";
import type { Fault } from "../inspect/failure/failure.ts";
import type { CommandResult } from "../lab/file/command-result.ts";
import { fillWildcards } from "../lab/file/expectation.ts";
import type { LabFileRun } from "../lab/file/run.ts";
import { MAX_REPLAYED, replayFaults } from "../questions/explain/replay.ts";
import { endedCommand } from "../repair/trial/ended-command.ts";
import type { ReportCause } from "./model.ts";

/** Returns the known causes among `faults`. */
export const reportCauses = (faults: readonly Fault[]): ReportCause[] =>
  faults
    .filter(({ code }) => code !== "unknown")
    .map((fault) => ({ ...causeOf(fault), connection: fault.connection ?? null }));

/** The causes of the requests of a run. */
export class CommandCauses {
  private readonly run: LabFileRun;
  private readonly causes = new Map<CommandResult, ReportCause[]>();
  /** Observes the next command of the lab file; null unless that is a request. */
  private next: Observation | null = null;
  private replays = 0;

  constructor(run: LabFileRun) {
    this.run = run;
    this.observeNext();
  }

  of(command: CommandResult): readonly ReportCause[] {
    return this.causes.get(command) ?? [];
  }

  /** Diagnoses the command that has just ended. `typed` has observed it if it is not part of the lab file. */
  diagnoseLast(typed: Observation | null): void {
    const { loaded, results, live } = this.run;
    const last = results.at(-1);
    if (last === undefined || this.causes.has(last)) return;
    const ended = endedCommand(last);
    const clients = clientsOf(last.result);
    const observation = clients.length > 0 || isRequest(live.lab, ended.text) ? (typed ?? this.next) : null;
    const diagnosis = observation?.diagnose(ended);
    // Nothing observed a client that a script or a function ran.
    const needsCopy = diagnosis ? diagnosis.depth === "partial" : clients.some(({ status }) => status !== 0);
    this.next?.stop();
    // Probes would change the run and its captures, so they go to a copy.
    const faults =
      needsCopy && typed === null && this.replays++ < MAX_REPLAYED
        ? replayFaults(loaded, results, [results.length - 1], live.lab.sim.checkpoint)[0]
        : diagnosis?.faults;
    this.causes.set(last, reportCauses(faults ?? []));
    this.observeNext();
  }

  private observeNext(): void {
    const { labFile, results, live } = this.run;
    const text = fillWildcards(labFile.commands[results.length]?.text ?? "", (name) => name);
    this.next = isRequest(live.lab, text) ? new Observation(live.lab) : null;
  }
}
