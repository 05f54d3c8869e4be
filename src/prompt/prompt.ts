/**
 * The interactive prompt of `meshwire shell` and of the browser's terminals. Commands print while they run, and
 * virtual time advances while the user types.
 */

import { LabCommandError } from "../lab/live/lab-command.ts";
import type { LiveLab } from "../lab/live/live-lab.ts";
import type { ShellResult } from "../lab/live/results.ts";
import { RunningCommand } from "../lab/live/terminal.ts";
import { needsContinuation } from "../userland/shell/syntax/parser.ts";
import { NotModelledError, UsageError } from "../util/errors.ts";
import { wrap } from "../util/wrap.ts";
import { complete } from "./complete.ts";
import type { Dispatcher, Job } from "./dispatcher.ts";
import { Keys } from "./keys.ts";
import { LabWait } from "./lab-wait.ts";
import { oneLine } from "./one-line.ts";
import type { GroupMember, PromptGroup } from "./prompt-group.ts";
import type { LineEditor, Screen } from "./screen.ts";

export interface PromptOptions {
  /** The machine at which the prompt starts, or `lab`. */
  readonly machine: string;
  readonly dispatcher: Dispatcher;
  /** Called with each command before the dispatcher gets it. */
  onCommand?(machine: string, command: string): void;
  /** Called when the outermost shell exits. Returns false to show the prompt again. */
  onExit(status: number): boolean;
  /** Called for an internal error. */
  onError(error: unknown): void;
}

export class Prompt implements GroupMember {
  running: RunningCommand | LabWait | null = null;
  busyMachine: string | null = null;
  /** True while a program reads from the keyboard. */
  programReads = false;
  readonly keys: Keys;
  private readonly group: PromptGroup;
  private readonly live: LiveLab;
  private readonly screen: Screen;
  private readonly options: PromptOptions;
  private readonly machines: readonly string[];
  private readonly editor: LineEditor;
  private machine: string;
  /** The lines of an incomplete command. */
  private pendingText = "";
  /** The job of the running command. */
  private job: Job | null = null;
  private isClosed = false;
  /** The output on the cursor's line. */
  private lastLine = "";
  /** True during work that ends within one call, such as Ctrl-D. Output during that time is foreground output. */
  private isWorking = false;

  constructor(group: PromptGroup, screen: Screen, options: PromptOptions) {
    this.group = group;
    this.live = group.live;
    this.screen = screen;
    this.options = options;
    this.machines = [...this.live.lab.machines.keys(), "lab"];
    this.machine = options.machine;
    this.editor = screen.createEditor({
      entered: (line) => this.handleLine(line),
      interrupted: () => this.clearLine(),
      complete: (line) => (this.programReads ? [[], line] : complete(this.live, this.machine, line)),
    });
    this.keys = new Keys({
      pressed: (keys) => this.editor.press(keys),
      interrupted: () => this.interrupt(),
      ended: () => this.endOfInput(),
    });
    group.members.add(this);
  }

  /** Shows the output of a machine here, at the screen's current width. */
  watch(machine: string): void {
    if (machine !== "lab") this.live.watchTerminal(machine, (text) => this.print(text), this.screen.columns);
  }

  /** Shows the prompt of the current shell. */
  showPrompt(): void {
    if (this.isClosed) return;
    if (this.lastLine !== "") this.write("\n");
    this.editor.setHistory(this.options.dispatcher.history.lines);
    this.editor.show(this.pendingText !== "" ? "> " : this.promptOf(this.machine));
    this.keys.release();
  }

  /**
   * Shows a command as if it had been typed, and calls `work`, which runs it to its end. Throws UsageError if the
   * machine or this prompt is busy, and whatever `work` throws.
   */
  perform<T>(machine: string, command: string, work: () => T): T {
    this.echo(machine, command);
    this.isWorking = true;
    try {
      return work();
    } finally {
      this.isWorking = false;
      this.group.clock.synchronize();
      this.showPrompt();
    }
  }

