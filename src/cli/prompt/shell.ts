/**
 * `meshwire shell`: one prompt for all machines. `@NAME` switches machines, and `@lab` selects the lab
 * console.
 */

import { constants } from "node:os";
import { createInterface } from "node:readline";
import { LabFileRun } from "../../lab/file/run.ts";
import { Dispatcher } from "../../prompt/dispatcher.ts";
import { printNotes, runSetup } from "../../questions/start.ts";
import { plural } from "../../util/plural.ts";
import { wrap } from "../../util/wrap.ts";
import type { CaptureFlags } from "../capture/capture-settings.ts";
import { whileStreaming } from "../capture/live-capture.ts";
import type { StreamOutput } from "../capture/stream-output.ts";
import { BAD_INPUT, InterruptedError, OK } from "../failure.ts";
import type { LabChoice } from "../io/files.ts";
import { readLabFile } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";
import { handleSignals } from "../signals.ts";
import { NODE_WALL_CLOCK } from "../wall-clock.ts";
import { ShellCaptures } from "./captures.ts";
import { History, historyFile } from "./history.ts";
import { ScriptRunner } from "./script-runner.ts";
import { runTerminalPrompt, type TerminalOptions } from "./terminal-prompt.ts";
import { Transcript } from "./transcript.ts";

export interface ShellOptions extends CaptureFlags, LabChoice {
  /** Runs the lab file's commands first. */
  readonly run: boolean;
  /** Pauses virtual time between commands. */
  readonly freeze: boolean;
  /** The directory for captures that are started at the prompt. */
  readonly captures: string;
  /** Receives the frames of all interfaces, unless it is null. */
  readonly stream: StreamOutput | null;
}

/** Returns the exit status. */
export async function openShell(file: string, options: ShellOptions, terminal: Terminal): Promise<number> {
  const run = new LabFileRun(readLabFile(file, options.seed, options.set), {
    traces: true,
    recordRun: false,
  });
  const { stream } = options;
  const text = stream?.isStdout === true ? { ...terminal, out: terminal.err } : terminal;
  return await whileStreaming(run.live.lab, stream, text, () => runShell(file, run, options, text));
}

async function runShell(
  file: string,
  run: LabFileRun,
  options: ShellOptions,
  terminal: Terminal,
): Promise<number> {
  const captures = new ShellCaptures(run.live, options.captures, options);
  const transcript = new Transcript(run, (name) => captures.pcapngUrl(name));
  if (options.run) runSetup(run, terminal, () => transcript.afterLabCommand());
  else printNotes(run, terminal);
  captures.begin();
  const isInteractive = process.stdin.isTTY === true;
  const history = new History(isInteractive ? historyFile(process.env, process.platform) : "");
  const dispatcher = new Dispatcher(run.live, transcript, history, terminal);
  const output = options.stream?.isStdout === true ? process.stderr : process.stdout;
  const status = await savingCaptures(captures, terminal, (signal) =>
    isInteractive
      ? runPrompt(file, run, { frozen: options.freeze, dispatcher, signal }, terminal, output)
      : runScript(process.stdin, new ScriptRunner(run.live, dispatcher, terminal, signal), signal),
  );
  return status === OK && captures.hasFailed ? BAD_INPUT : status;
}

/**
 * Runs `action`, and writes the running captures however it ends. A signal aborts `action` with InterruptedError.
 */
async function savingCaptures(
  captures: ShellCaptures,
  terminal: Terminal,
  action: (signal: AbortSignal) => Promise<number>,
): Promise<number> {
  const controller = new AbortController();
  const restoreSignals = handleSignals((name) =>
    controller.abort(new InterruptedError(constants.signals[name])),
  );
  // The program exits at once if its output is closed (`| head`). This must precede the removal of temporary files.
  const onExit = () => captures.end();
  process.prependListener("exit", onExit);
  try {
    return await action(controller.signal);
  } finally {
    terminal.out(captures.end());
    process.off("exit", onExit);
    restoreSignals();
  }
}

async function runPrompt(
  file: string,
  run: LabFileRun,
  options: TerminalOptions,
  terminal: Terminal,
  output: NodeJS.WriteStream,
): Promise<number> {
  const machines = [...run.live.lab.machines.keys(), "lab"].join(", ");
  terminal.out(
    `Ran ${plural(run.results.length, "command")} from ${file}.\n${wrap(`Machines: ${machines}`)}\n`,
  );
  terminal.out("Type @MACHINE to switch machines, `help` for help, or Ctrl-D to exit.\n");
  const screen = { input: process.stdin, output, wall: NODE_WALL_CLOCK };
  return await runTerminalPrompt(run.live, screen, options);
}

/** Runs piped input as a script and returns the exit status. */
async function runScript(
  input: NodeJS.ReadableStream,
  runner: ScriptRunner,
  signal: AbortSignal,
): Promise<number> {
  const lines = createInterface({ input, terminal: false, signal });
  try {
    for await (const line of lines) {
      await runner.type(line);
      if (runner.status !== null) break;
    }
  } finally {
    lines.close();
  }
  signal.throwIfAborted();
  return await runner.end();
}
