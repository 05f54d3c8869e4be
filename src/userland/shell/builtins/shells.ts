/**
 * Commands that start a script or interactive shell: sh, bash, ash, dash, zsh, sudo(8), su(1) of util-linux
 * and newgrp(1). They never ask for a password, and every user has root's privileges.
 */

import { onBehalfOf } from "../../../engine/core/provenance.ts";
import { type Credentials, findOrCreateUser, userName } from "../../../host/fs/accounts.ts";
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError, SysError, strerror, UsageError } from "../../../util/errors.ts";
import type { Dialect } from "../../command/dialect.ts";
import { checkShellLevel, LimitError } from "../../command/limits.ts";
import { withVariables } from "../runtime/assignments.ts";
import type { Builtin } from "../runtime/builtin.ts";
import {
  type Child,
  hostnameOf,
  isBusybox,
  posixShell,
  type RunningShell,
  type ShellContext,
  waitChild,
} from "../runtime/context.ts";
import { ShellState } from "../runtime/state.ts";
import type { Io } from "../runtime/streams.ts";
import { quotedWord } from "../runtime/tracing.ts";
import { TerminalInput } from "../runtime/tty.ts";

const SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

interface Start {
  readonly name: string;
  readonly state: ShellState;
  readonly io: Io;
  /** Defaults to the user of the parent shell. */
  readonly user?: Credentials;
  /** The file that an interactive shell runs first. */
  readonly startupFile?: string | undefined;
}

/** Starts a shell that reads commands from standard input, which may be a terminal or a script. */
function* startReadingShell(
  shell: RunningShell,
  { name, state, io, user, startupFile }: Start,
): Coroutine<number> {
  const { input } = io;
  const text = input instanceof TerminalInput ? null : yield* input.rest();
  const start = function* (inner: RunningShell): Coroutine<number> {
    if (!(input instanceof TerminalInput)) return yield* runScriptText(inner, text!, { ...io });
    if (startupFile !== undefined) yield* inner.run(`. ${quotedWord(startupFile)}`, io);
    const own = userName(inner.context.files, inner.process.user.uid) ?? "I have no name!";
    const hostname = hostnameOf(inner.context);
    return yield* input.tty.serve(inner, { prompt: promptOf(name, inner, own), hostname, user: own }, io);
  };
  const child = shell.spawn(name, shell.context.ns, state, start, user && { user });
  return yield* statusOf(shell, child);
}

function* statusOf(shell: RunningShell, child: Child): Coroutine<number> {
  if (shell.isPlaceholder) child.process.partOf = shell.process;
  yield* waitChild(child);
  return child.process.exitStatus!;
}

/** Returns the default prompt of the Debian and busybox shells. */
function promptOf(name: string, { context, process }: RunningShell, user: string): string {
  const mark = process.user.uid === 0 ? "#" : "$";
  const dir = context.userland === undefined ? "~" : "/";
  if (name === "bash") return `${user}@${hostnameOf(context)}:${dir}${mark} `;
  if (name === "zsh") return `${hostnameOf(context)}${mark} `;
  return context.userland === undefined ? `${mark} ` : `/ ${mark} `;
}

/** Returns the dialect of the named shell. On Debian, `sh` is dash. */
function dialectOf(name: string, context: ShellContext): Dialect {
  if (name === "sh") return posixShell(context);
  return name === "ash" || name === "dash" ? name : "bash";
}

/**
 * Runs `sh -c TEXT [NAME [ARG…]]`, `sh FILE [ARG…]`, or commands from standard input. Options such as `-e`,
 * `-u` and `-x` come first.
 */
const sh = (name: string): Builtin =>
  function* (shell, argv, io) {
    const words = [...argv];
    const letters = new Set<string>();
    let startupFile: string | undefined;
    while (/^[-+][a-z]+$|^--/.test(words[0] ?? "")) {
      const option = words.shift()!;
      if (option === "--") break;
      if (option === "--rcfile" || option === "--init-file") startupFile = words.shift();
      if (option.startsWith("--")) continue;
      for (const letter of option.slice(1)) letters.add(letter);
      if (option.endsWith("o")) letters.add(words.shift() ?? "");
    }
    if (words[0] === "-") words.shift();
    const command = letters.has("c");
    const state = shell.state.program();
    state.dialect = dialectOf(name, shell.context);
    for (const letter of ["e", "u", "v", "x", "f", "n", "pipefail"])
      if (letters.has(letter)) state.options.add(letter);
    const [first, ...rest] = words;
    if (command) state.positional = [rest[0] ?? name, ...rest.slice(1)];
    else state.positional = letters.has("s") || first === undefined ? [name, ...words] : words;
    state.lenient ||= !command;
    state.position.isInScript ||= !command && first !== undefined;
    if (!command && (first === undefined || letters.has("s")))
      return yield* startReadingShell(shell, { name, state, io, startupFile });
    state.isScript = !command || state.dialect === "bash";
    if (!command && first !== "-") state.variables.set("BASH_SOURCE", new Map([["0", first]]));
    const child = shell.spawn(name, shell.context.ns, state, (inner) =>
      runScriptText(inner, command ? (first ?? "") : readScript(inner, name, first), { ...io }, command),
    );
    return yield* statusOf(shell, child);
  };

