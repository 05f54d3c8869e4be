/** The interface of a shell builtin, and bash's option parsing for builtins (bashgetopt.c). */
import type { Coroutine } from "../../../host/process.ts";
import { sysErrorText, UsageError } from "../../../util/errors.ts";
import type { RunningShell } from "./context.ts";
import type { Io } from "./streams.ts";

/** Runs another command in the same shell. */
export type RunWords = (shell: RunningShell, words: readonly string[], io: Io) => Coroutine<number>;

export type Builtin = (
  shell: RunningShell,
  argv: readonly string[],
  io: Io,
  run: RunWords,
) => Coroutine<number>;

/** Wraps a function that never blocks as a builtin. */
export const syncBuiltin = (run: (shell: RunningShell, argv: readonly string[], io: Io) => number): Builtin =>
  // biome-ignore lint/correctness/useYield: a builtin is a coroutine even if it never blocks
  function* (shell, argv, io) {
    return run(shell, argv, io);
  };

// biome-ignore lint/correctness/useYield: a command is a coroutine even if it never blocks
export function* exitWith(status: number): Coroutine<number> {
  return status;
}

export const operandsOf = (argv: readonly string[]): string[] => argv.filter((word) => !/^-./.test(word));

/** Performs a file operation. Returns the message for a system error, with the prefix `what`, or null. */
export function errorOf(what: string, act: () => void): string | null {
  const reason = sysErrorText(act);
  return reason === null ? null : `${what}: ${reason}`;
}

/** Prints the message of {@link errorOf}, and returns false if there is one. */
export function attempt(io: Io, what: string, act: () => void): boolean {
  const message = errorOf(what, act);
  if (message !== null) io.err.write(`${message}\n`);
  return message === null;
}

/** Calls `act` for each operand, and prints the error message that it returns. The status is 1 after any. */
export function eachOperand(
  io: Io,
  operands: readonly string[],
  act: (operand: string) => string | null,
): number {
  let status = 0;
  for (const operand of operands) {
    const message = act(operand);
    if (message === null) continue;
    io.err.write(`${message}\n`);
    status = 1;
  }
  return status;
}

/** Bash's one-line synopsis of each builtin. */
const USAGES: Readonly<Record<string, string>> = {
  cd: "cd [-L|[-P [-e]] [-@]] [dir]",
  command: "command [-pVv] command [arg ...]",
  declare: "declare [-aAfFgiIlnrtux] [name[=value] ...] or declare -p [-aAfFilnrtux] [name ...]",
  exec: "exec [-cl] [-a name] [command [argument ...]] [redirection ...]",
  export: "export [-fn] [name[=value] ...] or export -p",
  local: "local [option] name[=value] ...",
  mapfile:
    "mapfile [-d delim] [-n count] [-O origin] [-s count] [-t] [-u fd] [-C callback] [-c quantum] [array]",
  read: "read [-ers] [-a array] [-d delim] [-i text] [-n nchars] [-N nchars] [-p prompt] [-t timeout] [-u fd] [name ...]",
  readonly: "readonly [-aAf] [name[=value] ...] or readonly -p",
  shopt: "shopt [-pqsu] [-o] [optname ...]",
  trap: "trap [-lp] [[arg] signal_spec ...]",
  type: "type [-afptP] name [name ...]",
  umask: "umask [-p] [-S] [mode]",
  unset: "unset [-f] [-v] [-n] [name ...]",
  wait: "wait [-fn] [-p var] [id ...]",
};

export interface BuiltinOptions {
  readonly flags: ReadonlySet<string>;
  readonly values: ReadonlyMap<string, string>;
  readonly operands: readonly string[];
}

/**
 * Parses options up to the first operand. `valued` lists the letters that have a value. Throws UsageError for
 * unknown options.
 */
export function builtinOptions(
  name: string,
  argv: readonly string[],
  flags: string,
  valued = "",
): BuiltinOptions {
  const found = new Set<string>();
  const values = new Map<string, string>();
  let at = 0;
  for (; /^-./.test(argv[at] ?? ""); at++) {
    const word = argv[at];
    if (word === "--") {
      at++;
      break;
    }
    for (let i = 1; i < word.length; i++) {
      const letter = word[i];
      if (valued.includes(letter)) {
        const value = word.slice(i + 1) || argv[++at];
        if (value === undefined) throw usageError(name, `-${letter}: option requires an argument`);
        values.set(letter, value);
        break;
      }
      if (!flags.includes(letter)) throw usageError(name, `-${letter}: invalid option`);
      found.add(letter);
    }
  }
  return { flags: found, values, operands: argv.slice(at) };
}

const usageError = (name: string, what: string): UsageError =>
  new UsageError(`bash: ${name}: ${what}\n${name}: usage: ${USAGES[name]}`, 2);
