/** Applies redirections (POSIX XCU 2.7) before a command runs. */

import { type Origin, onBehalfOf } from "../../../engine/core/provenance.ts";
import type { Coroutine } from "../../../host/process.ts";
import { SysError, strerror } from "../../../util/errors.ts";
import type { Dialect } from "../../command/dialect.ts";
import type { RunningShell } from "../runtime/context.ts";
import { isOwnInput, sinkNamed } from "../runtime/descriptor-files.ts";
import type { Expander } from "../runtime/expand.ts";
import type { FileView } from "../runtime/files.ts";
import { Connection, isNetworkFile } from "../runtime/network-file.ts";
import { FileSink, Input, type Io, NULL_SINK, type Sink } from "../runtime/streams.ts";
import type { ProcessPart, Redirect, SourceLines, Word } from "../syntax/ast.ts";
import type { ProcessSubstitutions } from "./process-substitutions.ts";

export interface Redirected {
  readonly io: Io;
  /** Files that were opened for writing. */
  readonly sinks: readonly FileSink[];
}

/** Returns the command's descriptors, or the shell's error message if a file cannot be opened. */
export function* applyRedirects(
  redirects: readonly Redirect[],
  io: Io,
  expander: Expander,
  shell: RunningShell,
  processes: ProcessSubstitutions,
): Coroutine<Redirected | { readonly error: string; readonly isConnection: boolean }> {
  const opened = new Redirections(io, shell);
  for (const redirect of redirects) {
    const { kind } = redirect;
    const fd = descriptorOf(redirect, opened.io, expander);
    const running = kind === "read" ? processOf(redirect.target) : null;
    if (running !== null) {
      opened.put(fd, processes.output(running.script));
      continue;
    }
    const target = redirect.target === null ? "" : yield* expander.text(redirect.target);
    if (kind === "here") {
      opened.put(fd, new Input(target, null, documentOrigin(shell, redirect.document, target)));
      continue;
    }
    // In a container, `sh` may be bash, and health checks rely on that.
    const hasSockets = shell.state.dialect === "bash" || shell.context.userland !== undefined;
    if (hasSockets && isNetworkFile(target) && kind !== "dup") {
      const connection = yield* processes.connection(target);
      if (typeof connection === "string") return { error: connection, isConnection: true };
      opened.put(fd, connection);
      continue;
    }
    const failure = opened.apply(fd, kind, target);
    if (failure !== null) return { error: failure, isConnection: false };
  }
  return { io: opened.io, sinks: opened.sinks };
}

/** The first descriptor that bash assigns to `{NAME}>`. */
const FIRST_FREE = 10;

function descriptorOf({ fd, kind }: Redirect, { more }: Io, expander: Expander): number {
  if (typeof fd === "number") return fd;
  if (kind === "close") return Number(expander.state.get(fd) ?? -1);
  let free = FIRST_FREE;
  while (more?.has(free)) free++;
  expander.state.set(fd, String(free));
  return free;
}

/** Recognizes `< <(…)`, which is streamed. Elsewhere, `<(…)` names a file that holds the complete output. */
function processOf(target: Word | null): ProcessPart | null {
  const [part, ...others] = target?.parts ?? [];
  return part?.kind === "process" && !part.reads && others.length === 0 ? part : null;
}

class Redirections {
  readonly io: Io;
  readonly sinks: FileSink[] = [];
  private readonly outer: Io;
  private readonly files: FileView;
  private readonly shell: RunningShell;
  private readonly dialect: Dialect;
  /** `set -C`: only `>|` overwrites an existing file. */
  private readonly noClobber: boolean;

  constructor(outer: Io, shell: RunningShell) {
    this.shell = shell;
    this.noClobber = shell.state.options.has("C");
    this.dialect = shell.state.dialect;
    this.outer = outer;
    this.io = { ...outer };
    this.files = shell.fileView;
  }

  /** Returns the shell's error message, or null. */
  apply(fd: number, kind: Redirect["kind"], target: string): string | null {
    switch (kind) {
      case "close":
        this.close(fd);
        return null;
      case "dup":
        return this.duplicate(fd, target);
      case "read":
        return this.read(fd, target);
      default:
        return this.write(fd, kind, target);
    }
  }

