/**
 * Programs that start another program: env, nohup, nice, stdbuf (coreutils 9.1), setsid, taskset and ionice
 * (util-linux 2.38). They cannot run shell functions or shell-only builtins.
 */

import type { Coroutine } from "../../../host/process.ts";
import { keyValue } from "../../command/key-value.ts";
import { helpError, readOptions, type Syntax, tryHelp } from "../../command/options.ts";
import { withVariables } from "../runtime/assignments.ts";
import type { Builtin } from "../runtime/builtin.ts";
import type { RunningShell } from "../runtime/context.ts";
import type { Io } from "../runtime/streams.ts";
import { timeText } from "../runtime/time-text.ts";

/** Each wrapper's message for a program that is not found. */
const FAILURES: Readonly<Record<string, (word: string) => string>> = {
  env: (word) => `‘${word}’`,
  flock: (word) => `failed to execute ${word}`,
  ionice: (word) => `failed to execute ${word}`,
  nice: (word) => `‘${word}’`,
  nohup: (word) => `failed to run command '${word}'`,
  setsid: (word) => `failed to execute ${word}`,
  stdbuf: (word) => `failed to run command ‘${word}’`,
  time: (word) => `can't execute '${word}'`,
  taskset: (word) => `failed to execute ${word}`,
  timeout: (word) => `failed to run command ‘${word}’`,
  xargs: (word) => word,
};

/** Runs `words` as a program on behalf of the wrapper `name` (execvp). */
export function* execProgram(
  shell: RunningShell,
  name: string,
  words: readonly string[],
  io: Io,
): Coroutine<number> {
  if (shell.isProgram(words[0])) return yield* shell.program(words, io);
  io.err.write(`${name}: ${FAILURES[name](words[0])}: No such file or directory\n`);
  return 127;
}

const ENV: Syntax = {
  letters: "+i0u:C:S:",
  longs: { "ignore-environment": "i", null: "0", unset: "u", chdir: "C", "split-string": "S" },
  status: 125,
  usage: tryHelp("env"),
  expand: ({ option, value }) => (option === "S" ? (value.match(/\S+/g) ?? []) : []),
};

const env: Builtin = function* (shell, argv, io) {
  const { options, operands: command } = readOptions("env", argv, ENV);
  const valuesOf = (letter: string): string[] =>
    options.flatMap(({ option, value }) => (option === letter ? value : []));
  const isEmpty = (command[0] === "-" && command.shift() === "-") || valuesOf("i").length > 0;
  const set: (readonly [string, string])[] = [];
  while (command[0]?.includes("=")) set.push(keyValue(command.shift()!) as [string, string]);
  const end = valuesOf("0").length > 0 ? "\0" : "\n";
  const dir = valuesOf("C").at(-1);
  const { state } = shell;
  const before = [...state.exported];
  const { cwd: here } = state;
  for (const name of isEmpty ? before : valuesOf("u")) state.exported.delete(name);
  if (dir !== undefined) state.cwd = shell.fileView.resolve(dir);
  try {
    return yield* withVariables(shell, set, function* (inner) {
      if (command.length > 0) return yield* execProgram(inner, "env", command, io);
      for (const [name, value] of inner.state.environment()) io.out.write(`${name}=${value}${end}`);
      return 0;
    });
  } finally {
    for (const name of before) state.exported.add(name);
    state.cwd = here;
  }
};

/** Reads the options of a wrapper, which end at the first operand. `status` is that of a usage error. */
function wrapperLine(
  name: string,
  argv: readonly string[],
  letters: string,
  longs: Record<string, string>,
  status = 1,
) {
  const { options, operands } = readOptions(name, argv, {
    letters: `+${letters}`,
    longs,
    status,
    usage: tryHelp(name),
  });
  const fail = (message: string): never => {
    throw helpError(name, message, status);
  };
  return { options, operands, fail };
}

/** nohup and setsid have no effect, because terminals never hang up here. */
const nohup: Builtin = (shell, argv, io) => {
  const { operands, fail } = wrapperLine("nohup", argv, "", {}, 125);
  return execProgram(shell, "nohup", operands.length > 0 ? operands : fail("missing operand"), io);
};

const setsid: Builtin = (shell, argv, io) => {
  const { operands, fail } = wrapperLine("setsid", argv, "cfw", { ctty: "c", fork: "f", wait: "w" });
  return execProgram(shell, "setsid", operands.length > 0 ? operands : fail("no command specified"), io);
};

/** Passes the standard output buffering mode in the environment, as the real stdbuf does for libstdbuf. */
const stdbuf: Builtin = (shell, argv, io) => {
  const longs = { input: "i", output: "o", error: "e" };
  const { options, operands, fail } = wrapperLine("stdbuf", argv, "i:o:e:", longs, 125);
  if (operands.length === 0) fail("missing operand");
  const mode = options.findLast(({ option }) => option === "o")?.value ?? "";
  return withVariables(shell, [["_STDBUF_O", mode]], () => execProgram(shell, "stdbuf", operands, io));
};

/** Priorities and CPUs are not modelled, so nice, ionice and taskset only start the program. */
const nice: Builtin = function* (shell, argv, io) {
  // The old form `-5` means `-n 5`.
  const words = argv.map((word, i) => (i === 0 ? word.replace(/^-(?=[-+]?\d)/, "-n") : word));
  const { options, operands, fail } = wrapperLine("nice", words, "n:", { adjustment: "n" }, 125);
  if (operands.length > 0) return yield* execProgram(shell, "nice", operands, io);
  if (options.length > 0) fail("a command must be given with an adjustment");
  io.out.write("0\n");
  return 0;
};

const ionice: Builtin = function* (shell, argv, io) {
  const longs = { class: "c", classdata: "n", ignore: "t" };
  const { options, operands, fail } = wrapperLine("ionice", argv, "c:n:t", longs);
  if (operands.length > 0) return yield* execProgram(shell, "ionice", operands, io);
  if (options.some(({ option }) => option !== "t")) fail("bad usage");
  io.out.write("none: prio 0\n");
  return 0;
};

const taskset: Builtin = (shell, argv, io) => {
  const { operands, fail } = wrapperLine("taskset", argv, "ac", { "all-tasks": "a", "cpu-list": "c" });
  return execProgram(shell, "taskset", operands.length > 1 ? operands.slice(1) : fail("bad usage"), io);
};

/** The time program, for shells without the keyword (busybox 1.35, coreutils/time.c). */
const time: Builtin = function* (shell, argv, io) {
  const { sim } = shell.context.machine.kernel;
  const isPosix = argv[0] === "-p";
  const startNs = sim.now;
  const status = yield* execProgram(shell, "time", argv.slice(isPosix ? 1 : 0), io);
  io.err.write(timeText(isPosix ? "posix" : "busybox", sim.now - startNs));
  return status;
};

export const WRAPPER_BUILTINS: readonly (readonly [string, Builtin])[] = [
  ["env", env],
  ["nohup", nohup],
  ["nice", nice],
  ["ionice", ionice],
  ["setsid", setsid],
  ["stdbuf", stdbuf],
  ["taskset", taskset],
  ["time", time],
];
