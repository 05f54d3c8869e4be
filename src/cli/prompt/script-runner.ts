/** Runs the input of `meshwire shell` as a script, when standard input is not a terminal. */

import { setImmediate } from "node:timers/promises";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import type { ShellResult } from "../../lab/live/results.ts";
import type { Dispatcher, Job } from "../../prompt/dispatcher.ts";
import { LabWait } from "../../prompt/lab-wait.ts";
import { needsContinuation } from "../../userland/shell/syntax/parser.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { wrapError } from "../../util/wrap.ts";
import { OK } from "../failure.ts";
import type { Terminal } from "../io/terminal.ts";
import { NODE_WALL_CLOCK } from "../wall-clock.ts";

/** A command pauses for signals after this many events. */
const SLICE_EVENTS = 10_000;

/** Collects the lines of a script into commands, which may span several lines, and runs them. */
export class ScriptRunner {
  /** The exit status, once a machine's outermost shell has exited. */
  status: number | null = null;
  private readonly live: LiveLab;
  private readonly machines: readonly string[];
  private readonly dispatcher: Dispatcher;
  private readonly terminal: Terminal;
  private readonly signal: AbortSignal;
  private machine: string;
  private pendingText = "";

  /** Once `signal` is aborted, the running command rejects with its reason. */
  constructor(live: LiveLab, dispatcher: Dispatcher, terminal: Terminal, signal: AbortSignal) {
    this.signal = signal;
    this.live = live;
    this.machines = [...live.lab.machines.keys(), "lab"];
    this.dispatcher = dispatcher;
    this.terminal = terminal;
    this.machine = this.machines[0];
    for (const name of live.lab.machines.keys())
      live.watchTerminal(name, (text, isError) => (isError ? terminal.err(text) : terminal.out(text)));
  }

  async type(line: string): Promise<void> {
    const first = this.pendingText === "";
    const trimmed = line.trim();
    if (first && trimmed === "") return;
    this.dispatcher.history.add(line);
    if (first && trimmed.startsWith("@")) await this.changeMachine(trimmed);
    else if (this.machine === "lab") await this.execute(this.machine, trimmed);
    else {
      this.pendingText += first ? line : `\n${line}`;
      if (!needsContinuation(this.pendingText)) await this.flush();
    }
  }

  /** Handles the end of input and returns the exit status. */
  async end(): Promise<number> {
    if (this.pendingText !== "") await this.flush();
    for (const machine of this.machines) while (this.live.endShell(machine) !== null);
    if (this.status === null && this.machine !== "lab") await this.execute(this.machine, "exit 0");
    return this.status ?? OK;
  }

  private async flush(): Promise<void> {
    const command = this.pendingText;
    this.pendingText = "";
    await this.execute(this.machine, command);
  }

  /** Handles `@NAME` and `@NAME COMMAND`. */
  private async changeMachine(line: string): Promise<void> {
    const [, name, command] = /^@(\S*)\s*(.*)$/.exec(line)!;
    if (!this.machines.includes(name))
      this.terminal.err(`unknown machine ${name}; available: ${this.machines.join(", ")}\n`);
    else if (command === "") this.machine = name;
    else await this.execute(name, command);
  }

  private async execute(machine: string, command: string): Promise<void> {
    await this.checkSignals();
    let job: Job | null = null;
    try {
      job = this.dispatcher.dispatch(machine, command);
      if (job === null) return;
      const result = await (machine === "lab" ? this.runConsole(job.text) : this.runShell(machine, job.text));
      if (machine === "lab") this.terminal.out(result.text);
      if (result.exited) this.status = result.status;
      job.finish(result);
    } catch (error) {
      job?.abort();
      if (!(error instanceof UsageError || error instanceof NotModelledError)) throw error;
      this.terminal.err(`${wrapError(error.message)}\n`);
    }
  }

  private async runShell(machine: string, text: string): Promise<ShellResult> {
    const slices = this.live.type(machine, text, "host", true).finishInSlices(SLICE_EVENTS);
    for (;;) {
      const { done, value } = slices.next();
      if (done === true) return value;
      await this.checkSignals();
    }
  }

  private async runConsole(text: string): Promise<ShellResult> {
    const wait = LabWait.of(this.live.lab, text, { write: () => {}, wall: NODE_WALL_CLOCK });
    if (wait === null) return this.live.runConsole(text);
    for (wait.advance(); !wait.isDone; wait.advance()) await this.checkSignals();
    return wait.result();
  }

  /** Node.js delivers signals only while its event loop runs. */
  private async checkSignals(): Promise<void> {
    await setImmediate();
    this.signal.throwIfAborted();
  }
}
