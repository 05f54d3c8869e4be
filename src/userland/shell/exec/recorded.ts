/** Reports each program that the shell runs to the record of its command line. */

import { type Coroutine, KilledError } from "../../../host/process.ts";
import { UsageError } from "../../../util/errors.ts";
import { type RunningShell, type ShellContext, ShellFlow } from "../runtime/context.ts";
import type { ProgramRun } from "../runtime/program-log.ts";
import { invocationOf } from "../runtime/program-roles.ts";
import { watcherOf } from "../runtime/program-watch.ts";
import { FileSink, type Io, underlyingSink } from "../runtime/streams.ts";
import { changedPart, MANAGES_BOOT } from "../runtime/volatile.ts";

/** They run commands that their arguments do not show. */
const INTERPRETERS: readonly string[] = ["sh", "bash", "ash", "dash", "source", ".", "su", "flock"];
/** A process that SIGKILL ends throws nothing. */
const KILLED = 137;

type Runner = (
  shell: RunningShell,
  words: readonly string[],
  io: Io,
  record: ProgramRun,
) => Coroutine<number>;

function statusOf(thrown: unknown): number {
  if (thrown instanceof KilledError) return 128 + thrown.signal;
  return thrown instanceof ShellFlow || thrown instanceof UsageError ? thrown.status : 2;
}

/** Notes that a program has changed the kernel, or has left a daemon behind. */
function noteChange({ context, process: own }: RunningShell, program: ProgramRun, startNs: number): void {
  const { programs, ns, machine, userland } = context;
  if (userland !== undefined) return;
  const words = [program.name, ...program.args].join(" ");
  const kind = changedPart(program);
  if (kind !== undefined) programs!.noteChange({ kind, ns, words, unit: own.unit });
  else if (context.tools.has(program.name) && !MANAGES_BOOT.test(program.name))
    for (const process of machine.processes)
      if (process.comm === program.name && process.startedNs >= startNs && process !== own)
        programs!.noteChange({ kind: "process", ns, words, process });
}

/** Runs a program with `run`. The shell must have a recorder. */
export function* recorded(
  shell: RunningShell,
  words: readonly string[],
  io: Io,
  run: Runner,
): Coroutine<number> {
  const { context, state } = shell;
  const programs = context.programs!;
  const { errorOffset } = programs;
  const record = programs.start(invocationOf(words), context.ns, state.options.has("e"));
  record.passage = state.position.command;
  record.isTested = shell.isInCondition;
  // `cat a > b` copies a file.
  if (record.name === "cat" && underlyingSink(io.out) instanceof FileSink) record.role = "change";
  const isTyped = !record.isLeftover && !state.isJob && programs.managers === 0;
  if (isTyped && watcherOf(context.ns)?.admits(record, shell.process) === false)
    throw new ShellFlow("exit", 0);
  const isManager = MANAGES_BOOT.test(record.name);
  const startNs = context.ns.kernel.sim.now;
  if (isManager) programs.managers++;
  let status = KILLED;
  try {
    status = yield* run(shell, words, io, record);
    return status;
  } catch (thrown) {
    status = statusOf(thrown);
    throw thrown;
  } finally {
    if (isManager) programs.managers--;
    if (status === 0 && record.role !== "query" && record.role !== "client")
      noteChange(shell, record, startNs);
    programs.end(record, status, errorOffset, words[0].includes("/") || INTERPRETERS.includes(record.name));
  }
}

/** Prints and records the error of a redirection, for which no program is responsible. */
export function failRedirection({ programs, ns }: ShellContext, io: Io, message: string): void {
  const errorOffset = programs?.errorOffset ?? 0;
  io.err.write(message);
  programs?.end(programs.start({ name: "bash", args: [] }, ns), 1, errorOffset);
}

/** Records the opening of `/dev/tcp/HOST/PORT` or `/dev/udp/HOST/PORT`, which makes the shell itself a client. */
export function* recordedConnection<T>(
  { programs, ns }: ShellContext,
  path: string,
  open: Coroutine<T | string>,
): Coroutine<T | string> {
  if (programs === undefined) return yield* open;
  const record = programs.start({ name: "bash", args: [path] }, ns);
  record.role = "client";
  let opened: T | string = "";
  try {
    opened = yield* open;
    return opened;
  } finally {
    programs.end(record, typeof opened === "string" ? 1 : 0, programs.errorOffset);
  }
}
