/**
 * The shell interpreter: runs a syntax tree in one namespace of one machine (POSIX XCU 2.9). Every command
 * except a builtin runs in its own process, so that it owns its sockets and a signal can terminate it.
 */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  addInputOf,
  noteOpened,
  type WrittenTexts,
  writtenTextsOf,
} from "../../../engine/core/provenance.ts";
import { homeOfName, ROOT } from "../../../host/fs/accounts.ts";
import { HOME } from "../../../host/fs/paths.ts";
import { WorkingFiles } from "../../../host/fs/working-files.ts";
import { Ip6Error } from "../../../host/ipv6.ts";
import { type Coroutine, KilledError, type Process } from "../../../host/process.ts";
import { SysError, strerror, UsageError } from "../../../util/errors.ts";
import { ONLY_BUILTIN } from "../builtins/index.ts";
import { applyUmask } from "../builtins/umask.ts";
import {
  type Child,
  pidOf,
  type RunningShell,
  type ShellContext,
  ShellFlow,
  startChild,
} from "../runtime/context.ts";
import { errorPrefix, reportAndNote, reportError } from "../runtime/errors.ts";
import { Expander, ExpansionError } from "../runtime/expand.ts";
import { FileView } from "../runtime/files.ts";
import { computedParameter, type ParameterContext } from "../runtime/parameters.ts";
import { drained, SIGPIPE } from "../runtime/pipe.ts";
import { plannedIn } from "../runtime/planned-programs.ts";
import { attributed } from "../runtime/position.ts";
import { setJobCommandLine } from "../runtime/process-rows.ts";
import { runLines, runText } from "../runtime/run-source.ts";
import type { ShellState } from "../runtime/state.ts";
import { Input, type Io, type Sink, TextSink } from "../runtime/streams.ts";
import { formattedTime, timeText } from "../runtime/time-text.ts";
import { trace } from "../runtime/tracing.ts";
import { installTraps, runCaught, runErrorTrap, runTrap, runTrapText } from "../runtime/traps.ts";
import { pushUpcoming } from "../runtime/upcoming.ts";
import type { AndOr, Command, Pipeline, Script } from "../syntax/ast.ts";
import { fileOnly, isBareExec, triggersErrexit } from "./command-forms.ts";
import { runCompound } from "./compound.ts";
import { callFunction } from "./functions.ts";
import { pipesOf, runPipeline } from "./pipeline.ts";
import { ProcessSubstitutions } from "./process-substitutions.ts";
import { failRedirection } from "./recorded.ts";
import { applyRedirects } from "./redirections.ts";
import { isCommandName, isProgram, runProgram } from "./run-command.ts";
import { runSimple } from "./simple-command.ts";

export class Shell implements RunningShell, ParameterContext {
  readonly context: ShellContext;
  readonly process: Process;
  readonly state: ShellState;
  readonly fileView: FileView;
  readonly expander: Expander;
  /** Nonzero inside a condition, where `set -e` does not apply. */
  tested = 0;
  canExec = false;
  isPlaceholder = false;
  /** True if commands come from a prompt. Errors do not terminate an interactive shell. */
  isInteractive = false;
  /** Standard error for command substitutions: that of the command being expanded. */
  private errors: Sink = new TextSink();
  /** The shell's own standard error, before the command's redirections. */
  private ownErrors: Sink = new TextSink();
  private input = new Input("");
  private more: Io["more"];
  private readonly processes = new ProcessSubstitutions(this);

  constructor(context: ShellContext, process: Process, state: ShellState) {
    const home = context.userland === undefined ? HOME : null;
    const files = new WorkingFiles(context.files.fileSystem, () => state.cwd, home);
    files.findsLabFiles = context.isService !== true;
    files.onCreate = (name) => applyUmask(files, name, state.umask);
    this.context = { ...context, files, pipes: context.pipes ?? new Map() };
    this.process = process;
    this.state = state;
    state.computed = (name) => this.computed(name);
    state.begin(pidOf(context, process), process.machine.kernel.sim.now);
    this.fileView = new FileView(files, process, (name) => isCommandName(context, name), this.context.pipes);
    this.expander = new Expander({
      state,
      substitute: (script) => this.substitute(script),
      processFile: (part) => this.processes.file(part),
      special: (name) => this.computed(name),
      home: (user) => homeOfName(files, user),
      glob: (pattern) => {
        const { shellOptions: on } = state;
        const globstar = on.has("globstar");
        return this.fileView.glob(pattern, {
          withDots: on.has("dotglob"),
          ignoresCase: on.has("nocaseglob"),
          globstar,
        });
      },
    });
  }

