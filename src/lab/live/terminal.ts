/** A machine's terminal: its output, and the foreground command, which runs as virtual time advances. */

import { SEC } from "../../engine/sim/sim.ts";
import type { FileSystem } from "../../host/fs/file-system.ts";
import type { Process } from "../../host/process.ts";
import type { Child } from "../../userland/shell/runtime/context.ts";
import { ProgramLog, type ProgramRun } from "../../userland/shell/runtime/program-log.ts";
import type { ShellState } from "../../userland/shell/runtime/state.ts";
import type { Io, Sink } from "../../userland/shell/runtime/streams.ts";
import { checkOutput, MAX_OUTPUT } from "../../userland/shell/runtime/streams.ts";
import type { AwaitedKey, Tty } from "../../userland/shell/runtime/tty.ts";
import type { VolatileChange } from "../../userland/shell/runtime/volatile.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { joinedText } from "../../util/utf8.ts";
import type { Lab } from "../lab.ts";
import { type Reaction, reactionTo } from "./endless.ts";
import type { ShellResult } from "./results.ts";

const SIGINT = 2;
const SIGKILL = 9;
export const COMMAND_LIMIT_HOURS = 2;
/** The virtual time after which a command is assumed to run forever. */
export const COMMAND_LIMIT_NS = COMMAND_LIMIT_HOURS * 3600 * SEC;

/** How long the reader of a tutorial watches a program. It ends between two pings. */
const PATIENCE_NS = 5.5 * SEC;

/** Examines the foreground processes of a script, innermost last. */
export interface Watcher {
  /** Reports whether they only wait. `isLast` marks the time limit. */
  onlyWaits(foreground: readonly Process[], isLast: boolean): boolean;
  /** Reports whether the key for which they wait is never pressed. */
  withholds(foreground: readonly Process[], key: AwaitedKey): boolean;
  /** Learns that they stay in a server. */
  onServer(foreground: readonly Process[]): void;
}

/** Kept beside the results, because the library returns those as plain data. */
const programsByResult = new WeakMap<ShellResult, readonly ProgramRun[]>();

/** Returns the clients and the failed programs that ended while a command line ran. */
export const programsOf = (result: ShellResult): readonly ProgramRun[] => programsByResult.get(result) ?? [];

const changesByResult = new WeakMap<ShellResult, readonly VolatileChange[]>();

/** Returns what a command line has done that a reboot undoes, also in its scripts and jobs. */
export const volatileChangesOf = (result: ShellResult): readonly VolatileChange[] =>
  changesByResult.get(result) ?? [];

/** Collects the output of a machine's commands. */
export class Terminal {
  /** Receives output immediately, for interactive use. */
  listener: ((text: string, isError: boolean) => void) | null = null;
  private stdout = "";
  stderr = "";
  readonly programs = new ProgramLog();
  private misuse: string | null = null;
  text = "";
  readonly recordUsageError = (message: string): void => {
    this.misuse ??= message;
  };
  readonly out: Sink & { columns?: number } = {
    write: (text) => {
      this.checkRoom(text);
      this.stdout += text;
      this.text += text;
      this.listener?.(text, false);
    },
  };
  readonly err: Sink = {
    write: (text) => {
      this.checkRoom(text);
      this.stderr += text;
      this.text += text;
      this.listener?.(text, true);
    },
  };

  /** Throws LimitError past the output limit. The output is dropped first, so that the error can be printed. */
  private checkRoom(text: string): void {
    const length = this.text.length + text.length;
    if (length > MAX_OUTPUT) this.take(0);
    checkOutput(length);
  }

  /** Echoes keyboard input, which appears on the screen but not in stdout or stderr. */
  echo(text: string): void {
    this.text += text;
    this.listener?.(text, false);
  }

  /** Returns and clears the output collected so far. */
  take(status: number, exited = false): ShellResult {
    const { text } = this;
    const result = {
      stdout: joinedText(this.stdout),
      stderr: joinedText(this.stderr),
      text: joinedText(text),
      status,
      misuse: this.misuse,
      exited,
    };
    changesByResult.set(result, this.programs.changes);
    programsByResult.set(result, this.programs.take());
    this.stdout = "";
    this.stderr = "";
    this.text = "";
    this.misuse = null;
    return result;
  }
}

export interface Console {
  readonly terminal: Terminal;
  state: ShellState;
  /** The shell's standard streams: the terminal, unless `exec` has redirected them. */
  io: Io;
  readonly files: FileSystem;
  /** The input of inner shells. */
  readonly tty: Tty;
  /** The outer shell's command that is still running because it hosts an inner shell. */
  unfinished: Child | null;
}

/** A running command line. `advance` runs it in steps, and `finish` runs it to completion. */
export class RunningCommand {
  /** Whether `exit` ended the machine's outermost shell. */
  exited = false;
  /** Whether the lab has continued without waiting for it. */
  isLeft = false;
  readonly machineConsole: Console;
  private readonly lab: Lab;
  private readonly child: Child;
  private readonly startNs: number;

  constructor(lab: Lab, machineConsole: Console, child: Child) {
    this.lab = lab;
    this.machineConsole = machineConsole;
    this.child = child;
    this.startNs = lab.sim.now;
  }

  /** Whether a shell is ready for the next command. */
  get isDone(): boolean {
    return this.child.process.exitStatus !== null || this.machineConsole.tty.awaitsCommand;
  }

  /** Whether a program is waiting for keyboard input. */
  get wantsInput(): boolean {
    return this.machineConsole.tty.keyboard.hasWaitingReader && !this.isDone;
  }

  /** Sends a line, including its newline, to the reading program. null sends Ctrl-D. */
  input(text: string | null): void {
    this.machineConsole.tty.keyboard.type(text);
  }

