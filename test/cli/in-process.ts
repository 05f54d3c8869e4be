/**
 * Runs the program in the test's own process. A child process spends most of a short command on loading and compiling,
 * so use `program.ts` only to test standard input, signals, threads or the bundle.
 */
import { forgetFiles } from "../../src/cli/io/files.ts";
import { forgetInputs } from "../../src/cli/io/lab-or-dumps.ts";
import { runOnce } from "../../src/cli/main.ts";
import { colours } from "../../src/questions/output.ts";
import { unwrapped } from "./program.ts";

export interface Ended {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Returns the status and the exact output. It changes the working directory, so await each call. */
export async function runInProcess(directory: string, args: readonly string[]): Promise<Ended> {
  let [stdout, stderr] = ["", ""];
  const out = (text: string): void => void (stdout += text);
  const err = (text: string): void => void (stderr += text);
  const terminal = {
    out,
    err,
    outAndDrain: async (text: string) => out(text),
    progress() {},
    ...colours(false),
  };
  const previous = process.cwd();
  process.chdir(directory);
  try {
    const status = await runOnce(args, terminal);
    return { status, stdout, stderr };
  } finally {
    process.chdir(previous);
    forgetFiles();
    forgetInputs();
  }
}

/** As {@link runInProcess}, with the result of its namesake in `program.ts`. */
export async function meshwire(directory: string, args: readonly string[]): Promise<Ended> {
  const ended = await runInProcess(directory, args);
  return { ...ended, stderr: unwrapped(ended.stderr) };
}