  /** Starts a command as if it had been typed. Throws UsageError if the machine or this prompt is busy. */
  enter(machine: string, command: string): void {
    this.echo(machine, command);
    this.keys.hold();
    this.attempt(() => this.execute(machine, command));
    if (this.running === null) this.showPrompt();
  }

  /** Shows the prompt if the command has ended, or lets the user answer it. */
  poll(): void {
    const { running } = this;
    if (running === null) return;
    if (running.isDone) this.finishCommand(running);
    else if (running instanceof RunningCommand && running.wantsInput && !this.programReads)
      this.startProgramInput();
  }

  /** Prints a program's output. Background output appears above the line that is being edited. */
  print(text: string): void {
    if (this.running !== null || this.isWorking) {
      this.write(text);
      return;
    }
    if (text === "") return;
    this.write(`\r\x1b[J${text}`);
    this.showPrompt();
  }

  private echo(machine: string, command: string): void {
    this.assertIdle(this.busyMachine ?? machine);
    this.watch(machine);
    const at = machine === this.machine ? "" : `@${machine} `;
    this.write(`\r\x1b[J${this.promptOf(this.machine)}${at}${command.replaceAll("\n", "\n> ")}\n`);
    this.addToHistory(command);
  }

  private dispatch(machine: string, command: string): Job | null {
    this.options.onCommand?.(machine, command);
    return this.options.dispatcher.dispatch(machine, command);
  }

  private promptOf(machine: string): string {
    return this.live.innerShells(machine).at(-1)?.prompt ?? `${machine}$ `;
  }

  private assertIdle(machine: string): void {
    if (this.group.isBusy(machine))
      throw new UsageError(`${machine} is running a command: wait, or press Ctrl-C in its terminal`, 2);
  }

  /** Directs keyboard input to the running program. Its last partial line of output serves as the prompt. */
  private startProgramInput(): void {
    this.programReads = true;
    this.editor.show(this.lastLine);
    this.keys.release();
  }

  /** Sends a line to the running program, or null for Ctrl-D, and resumes buffering keys. */
  private sendInput(text: string | null): void {
    this.programReads = false;
    this.keys.hold();
    this.job?.input?.(text);
    if (this.running instanceof RunningCommand) this.running.input(text);
    this.wake();
  }

  private wake(): void {
    this.group.release();
    this.group.clock.wake();
  }

  private finishCommand(command: RunningCommand | LabWait): void {
    this.running = null;
    this.busyMachine = null;
    this.programReads = false;
    this.attempt(() => {
      const result = command.result();
      if (result.exited) this.exit(result.status);
      this.finishJob(result);
    });
    this.group.clock.synchronize();
    this.showPrompt();
  }

  private finishJob(result: ShellResult): void {
    if (this.lastLine !== "") this.write("\n");
    this.job?.finish(result);
    this.job = null;
  }

  private exit(status: number): void {
    this.isClosed = this.options.onExit(status);
  }

  private write(text: string): void {
    if (text === "") return;
    this.screen.write(text);
    this.lastLine = text.includes("\n") ? text.slice(text.lastIndexOf("\n") + 1) : this.lastLine + text;
  }

  private handleLine(line: string): void {
    this.lastLine = "";
    if (this.programReads) {
      this.sendInput(`${line}\n`);
      return;
    }
    this.keys.hold();
    const before = this.pendingText;
    this.attempt(() => this.submit(line));
    if (this.pendingText === "") this.addToHistory(before === "" ? line : `${before}\n${line}`);
    if (this.running === null) this.showPrompt();
    this.group.clock.wake();
  }

  /** Adds a command to the history, as a single entry if it has several lines. */
  private addToHistory(command: string): void {
    const whole = oneLine(command);
    for (const line of whole === null ? command.split("\n") : [whole])
      this.options.dispatcher.history.add(line);
  }

