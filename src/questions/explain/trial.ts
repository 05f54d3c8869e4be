/** One fresh run of a lab file, followed by a candidate fix and the request. */

import { otherBackends } from "../../lab/check/backends.ts";
import { namesClient } from "../../lab/diagnosis/command-line.ts";
import { isKnown } from "../../lab/diagnosis/failure.ts";
import { type Diagnosis, diagnoseCommand, Observation } from "../../lab/diagnosis/observation.ts";
import type { Trail } from "../../lab/diagnosis/trail.ts";
import type { FixCommand } from "../../lab/diagnosis/types.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import { fillWildcards } from "../../lab/file/expectation.ts";
import { LabFileRun, type LoadedLabFile } from "../../lab/file/run.ts";
import { withSubstituteKeys } from "../../lab/import/invented-values.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ShellResult } from "../../lab/live/results.ts";
import { ORCHESTRATORS } from "../../lab/registry.ts";
import { ScenarioError } from "../../util/errors.ts";
import { settle } from "../start.ts";
import type { History } from "./history/history.ts";
import { endedCommand } from "./replay.ts";
import { suspectsOf } from "./suspects/index.ts";
import type { Suspect } from "./suspects/visit.ts";
import type { Request } from "./types.ts";

/** Reports whether a command only reads an orchestrator's state. Others could undo the fix, or repeat the fault. */
const isQuery = (text: string): boolean =>
  ORCHESTRATORS.some(({ conventions }) => conventions.commands.query.test(text));

/** The result of one run of the request. It works if there is no fault. */
export interface Attempt extends Diagnosis {
  readonly result: ShellResult;
  /** The decisions that its packets met, if it failed. */
  readonly suspects: readonly Suspect[];
  /** Returns the connections that a machine opened meanwhile, or all. */
  trails(machine?: string): Trail[];
}

/** The result of a checked command of the lab file when it runs again. */
export interface Recheck extends CommandResult, Pick<Diagnosis, "faults"> {}

export class Trial {
  private readonly run: LabFileRun;
  readonly request: Request;
  /** Marks the end of the lab file's own traffic. */
  readonly since: number;
  private readonly paceNs: number;

  /**
   * Runs the commands of the lab file, and records them in `history`. `appended` follow without any other delay, as they
   * would in the file. Throws ScenarioError if one of the file's cannot run.
   */
  constructor(
    loaded: LoadedLabFile,
    request: Request,
    history: History | null = null,
    appended: readonly FixCommand[] = [],
  ) {
    const { commands } = loaded.labFile;
    const checks = commands.filter(
      ({ machine, text, expected, status }) =>
        (expected.length > 0 || status !== null) &&
        (namesClient(fillWildcards(text, (name) => name)) || isQuery(text)) &&
        !(machine === request.machine && text === request.command),
    );
    const labFile = { ...loaded.labFile, commands: [...commands, ...checks] };
    this.run = new LabFileRun({ ...loaded, labFile }, { traces: false, recordRun: false });
    this.request = request;
    this.paceNs = loaded.paceNs;
    for (const command of commands)
      if (history === null) this.run.runNext();
      else history.record(this.lab, command, () => this.run.runNext());
    this.run.finish();
    if (appended.length === 0) settle(this.lab);
    else this.apply(appended);
    this.since = this.lab.notes.mark();
  }

  get lab(): Lab {
    return this.run.live.lab;
  }

  /** The lab's notes so far, and the errors of pasted commands that could not run. */
  get notes(): string[] {
    return [...this.run.live.lab.notes.lines, ...this.run.results.flatMap(({ problem }) => problem ?? [])];
  }

  /** Runs the commands of a fix as if the lab file ended with them. Returns false if one fails, and throws as `attempt` does. */
  apply(commands: readonly FixCommand[]): boolean {
    const { live } = this.run;
    return commands.every(({ machine, command }) => {
      if (machine !== "lab") live.lab.wait(this.paceNs);
      return live.shell(machine, withSubstituteKeys(this.lab, command)).status === 0;
    });
  }

  /** Repeats a request that works until it meets a backend that fails, if there may be one. */
  attemptAll(): Attempt {
    const first = this.attempt();
    if (first.faults.length > 0) return first;
    const { repeats, doubts } = otherBackends(this.lab, first.command.machine, first.trails());
    return this.repeat(repeats) ?? { ...first, doubts: [...first.doubts, ...doubts] };
  }

  /** Returns the first repetition that fails. A command that cannot run twice fails for no known cause. */
  repeat(times: number): Attempt | null {
    for (let i = 0; i < times; i++) {
      const next = this.attempt();
      const note = `only some requests fail: the command worked until run ${i + 2}`;
      const faults = next.faults
        .filter(isKnown)
        // The repetitions themselves fill the queue of a server that accepts only one client.
        .filter(({ state }) => state?.table !== "backlog")
        .map((one) => ({ ...one, evidence: [note, ...one.evidence] }));
      if (faults.length > 0) return { ...next, faults };
    }
    return null;
  }

  /** Runs the request and diagnoses it. Throws UsageError and NotModelledError if it cannot run. */
  attempt(): Attempt {
    const { machine, netns, command } = this.request;
    this.lab.wait(this.paceNs);
    const observation = new Observation(this.lab);
    const result = this.run.live.shell(machine, command, netns);
    const diagnosis = observation.probe(observation.diagnose({ machine, netns, text: command, result }));
    observation.stop();
    const suspects = suspectsOf(this.lab, diagnosis.faults);
    return { ...diagnosis, result, suspects, trails: (from) => observation.trailsFrom(from) };
  }

  /** Runs the lab file's checked requests and queries again. Stops at the first that can no longer run. */
  recheck(): Recheck[] {
    const { run } = this;
    const checks: Recheck[] = [];
    try {
      while (!run.isFinished) {
        const { faults } = diagnoseCommand(run.live.lab, () => endedCommand(run.runNext()));
        checks.push({ ...run.results.at(-1)!, faults });
      }
    } catch (error) {
      if (!(error instanceof ScenarioError)) throw error;
    }
    return checks;
  }
}
