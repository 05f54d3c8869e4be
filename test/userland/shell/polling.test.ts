/** Tests which loops without a `sleep` start to take virtual time. */
import { expect, test } from "vitest";
import { pollingPause } from "../../../src/userland/shell/exec/polling.ts";
import type { RunningShell } from "../../../src/userland/shell/runtime/context.ts";
import { LoopProgress } from "../../../src/userland/shell/runtime/loop-progress.ts";
import { Pipe } from "../../../src/userland/shell/runtime/pipe.ts";
import { ShellState } from "../../../src/userland/shell/runtime/state.ts";
import type { Io } from "../../../src/userland/shell/runtime/streams.ts";
import { parseShell } from "../../../src/userland/shell/syntax/parser.ts";

test.each([
  ["date", false, false, 1002],
  ["true # date", false, false, null],
  [": <<E # date\na\nE\n", false, false, null],
  ["true", true, false, 3001],
  ["true", true, true, null],
])(
  "a counting loop with the condition %j (in a script: %s, piped: %s) first pauses in iteration %s",
  (condition, isInScript, isPiped, expected) => {
    const state = new ShellState([]);
    state.position.isInScript = isInScript;
    const shell = { state, context: { machine: { kernel: { sim: { now: 0 } } } } } as RunningShell;
    const progress = new LoopProgress();
    const io = { out: isPiped ? new Pipe() : {} } as Io;
    const pause = pollingPause(shell, parseShell(condition), parseShell(":"), io, {
      kind: "loop",
      passage: null,
      isInJob: false,
      progress,
      classify: () => "endless",
    });
    let first: number | null = null;
    while (first === null && progress.iterations < 3100) {
      progress.startIteration();
      state.set("i", `${progress.iterations}`);
      if (!pause().next().done) first = progress.iterations;
    }
    expect(first).toBe(expected);
  },
);
