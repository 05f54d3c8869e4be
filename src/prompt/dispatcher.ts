/**
 * Handles the commands that the prompt adds to those of the machines and the lab console: `trace`, `check`, `reach`,
 * `report`, `history` and `help`. The interactive prompt and piped scripts pass every command through here.
 */

import type { LiveLab } from "../lab/live/live-lab.ts";
import type { ShellResult } from "../lab/live/results.ts";
import { CommandTrace, type TraceFormat } from "../questions/command-trace.ts";
import type { Output } from "../questions/output.ts";
import { UsageError } from "../util/errors.ts";
import { wrap } from "../util/wrap.ts";
import { runCheck } from "./check-command.ts";
import { HELP, PROMPT_COMMANDS, type PromptCommand, TRACE_OPTIONS } from "./help.ts";
import { runReach } from "./reach-command.ts";

/** A command for a machine's shell or the lab console. The caller runs it and then calls `finish` or `abort`. */
export interface Job {
  readonly text: string;
  finish(result: ShellResult): void;
  abort(): void;
  /** Receives each line that the user types for the command to read. */
  input?(line: string): void;
  /** Called when the user presses Ctrl-C. */
  interrupted?(): void;
}

/** The lines that the user has typed. */
export interface CommandHistory {
  /** Oldest first. */
  readonly lines: readonly string[];
  add(line: string): void;
}

/** Records the commands and their packets. */
export interface CommandLog {
  /** Called when a command starts. */
  begin(machine: string, text: string): Job;
  /** Runs `work`, whose packets are not requests of the user. */
  withoutRecording(work: () => void): void;
  /** Writes an HTML report, and returns the text to print. Throws UsageError. */
  report(file: string): string;
}

function usageError(name: PromptCommand, problem: string): UsageError {
  return new UsageError(wrap(`${name}: ${problem}; usage: ${PROMPT_COMMANDS[name].usage}`), 2);
}

export class Dispatcher {
  readonly history: CommandHistory;
  private readonly live: LiveLab;
  private readonly log: CommandLog;
  private readonly output: Output;

  constructor(live: LiveLab, log: CommandLog, history: CommandHistory, output: Output) {
    this.live = live;
    this.log = log;
    this.history = history;
    this.output = output;
  }

  /** Returns the job that a command needs, or null if the command was handled here. Throws UsageError. */
  dispatch(machine: string, command: string): Job | null {
    const [, name = "", args = ""] = /^\s*(\S+)\s*(.*?)\s*$/s.exec(command) ?? [];
    // A function or alias of the user takes precedence, and so does the definition of one: `check () { ... }`.
    if (/^\(\s*\)/.test(args)) return this.log.begin(machine, command);
    if (!Object.hasOwn(PROMPT_COMMANDS, name) || this.live.hasFunctionOrAlias(machine, name))
      return this.log.begin(machine, command);
    switch (name as PromptCommand) {
      case "trace":
        return this.trace(machine, args);
      case "check":
        this.log.withoutRecording(() => runCheck(this.live.lab, machine, args, this.output));
        return null;
      case "reach":
        this.output.out(runReach(this.live.lab, machine, args));
        return null;
      case "report":
        this.report(args);
        return null;
      case "history":
        this.printHistory(args);
        return null;
      case "help":
        if (machine === "lab") return this.log.begin(machine, command);
        this.output.out(HELP);
        return null;
    }
  }

  private trace(machine: string, args: string): Job {
    const [, optionText, text] = /^((?:-\S+\s*)*)(.*)$/s.exec(args)!;
    const options: readonly string[] = optionText.match(/\S+/g) ?? [];
    const unknown = options.find((option) => !TRACE_OPTIONS.includes(option));
    if (unknown !== undefined) throw usageError("trace", `unknown option ${unknown}`);
    if (text === "") throw usageError("trace", "missing command");
    if (machine === "lab")
      throw new UsageError("trace: the lab console sends no packets; use @MACHINE trace COMMAND", 2);
    const format: TraceFormat = {
      verbose: options.includes("-v") || options.includes("--verbose"),
      table: options.includes("--table"),
    };
    const trace = new CommandTrace(this.live.lab);
    const job = this.log.begin(machine, text);
    return {
      ...job,
      finish: (result) => {
        job.finish(result);
        const causes = trace.finish({ machine, text, result }, (work) => this.log.withoutRecording(work));
        trace.print(format, causes, this.output);
      },
      abort: () => {
        job.abort();
        trace.stop();
      },
    };
  }

  private report(args: string): void {
    const [, , quoted, plain] = /^(?:(["'])(.+)\1|([^-\s"'|&;<>][^\s"'|&;<>]*))$/.exec(args) ?? [];
    const path: string | undefined = quoted ?? plain;
    if (path === undefined) throw usageError("report", "expected one file name");
    this.output.out(this.log.report(path));
  }

  private printHistory(count: string): void {
    if (!/^\d*$/.test(count)) throw usageError("history", `\`${count}\` is not a number`);
    const lines = this.history.lines.map((line, i) => `${String(i + 1).padStart(5)}  ${line}\n`);
    this.output.out(lines.slice(count === "" ? 0 : Math.max(0, lines.length - Number(count))).join(""));
  }
}
