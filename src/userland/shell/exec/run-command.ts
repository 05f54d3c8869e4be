/**
 * Looks up a command by its first word and runs it as a builtin, text utility or tool (POSIX XCU 2.9.1.1).
 * Every tool consumes a little virtual time, so the clock advances as commands are typed.
 */

import { WAKEUP_NS } from "../../../engine/core/kthread.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { noteRead } from "../../../engine/core/provenance.ts";
import { MS } from "../../../engine/sim/sim.ts";
import { hasNoMode } from "../../../host/fs/file-owners.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import { WorkingFiles } from "../../../host/fs/working-files.ts";
import { isDatabase } from "../../../host/images/server-settings.ts";
import { type Coroutine, KilledError, type Process, sleep } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { lacksBuiltin } from "../../command/dialect.ts";
import type { ServiceCommand } from "../../command/launcher.ts";
import { LimitError } from "../../command/limits.ts";
import { runTool } from "../../command/run-tool.ts";
import type { StreamOverrides, Tool, ToolContext, ToolOutput, Userland } from "../../command/tool.ts";
import { isHttpServer, pythonHttpServer } from "../../servers/python-http.ts";
import { UTILITIES } from "../../text/table.ts";
import { BUILTINS, ONLY_BUILTIN } from "../builtins/index.ts";
import { follow, withoutFollowOptions } from "../programs/tail-follow.ts";
import { during } from "../runtime/activity.ts";
import { isTerminal, outputKindOf, requestedBuffering } from "../runtime/buffering.ts";
import { exitWith } from "../runtime/builtin.ts";
import { OPTIONAL_PROGRAMS, substituteFor, UNMODELLED } from "../runtime/command-names.ts";
import {
  type Child,
  type RunningShell,
  type ShellContext,
  ShellFlow,
  startChild,
  waitChild,
} from "../runtime/context.ts";
import { isOwnInput, sinkNamed } from "../runtime/descriptor-files.ts";
import { checkOperands } from "../runtime/missing-operand.ts";
import { attributed } from "../runtime/position.ts";
import type { ProgramRun } from "../runtime/program-log.ts";
import { ShellState } from "../runtime/state.ts";
import {
  Input,
  InputPending,
  type Io,
  NULL_SINK,
  type Sink,
  TappedSink,
  underlyingSink,
  WholeInput,
} from "../runtime/streams.ts";
import { recorded } from "./recorded.ts";
import { runUtility } from "./run-utility.ts";

/**
 * Builtins that keep `canExec` set: those that exec another command, and `ps`, which checks whether it
 * replaced the shell.
 */
const FORWARDS: ReadonlySet<string> = new Set(
  "sudo env nohup setsid stdbuf taskset command exec ps".split(" "),
);

/** Virtual time that a command takes to start. */
const COMMAND_NS = MS;

/** Reports whether a name is a tool, builtin or utility. */
export function isCommandName(context: ShellContext, name: string): boolean {
  return (
    context.userland?.tools.has(name) === true ||
    context.tools.has(name) ||
    UTILITIES.has(name) ||
    BUILTINS.has(name)
  );
}

/** Reports whether execvp would find `word`. Paths count; shell-only builtins do not. */
export function isProgram(context: ShellContext, word: string): boolean {
  if (word.includes("/") && context.files.has(word)) return true;
  const name = word.replace(/^.*\/(?=[^/]+$)/, "");
  return !ONLY_BUILTIN.has(name) && (isCommandName(context, name) || UNMODELLED.has(name));
}

/** Runs a command in the foreground and returns its exit status. */
export function* runWords(shell: RunningShell, words: readonly string[], io: Io): Coroutine<number> {
  const call = shell.call(words, io);
  if (call !== null) {
    shell.canExec = false;
    // A function runs in the shell, so the process no longer represents a single program.
    if (shell.process.isSingleCommand) {
      shell.process.isSingleCommand = false;
      shell.process.argv = null;
    }
    return yield* call;
  }
  return yield* runProgram(shell, words, io);
}

