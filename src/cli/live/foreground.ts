/** Decides how long `meshwire live` runs: until a real program ends or, without one, until a signal arrives. */

import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import { systemErrorText } from "../../util/file-error.ts";
import { OK } from "../failure.ts";
import type { Terminal } from "../io/terminal.ts";
import { handleSignals } from "../signals.ts";

/** The exit statuses that shells use. */
const NOT_EXECUTABLE = 126;
const NOT_FOUND = 127;
const KILLED = 128;

export interface Foreground {
  /** Resolves to the exit status. */
  readonly status: Promise<number>;
  /** Ends the program if it still runs, and restores the default handling of signals. */
  close(): void;
}

/** Waits for Ctrl-C or a termination signal, which is a normal end. */
export function waitForSignal(): Foreground {
  const { promise: status, resolve } = Promise.withResolvers<number>();
  return { status, close: handleSignals(() => resolve(OK)) };
}

/** Starts a program with this process's standard streams, and passes signals on to it. If standard output is taken, the program writes to standard error instead. */
export function runProgram(
  [program, ...args]: readonly string[],
  terminal: Terminal,
  isStdoutTaken = false,
): Foreground {
  let child: ChildProcess | undefined;
  // The handlers come first: a signal between the two steps would end this process and orphan the program.
  const restoreSignals = handleSignals((signal) => {
    // A terminal sends Ctrl-C to the program as well.
    if (signal !== "SIGINT" || process.stdin.isTTY !== true) child?.kill(signal);
  });
  // `spawn` throws some errors, and emits the others.
  const status = new Promise<number>((resolve, reject) => {
    child = spawn(program, args, {
      stdio: ["inherit", isStdoutTaken ? process.stderr.fd : "inherit", "inherit"],
    });
    child.on("exit", (code, signal) => resolve(code ?? KILLED + constants.signals[signal!]));
    child.on("error", reject);
  }).catch((error: NodeJS.ErrnoException) => {
    terminal.err(`meshwire: cannot run ${program}: ${systemErrorText(error) ?? error.message}\n`);
    if (process.platform === "win32")
      terminal.err("To run a batch file, such as npm, put `cmd /c call` before it.\n");
    return error.code === "ENOENT" ? NOT_FOUND : NOT_EXECUTABLE;
  });
  return {
    status,
    close() {
      child?.kill();
      restoreSignals();
    },
  };
}
