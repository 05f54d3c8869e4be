/**
 * A machine's terminal (drivers/tty/tty_io.c). Nested interactive shells read whole commands from it until
 * `exit` or end of input. Other programs read lines if a user is present. In a lab file they get end of file,
 * because the next line is a command.
 */

import { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { LimitError } from "../../command/limits.ts";
import type { Source } from "../../command/tool.ts";
import type { Script } from "../syntax/ast.ts";
import { during } from "./activity.ts";
import { type Child, type RunningShell, waitChild } from "./context.ts";
import { Input, type Io } from "./streams.ts";

/** An interactive shell that reads from the terminal, and the data for its prompt. */
export interface InnerShell {
  readonly prompt: string;
  readonly hostname: string;
  readonly user: string;
}

/** The key for which a script waits: at `read`, in an interactive shell, or in a program such as `ping`. */
export type AwaitedKey = "Enter" | "Ctrl-D" | "Ctrl-C";

function* forever(): Coroutine<void> {
  for (;;) yield { queues: [] };
}

/** Terminal input for a shell: a command, or Ctrl-D on an empty line. */
type Typed = { readonly script: Script; readonly lenient: boolean } | "end";

/** Line-oriented terminal input for programs (n_tty.c). */
class Keyboard implements Source {
  readonly readable = new WaitQueue();
  /** True if a user is present. Otherwise reads return end of file immediately. */
  isAttended = false;
  /** True if a program is waiting for input. */
  hasWaitingReader = false;
  private text = "";
  private isEnded = false;
  /** Scripted lines, delivered one per read. */
  private answers: string[] = [];
  private echo: (text: string) => void = () => {};

  /** Queues scripted input for when no user is present. `echo` displays each line as it is read. */
  prepare(answers: readonly string[], echo: (text: string) => void): void {
    this.answers = answers.map((answer) => `${answer}\n`);
    this.echo = echo;
  }

  /** Adds typed input. Null is Ctrl-D, which signals end of file to one reader. */
  type(text: string | null): void {
    this.hasWaitingReader = false;
    if (text === null) this.isEnded = true;
    else this.text += text;
    this.readable.wake();
  }

  /** Discards unread input. */
  flush(): void {
    this.hasWaitingReader = false;
    this.text = "";
    this.isEnded = false;
    this.answers = [];
  }

  take(): string | null {
    const taken = this.text;
    this.text = "";
    if (taken !== "") return taken;
    const answer = this.answers.shift();
    if (answer !== undefined) {
      this.echo(answer);
      return answer;
    }
    const isOver = this.isEnded || !this.isAttended;
    this.isEnded = false;
    this.hasWaitingReader = !isOver;
    return isOver ? null : "";
  }

  closeRead(): void {}
}

export class Tty {
  readonly keyboard = new Keyboard();
  /** The nested shells, innermost last. */
  readonly shells: InnerShell[] = [];
  /** The foreground process, which receives keyboard signals. Null while a shell waits for a command. */
  foreground: Process | null = null;
  /** Exit status of the last command of the innermost shell. */
  status = 0;
  /** The limit that the current command exceeded. Kept until the command has been terminated. */
  limit: LimitError | null = null;
  readonly limited = (error: LimitError): void => {
    this.limit ??= error;
  };
  /** Stands for the user of a script that is a lab, and reports whether that user withholds a key from a process. */
  withholds: ((process: Process, key: AwaitedKey) => boolean) | null = null;
  /** The exception that ended the last command without an exit status. */
  private error: unknown = null;
  private typed: Typed | null = null;
  private reads = false;
  private readonly readable = new WaitQueue();

  /** True if a shell is waiting for a command. */
  get awaitsCommand(): boolean {
    return this.reads && this.typed === null;
  }

  type(typed: Typed): void {
    this.typed = typed;
    this.readable.wake();
  }

  /** Returns and clears the error of the last command. */
  takeError(): unknown {
    const error = this.error;
    this.error = null;
    return error;
  }

  /** Never returns if the user of a script withholds the key. */
  *awaitKey({ process, state }: RunningShell, key: AwaitedKey): Coroutine<void> {
    if (!this.withholds?.(process, key)) return;
    const passage = state.position.command;
    yield* during(process, { kind: "sleep", passage, durationNs: Number.POSITIVE_INFINITY }, forever());
  }

  /** Runs typed commands in `shell` until it exits, and returns its exit status. */
  *serve(shell: RunningShell, inner: InnerShell, io: Io): Coroutine<number> {
    yield* this.awaitKey(shell, "Ctrl-D");
    if (this.withholds !== null) this.type("end");
    this.shells.push(inner);
    const { state, context } = shell;
    try {
      for (;;) {
        const typed = yield* this.next(state.status);
        if (typed === "end") return yield* shell.atExit(state.status, io);
        state.lenient = typed.lenient;
        let exited = false;
        const child = shell.spawn(shell.process.comm, context.ns, state, function* (line) {
          const end = yield* line.runTyped(typed.script, io);
          exited = end.exited;
          return end.status;
        });
        child.process.partOf = shell.process;
        state.status = yield* this.ended(child);
        if (exited) return state.status;
      }
    } finally {
      this.shells.splice(this.shells.indexOf(inner), 1);
      this.reads = false;
    }
  }

  private *next(status: number): Coroutine<Typed> {
    this.status = status;
    this.reads = true;
    while (this.typed === null) yield { queues: [this.readable] };
    const { typed } = this;
    this.typed = null;
    this.reads = false;
    return typed;
  }

  /**
   * Waits for a command and returns its status. An error is stored for {@link takeError}, and the shell
   * continues.
   */
  private *ended(child: Child): Coroutine<number> {
    const before = this.foreground;
    this.foreground = child.process;
    try {
      yield* waitChild(child);
    } catch (error) {
      if (!(error instanceof UsageError || error instanceof NotModelledError)) throw error;
      this.error = error;
      return 2;
    } finally {
      this.foreground = before;
    }
    return child.process.exitStatus!;
  }
}

/** Standard input connected to the terminal. */
export class TerminalInput extends Input {
  readonly isTerminal = true;
  readonly tty: Tty;
  constructor(tty: Tty) {
    super("", tty.keyboard);
    this.tty = tty;
  }

  override get readable(): WaitQueue | null {
    return this.tty.keyboard.isAttended ? super.readable : null;
  }
}
