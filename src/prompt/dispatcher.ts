/**
 * Handles the commands that the prompt adds to those of the machines and the lab console: `trace`, the questions,
 * `report`, `history` and `help`. The interactive prompt and piped scripts pass every command through here.
 */

import type { LiveLab } from "../lab/live/live-lab.ts";
import type { ShellResult } from "../lab/live/results.ts";
import { CommandTrace } from "../questions/command-trace.ts";
import type { Output } from "../questions/output.ts";
import { TRACE_FORMAT } from "../questions/trace.ts";
import { UsageError } from "../util/errors.ts";
import { wrap } from "../util/wrap.ts";
import { askAtPrompt, parseOptions } from "./ask.ts";
import { HELP, PROMPT_COMMANDS, PROMPT_QUESTIONS } from "./help.ts";
import type { TypedCommands } from "./typed-commands.ts";

/** A command for a machine's shell or the lab console. The caller runs it and then calls `finish` or `abort`. */
export interface Job {
  readonly text: string;
  finish(result: ShellResult): void;
  abort(): void;
  /** Receives each line that the user types for the command to read, and null for Ctrl-D. */
  input?(line: string | null): void;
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
  readonly typed: Pick<TypedCommands, "labFile">;
  /** Called when a command starts. */
  begin(machine: string, text: string): Job;
  /** Runs `work`, whose packets are not requests of the user. */
  withoutRecording(work: () => void): void;
  /** Writes an HTML report, and returns the text to print. Throws UsageError. */
  report(file: string): string;
}

function usageError(name: string, problem: string): UsageError {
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
    const question = PROMPT_QUESTIONS.find((one) => one.name === name);
    if (question !== undefined) {
      const { live, log, output } = this;
      log.withoutRecording(() => askAtPrompt(question, live, log.typed, machine, args, output));
      return null;
    }
    switch (name) {
      case "trace":
        return this.trace(machine, args);
      case "report":
        this.report(args);
        return null;
      case "history":
        this.printHistory(args);
        return null;
      default:
        if (machine === "lab") return this.log.begin(machine, command);
        this.output.out(HELP);
        return null;
    }
  }

  private trace(machine: string, args: string): Job {
    const [, optionText, text] = /^((?:(?:--call\s+|-)\S+\s*)*)(.*)$/s.exec(args)!;
    const format = parseOptions("trace", TRACE_FORMAT, optionText);
    if (text === "") throw usageError("trace", "missing command");
    if (machine === "lab")
      throw new UsageError("trace: the lab console sends no packets; use @MACHINE trace COMMAND", 2);
    const trace = new CommandTrace(this.live.lab);
    const job = this.log.begin(machine, text);
    return {
      ...job,
      finish: (result) => {
        job.finish(result);
        const causes = trace.finish({ machine, text, result }, (work) => this.log.withoutRecording(work));
        trace.print(format, causes, this.output, "To find the cause and a fix, type `check --to HOST:PORT`.");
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
