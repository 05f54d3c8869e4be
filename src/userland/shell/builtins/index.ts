/**
 * The table of shell builtins. It includes the programs that need access to the shell: those that start other
 * programs and those that manage files.
 */

import { NotModelledError } from "../../../util/errors.ts";
import { getopt } from "../../text/utility.ts";
import { chmod } from "../programs/chmod.ts";
import { FILE_BUILTINS } from "../programs/files.ts";
import { flock } from "../programs/flock.ts";
import { USER_BUILTINS } from "../programs/id.ts";
import { LINK_BUILTINS } from "../programs/links.ts";
import { MACHINE_BUILTINS } from "../programs/machine.ts";
import { modprobe } from "../programs/modprobe.ts";
import { watch } from "../programs/watch.ts";
import { WRAPPER_BUILTINS } from "../programs/wrappers.ts";
import { xargs } from "../programs/xargs.ts";
import { type Builtin, builtinOptions, exitWith, syncBuiltin } from "../runtime/builtin.ts";
import { ShellFlow } from "../runtime/context.ts";
import { ulimit } from "../runtime/ulimit.ts";
import { ALIAS_BUILTINS } from "./aliases.ts";
import { DIRECTORY_BUILTINS } from "./cd.ts";
import { JOB_BUILTINS } from "./jobs.ts";
import { LOOKUP_BUILTINS } from "./lookup.ts";
import { INPUT_BUILTINS } from "./read.ts";
import { SHELL_BUILTINS } from "./shells.ts";
import { shopt } from "./shopt.ts";
import { SSH_BUILTINS } from "./ssh.ts";
import { umask } from "./umask.ts";
import { VARIABLE_BUILTINS } from "./variables.ts";

/** With arguments, `exec` replaces the shell with that program. */
const exec: Builtin = function* (shell, argv, io) {
  const { operands, values } = builtinOptions("exec", argv, "cl", "a");
  if (values.has("a")) throw new NotModelledError("exec -a");
  const [name] = operands;
  if (name === undefined) return 0;
  if (shell.isProgram(name)) throw new ShellFlow("exit", yield* shell.program(operands, io));
  io.err.write(`${shell.prefix()}exec: ${name}: not found\n`);
  throw new ShellFlow("exit", 127);
};

const forward: Builtin = (shell, argv, io, run) => (argv.length === 0 ? exitWith(0) : run(shell, argv, io));

const ignored: Builtin = () => exitWith(0);

const sync = syncBuiltin((_shell, argv) => {
  getopt("sync", argv, "df", "", { "--data": "d", "--file-system": "f" });
  return 0;
});

/** Clears the screen. Does nothing in a lab file or a pipe. */
const clear = syncBuiltin((_shell, _argv, io) => {
  if (io.out.columns !== undefined) io.out.write("\x1b[H\x1b[2J\x1b[3J");
  return 0;
});

export const BUILTINS: ReadonlyMap<string, Builtin> = new Map<string, Builtin>([
  ...VARIABLE_BUILTINS,
  ...INPUT_BUILTINS,
  ...ALIAS_BUILTINS,
  ...JOB_BUILTINS,
  ...FILE_BUILTINS,
  ...USER_BUILTINS,
  ...DIRECTORY_BUILTINS,
  ...LINK_BUILTINS,
  ...MACHINE_BUILTINS,
  ...SHELL_BUILTINS,
  ...SSH_BUILTINS,
  ...LOOKUP_BUILTINS,
  ...WRAPPER_BUILTINS,
  [":", ignored],
  ["true", ignored],
  ["clear", clear],
  ["sync", sync],
  ["disown", ignored],
  ["modprobe", modprobe],
  ["shopt", shopt],
  ["ulimit", ulimit],
  ["umask", umask],
  ["chmod", chmod],
  ["false", syncBuiltin(() => 1)],
  ["xargs", xargs],
  ["flock", flock],
  ["builtin", forward],
  ["exec", exec],
  ["watch", watch],
]);

/** Builtins that do not also exist as programs. */
export const ONLY_BUILTIN: ReadonlySet<string> = new Set(
  VARIABLE_BUILTINS.map(([name]) => name)
    .filter((name) => name !== "printf")
    .concat([
      "exec",
      "type",
      "command",
      "wait",
      "jobs",
      "cd",
      ":",
      "hash",
      "builtin",
      "shopt",
      "ulimit",
      "umask",
      "disown",
    ]),
);
