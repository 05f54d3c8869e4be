/** The context in which a shell runs, the shell's interface for builtins, and its child processes. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { WrittenTexts } from "../../../engine/core/provenance.ts";
import { CiphertextNeeded } from "../../../engine/core/stand-in-cipher.ts";
import { machineConfig, type ResolverConfig } from "../../../host/dns/resolver.ts";
import { configFromFiles } from "../../../host/dns/resolver-files.ts";
import { type Credentials, ROOT } from "../../../host/fs/accounts.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import type { Machine } from "../../../host/machine.ts";
import { type Coroutine, KilledError, type Process } from "../../../host/process.ts";
import type { NotModelledError } from "../../../util/errors.ts";
import type { Dialect } from "../../command/dialect.ts";
import { checkProcesses, LimitError } from "../../command/limits.ts";
import type { Tool, ToolOutput, Userland } from "../../command/tool.ts";
import type { Script } from "../syntax/ast.ts";
import type { FileView } from "./files.ts";
import type { ProgramRecorder } from "./program-log.ts";
import type { ShellState } from "./state.ts";
import type { Io, Sink } from "./streams.ts";

/** The machine, namespace, files and commands available to a shell. */
export interface ShellContext {
  readonly machine: Machine;
  readonly ns: NetNs;
  readonly tools: ReadonlyMap<string, Tool>;
  /** The file system, by path. */
  readonly files: Files;
  /** The named pipes of `>(…)`, by path. */
  readonly pipes?: Map<string, Sink>;
  /** The controlling terminal, which redirections do not affect. */
  readonly terminal?: Sink;
  /** The standard error of a typed command line, before any redirection. */
  readonly terminalErrors?: Sink;
  /** A condition of another shell has started this one. */
  readonly isInCondition?: boolean;
  /** It belongs to a systemd unit, which cannot reach the lab's files by their relative names. */
  readonly isService?: boolean;
  /** The container's environment. Absent on the machine itself. */
  readonly userland?: Userland;
  /** Overrides the resolver configuration of the machine or container. */
  readonly resolver?: ResolverConfig;
  /** Credentials of its processes. The default is the container's user, or root. */
  readonly user?: Credentials;
  /** Records the programs of a typed command line. Absent in daemons and the main programs of containers. */
  readonly programs?: ProgramRecorder;
  /** Called with each path by which a program of the machine is started. */
  readonly onProgramPath?: (path: string) => void;
  /** Called with the message of each usage error. */
  readonly onUsageError?: (message: string) => void;
  /** Called when a background job, for which nothing waits, uses a feature that is not modelled. */
  readonly onNotModelled?: (error: NotModelledError) => void;
  /**
   * Called as soon as a limit is exceeded. Nothing may be waiting for that process, and its siblings would
   * keep running.
   */
  readonly onLimit?: (error: LimitError) => void;
}

/** Returns the host name of the shell's UTS namespace: the container's or the machine's. */
export const hostnameOf = ({ userland, machine }: ShellContext): string =>
  userland?.hostname ?? machine.hostname;

/** Reports whether the shell is in a container whose shell and utilities are busybox. */
export const isBusybox = ({ userland }: ShellContext): boolean => userland?.tools.has("ip") === true;

/** Returns the dialect of `sh` in this context. */
export const posixShell = (context: ShellContext): Dialect => (isBusybox(context) ? "ash" : "dash");

/** Thrown to unwind the stack for `break`, `continue`, `return` and `exit`. */
export class ShellFlow {
  /** `discard` abandons the rest of the current line. */
  readonly kind: "break" | "continue" | "return" | "exit" | "discard";
  readonly status: number;
  /** Number of loops to leave. */
  readonly levels: number;
  constructor(kind: ShellFlow["kind"], status: number, levels = 1) {
    this.kind = kind;
    this.status = status;
    this.levels = levels;
  }
}

/** The interface of a shell that builtins use. */
export interface RunningShell {
  readonly texts: WrittenTexts;
  readonly context: ShellContext;
  readonly process: Process;
  readonly state: ShellState;
  readonly fileView: FileView;
  /** True if only one command is left, so that a program can replace the shell in its process. */
  canExec: boolean;
  /** A condition, such as `if` or `||`, is around the current command, in this shell or in one that has started it. */
  readonly isInCondition: boolean;
  /** True if a real system would have no shell here: the process represents the program that it starts. */
  isPlaceholder: boolean;
  /**
   * Runs a script as a whole shell: `exit` ends it, and then its EXIT trap runs. Source text is parsed line
   * by line; `name` prefixes its syntax errors.
   */
  run(program: Script | string, io: Io, name?: string): Coroutine<number>;
  /** Runs a line typed at the prompt. Returns its status and whether `exit` ended the shell. */
  runTyped(script: Script, io: Io): Coroutine<{ status: number; exited: boolean }>;
  /** Runs the EXIT trap. An `exit` in the trap overrides `status`. */
  atExit(status: number, io: Io): Coroutine<number>;
  /** Runs a script within the current shell. `exit` propagates to the caller. */
  script(script: Script, io: Io): Coroutine<number>;
  /** Calls a shell function. Returns null if it is not defined. */
  call(words: readonly string[], io: Io): Coroutine<number> | null;
  /** Runs a builtin, utility or tool, ignoring shell functions. */
  program(words: readonly string[], io: Io): Coroutine<number>;
  /** Returns the prefix of the shell's error messages. */
  prefix(): string;
  /** Reports whether a name is a builtin, utility or tool. */
  hasCommand(name: string): boolean;
  /** Reports whether a name is a builtin that does not also exist as a program. */
  isShellOnly(name: string): boolean;
  /** Reports whether execvp would find `word`. */
  isProgram(word: string): boolean;
  /** Returns a special parameter, or undefined if `name` is not one. */
  computed(name: string): string | undefined;
  /** Starts a process with a new shell, optionally in another container or as another user. */
  spawn(
    comm: string,
    ns: NetNs,
    state: ShellState,
    program: (shell: RunningShell) => Coroutine<number>,
    other?: Pick<ShellContext, "userland" | "user" | "isService" | "programs" | "onProgramPath">,
  ): Child;
}

