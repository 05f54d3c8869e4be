/**
 * Runs pipelines (POSIX XCU 2.9.2). The stages run concurrently, each in its own process except the last.
 * That one runs in the shell's process, as with `lastpipe`, but its variable changes are still discarded.
 */

import { WAKEUP_NS } from "../../../engine/core/kthread.ts";
import { type Coroutine, KilledError, sleep } from "../../../host/process.ts";
import { during } from "../runtime/activity.ts";
import { type Child, waitChild } from "../runtime/context.ts";
import { Pipe } from "../runtime/pipe.ts";
import { plainWords } from "../runtime/process-rows.ts";
import { Input, type Io } from "../runtime/streams.ts";
import type { Command } from "../syntax/ast.ts";
import type { Shell } from "./shell.ts";

/** A pipeline stage that runs in its own process. */
interface Stage {
  readonly child: Child;
  /** Exit time if the stage exec'd a program, otherwise 0. */
  readonly programEndNs: number;
}

/** Runs a pipeline and returns the exit status of each command. */
export function* runPipeline(shell: Shell, commands: readonly Command[], io: Io): Coroutine<number[]> {
  const stages: Stage[] = [];
  let { input } = io;
  const last = commands.length - 1;
  for (let i = 0; i < last; i++) {
    const pipe = new Pipe();
    stages.push(startStage(shell, commands[i], { ...io, input, out: pipe }, pipe, i > 0));
    input = new Input("", pipe);
  }
  try {
    const writers = stages.map(({ child }) => child.process);
    const activity = { kind: "pipeline", passage: null, writers } as const;
    const status = yield* during(
      shell.process,
      activity,
      runLastStage(shell, commands[last], { ...io, input }),
    );
    const statuses: number[] = [];
    for (const stage of stages) {
      yield* waitChild(stage.child);
      statuses.push(stage.child.process.exitStatus!);
    }
    yield* waitReaped(shell, stages);
    return [...statuses, status];
  } catch (error) {
    const signal = error instanceof KilledError ? error.signal : 15;
    for (const { child } of stages) child.process.kill(signal, true);
    throw error;
  }
}

function startStage(shell: Shell, command: Command, io: Io, pipe: Pipe, readsPipe: boolean): Stage {
  const { sim } = shell.context.machine.kernel;
  let programEndNs = 0;
  const shellName = shell.process.comm;
  const child = shell.fork(function* (inner) {
    inner.tested = shell.tested;
    inner.canExec = command.kind === "simple";
    try {
      return yield* inner.element(command, io);
    } finally {
      if (inner.process.comm !== shellName) programEndNs = sim.now;
      pipe.release();
      if (readsPipe) io.input.close();
    }
  });
  return {
    child,
    get programEndNs() {
      return programEndNs;
    },
  };
}

/** Runs the last stage and then closes its input, so that writers get SIGPIPE. */
function* runLastStage(shell: Shell, command: Command, io: Io): Coroutine<number> {
  const { process } = shell;
  const before = process.inlineArgv;
  process.inlineArgv = command.kind === "simple" ? plainWords(command) : null;
  try {
    if (shell.state.shellOptions.has("lastpipe") && shell.state.isScript)
      return yield* shell.stage(command, io);
    return yield* shell.subshell().element(command, io);
  } finally {
    process.inlineArgv = before;
    io.input.close();
  }
}

/**
 * Waits until the shell has reaped every program (wait4). Text processing takes no virtual time, but a
 * wake-up does.
 */
function* waitReaped(shell: Shell, stages: readonly Stage[]): Coroutine<void> {
  const { sim } = shell.context.machine.kernel;
  const lastNs = Math.max(
    ...stages.map(({ programEndNs }) => (programEndNs === 0 ? 0 : programEndNs + WAKEUP_NS)),
  );
  if (lastNs > sim.now) yield* sleep(lastNs - sim.now);
}

/** Returns the pipes that a command writes to. */
export function pipesOf({ out, err, more }: Io): readonly Pipe[] {
  return [...new Set([out, err, ...(more?.values() ?? [])])].filter((stream) => stream instanceof Pipe);
}