  put(fd: number, stream: Sink | Input): void {
    if ((fd === 1 || fd === 2) && stream instanceof Connection) this.put(fd, stream.sink);
    else if (fd === 0 && stream instanceof Input) this.io.input = stream;
    else if (fd === 1 && !(stream instanceof Input)) this.io.out = stream;
    else if (fd === 2 && !(stream instanceof Input)) this.io.err = stream;
    else if (fd > 2) this.io.more = new Map([...(this.io.more ?? []), [fd, stream]]);
  }

  private close(fd: number): void {
    const old = this.io.more?.get(fd);
    if (old instanceof Connection) old.end();
    if (old instanceof FileSink) old.isClosed = true;
    if (fd > 2) this.io.more = new Map([...(this.io.more ?? [])].filter(([one]) => one !== fd));
    else this.put(fd, fd === 0 ? new Input("") : NULL_SINK);
  }

  private duplicate(fd: number, target: string): string | null {
    const from = Number(target.replace(/-$/, ""));
    const { io } = this;
    const stream = from === 0 ? io.input : from === 1 ? io.out : from === 2 ? io.err : io.more?.get(from);
    if (stream === undefined) return `${target}: Bad file descriptor\n`;
    this.put(fd, stream);
    return null;
  }

  private read(fd: number, target: string): string | null {
    if (isOwnInput(target)) this.put(fd, this.outer.input);
    else
      try {
        if (this.files.kind(target) === "directory") this.put(fd, new Input(""));
        else this.put(fd, this.fileInput(target));
      } catch (error) {
        return this.failure(error, target);
      }
    return null;
  }

  private fileInput(name: string): Input {
    const { texts, state } = this.shell;
    const text = onBehalfOf(texts, state.position.command, () => this.files.read(name));
    return new Input(text, null, texts.originOf(text, state.position.command));
  }

  private write(fd: number, kind: Redirect["kind"], target: string): string | null {
    let sink: Sink;
    try {
      if (this.noClobber && (kind === "write" || kind === "both") && this.files.kind(target) === "file")
        return this.dialect === "bash"
          ? `${target}: cannot overwrite existing file\n`
          : `${this.dialect === "dash" ? "cannot" : "can't"} create ${target}: File exists\n`;
      sink =
        sinkNamed(target, this.io, this.shell) ??
        this.open(target, kind === "append" || kind === "bothAppend");
    } catch (error) {
      return this.failure(error, target, true);
    }
    this.put(fd, sink);
    if (kind === "both" || kind === "bothAppend") this.io.err = sink;
    return null;
  }

  private open(target: string, append: boolean): Sink {
    if (this.files.kind(target) === "directory") throw new SysError("EISDIR", target);
    if (target === "" || (target.startsWith("/proc/") && this.files.kind(target) === null))
      throw new SysError("ENOENT", target);
    if (!target.startsWith("/proc/")) {
      if (append) this.files.append(target, "");
      else this.files.write(target, "");
    }
    const sink = new FileSink(this.files, target);
    this.sinks.push(sink);
    return sink;
  }

  private failure(error: unknown, target: string, isWritten = false): string {
    if (!(error instanceof SysError)) throw error;
    const why = strerror(error.code);
    if (this.dialect === "bash") return `${target}: ${why}\n`;
    const verb = isWritten ? "create" : "open";
    const [cannot, noDirectory, noFile] =
      this.dialect === "dash"
        ? ["cannot", "Directory nonexistent", "No such file"]
        : ["can't", "nonexistent directory", "no such file"];
    const missing = isWritten ? noDirectory : noFile;
    return `${cannot} ${verb} ${target}: ${["ENOENT", "ENOTDIR"].includes(error.code) ? missing : why}\n`;
  }
}

/** Records where a here-document was written, unless an expansion has moved its lines. A here-string has no `lines`. */
function documentOrigin(
  { texts, state }: RunningShell,
  lines: SourceLines | undefined,
  expanded: string,
): Origin | undefined {
  const { command } = state.position;
  if (lines === undefined || expanded.split("\n").length !== lines.last - lines.first + 2)
    return texts.originOf(expanded, command);
  const { text, first, last } = lines;
  return texts.originOf(text, command) && texts.add(expanded, texts.linesOf(text, first, last, command)!);
}