/** Returns the initial state of the `sh` that system(3) starts. */
export function systemShell({ state, context }: RunningShell): ShellState {
  const own = state.program();
  own.dialect = posixShell(context);
  own.positional = ["sh"];
  return own;
}

/** A child process and its result. */
export interface Child {
  readonly process: Process;
  /** The exception that the program threw, excluding a terminating signal. */
  error: unknown;
  output: ToolOutput | null;
}

/** Gives a new process the context's PID namespace, user and resolver configuration. */
function joinContext(
  process: Process,
  { userland, machine, files, resolver, user = userland?.user ?? ROOT }: ShellContext,
): void {
  userland?.pids.join(process);
  process.user = user;
  if (resolver !== undefined) {
    process.resolver = resolver;
    return;
  }
  const base = userland?.resolver ?? machineConfig(machine);
  const config = configFromFiles(files, base, machine.kernel.hasIpv6, process.ns.name);
  for (const server of config.ip6Nameservers ?? [])
    machine.kernel.noteNotModelled(`the IPv6 name server ${server}`, "it is ignored", "none");
  if (userland !== undefined || config !== base) process.resolver = config;
  // Dockerd configures containers from the machine's resolv.conf.
  if (userland === undefined && process.ns === machine.hostNs) machine.nameservers = [...config.nameservers];
}

/** Returns the PID of a process in the context's PID namespace. */
export const pidOf = ({ userland }: ShellContext, process: Process): number =>
  userland?.pids.pidOf(process) ?? process.pid;

/** Returns the processes visible in this context. */
export function processesAt({ userland, machine }: ShellContext): readonly Process[] {
  const all = userland === undefined ? machine.processes : [...userland.pids.running().values()];
  return all.filter(({ partOf }) => partOf === null);
}

/** Returns the running process with this PID in the context's PID namespace. */
export function processAt({ userland, machine }: ShellContext, pid: number): Process | undefined {
  return userland === undefined
    ? machine.processes.find((process) => process.pid === pid)
    : userland.pids.running().get(pid);
}

/** Not a closure, because V8 creates a prototype and a hidden class for each instance of a generator function. */
function* guarded(
  context: ShellContext,
  program: (process: Process, child: Child) => Coroutine<number>,
  process: Process,
  child: Child,
): Coroutine<number> {
  try {
    return yield* program(process, child);
  } catch (error) {
    if (error instanceof KilledError || error instanceof CiphertextNeeded) throw error;
    if (error instanceof LimitError) context.onLimit?.(error);
    child.error = error;
    return 1;
  }
}

/** Starts `program` as a process. An exception is stored for {@link waitChild}. */
export function startChild(
  context: ShellContext,
  comm: string,
  ns: NetNs,
  program: (process: Process, child: Child) => Coroutine<number>,
  promptly = false,
): Child {
  const child: { process: Process; error: unknown; output: ToolOutput | null } = {
    process: null as never,
    error: null,
    output: null,
  };
  const { machine } = context;
  checkProcesses(machine.shellChildren.size);
  child.process = machine.spawn(comm, ns, (process) => guarded(context, program, process, child), promptly);
  if (machine.running.has(child.process)) machine.shellChildren.add(child.process);
  joinContext(child.process, context);
  return child;
}

/**
 * Reports whether a process forwards signals to its child. A shell that runs a single program represents that
 * program, and `timeout` forwards signals (timeout.c).
 */
const forwardsSignals = ({ isSingleCommand, comm }: Process): boolean =>
  isSingleCommand || comm === "timeout";

/**
 * Waits for a child and rethrows its exception. A signal that terminates the waiter also terminates the
 * child.
 */
export function* waitChild(child: Child, timeoutNs?: number): Coroutine<"ended" | "timeout"> {
  const { parent } = child.process;
  const before = parent?.signalHandler ?? null;
  if (parent !== null && forwardsSignals(parent))
    parent.signalHandler = (signal, ofGroup) => {
      child.process.kill(signal, ofGroup);
      // A signal that terminates the program terminates its wrapper at the same time.
      return child.process.killedBy === 0;
    };
  try {
    while (child.process.exitStatus === null) {
      const queues = [child.process.exited];
      const wait = { queues, child: child.process };
      const wake = yield timeoutNs === undefined ? wait : { ...wait, timeoutNs };
      if (wake === "timeout" && child.process.exitStatus === null) return "timeout";
    }
  } catch (error) {
    if (error instanceof KilledError) child.process.kill(error.signal, true);
    throw error;
  } finally {
    if (parent !== null) parent.signalHandler = before;
  }
  if (child.error !== null) throw child.error;
  return "ended";
}