/** Like {@link runWords}, but ignores shell functions. */
export function runProgram(shell: RunningShell, words: readonly string[], io: Io): Coroutine<number> {
  const run =
    shell.context.programs === undefined
      ? lookUpAndRun(shell, words, io, null)
      : recorded(shell, words, io, lookUpAndRun);
  return attributed(shell.texts, shell.state.position.command, run);
}

/** Reports whether a script tests the status of a command, or hides its errors. */
const toleratesFailure = ({ isInCondition, context }: RunningShell, { err }: Io): boolean =>
  isInCondition ||
  underlyingSink(err) === NULL_SINK ||
  (context.terminalErrors !== undefined && underlyingSink(err) !== context.terminalErrors);

function* lookUpAndRun(
  shell: RunningShell,
  words: readonly string[],
  io: Io,
  record: ProgramRun | null,
): Coroutine<number> {
  if (words[0].includes("/")) {
    const run = runFile(shell, words, io);
    if (run !== null) return yield* run;
    if (shell.context.userland === undefined && isProgram(shell.context, words[0]))
      shell.context.onProgramPath?.(words[0]);
  }
  const name = words[0].replace(/^.*\/(?=[^/]+$)/, "");
  const argv = words.slice(1);
  checkOperands(name, argv);
  if ((shell.canExec || shell.process.isSingleCommand) && !ONLY_BUILTIN.has(name)) shell.process.argv = words;
  const builtin = lacksBuiltin(shell.state.dialect, name) ? undefined : BUILTINS.get(name);
  if (builtin !== undefined) {
    if (!FORWARDS.has(name)) shell.canExec = false;
    const run = builtin(shell, argv, io, runWords);
    return yield* name === "watch" ? inline(shell.process, words, run) : run;
  }
  const following = name === "tail" ? withoutFollowOptions(argv) : null;
  if (following !== null) {
    const run = inline(shell.process, words, follow(shell, following, io));
    const forever = { kind: "sleep", passage: shell.state.position.command, durationNs: Infinity } as const;
    return yield* following.join() === "/dev/null" ? during(shell.process, forever, run) : run;
  }
  if (isHttpServer(name, argv)) return yield* runExternal(shell, name, pythonHttpServer, argv, io, record);
  const utility = UTILITIES.get(name);
  if (utility !== undefined) return yield* runUtility(shell, name, utility, argv, io);
  const tool = shell.context.userland?.tools.get(name) ?? shell.context.tools.get(name);
  if (tool !== undefined) return yield* runExternal(shell, name, tool, argv, io, record);
  const isOptional = OPTIONAL_PROGRAMS.includes(name) && toleratesFailure(shell, io);
  if (UNMODELLED.has(name) && !isOptional)
    throw new NotModelledError(`the command ${name}`, substituteFor(name));
  const advice = shell.context.userland === undefined ? substituteFor(name) : undefined;
  if (advice !== undefined || isOptional)
    shell.context.machine.kernel.notes.add(
      `a lab has no ${name}${advice === undefined ? "" : `; ${advice}`}`,
    );
  // The image has this program, but a stand-in runs only as the main program.
  if (shell.context.userland !== undefined && isDatabase(name))
    shell.context.machine.kernel.noteNotModelled(
      `${name} in a script`,
      "it does not start, so make it the container's command",
      "none",
    );
  const isFile = name !== words[0];
  const what =
    shell.state.dialect !== "bash" ? "not found" : isFile ? "No such file or directory" : "command not found";
  io.err.write(`${shell.prefix()}${words[0]}: ${what}\n`);
  return 127;
}

/** Makes a program that stays in the shell's own process visible while it runs. */
function* inline(process: Process, words: readonly string[], run: Coroutine<number>): Coroutine<number> {
  const before = process.inlineArgv;
  if (process.argv !== words) process.inlineArgv = words;
  try {
    return yield* run;
  } finally {
    process.inlineArgv = before;
  }
}

/**
 * Runs a script with the interpreter on its `#!` line (binfmt_script.c). Returns null if there is no such
 * file.
 */