  *run(program: Script | string, io: Io, name = this.state.positional[0]): Coroutine<number> {
    try {
      const isText = typeof program === "string";
      const body = isText ? runText(this, program, io, name) : this.script(program, io);
      const status = yield* this.atExit(yield* this.catchingExit(body), io);
      yield* this.processes.close(0);
      return status;
    } finally {
      this.processes.release(0);
    }
  }

  /** Runs the EXIT trap. An `exit N` in the trap overrides `status`. */
  *atExit(status: number, io: Io): Coroutine<number> {
    const { state } = this;
    const text = state.traps.get("EXIT");
    state.traps.delete("EXIT");
    state.status = status;
    if (text === undefined || text === "") return status;
    state.exitStatus = status;
    try {
      yield* runTrapText(this, text, io, "exit trap");
    } catch (flow) {
      if (!(flow instanceof ShellFlow)) throw flow;
      return flow.status;
    }
    return status;
  }

  /** Runs a line typed at a prompt. Returns its status and whether `exit` ended the shell. */
  *runTyped(script: Script, io: Io): Coroutine<{ status: number; exited: boolean }> {
    this.isInteractive = true;
    installTraps(this.process, this.state);
    try {
      return { status: yield* runLines(this, script, io), exited: false };
    } catch (flow) {
      if (!(flow instanceof ShellFlow)) throw flow;
      if (flow.kind !== "exit") return { status: 0, exited: false };
      return { status: yield* this.atExit(flow.status, io), exited: true };
    }
  }

  private *catchingExit(body: Coroutine<number>): Coroutine<number> {
    try {
      return yield* body;
    } catch (flow) {
      if (!(flow instanceof ShellFlow)) throw flow;
      return flow.kind === "break" || flow.kind === "continue" ? this.state.status : flow.status;
    }
  }

  *script(script: Script, io: Io): Coroutine<number> {
    for (const list of script.lists) {
      // `set -n`: the rest is parsed but not run.
      if (this.state.options.has("n") && !this.isInteractive) break;
      const upcoming = pushUpcoming(this, () => script.lists.slice(script.lists.indexOf(list) + 1));
      try {
        if (list.background) this.background(list, io);
        else yield* this.andOr(list, io);
        yield* drained(io.out);
      } catch (error) {
        yield* runTrap(this, error, io);
      } finally {
        upcoming.pop();
      }
    }
    return this.state.status;
  }

  get texts(): WrittenTexts {
    return writtenTextsOf(this.process.machine.kernel.sim);
  }

  get isInCondition(): boolean {
    return this.tested > 0 || this.context.isInCondition === true;
  }

  /** Runs a script as a condition and reports whether it succeeded. */
  *test(script: Script, io: Io): Coroutine<boolean> {
    this.tested++;
    try {
      return (yield* this.script(script, io)) === 0;
    } finally {
      this.tested--;
    }
  }

  /** Starts a process that runs `program` in a new shell. Does not wait for it. */
  spawn(
    comm: string,
    ns: NetNs,
    state: ShellState,
    program: (shell: Shell) => Coroutine<number>,
    other: Pick<ShellContext, "userland" | "user" | "isService" | "programs" | "onProgramPath"> = this
      .context,
  ): Child {
    const { userland = this.context.userland, user = userland?.user ?? ROOT } = other;
    const files = other.userland?.files ?? this.context.files;
    const machine = userland?.machine ?? this.context.machine;
    const context = {
      ...this.context,
      ...other,
      machine,
      ns,
      files,
      userland,
      user,
      isInCondition: this.isInCondition,
    };
    const child = startChild(context, comm, ns, (process) => program(new Shell(context, process, state)));
    child.process.parent = this.process;
    return child;
  }

  /** Forks this shell into a new process, which starts immediately. */
  fork(program: (shell: Shell) => Coroutine<number>): Child {
    const context = { ...this.context, isInCondition: this.isInCondition };
    const state = this.state.fork();
    const start = (process: Process): Coroutine<number> => program(new Shell(context, process, state));
    const child = startChild(context, this.process.comm, context.ns, start, true);
    child.process.parent = this.process;
    return child;
  }

  call(words: readonly string[], io: Io): Coroutine<number> | null {
    const known = this.state.functions.get(words[0]);
    return known === undefined ? null : callFunction(this, known.body, words, io);
  }