  /**
   * Advances until `untilNs` or the end of the command. Returns false if it stopped after `steps` events
   * instead.
   */
  advance(untilNs: number, steps: number): boolean {
    const { sim } = this.lab;
    for (let i = 0; i < steps; i++) {
      this.checkLimit();
      if (this.isDone) return true;
      if (sim.nextNs() > untilNs) {
        sim.runUntil(untilNs);
        return true;
      }
      sim.step();
    }
    return false;
  }

  /** Kills the command and throws the error if it has exceeded a resource limit. */
  private checkLimit(): void {
    const { tty } = this.machineConsole;
    const { limit } = tty;
    if (limit === null) return;
    tty.limit = null;
    const { process } = this.child;
    const first = tty.foreground?.pid ?? process.pid;
    this.abandon(process.machine.processes.filter(({ pid }) => pid >= first));
    throw limit;
  }

  /** The foreground processes, innermost last. */
  private get running(): Process[] {
    const chain: Process[] = [];
    for (
      let one = this.machineConsole.tty.foreground;
      one !== null && one.exitStatus === null;
      one = one.child
    )
      chain.push(one);
    return chain;
  }

  /** Kills the given processes and discards the command's output and error. */
  private abandon(started: readonly Process[]): void {
    const { tty, terminal } = this.machineConsole;
    const { process } = this.child;
    for (const one of started) one.kill(SIGKILL);
    // Let an inner shell return to its prompt.
    this.lab.runUntil(() => this.isDone, COMMAND_LIMIT_NS);
    this.machineConsole.unfinished = process.exitStatus === null ? this.child : null;
    tty.takeError();
    terminal.take(0);
  }

  /** Advances until `condition` holds. A NotModelledError from a background process aborts the command. */
  private runUntil(condition: () => boolean, limitNs = COMMAND_LIMIT_NS): boolean {
    try {
      return this.lab.runUntil(condition, limitNs);
    } catch (error) {
      if (error instanceof NotModelledError) this.abandon(this.running);
      throw error;
    }
  }

  /**
   * Sends Ctrl-C: the innermost process gets SIGINT. If that kills it, its parent gets SIGINT too, as in a
   * shell. A process with a handler keeps running.
   */
  interrupt(signal = SIGINT): void {
    this.machineConsole.terminal.echo("^C");
    for (const process of this.running.reverse()) {
      process.kill(signal, true);
      if (process.killedBy === 0) return;
    }
    this.machineConsole.terminal.echo("\n");
  }

  /** Advances until the command needs its reader. Returns null if it has ended, or has reached a limit. */
  awaitReader(watch?: Watcher): Reaction | null {
    const { tty } = this.machineConsole;
    if (watch !== undefined)
      tty.withholds = (process, key) => this.running.includes(process) && watch.withholds(this.running, key);
    try {
      return this.nextReaction(watch);
    } finally {
      tty.withholds = null;
    }
  }

  private nextReaction(watch: Watcher | undefined): Reaction | null {
    const { sim } = this.lab;
    const ended = (): boolean => this.isDone || this.machineConsole.tty.limit !== null;
    for (let dueNs = sim.now + PATIENCE_NS; dueNs < this.startNs + COMMAND_LIMIT_NS; dueNs += PATIENCE_NS) {
      if (this.runUntil(ended, dueNs - sim.now)) break;
      sim.runUntil(dueNs);
      const { running } = this;
      if (watch?.onlyWaits(running, dueNs + PATIENCE_NS >= this.startNs + COMMAND_LIMIT_NS)) return "leave";
      // A script may have only just started the program.
      const isSettled = running.every(({ startedNs }) => sim.now - startedNs > SEC / 4);
      const reaction = isSettled ? reactionTo(this.lab, running) : null;
      if (reaction === "interrupt" && watch?.withholds(running, "Ctrl-C")) return "leave";
      if (reaction === "leave") watch?.onServer(running);
      if (reaction !== null) return reaction;
    }
    return null;
  }

  /** Runs the command to completion. Throws UsageError if it never ends. */
  finish(): ShellResult {
    return this.finishInSlices(Number.POSITIVE_INFINITY).next().value!;
  }

  /** Runs the command like {@link finish}, but yields after every `events` events. */
  *finishInSlices(events: number): Generator<undefined, ShellResult> {
    const { tty, terminal } = this.machineConsole;
    const { sim } = this.lab;
    const deadlineNs = sim.now + COMMAND_LIMIT_NS;
    const ended = () => this.isDone || tty.limit !== null;
    let left = events;
    while (this.runUntil(() => ended() || left-- === 0, deadlineNs - sim.now)) {
      if (ended()) return this.result();
      left = events;
      yield;
    }
    tty.foreground?.kill(SIGINT, true);
    this.runUntil(ended);
    terminal.take(0);
    throw new UsageError(
      "the command does not end: prefix it with `timeout 10`, append `&`, or add a `^C` line below it " +
        `(the limit is ${COMMAND_LIMIT_HOURS} hours of virtual time)`,
      2,
    );
  }

  /** Returns the result of the finished command, or rethrows its error. */
  result(): ShellResult {
    this.checkLimit();
    const { machineConsole: desk, child } = this;
    const { exitStatus } = child.process;
    desk.unfinished = exitStatus === null ? child : null;
    if (exitStatus !== null && child.process.killedBy !== 0) desk.state.status = exitStatus;
    const result = desk.terminal.take(exitStatus ?? desk.tty.status, this.exited);
    const error = desk.tty.takeError() ?? child.error;
    if (error !== null) throw error;
    return result;
  }
}