function runFile(shell: RunningShell, words: readonly string[], io: Io): Coroutine<number> | null {
  const { fileView } = shell;
  const [file, ...args] = words;
  const fail = (why: string, status: number): Coroutine<number> => {
    io.err.write(`${shell.prefix()}${file}: ${why}\n`);
    return exitWith(status);
  };
  if (fileView.kind(file) === "directory") return fail("Is a directory", 126);
  if (!shell.context.files.has(file)) return null;
  if (!hasNoMode(fileView.files, fileView.resolve(file)) && (fileView.mode(file) & 0o111) === 0)
    return fail("Permission denied", 126);
  const [, program, option] =
    /^#![ \t]*([^ \t\n]+)(?:[ \t]+([^\n]*?))?[ \t]*(?:\n|$)/.exec(fileView.read(file)) ?? [];
  if (program === undefined) return BUILTINS.get("bash")!(shell, words, io, runWords);
  if (!isProgram(shell.context, program)) return fail("cannot execute: required file not found", 127);
  return runProgram(shell, [program, ...(option ? [option] : []), file, ...args], io);
}

/**
 * Writes a tool's final output. Standard output is usually buffered in a file or pipe, so errors appear
 * before it.
 */
function writeOutput({ isUnbuffered = false }: Tool, { out, err }: Io, { stdout, stderr }: ToolOutput): void {
  const late = out === err && !isTerminal(out) && !isUnbuffered;
  if (late) err.write(stderr);
  out.write(stdout);
  if (!late) err.write(stderr);
}

/** Runs a tool in its own process and forwards its output, even if a signal terminates it. */
function* runExternal(
  shell: RunningShell,
  name: string,
  tool: Tool,
  argv: readonly string[],
  io: Io,
  record: ProgramRun | null,
): Coroutine<number> {
  if (shell.canExec) {
    shell.process.comm = name;
    yield* sleep(WAKEUP_NS);
    const output = yield* toolOutput(shell, shell.process, tool, argv, io, record);
    writeOutput(tool, io, output);
    return output.status;
  }
  const child = startChild(shell.context, name, shell.context.ns, (process, own) =>
    storeOutput(own, toolOutput(shell, process, tool, argv, io, record)),
  );
  child.process.argv = [name, ...argv];
  child.process.parent = shell.process;
  if (shell.isPlaceholder) child.process.partOf = shell.process;
  try {
    yield* waitChild(child);
  } finally {
    if (child.output !== null) writeOutput(tool, io, child.output);
  }
  return child.process.exitStatus ?? 1;
}

function* storeOutput(child: Child, run: Coroutine<ToolOutput>): Coroutine<number> {
  child.output = yield* run;
  return child.output.status;
}

function* toolOutput(
  shell: RunningShell,
  process: Process,
  tool: Tool,
  argv: readonly string[],
  io: Io,
  record: ProgramRun | null,
): Coroutine<ToolOutput> {
  yield* sleep(COMMAND_NS + (shell.context.machine.bootPause?.(process, [tool.name, ...argv]) ?? 0));
  const whole = new WholeInput(io.input);
  const context = toolContext(shell, process, io, whole);
  const ended = shell.context.userland?.watchTool?.(tool.name, context.ns);
  const start = (): Coroutine<ToolOutput> =>
    attributed(shell.texts, shell.state.position.command, runTool(tool, argv, context));
  let output: ToolOutput;
  try {
    output = yield* start();
  } catch (error) {
    if (!(error instanceof InputPending)) throw error;
    yield* whole.fill();
    output = yield* start();
  }
  ended?.();
  if (record !== null) record.error = output.stderr;
  if (output.usageError !== undefined) shell.context.onUsageError?.(output.usageError);
  return output;
}

