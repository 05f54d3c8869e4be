/**
 * Runs commands on behalf of a text utility (awk's `system`, `getline` and pipes). A utility cannot block, so
 * it is restarted after each command finishes, and its earlier reads and writes are replayed from a log.
 */
import type { Coroutine } from "../../../host/process.ts";
import { unlessSysError } from "../../../util/errors.ts";
import { type RunningShell, systemShell, waitChild } from "../runtime/context.ts";
import { Input, type Sink, TextSink } from "../runtime/streams.ts";

/** Thrown by a utility to ask its caller to run a command. */
export class CommandPending extends Error {
  readonly command: string;
  readonly input: string;
  constructor(command: string, input: string) {
    super(command);
    this.name = "CommandWanted";
    this.command = command;
    this.input = input;
  }
}

interface Result {
  readonly stdout: string;
  readonly status: number;
}

/** The recorded result of one side effect. */
type Outcome = { readonly value: unknown } | { readonly error: unknown };

export class CalledCommands {
  private readonly shell: RunningShell;
  private readonly errors: Sink;
  /** The replay log, in order of execution. */
  private readonly outcomes: Outcome[] = [];
  private at = 0;

  constructor(shell: RunningShell, errors: Sink) {
    this.shell = shell;
    this.errors = errors;
  }

  /** Restarts the replay. */
  rewind(): void {
    this.at = 0;
  }

  result(command: string, input: string): Result {
    if (this.at === this.outcomes.length) throw new CommandPending(command, input);
    return this.next() as Result;
  }

  /** Performs a file operation once, and replays its result on later runs. */
  once<T>(act: () => T): T {
    if (this.at === this.outcomes.length)
      try {
        this.outcomes.push({ value: act() });
      } catch (error) {
        this.outcomes.push({ error });
      }
    return this.next() as T;
  }

  private next(): unknown {
    const found = this.outcomes[this.at++];
    if ("error" in found) throw found.error;
    return found.value;
  }

  *call({ command, input }: CommandPending): Coroutine<void> {
    const { shell } = this;
    const out = new TextSink();
    const child = shell.spawn("sh", shell.context.ns, systemShell(shell), (inner) =>
      inner.run(command, { input: new Input(input), out, err: this.errors }),
    );
    yield* waitChild(child);
    const value: Result = { stdout: out.text, status: child.process.exitStatus! };
    this.outcomes.push({ value });
  }

  /** Returns the contents of a file, or "" if it does not exist. */
  contentsOf(path: string): string {
    // Appending to a sysctl replaces its value.
    if (this.shell.fileView.resolve(path).startsWith("/proc/sys/")) return "";
    return this.once(() => unlessSysError(() => this.shell.fileView.read(path)) ?? "");
  }
}
