/** Exit statuses, and the messages for errors that end the program. */

import { CaptureError } from "../engine/pcap/capture-error.ts";
import { EndpointError, NotModelledError, ScenarioError, UsageError } from "../util/errors.ts";
import { FileError } from "../util/file-error.ts";
import { userWord } from "../util/user-shell.ts";
import { wrapError } from "../util/wrap.ts";
import { heapFullText } from "./heap.js";
import { launcherWords } from "./typed-line.ts";

export const OK = 0;
export const BAD_INPUT = 2;
export const BUG = 70;

/** Bad input that another thread has found. The message is its {@link inputErrorText}. */
export class ThreadInputError extends Error {}

/** A signal has ended the command. */
export class InterruptedError extends Error {
  /** The exit status that a shell reports for a program that this signal killed. */
  readonly status: number;

  constructor(signalNumber: number) {
    super("interrupted");
    this.status = 128 + signalNumber;
  }
}

/** `--watch` has abandoned the run, because an input has changed. */
export class CancelledError extends Error {}

/** Returns the line that reports bad input, or null for any other error. */
export function inputErrorText(error: unknown): string | null {
  if (error instanceof ScenarioError || error instanceof CaptureError || error instanceof ThreadInputError)
    return error.message;
  if ((error as NodeJS.ErrnoException | null)?.code === "ERR_WORKER_OUT_OF_MEMORY") return heapFullText();
  if (error instanceof EndpointError) return `meshwire: ${error.message}`;
  if (error instanceof NotModelledError || error instanceof UsageError || error instanceof FileError)
    return `${error.message.startsWith("meshwire") ? "" : "meshwire: "}${error.message}`;
  return null;
}

/** Prints an error of the command line `argv`, and returns the exit status. */
export function reportFailure(
  error: unknown,
  terminal: { err(text: string): void },
  argv: readonly string[],
): number {
  if (error instanceof InterruptedError) {
    terminal.err(`meshwire: ${error.message}\n`);
    return error.status;
  }
  const text = inputErrorText(error);
  if (text !== null) terminal.err(`${wrapError(text, argv)}\n`);
  else {
    const message = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    terminal.err(`meshwire: internal error: ${message}\n`);
    terminal.err(`This is a bug in meshwire. ${reproductionText(argv)}\n`);
    if (process.env["MESHWIRE_DEBUG"] !== undefined && error instanceof Error)
      terminal.err(`${error.stack}\n`);
    return BUG;
  }
  return BAD_INPUT;
}

/** Tells how to repeat this run with stack traces enabled, without the password of a queue. */
function reproductionText(argv: readonly string[]): string {
  const words = argv.map((arg) => arg.replace(/(?<=rediss?:\/\/).*@/, ""));
  const line = [...launcherWords(), "meshwire", ...words].map(userWord).join(" ");
  // cmd.exe and PowerShell set a variable in different ways.
  return process.platform === "win32"
    ? `To reproduce it with a stack trace, set the\nenvironment variable MESHWIRE_DEBUG to 1, and run:\n  ${line}`
    : `To reproduce it with a stack trace:\n  MESHWIRE_DEBUG=1 ${line}`;
}
