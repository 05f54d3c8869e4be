/** A fresh run of a lab file, to which the steps of a repair are appended. */

import type { Deployment, PastCommand } from "../../check/deployment/deployment.ts";
import { checksOf } from "../../check/registry.ts";
import { type Diagnosis, diagnoseCommand } from "../../inspect/command/observation.ts";
import { namesClient } from "../../inspect/diagnosis/command-line.ts";
import { commandsOf, isKind, type PlanStep, type Remedy, trialCommandsOf } from "../../inspect/fix/remedy.ts";
import type { FixCommand } from "../../inspect/types.ts";
import { BusyError, WaitBudget } from "../../lab/experiment-wait.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import { fillWildcards } from "../../lab/file/expectation.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import type { LabFileCommand } from "../../lab/file/parse.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import { withSubstituteKeys } from "../../lab/import/invented-values.ts";
import type { Lab } from "../../lab/lab.ts";
import { programsOf } from "../../lab/live/terminal.ts";
import { ORCHESTRATORS } from "../../lab/registry.ts";
import { NotModelledError, ScenarioError, UsageError } from "../../util/errors.ts";
import { endedCommand } from "./ended-command.ts";
import { UNRECORDED } from "./settle.ts";
import { freshRun } from "./unfinished.ts";

/** The time that a cluster gets after a plan, in seconds. */
export const RECOVERY_S = 120;

/** The length to which an error cuts the command that failed. */
const QUOTED_LENGTH = 60;

/** The result of a checked command of the lab file when it runs again. */
export interface Recheck extends CommandResult, Pick<Diagnosis, "faults"> {}

/** Runs one command of the lab file with `execute`, and may watch what it does. */
export type Recorder = (lab: Lab, command: LabFileCommand, execute: () => void) => void;

function pastCommand(past: CommandResult): PastCommand {
  const { machine, text, result } = endedCommand(past);
  const failures = programsOf(result)
    .filter(({ status }) => status !== 0 && status !== "skipped")
    .map(({ ns, args, error }) => ({
      machine: ns?.kernel.name ?? machine,
      argv: args,
      error: error || result.text,
    }));
  return { machine, text, line: past.command.line, status: result.status, failures };
}

/** Returns the cluster that a lab has built, or null. `results` are those of its lab file. */
export function deploymentOf(lab: Lab, results: readonly CommandResult[]): Deployment | null {
  const history = results.map(pastCommand);
  return lab.orchestrators.first((orchestrator) => checksOf(orchestrator).deployment?.(lab, history));
}

export const isRequest = ({ text }: LabFileCommand): boolean =>
  namesClient(fillWildcards(text, (name) => name));

/** Returns the commands of a lab file that have an expected result and can run again. Others could undo a fix, or repeat the fault. */
export const checkedCommands = ({ labFile }: LoadedLabFile): LabFileCommand[] =>
  labFile.commands.filter(
    (command) =>
      (command.expected.length > 0 || command.status !== null) &&
      (isRequest(command) ||
        ORCHESTRATORS.some(({ conventions }) => conventions.commands.query.test(command.text))),
  );

/** Returns the line of a failed step's output that has the reason. A comparison ends with general advice. */
const errorLine = ({ guardedLine }: PlanStep, text: string): string =>
  text
    .trim()
    .split("\n")
    .at(guardedLine === undefined ? -1 : 0)!
    .replace(/\.$/, "");

/** `conntrack -D` exits with 1 if no entry matches, as in a fresh run. A guarded plan would stop there on a real host too. */
const mayFindNothing = ({ kind, object, guardedLine }: PlanStep): boolean =>
  kind === "entry" && object === "conntrack" && guardedLine === undefined;

export class Trial {
  readonly run: LabFileRun;
  /** The results of the lab file's own commands. */
  readonly results: readonly CommandResult[];
  /** The command that each step has become, in the order in which they ran. */
  readonly applied = new Map<PlanStep, FixCommand>();
  /** The files whose old text a step has destroyed, each as `PATH on MACHINE`. */
  readonly replacedFiles: string[] = [];
  private readonly bindings = new Map<string, string>();

  /** Runs the commands of the lab file. Throws ScenarioError if one cannot run. */
  constructor(loaded: LoadedLabFile, record: Recorder = (_lab, _command, execute) => execute()) {
    this.run = new LabFileRun(loaded, UNRECORDED);
    this.run.live.onNotModelled = (error) => this.run.live.noteBackgroundError(error);
    freshRun(this.lab, () => {
      for (const command of loaded.labFile.commands) record(this.lab, command, () => this.run.runNext());
    });
    this.run.finish();
    this.results = [...this.run.results];
  }

