/**
 * Formats the shell's error messages and decides whether an error aborts the command, the line or the shell.
 */
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { CountError, LimitError, toLimitError } from "../../command/limits.ts";
import { type ShellContext, ShellFlow } from "./context.ts";
import { ExpansionError } from "./expand.ts";
import type { ShellState } from "./state.ts";
import type { Io } from "./streams.ts";

/** Returns the prefix of the shell's error messages. */
export function errorPrefix({ positional: [name], isScript, line, dialect }: ShellState): string {
  if (dialect === "dash") return `${name}: ${line}: `;
  return isScript ? `${name}: line ${line}: ` : `${name}: `;
}

/** The dash and ash equivalents of bash's error messages. */
const TRANSLATIONS: readonly (readonly [bash: RegExp, dash: string, ash: string])[] = [
  [/^bash: .*: bad substitution$/s, "Bad substitution", "syntax error: bad substitution"],
  [/^bash: (.*): division by 0 .*$/s, 'arithmetic expression: division by zero: "$1"', "divide by zero"],
  [
    /^bash: (.*): syntax error.*$/s,
    'arithmetic expression: expecting primary: "$1"',
    "arithmetic syntax error",
  ],
  [/^bash: (\w+): readonly variable$/, "$1: is read only", "$1: is read only"],
  [/^bash: local: can only be.*$/, "local: not in a function", "local: not in a function"],
  [/^bash: (\w+): (-\w): invalid option[\s\S]*$/, "$1: Illegal option $2", "$1: illegal option $2"],
];

/** Translates a bash error message to the shell's dialect and adds the prefix. */
function formatError(message: string, state: ShellState): string {
  const { dialect } = state;
  const known = dialect === "bash" ? undefined : TRANSLATIONS.find(([pattern]) => pattern.test(message));
  if (known === undefined) return message.replace(/^bash: /, errorPrefix(state));
  return errorPrefix(state) + message.replace(known[0], dialect === "dash" ? known[1] : known[2]);
}

/**
 * Prints a usage or not-modelled error and returns the command's status. A failed expansion throws ShellFlow
 * to abort the line or the shell. Other errors are rethrown.
 */
export function reportError(
  { context, state, isInteractive }: { context: ShellContext; state: ShellState; isInteractive: boolean },
  thrown: unknown,
  io: Io,
): number {
  const error =
    thrown instanceof CountError && state.position.isInScript
      ? new LimitError(thrown.what)
      : toLimitError(thrown);
  if (error instanceof LimitError) {
    error.passage ??= state.position.command;
    throw error;
  }
  const missing = error instanceof NotModelledError && state.continuesIfNotModelled;
  if (!(error instanceof UsageError || missing)) throw error;
  if (missing && state.isJob) context.onNotModelled?.(error);
  else if (missing)
    context.machine.kernel.notes
      .omitIfMet({
        what: error.what,
        effect: "none",
        isSkipped: true,
        mayBeServer: state.isInBackground,
        passage: state.position.command,
      })
      .meet();
  // A server may start late, and its note must not become the error of the command that runs then.
  if (!(missing && state.isInBackground)) context.onUsageError?.(error.message);
  // Lab files match the line that a script prints, so the advice goes into a note.
  const hasAdvice = missing && error.advice !== undefined;
  if (hasAdvice) context.machine.kernel.notes.add(`not modelled: ${error.what}; ${error.advice}`);
  const { message } = hasAdvice ? new NotModelledError(error.what) : error;
  io.err.write(`${formatError(message, state)}\n`);
  // In dash, an error in a POSIX special builtin ends the script.
  if (
    state.dialect === "dash" &&
    /^bash: (?:set|shift|exit|export|readonly|local|unset|trap): /.test(error.message)
  )
    throw new ShellFlow("exit", 2);
  if (!(error instanceof ExpansionError)) return error instanceof UsageError ? error.status : 2;
  if (state.dialect !== "bash") throw new ShellFlow("exit", 2);
  throw new ShellFlow(error.isFatal && !isInteractive ? "exit" : "discard", error.status);
}

/** Fails a command that is not modelled with status 2. Its message may be discarded, so it also adds a note. */
export function reportAndNote({ machine }: ShellContext, error: NotModelledError, io: Io): number {
  machine.kernel.noteNotModelled(
    error.what,
    "the command failed with status 2",
    machine.kernel.hasIpv6 ? "any" : "none",
  );
  io.err.write(`${error.message}\n`);
  return 2;
}
