/** A fresh run of a lab file, to which the commands of a plan are appended. */

import type { Deployment, PastCommand, PlanStep } from "../../lab/check/deployment.ts";
import { commandsOf } from "../../lab/diagnosis/remedy.ts";
import type { FixCommand } from "../../lab/diagnosis/types.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import { fillWildcards } from "../../lab/file/expectation.ts";
import { LabFileRun, type LoadedLabFile } from "../../lab/file/run.ts";
import type { Lab } from "../../lab/lab.ts";
import { programsOf } from "../../lab/live/terminal.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { UNRECORDED } from "../start.ts";

/** The time that a cluster gets after a plan, in seconds. */
export const RECOVERY_S = 120;

function pastCommand({ command: { machine, text, line }, result, bindings }: CommandResult): PastCommand {
  const failures = programsOf(result)
    .filter(({ status }) => status !== 0 && status !== "skipped")
    .map(({ ns, args, error }) => ({
      machine: ns?.kernel.name ?? machine,
      argv: args,
      error: error || result.text,
    }));
  return {
    machine,
    text: fillWildcards(text, (name) => bindings.get(name)),
    line,
    status: result.status,
    failures,
  };
}

/** Returns the cluster that a lab has built, or null. `results` are those of its lab file. */
export function deploymentOf(lab: Lab, results: readonly CommandResult[]): Deployment | null {
  const history = results.map(pastCommand);
  return lab.orchestrators.first((orchestrator) => orchestrator.deployment?.(history));
}

export class PlanTrial {
  readonly run: LabFileRun;
  /** The command that each step has become, in the order in which they ran. */
  readonly applied = new Map<PlanStep, FixCommand>();
  private readonly bindings = new Map<string, string>();

  constructor(loaded: LoadedLabFile) {
    this.run = new LabFileRun(loaded, UNRECORDED);
    this.run.run();
  }

  get lab(): Lab {
    return this.run.live.lab;
  }

  /** Runs steps with the timing of a lab file. Returns why one failed, as a clause, or null. */
  apply(steps: readonly PlanStep[]): string | null {
    const { live, loaded } = this.run;
    for (const step of steps) {
      const [{ machine, command: template }] = commandsOf({ steps: [step] });
      const command = template.replace(/<([\w.-]+)>/g, (whole, name) => this.bindings.get(name) ?? whole);
      this.applied.set(step, { machine, command });
      if (machine !== "lab") live.lab.wait(loaded.paceNs);
      try {
        const { status, stdout, text } = live.shell(machine, command);
        if (status !== 0)
          return `\`${template.slice(0, 60)}\` failed on ${machine}: ${text.trim().split("\n").at(-1)!.replace(/\.$/, "")}`;
        if (step.binds !== undefined) this.bindings.set(step.binds, stdout.trim());
      } catch (error) {
        if (!(error instanceof UsageError || error instanceof NotModelledError)) throw error;
        return error.message;
      }
    }
    return null;
  }
}