  program(words: readonly string[], io: Io): Coroutine<number> {
    return runProgram(this, words, io);
  }

  hasCommand(name: string): boolean {
    return isCommandName(this.context, name);
  }

  isShellOnly(name: string): boolean {
    return ONLY_BUILTIN.has(name);
  }

  isProgram(word: string): boolean {
    return isProgram(this.context, word);
  }

  computed(name: string): string | undefined {
    return computedParameter(name, this);
  }

  private *andOr(list: AndOr, io: Io): Coroutine<number> {
    const last = list.items.length - 1;
    const { programs } = this.context;
    const first = programs?.next ?? 0;
    for (let i = 0; i <= last; i++) {
      const { when, pipeline } = list.items[i];
      if (when !== "always" && (this.state.status === 0) !== (when === "success")) {
        if (when === "success") programs?.skip(plannedIn({ lists: [{ ...list, items: [list.items[i]] }] }));
        else programs?.skipGuard(first);
        continue;
      }
      if (when === "failure") programs?.guard(first, "||");
      const tested = i < last || pipeline.negated;
      if (tested) this.tested++;
      const upcoming = pushUpcoming(this, () => [{ ...list, items: list.items.slice(i + 1) }]);
      try {
        this.state.status = yield* this.pipeline(pipeline, io);
        if (this.state.caught.length > 0) yield* runCaught(this, io);
      } finally {
        upcoming.pop();
        if (tested) this.tested--;
      }
      if (!tested && this.state.status !== 0 && this.tested === 0 && triggersErrexit(pipeline))
        yield* runErrorTrap(this, io);
    }
    return this.state.status;
  }

  private background(list: AndOr, io: Io): void {
    const inner: Script = { lists: [{ ...list, background: false }] };
    const held = pipesOf(io);
    for (const pipe of held) pipe.hold();
    const child = this.spawn(this.process.comm, this.context.ns, this.state.fork(true), function* (shell) {
      try {
        return yield* shell.run(inner, { ...io, input: new Input("") });
      } finally {
        for (const pipe of held) pipe.release();
      }
    });
    this.state.addJob(setJobCommandLine(child.process, list));
    if (this.context.userland === undefined)
      this.context.programs?.noteChange({
        kind: "process",
        ns: this.context.ns,
        words: "",
        process: child.process,
      });
    this.state.lastJob = pidOf(this.context, child.process);
    this.state.status = 0;
  }

  private *pipeline(pipeline: Pipeline, io: Io): Coroutine<number> {
    const { commands, negated, timed } = pipeline;
    const { sim } = this.context.machine.kernel;
    const startNs = sim.now;
    const first = this.context.programs?.next ?? 0;
    const statuses =
      commands.length === 1 ? [yield* this.stage(commands[0], io)] : yield* runPipeline(this, commands, io);
    if (timed !== null) {
      const format = timed === "bash" ? this.state.get("TIMEFORMAT") : undefined;
      const tookNs = sim.now - startNs;
      io.err.write(format === undefined ? timeText(timed, tookNs) : formattedTime(format, tookNs));
    }
    const failed = this.state.options.has("pipefail")
      ? statuses.findLast((status) => status !== 0)
      : undefined;
    this.state.variables.set("PIPESTATUS", new Map(statuses.map((status, i) => [String(i), String(status)])));
    const status = failed ?? statuses[statuses.length - 1];
    if (negated) this.context.programs?.guard(first, "!");
    return negated ? Number(status === 0) : status;
  }

  /** Returns a copy of this shell in the same process. */
  subshell(): Shell {
    const shell = new Shell(this.context, this.process, this.state.fork());
    shell.tested = this.tested;
    return shell;
  }

  /** Runs one stage of a multi-command pipeline. It is a subshell, so `exit` ends only the stage. */
  *element(command: Command, io: Io): Coroutine<number> {
    try {
      return yield* this.atExit(yield* this.stage(command, io), io);
    } catch (flow) {
      if (!(flow instanceof ShellFlow)) throw flow;
      return yield* this.atExit(flow.status, io);
    }
  }

  /** Runs a command and prints usage and not-modelled errors as its error output. */
  *stage(command: Command, io: Io): Coroutine<number> {
    try {
      return yield* this.command(command, io);
    } catch (thrown) {
      return reportError(this, thrown, io);
    }
  }

  /** Traces a command for `set -x`. */
  trace(text: string): void {
    trace(this.state, this.ownErrors, text);
  }

