/** Keeps the commands of a prompt as a lab file, so that a diagnosis can repeat them in fresh runs. */

import { SEC } from "../engine/sim/sim.ts";
import type { LoadedLabFile } from "../lab/file/load.ts";
import type { LabFileCommand } from "../lab/file/parse.ts";
import type { LabFileRun } from "../lab/file/run.ts";
import { ShellCalls, withCommands } from "../lab/file/shell-calls.ts";
import type { Job } from "./dispatcher.ts";

/** A loop survives Ctrl-C while its program handles the signal, as `ping` does. */
const LOOP = /\bdone\s*$/;

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/**
 * Returns a command line that gets SIGINT after `seconds`, and exits with its own status. A loop gets SIGTERM instead
 * and exits with 0, so that it is judged by its packets.
 */
export function withTimeLimit(text: string, seconds: number): string {
  const isList = /[;|&\n]/.test(text);
  // A new shell lacks the variables that are not exported.
  const names = new Set(isList ? text.match(/(?<=\$\{?)[A-Za-z_]\w*/g) : []);
  const timeout = `${[...names].map((name) => `${name}="$${name}" `).join("")}timeout`;
  const command = isList ? `sh -c ${quoted(text)}` : text;
  if (LOOP.test(text)) return `${timeout} ${seconds} ${command}; true`;
  return `${timeout} --preserve-status -s INT ${seconds} ${command}`;
}

/** Returns a command that prints the lines which the user typed for a program. */
const printing = (lines: readonly string[]): string => `printf %s ${lines.map(quoted).join(" ")}`;

export class TypedCommands {
  private readonly run: LabFileRun;
  private readonly calls: ShellCalls;

  constructor(run: LabFileRun) {
    this.run = run;
    this.calls = new ShellCalls(run.live, run.labFile);
  }

  /** Adds a command of the lab file that has just ended. */
  add(command: LabFileCommand): void {
    this.calls.addOwn(command);
  }

  /** Returns a job that also adds its typed command when that ends. */
  watch(machine: string, job: Job): Job {
    const { sim } = this.run.live.lab;
    const atNs = sim.now;
    const input: string[] = [];
    let isInterrupted = false;
    return {
      ...job,
      input(line) {
        if (line !== null) input.push(line);
        job.input?.(line);
      },
      interrupted() {
        isInterrupted = true;
        job.interrupted?.();
      },
      finish: (result) => {
        const text = input.length === 0 ? job.text : `${printing(input)} | { ${job.text}; }`;
        const seconds = Math.max(1, Math.round((sim.now - atNs) / SEC));
        const limited = machine === "lab" ? `wait ${seconds}s` : withTimeLimit(text, seconds);
        const ended = isInterrupted && LOOP.test(text) ? { ...result, status: 0 } : result;
        this.calls.addTyped(machine, isInterrupted ? limited : text, atNs, ended);
        job.finish(result);
      },
    };
  }

  /** Returns the lab file that leads to the present state. It ends with a call, so a fix consists of commands, and of no edits. */
  labFile(): LoadedLabFile {
    return withCommands(this.run.loaded, this.calls.untilNow());
  }
}