function* runScriptText(shell: RunningShell, text: string, io: Io, isCommand = false): Coroutine<number> {
  const { dialect, positional } = shell.state;
  checkShellLevel(shell.state.level);
  try {
    return yield* shell.run(
      text,
      io,
      isCommand && dialect === "bash" ? `${positional[0]}: -c` : positional[0],
    );
  } catch (error) {
    if (!(error instanceof UsageError) || error instanceof LimitError) throw error;
    io.err.write(`${error.message}\n`);
    return error.status;
  }
}

function readScript(shell: RunningShell, name: string, file: string): string {
  const { dialect } = shell.state;
  try {
    return onBehalfOf(shell.texts, shell.state.position.command, () => shell.fileView.read(file));
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    if (dialect === "dash") throw new UsageError(`${name}: 0: cannot open ${file}: No such file`, 2);
    const why = strerror(error.code);
    if (error.code === "EISDIR") throw new UsageError(`${file}: ${file}: ${why}`, 126);
    throw dialect === "ash"
      ? new UsageError(`${name}: can't open '${file}': ${why}`, 2)
      : new UsageError(`bash: ${file}: ${why}`, 127);
  }
}

/** Returns the state of a new login shell. */
function loginState(shell: RunningShell, user: string): ShellState {
  const state = new ShellState([
    ["HOME", user === "root" ? "/root" : `/home/${user}`],
    ["USER", user],
    ["LOGNAME", user],
    ["HOSTNAME", hostnameOf(shell.context)],
    ["PATH", SEARCH_PATH],
  ]);
  state.lenient = shell.state.lenient;
  return state;
}

/** Returns the credentials of a user, creating the user on first use. */
function userOf({ context }: RunningShell, name: string): Credentials {
  const user = findOrCreateUser(context.files, name.replace(/^#/, ""));
  if (typeof user === "string") throw new UsageError(user, 1);
  return user;
}

/** Runs a user's login shell: `command`, or an interactive shell if it is null. */
export function* userShell(
  shell: RunningShell,
  login: string,
  command: string | null,
  io: Io,
): Coroutine<number> {
  const state = loginState(shell, login);
  const user = userOf(shell, login);
  const name = isBusybox(shell.context) ? "sh" : "bash";
  state.positional = [name];
  if (command === null) return yield* startReadingShell(shell, { name, state, io, user });
  const start = (inner: RunningShell): Coroutine<number> => runScriptText(inner, command, { ...io });
  return yield* statusOf(shell, shell.spawn(name, shell.context.ns, state, start, { user }));
}

/** `sudo COMMAND`; `-i` and `-s` start a shell. */
const sudo: Builtin = function* (shell, argv, io, run) {
  let user = "root";
  let starts = false;
  let from = 0;
  for (; argv[from]?.startsWith("-"); from++) {
    const option = argv[from];
    if (option === "--") {
      from++;
      break;
    }
    if (option === "-u" || option === "--user") user = argv[++from] ?? user;
    else if (option === "-g" || option === "-h" || option === "-p" || option === "-C") from++;
    else if (option === "--login" || option === "--shell" || /^-[a-zA-Z]*[is]/.test(option)) starts = true;
  }
  const words = argv.slice(from);
  if (starts) return yield* userShell(shell, user, words.length === 0 ? null : words.join(" "), io);
  if (words.length === 0) {
    io.err.write("usage: sudo [-u USER] [-i | -s] [COMMAND [ARG ...]]\n");
    return 1;
  }
  const credentials = userOf(shell, user);
  return yield* withVariables(shell, [["USER", user]], function* (inner) {
    if (credentials.uid === inner.process.user.uid) return yield* run(inner, words, io);
    const start = (one: RunningShell): Coroutine<number> => run(one, words, io);
    const child = inner.spawn("sudo", inner.context.ns, inner.state.fork(), start, { user: credentials });
    child.process.isSingleCommand = true;
    return yield* statusOf(inner, child);
  });
};

/** `su [-] [USER] [-c COMMAND]`. */
const su: Builtin = (shell, argv, io) => {
  const words = [...argv];
  let user = "root";
  let command: string | null = null;
  while (words.length > 0) {
    const word = words.shift()!;
    if (word === "-c" || word === "--command") command = words.shift() ?? "";
    else if (word.startsWith("--command=")) command = word.slice("--command=".length);
    else if (word === "-s" || word === "--shell") words.shift();
    else if (!/^(?:-|-l|-p|-m|--login|--preserve-environment|--shell=.*)$/.test(word)) {
      if (word.startsWith("-")) throw new NotModelledError(`su ${word}`);
      user = word;
    }
  }
  return userShell(shell, user, command, io);
};

/** Groups have no effect here, so `newgrp` only starts a new shell. */
const newgrp: Builtin = (shell, _argv, io, run) => run(shell, ["bash"], io);

export const SHELL_BUILTINS: readonly (readonly [string, Builtin])[] = [
  ["sh", sh("sh")],
  ["bash", sh("bash")],
  ["ash", sh("ash")],
  ["dash", sh("sh")],
  ["zsh", sh("zsh")],
  ["sudo", sudo],
  ["su", su],
  ["newgrp", newgrp],
];