  /** Runs `action`. User errors are printed, and any other error ends the prompt. */
  private attempt(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.job?.abort();
      this.job = null;
      if (error instanceof UsageError || error instanceof NotModelledError) {
        const message = error instanceof LabCommandError ? wrap(error.message) : error.message;
        this.write(`${this.lastLine === "" ? "" : "\n"}${message}\n`);
        return;
      }
      this.isClosed = true;
      this.options.onError(error);
    }
  }

  private submit(line: string): void {
    const trimmed = line.trim();
    if (this.pendingText === "" && (trimmed === "" || this.runPromptLine(trimmed))) return;
    if (this.machine === "lab") {
      this.execute("lab", trimmed);
      return;
    }
    this.pendingText += this.pendingText === "" ? line : `\n${line}`;
    if (needsContinuation(this.pendingText)) return;
    const command = this.pendingText;
    this.pendingText = "";
    this.execute(this.machine, command);
  }

  /** Runs a line that the prompt handles itself, and reports whether it was one. */
  private runPromptLine(line: string): boolean {
    const outermost = this.live.innerShells(this.machine).length === 0;
    if (outermost && /^(?:exit|quit|logout)$/.test(line)) this.exit(0);
    else if (line.startsWith("@")) this.runAtLine(line);
    else return false;
    return true;
  }

  /** Handles `@NAME`, `@NAME COMMAND`, `@freeze` and `@thaw`. */
  private runAtLine(line: string): void {
    const [, name, command] = /^@(\S*)\s*(.*)$/.exec(line)!;
    if (this.machines.includes(name)) {
      if (command !== "") this.execute(name, command);
      else this.switchTo(name);
    } else if (name === "freeze" || name === "thaw") {
      this.group.release();
      this.group.clock.frozen = name === "freeze";
      this.group.clock.synchronize();
      this.write(
        name === "freeze"
          ? "Virtual time is paused between commands.\n"
          : "Virtual time follows the wall clock.\n",
      );
    } else throw new UsageError(`unknown machine ${name}; available: ${this.machines.join(", ")}`, 2);
  }

  private switchTo(machine: string): void {
    this.machine = machine;
    if (machine === "lab")
      this.write("Lab console: type `help` for its commands, or @MACHINE to leave it.\n");
  }

  private execute(machine: string, command: string): void {
    const { live, group } = this;
    this.assertIdle(machine);
    this.watch(machine);
    group.release();
    const before = live.lab.sim.now;
    this.job = this.dispatch(machine, command);
    // `check` and `trace` advance virtual time, and the wall clock must not have to catch up.
    if (live.lab.sim.now > before) group.clock.synchronize();
    if (this.job === null) return;
    const { text } = this.job;
    group.clock.begin();
    const output = { write: (progress: string) => this.screen.write(progress), wall: group.wall };
    this.running = machine === "lab" ? LabWait.of(live.lab, text, output) : live.type(machine, text);
    if (this.running !== null) {
      this.busyMachine = machine;
      return;
    }
    const result = live.runConsole(text);
    this.write(result.text);
    this.finishJob(result);
  }

  private interrupt(): void {
    this.job?.interrupted?.();
    this.attempt(() => this.running?.interrupt());
    this.wake();
  }

  /** Handles Ctrl-C at the prompt or while a program reads. */
  private clearLine(): void {
    this.editor.abandon();
    if (this.programReads) {
      this.programReads = false;
      this.keys.hold();
      this.interrupt();
      return;
    }
    this.write("^C\n");
    this.pendingText = "";
    this.showPrompt();
  }

  /** Handles Ctrl-D on an empty line, which ends a program's input or the innermost shell. */
  private endOfInput(): boolean {
    if (this.editor.line !== "") return false;
    if (this.programReads) {
      this.sendInput(null);
      return true;
    }
    this.write("\n");
    if (this.pendingText !== "") this.pendingText = "";
    else if (this.live.innerShells(this.machine).length === 0) this.exit(0);
    else this.attempt(() => this.endShell());
    this.showPrompt();
    return true;
  }

  /** Ends the innermost shell, and records that as its `exit` command. */
  private endShell(): void {
    this.assertIdle(this.machine);
    this.job = this.dispatch(this.machine, "exit");
    this.isWorking = true;
    try {
      const result = this.live.endShell(this.machine);
      if (result === null) this.job?.abort();
      else this.finishJob(result);
    } finally {
      this.isWorking = false;
    }
  }
}