  get lab(): Lab {
    return this.run.live.lab;
  }

  /** The lab's notes so far, and the errors of pasted commands that could not run. */
  get notes(): string[] {
    return [...this.lab.notes.lines, ...this.results.flatMap(({ problem }) => problem ?? [])];
  }

  /** Returns the cluster as it is now, or null. */
  deployment(): Deployment | null {
    return deploymentOf(this.lab, this.results);
  }

  /** Runs steps with the timing of a lab file. Returns why one failed, as a clause, or null. Throws BusyError. */
  apply(steps: readonly PlanStep[]): string | null {
    try {
      for (const step of steps) {
        const error = new WaitBudget(this.lab, "a step of a fix").spend(() => this.applyOne(step));
        if (error !== null) return error;
      }
      return null;
    } catch (error) {
      if (error instanceof BusyError || !(error instanceof UsageError || error instanceof NotModelledError))
        throw error;
      return error.message;
    }
  }

  private applyOne(step: PlanStep): string | null {
    const { live, loaded } = this.run;
    const [{ machine, command: printed }] = commandsOf({ steps: [step] });
    const [{ command: typed }] = trialCommandsOf({ steps: [step] });
    this.applied.set(step, { machine, command: this.bound(printed) });
    if (machine !== "lab") live.lab.wait(loaded.paceNs);
    const files = isKind(step, "file", "wireguard") ? this.filesOf(machine) : null;
    // A shell of their own would take a PID, and the printed plan would then make other keys than its trial.
    const variables = step.trialVariables === undefined ? "" : `${step.trialVariables}; `;
    const input = variables + withSubstituteKeys(this.lab, this.bound(typed));
    const { status, stdout, text } = live.shell(machine, input);
    if (files !== null) this.noteReplaced(machine, files, typed);
    if (step.binds !== undefined) this.bindings.set(step.binds, stdout.trim());
    if (status === 0 || (status === 1 && mayFindNothing(step))) return null;
    // The error of a stand-in could repeat its secret.
    const error = step.standIn === undefined ? errorLine(step, text) : "";
    const { line } = step;
    const quoted = line.length > QUOTED_LENGTH ? `${line.slice(0, QUOTED_LENGTH)}...` : line;
    const what = isKind(step, "condition") ? `the test of ${step.object}` : `\`${quoted}\``;
    return `${what} failed on ${machine}${error === "" ? "" : `: ${error}`}`;
  }

  private bound(template: string): string {
    return template.replace(/<([\w.-]+)>/g, (whole, name) => this.bindings.get(name) ?? whole);
  }

  private filesOf(machine: string): Map<string, string> {
    const { files } = this.lab.machine(machine);
    return new Map([...files.keys()].map((path) => [path, files.get(path)!]));
  }

  /** A file that has only grown, or of which there is a copy, has lost nothing. */
  private noteReplaced(machine: string, before: ReadonlyMap<string, string>, command: string): void {
    const texts = [...this.filesOf(machine).values()];
    for (const [path, old] of before) {
      // Daemons rewrite their own state while a step runs.
      const isNamed = command.includes(path.slice(path.lastIndexOf("/") + 1));
      if (isNamed && !texts.some((text) => text.startsWith(old)))
        this.replacedFiles.push(`${path} on ${machine}`);
    }
  }

  /** Runs commands of the lab file again. Stops at the first that can no longer run. */
  recheck(commands: readonly LabFileCommand[]): Recheck[] {
    const checks: Recheck[] = [];
    try {
      for (const command of commands) {
        const { faults } = diagnoseCommand(this.lab, () => endedCommand(this.run.runOne(command)));
        checks.push({ ...this.run.results.at(-1)!, faults });
      }
    } catch (error) {
      if (!(error instanceof ScenarioError)) throw error;
    }
    return checks;
  }
}

export const isDumped = ({ spec }: Lab, machine: string): boolean =>
  spec.machines.some(({ name, imported }) => imported && name === machine);

/** Dumps show the kernel, and neither the daemons nor their files. */
export const needsDaemon = (lab: Lab, { steps }: Remedy): boolean =>
  steps.some((one) => isKind(one, "workload", "daemon", "file") && isDumped(lab, one.machine));
