/** The commands of a keepalived.conf. keepalived splits them into words itself, and runs them without a shell. */

import type { Meetings } from "../../../engine/core/notes.ts";
import { ownerOf } from "../../../host/fs/file-owners.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { unixWord } from "../../../util/user-shell.ts";
import { isInstalledAt } from "../../command/program-paths.ts";
import type { ToolContext } from "../../command/tool.ts";
import { complain, type Statement } from "./blocks.ts";
import { findAll, firstOfEach, globalsOf } from "./values.ts";

export interface Script {
  readonly argv: readonly string[];
  /** The words as a line for a shell. */
  readonly command: string;
  /** Null if the script needs the account `keepalived_script`, which only the real machine can show. */
  readonly user: string | null;
  /** `enable_script_security` is set. */
  readonly isSecured: boolean;
}

/** The statuses of the shell for a command that it cannot run. */
const NOT_EXECUTABLE = 126;
const NOT_FOUND = 127;
/** A signal adds its number to this. */
const KILLED = 128;
/** The messages of dash and bash for a program that does not exist. */
const MISSING_PROGRAM = /([^\s:]+): (?:command )?not found$|line \d+: (\S*bin\/\S+): No such file/m;
const SHELL_OPERATOR = /^(?:\d?[<>]|[|&;])|;$/;
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };

/** Splits at blanks. Both kinds of quote group words, and a backslash works inside both. */
const wordsOf = (text: string): string[] =>
  (text.match(/(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\\.|[^\s"'\\])+/g) ?? []).map((word) =>
    word.replace(/"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|\\./g, (whole, double, single) =>
      (double ?? single ?? whole).replace(/\\(.)/g, (_: string, letter: string) => ESCAPES[letter] ?? letter),
    ),
  );

/** `script_user` and `enable_script_security` apply only to the scripts after them. */
function defaultUser({ file, order }: Statement): string | null {
  const earlier = (keyword: string): Statement | undefined =>
    globalsOf(file, keyword).findLast((one) => one.order < order);
  return earlier("script_user")?.args[0] ?? (earlier("enable_script_security") ? null : "root");
}

/** Parses `KEYWORD COMMAND [USER]`. A `vrrp_script` has its user in another line, and ignores further words. */
export function scriptOf(statement: Statement, ownUser?: string): Script | undefined {
  const [, text = "", next] = wordsOf(statement.text);
  const argv = wordsOf(text);
  const isTracked = statement.keyword === "script";
  if (argv.length === 0) complain(statement, `${statement.keyword} has no command - ignoring`);
  else if (isTracked && next !== undefined)
    complain(statement, "a script without quotes loses its arguments");
  const user = (isTracked ? ownUser : next) ?? defaultUser(statement);
  const isSecured = globalsOf(statement.file, "enable_script_security").length > 0;
  return argv.length === 0 ? undefined : { argv, command: argv.map(unixWord).join(" "), user, isSecured };
}

/** Returns the part of a path that a user other than root can change. */
function unsafePart(files: Files, path: string): string | undefined {
  const parts = path.split("/").map((_, i, all) => all.slice(0, i + 1).join("/"));
  return parts.find((part) => {
    const { uid, gid, mode } = ownerOf(files, part);
    return uid !== "0" || (mode & (gid === "0" ? 0o002 : 0o022)) !== 0;
  });
}

/** Returns the script of a keyword such as `notify_master` in a block. */
export function notifyScript(owner: Statement, keyword: string): Script | undefined {
  const [first] = firstOfEach(findAll(owner, keyword), () => keyword);
  return first && scriptOf(first);
}

const shellHint = (argv: readonly string[]): string =>
  argv.some((word) => SHELL_OPERATOR.test(word))
    ? "; keepalived uses no shell, so redirections and pipes are plain arguments"
    : "";

/** Reports where the script's user or permissions would make the real keepalived act otherwise. */
function doubtRights(
  files: Files,
  { argv, user, isSecured }: Script,
  name: string,
  doubt: (what: string, instead: string, remedy: string) => void,
): void {
  if (user !== null && user !== "root" && user !== "0")
    doubt(
      `the user \`${user}\` of the ${name}`,
      "it runs as root",
      "run the script as that user on the real host",
    );
  const unsafe = isSecured ? unsafePart(files, argv[0]) : undefined;
  if (unsafe !== undefined)
    doubt(
      `the unsafe permissions of the ${name}`,
      "it runs, but enable_script_security disables it",
      `let only root own and write ${unsafe}`,
    );
}

/**
 * Runs a script as root, and returns its exit status. Notes a failure unless it `mayFail`. `meet` selects the traffic for
 * which a difference from the real machine counts.
 */
export function* runScript(
  { exec, files, ns }: ToolContext,
  script: Script,
  meet: (meetings: Meetings) => void,
  moreArgs: readonly string[] = [],
  mayFail = false,
): Coroutine<number> {
  const { kernel } = ns;
  const { argv, command } = script;
  // Messages omit the arguments, which may have a password.
  const name = `keepalived script \`${argv[0]}\``;
  const doubt = (what: string, instead: string, remedy?: string): void =>
    meet(kernel.noteIfMet(what, instead, "any", remedy));
  doubtRights(files, script, name, doubt);
  if (argv[0].includes("/") && files.get(argv[0])?.startsWith("#!") === false) {
    kernel.notes.add(
      `the ${name} on ${kernel.name} has no #! line, so Debian's keepalived cannot run it, and counts that as success`,
    );
    return 0;
  }
  if (/(?:^|\/)pidof$/.test(argv[0]))
    meet(
      kernel.noteIfMet(
        `Debian 12's failure of the ${name}`,
        "it works in the lab, but always fails with keepalived 2.2.7 there, because pidof is a link",
        "filters",
        "use `killall -0 NAME` in its place",
      ),
    );
  let missing: string | undefined;
  const onOutput = (stream: string, text: string): boolean => {
    if (stream === "stderr") missing ??= MISSING_PROGRAM.exec(text)?.slice(1).join("");
    return false;
  };
  const onProgramPath = (path: string): void => {
    if (!isInstalledAt(path))
      doubt(
        `the path ${path} in the ${name}`,
        "the lab runs that program, but Debian 12 has no such file",
        "check that the real host has that file",
      );
  };
  try {
    const { status } = yield* exec([...argv, ...moreArgs], ns, undefined, {
      noStdin: true,
      onOutput,
      onProgramPath,
    });
    if (missing !== undefined && missing !== argv[0])
      doubt(`the missing program \`${missing}\` of the ${name}`, "that command fails", "add it to the lab");
    else if (status === NOT_FOUND) doubt(`the missing ${name}`, "it counts as failed", "add it to the lab");
    else if (status === NOT_EXECUTABLE)
      doubt(
        `the ${name} without permission to execute`,
        "it counts as failed, but keepalived disables it",
        "run `chmod +x` on it",
      );
    else if (status !== 0 && status < KILLED) {
      const hint = shellHint(argv);
      if (!mayFail || hint !== "")
        kernel.notes.add(`the ${name} on ${kernel.name} has failed with status ${status}${hint}`);
    }
    return status;
  } catch (error) {
    if (!(error instanceof NotModelledError)) throw error;
    doubt(`the keepalived script \`${command}\``, "it counts as failed");
    return 1;
  }
}