  prefix(): string {
    return errorPrefix(this.state);
  }

  /** Runs a command with its redirections, and then closes its process substitutions. */
  *command(command: Command, io: Io): Coroutine<number> {
    const { processes } = this;
    const before = processes.count;
    processes.io = io;
    let kept = false;
    try {
      const status = yield* this.catchingSigpipe(command, io, before);
      kept = isBareExec(command);
      if (!kept) yield* processes.close(before);
      return status;
    } finally {
      if (!kept) processes.release(before);
    }
  }

  /** Runs a command. If its own `>(…)` has exited, SIGPIPE terminates the command but not the shell. */
  private *catchingSigpipe(command: Command, io: Io, before: number): Coroutine<number> {
    try {
      return yield* this.redirected(command, io);
    } catch (error) {
      const broke = error instanceof KilledError && error.signal === SIGPIPE;
      if (!broke || this.processes.count === before) throw error;
      return 128 + SIGPIPE;
    }
  }

  private *redirected(command: Command, io: Io): Coroutine<number> {
    this.errors = io.err;
    this.ownErrors = io.err;
    this.input = io.input;
    this.more = io.more;
    if ("source" in command) this.state.position.enter(this.texts, command.source);
    if (command.kind === "simple") {
      const { state } = this;
      if (state.trapped !== "error") state.line = command.source.first;
      if (state.trapped === "no") state.command = command.text;
    }
    if (command.redirects.length === 0) return yield* this.bare(command, io);
    const { expander, processes } = this;
    const redirected = yield* applyRedirects(command.redirects, io, expander, this, processes);
    if ("error" in redirected) {
      if (redirected.isConnection) io.err.write(this.prefix() + redirected.error);
      else failRedirection(this.context, io, this.prefix() + redirected.error);
      return this.state.dialect === "dash" ? 2 : 1;
    }
    this.errors = redirected.io.err;
    const run = this.reportingUsageErrors(command, redirected.io, redirected.io.err !== io.err);
    // A write to /proc/sys needs no program.
    const status = yield* attributed(this.texts, this.state.position.command, run);
    if (redirected.sinks.some(({ path }) => path.startsWith("/proc/sys/")))
      this.context.programs?.noteChange({ kind: "parameter", ns: this.context.ns, words: "" });
    if (isBareExec(command)) Object.assign(io, redirected.io);
    else for (const sink of redirected.sinks) sink.isClosed = true;
    const failed = redirected.sinks.find(({ error }) => error !== null);
    if (failed === undefined) return status;
    const why = this.state.dialect === "dash" ? "echo: I/O error" : `write error: ${strerror(failed.error!)}`;
    failRedirection(this.context, redirected.io, `${this.prefix()}echo: ${why}\n`);
    return 1;
  }

  /**
   * Runs a command and prints usage errors to its redirected standard error. Expansion errors propagate,
   * because expansion precedes redirection.
   */
  private *reportingUsageErrors(command: Command, io: Io, divertsErrors: boolean): Coroutine<number> {
    try {
      return yield* this.bare(command, io);
    } catch (thrown) {
      if (thrown instanceof Ip6Error && divertsErrors) return reportAndNote(this.context, thrown, io);
      if (!(thrown instanceof UsageError) || thrown instanceof ExpansionError) throw thrown;
      return reportError(this, thrown, io);
    }
  }

  private *bare(command: Command, io: Io): Coroutine<number> {
    try {
      return command.kind === "simple"
        ? yield* runSimple(this, command, io)
        : yield* runCompound(this, command, io);
    } catch (error) {
      // Any use of a path can fail, for example in a loop of symbolic links.
      if (!(error instanceof SysError)) throw error;
      io.err.write(`${this.prefix()}${error.detail}: ${strerror(error.code)}\n`);
      return 1;
    }
  }

  private *substitute(script: Script): Coroutine<string> {
    const file = fileOnly(script);
    if (file !== null) return this.fileView.read(yield* this.expander.text(file));
    const out = new TextSink();
    const shell = this.subshell();
    if (!this.state.shellOptions.has("inherit_errexit")) shell.state.options.delete("e");
    shell.state.substitutions++;
    this.state.status = yield* shell.run(script, {
      input: this.input,
      out,
      err: this.errors,
      more: this.more,
    });
    for (const input of [shell.state.position.command, out.origin?.place])
      addInputOf(this.state.position.command, input);
    noteOpened(out.origin, this.state.position.command);
    return out.text;
  }
}