function toolContext(shell: RunningShell, process: Process, io: Io, whole: WholeInput): ToolContext {
  const { machine, ns } = shell.context;
  return {
    machine,
    ns,
    process,
    files: filesOf(shell, io, whole),
    env: shell.state.environment(),
    get stdin() {
      return noteRead(whole.get());
    },
    input: io.input,
    isTerminal: isTerminal(io.out),
    outputKind: outputKindOf(io.out),
    buffering: requestedBuffering(shell),
    print: (text) => io.out.write(text),
    printError: (text) => io.err.write(text),
    reportServerError: (status) => shell.context.programs?.reportServerError(status),
    exec: (argv, inNs, userland, streams = {}) =>
      execWords(shell, argv, inNs, overrideStreams(io, streams), userland, streams.onProgramPath),
    launch: (command) => launchService(shell, io, command),
    // V8 adds the properties after a spread one by one.
    ...(io.out.columns === undefined ? {} : { columns: io.out.columns }),
  };
}

/** Returns the file system as a program sees it. */
function filesOf(shell: RunningShell, io: Io, whole: WholeInput): Files {
  const {
    context: { files },
    fileView,
  } = shell;
  if (!(files instanceof WorkingFiles)) return files;
  const own = files.forProgram();
  own.generated = (name) => (isOwnInput(name) ? whole.get() : fileView.generated(fileView.resolve(name)));
  own.streamOf = (name) => sinkNamed(name, io, shell);
  return own;
}

function overrideStreams(io: Io, { noStdin = false, input, onOutput }: StreamOverrides): Io {
  const own = noStdin || input !== undefined ? { ...io, input: new Input("", input) } : io;
  if (onOutput === undefined) return own;
  const tapped = (stream: "stdout" | "stderr", sink: Sink): Sink =>
    new TappedSink(sink, (text) => onOutput(stream, text));
  return { ...own, out: tapped("stdout", io.out), err: tapped("stderr", io.err) };
}

/** Runs a program that no script surrounds, so that its usage error is only its own failure. */
function* runAlone(shell: RunningShell, words: readonly string[], io: Io): Coroutine<number> {
  try {
    return yield* runWords(shell, words, io);
  } catch (error) {
    if (error instanceof ShellFlow) return error.status;
    if (!(error instanceof UsageError) || error instanceof LimitError) throw error;
    io.err.write(`${error.message}\n`);
    return error.status;
  }
}

/** Starts a command of a unit as root, in the machine's own namespace. */
export function launchService(shell: RunningShell, io: Io, command: ServiceCommand): Child {
  const { argv, env, cwd, isDetached } = command;
  const onOutput = (stream: string, text: string): boolean => {
    if (stream === "stderr") command.onError(text);
    return false;
  };
  const program = (inner: RunningShell): Coroutine<number> => {
    inner.isPlaceholder = true;
    return runAlone(inner, argv, overrideStreams(io, { noStdin: true, onOutput }));
  };
  const state = new ShellState(env, cwd);
  state.lenient = shell.state.lenient;
  state.position.command = shell.state.position.command;
  const { machine, programs } = shell.context;
  const own = { isService: true, programs: isDetached && !machine.isBooting ? undefined : programs };
  const child = shell.spawn(argv[0].replace(/^.*\//, ""), machine.hostNs, state, program, own);
  child.process.unit = command.unit;
  return child;
}

/** Runs a command in a new process in another namespace, for nsenter and docker exec. */
function* execWords(
  shell: RunningShell,
  argv: readonly string[],
  ns: NetNs,
  io: Io,
  userland?: Userland,
  onProgramPath?: (path: string) => void,
): Coroutine<ToolOutput> {
  const program = (inner: RunningShell): Coroutine<number> => {
    inner.isPlaceholder = true;
    return runWords(inner, argv, io);
  };
  const state =
    userland === undefined ? shell.state.program() : new ShellState(userland.env, userland.workingDir);
  state.lenient = shell.state.lenient;
  state.position.command = shell.state.position.command;
  const child = shell.spawn(
    argv[0]?.replace(/^.*\//, "") ?? "sh",
    ns,
    state,
    program,
    userland ? { userland } : onProgramPath && { onProgramPath },
  );
  let status: number;
  try {
    yield* waitChild(child);
    status = child.process.exitStatus!;
  } catch (error) {
    if (!(error instanceof KilledError)) throw error;
    status = 128 + error.signal;
  }
  return { stdout: "", stderr: "", status };
}
