/**
 * The interface of a command. `parse` reads the arguments. `run` queries or changes the kernel through
 * `engine/ctl` (or uses sockets, as a coroutine that may block), and returns the real command's output.
 * `runTool` calls both.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Origin } from "../../engine/core/provenance.ts";
import type { WaitQueue } from "../../engine/sim/wait-queue.ts";
import type { ResolverConfig } from "../../host/dns/resolver.ts";
import type { Credentials } from "../../host/fs/accounts.ts";
import type { FileSystem, Files } from "../../host/fs/file-system.ts";
import type { Machine } from "../../host/machine.ts";
import type { PidNs } from "../../host/pid-ns.ts";
import type { Coroutine, Process } from "../../host/process.ts";
import type { SysError, UsageError } from "../../util/errors.ts";
import type { Launcher } from "./launcher.ts";
import type { Buffering } from "./stdio.ts";

/** The user-space environment of a container: everything it owns except its network namespace. */
export interface Userland {
  /** Its machine, if that can differ from the caller's. */
  readonly machine?: Machine;
  /** Commands that override those of the machine. */
  readonly tools: ReadonlyMap<string, Tool>;
  readonly resolver: ResolverConfig;
  readonly files: FileSystem;
  readonly hostname: string;
  readonly pids: PidNs;
  /** Arguments of the main process. */
  readonly command: readonly string[];
  /** Environment of its processes. */
  readonly env: readonly (readonly [name: string, value: string])[];
  /** Initial working directory of its processes. */
  readonly workingDir: string;
  /** Credentials of its processes. */
  readonly user: Credentials;
  /** Called when a tool starts in it. The result is called when the tool has ended. */
  readonly watchTool?: (name: string, ns: NetNs) => () => void;
  /** Writes to the output of the main process. */
  log(stream: "stdout" | "stderr", text: string): void;
}

/** Streaming access to a program's standard input. */
export interface StandardInput {
  /** Returns the buffered input: "" if there is none yet, null at end of file. */
  available(): string | null;
  /** Woken when more input may be available. Null if all input is already buffered. */
  readonly readable: WaitQueue | null;
  /** True if the input is a terminal. */
  readonly isTerminal?: boolean;
}

/** The producer of an input stream, such as the read end of a pipe. */
export interface Source {
  /** Where the user has written the latest data. */
  readonly origin?: Origin | undefined;
  readonly readable: WaitQueue;
  /** Returns the buffered data: "" if there is none yet, null at end of file. */
  take(): string | null;
  closeRead(): void;
}

/** Overrides for the streams that a child program inherits from its caller. */
export interface StreamOverrides {
  /** If true, the child does not inherit the caller's standard input. */
  readonly noStdin?: boolean;
  /** Replaces the caller's standard input. */
  readonly input?: Source;
  /** Receives the child's output. Returns false to withhold it from the caller's stream. */
  onOutput?(stream: "stdout" | "stderr", text: string): boolean;
  /** Receives each path by which the child or a descendant starts a program of the machine. */
  readonly onProgramPath?: (path: string) => void;
}

/** The environment in which a command runs. */
export interface ToolContext {
  readonly machine: Machine;
  readonly ns: NetNs;
  readonly process: Process;
  /** All of standard input, or "" if there is none. The first access waits for end of file. */
  readonly stdin: string;
  /** Standard input as a stream. A command uses either this or `stdin`, not both. */
  readonly input?: StandardInput;
  /** True if standard output is a terminal rather than a pipe or file. */
  readonly isTerminal?: boolean;
  /** Set if standard output is a file, or /dev/null. */
  readonly outputKind?: "file" | "null" | undefined;
  /** Terminal width. Set only if the output goes to the user's screen, where lines can be redrawn. */
  readonly columns?: number;
  /** Output buffering requested through the environment (stdbuf). */
  readonly buffering?: Buffering;
  /** Files defined in the lab file or written by commands (`> FILE`), by path. */
  readonly files: Files;
  /** Environment variables. */
  readonly env?: ReadonlyMap<string, string>;
  /** Writes to standard output without buffering. The result of `run` follows when the command ends. */
  print(text: string): void;
  /** Writes to standard error without buffering. If absent, both streams use `print`. */
  printError?(text: string): void;
  /** Records a 5xx response that the exit status will not show. */
  reportServerError?(status: number): void;
  /**
   * Runs another command in `ns`, for nsenter and docker exec. `userland` defaults to the caller's. The
   * output goes to the caller's streams unless `streams` intercepts it.
   */
  exec(
    argv: readonly string[],
    ns: NetNs,
    userland?: Userland,
    streams?: StreamOverrides,
  ): Coroutine<ToolOutput>;
  /** Starts a command of a systemd unit, and does not wait for it. */
  readonly launch?: Launcher;
}

export interface ToolOutput {
  readonly stdout: string;
  readonly stderr: string;
  readonly status: number;
  /** The usage error message, if the command rejected its arguments and did not run. */
  readonly usageError?: string;
}

/** A `Result` that is a string is the standard output of a command that succeeded. */
export interface Tool<Args = unknown, Result extends ToolOutput | string = ToolOutput | string> {
  readonly name: string;
  /** True if writes to a file or pipe are unbuffered, as in Go programs. */
  readonly isUnbuffered?: boolean;
  /** Parses the arguments. Throws UsageError with the real command's message. */
  parse(argv: readonly string[], context: ToolContext): Args;
  /** Runs the command and throws SysError on failure. Returns a coroutine if it consumes virtual time. */
  run(args: Args, context: ToolContext): Result | Coroutine<Result>;
  /** Formats a system error as the real command does. The default, and that for null, is `NAME: strerror`. */
  failure?(error: SysError, args: Args | null): ToolOutput | null;
  /** Formats a usage error that is more than its message. */
  usageFailure?(error: UsageError, args: Args | null): ToolOutput | null;
}

/** Returns the host name that a command sees: its container's, or its machine's. */
export const hostnameIn = ({ files, machine }: ToolContext): string =>
  (files.fileSystem !== machine.files && files.get("/etc/hostname")?.trim()) || machine.hostname;

/** Returns a copy of `context` for another namespace. Standard input is still read lazily. */
export function contextIn(context: ToolContext, ns: NetNs): ToolContext {
  const { machine, process, files, env, input, isTerminal, columns, buffering, print, printError, exec } =
    context;
  return {
    machine,
    ns,
    process,
    files,
    outputKind: context.outputKind,
    env,
    input,
    isTerminal,
    columns,
    buffering,
    print,
    printError,
    exec,
    get stdin() {
      return context.stdin;
    },
  };
}

export type FileKind = "file" | "directory" | "device";
