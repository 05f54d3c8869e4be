/** Writes the command lines of fixes for a POSIX shell. Only this file quotes, so that a user's names and labels stay text. */

import { wrap } from "../../util/wrap.ts";
import { FAIL, POLL_INTERVAL_S, RETRY, type ShellCode, type ShellFunction } from "./shell-function.ts";

/** Shell text that is not quoted again. */
interface Verbatim {
  readonly shell: string;
}

/** One argument of a command. */
export type Word = string | number | Verbatim;

/** No shell gives these a meaning. A lone `!` negates a match of iptables. */
const PLAIN = /^(?:[\w@%+=:,./-]+|!)$/;

function quoted(word: Word): string {
  if (typeof word === "object") return word.shell;
  const text = String(word);
  return PLAIN.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Returns the line that runs a program with exactly these arguments. */
export const command = (...words: readonly Word[]): string => words.map(quoted).join(" ");

/** Returns the arguments with other names in them. Those of shell text are inside its quotes. */
export const renamed = (words: readonly Word[], rename: (text: string) => string): Word[] =>
  words.map((word) =>
    typeof word === "object" ? { shell: rename(word.shell) } : typeof word === "string" ? rename(word) : word,
  );

/** Splits a text at its spaces. That suits addresses and the names of interfaces, which have none, but not labels or paths. */
export const wordsOf = (text: string): string[] => text.split(" ").filter((word) => word !== "");

/** `<name>`, which the reader replaces. Other characters than letters, digits, `_`, `.` and `-` become `-`. */
export const placeholder = (name: string): Word => ({ shell: `<${name.replace(/[^\w.-]/g, "-")}>` });

/** The output of a command line, as one argument. */
export const outputOf = (line: string): Word => ({ shell: `"$(${line})"` });

/** One argument that consists of several parts, such as text and a placeholder. */
export const concatenated = (...parts: readonly Word[]): Word => ({ shell: parts.map(quoted).join("") });

/** Runs each line only if the one before it succeeded. */
export const allOf = (...lines: readonly string[]): string => lines.join(" && ");

/** Runs each line only if the one before it failed. */
export const anyOf = (...lines: readonly string[]): string => lines.join(" || ");

export const pipeline = (...lines: readonly string[]): string => lines.join(" | ");

/** Sends the output of a line to a file. */
export const redirected = (line: string, operator: ">" | ">>", path: string): string =>
  `${line} ${operator} ${quoted(path)}`;

/** Prints each word as a line. */
export const printLines = (lines: readonly Word[]): string => command("printf", "%s\\n", ...lines);

/** Writes the output of a line to a file, and fails if the file exists. Only its owner can read a file that `isSecret`. */
export const newFile = (line: string, path: string, isSecret = false): string =>
  `(${isSecret ? "umask 077; " : ""}set -C; ${redirected(line, ">", path)})`;

/** A read-only command line, with the sentences that say what its failure means and what to do. */
export interface Test {
  readonly line: string;
  readonly failure: string;
  /** A shorter line, for a person who watches its output. */
  readonly plain?: string;
  /** The functions that `line` calls. It is then a single call. */
  readonly uses?: readonly ShellFunction[];
}

/** A longer message would not fit into a line of a script. */
const MESSAGE_WIDTH = 96;

/** Returns a long message as several arguments, between which a script can break its line. */
export const messageWords = (text: string): string =>
  command(...(text.length <= MESSAGE_WIDTH ? [text] : wrap(text, "").split("\n")));

/** Needs the function {@link FAIL}. */
export const orFail = ({ line, failure }: Test): string => `${line} || fail ${messageWords(failure)}`;

/** Ends the shell with a message if a test fails. A terminal shows no exit status. */
export const stopUnless = ({ line, failure }: Test): string =>
  `${line} || { ${command("echo", failure)} >&2; exit 1; }`;

/** Tests the placeholder of an earlier command, which prints `word` only if it succeeds. That links two machines. */
export const printed = (name: string, word: string, failure: string): Test => ({
  line: `[ "${command(placeholder(name))}" = ${word} ]`,
  failure,
});

export const installed = (program: string): Test => ({
  line: `command -v ${program} >/dev/null`,
  failure: `The plan needs the program ${program}. Install it.`,
});

export const absent = (path: string): Test => ({
  line: command("test", "!", "-e", path),
  failure: `Only the cluster has the file ${path}, which the plan would create.`,
});

/** The usual limit of a wait, in seconds. */
export const WAIT_LIMIT_S = 300;

/** Returns the statements that wait for a test. `action` gets a call of the test, and returns what precedes the wait. */
export function retried(
  { line, failure, uses }: Test,
  limitS: number = WAIT_LIMIT_S,
  action: (call: string) => readonly string[] = () => [],
): ShellCode {
  const call = uses === undefined ? "ok" : line;
  return {
    statements: [
      ...(uses === undefined ? [`ok() { ${line}; }`] : []),
      ...action(call),
      orFail({ line: `retry ${limitS} ${call}`, failure }),
    ],
    uses: [FAIL, RETRY, ...(uses ?? [])],
  };
}

/** Repeats a line until it succeeds, or the person who has typed it gives up. */
export const untilPassed = (line: string): string => `until ${line}; do sleep ${POLL_INTERVAL_S}; done`;

/** Repeats a line until it succeeds, and fails with the message `failure` after pauses of `limitS` seconds in all. The subshell keeps the terminal open. */
export function polled(line: string, limitS: number = WAIT_LIMIT_S, failure?: string): string {
  const pauses = Math.ceil(limitS / POLL_INTERVAL_S);
  const inTime = `[ $((n+=1)) -le ${pauses} ]`;
  const stop = failure === undefined ? `${inTime} || exit 1` : stopUnless({ line: inTime, failure });
  return `(n=0; until ${line}; do ${stop}; sleep ${POLL_INTERVAL_S}; done)`;
}
