/** Special parameters and dynamic variables (POSIX XCU 2.5.2, bash's shell variables). */

import { SEC } from "../../../engine/sim/sim.ts";
import { unixSeconds } from "../../../engine/sim/wall-clock.ts";
import type { Process } from "../../../host/process.ts";
import { pidOf, type ShellContext } from "./context.ts";
import type { ShellState } from "./state.ts";

export interface ParameterContext {
  readonly state: ShellState;
  readonly process: Process;
  readonly context: ShellContext;
}

const ONLY_BASH: ReadonlySet<string> = new Set(
  "_ RANDOM SECONDS EPOCHSECONDS EPOCHREALTIME BASH_COMMAND BASHPID UID EUID BASH_VERSION BASH_SUBSHELL SHLVL OSTYPE HOSTTYPE MACHTYPE BASH".split(
    " ",
  ),
);

/** Returns `$-`: the options enabled by `set`, bash's defaults, and `i` and `s` in an interactive shell. */
function flagsOf({ options, dialect, isScript }: ShellState): string {
  const letters = new Set([...options].filter((option) => option.length === 1));
  for (const letter of dialect !== "bash" ? "" : isScript ? "hB" : "himBHs") letters.add(letter);
  return [...letters].sort((a, b) => ORDER.indexOf(a) - ORDER.indexOf(b)).join("");
}
const ORDER = "abefhikmnprtuvxBCEHPTs";

/** Returns a special parameter, or undefined if `name` is not one. */
export function computedParameter(
  name: string,
  { state, process, context }: ParameterContext,
): string | undefined {
  if (/^\d+$/.test(name)) return state.positional[Number(name)];
  if (state.dialect !== "bash" && ONLY_BASH.has(name) && !(state.dialect === "ash" && name === "RANDOM"))
    return undefined;
  const { sim } = process.machine.kernel;
  switch (name) {
    case "?":
      return String(state.status);
    case "!":
      return state.lastJob === 0 ? undefined : String(state.lastJob);
    case "$":
      return String(state.pid);
    case "#":
      return String(state.positional.length - 1);
    case "-":
      return flagsOf(state);
    case "RANDOM":
      return String(state.nextRandom());
    case "SECONDS":
      return String(Math.floor((sim.now - state.secondsFromNs) / SEC));
    case "EPOCHSECONDS":
      return String(unixSeconds(sim));
    case "EPOCHREALTIME":
      return `${unixSeconds(sim)}.${String(Math.floor((sim.now % SEC) / 1000)).padStart(6, "0")}`;
    case "BASH_COMMAND":
      return state.command;
    case "_":
      return state.lastWord;
    case "PWD":
      return state.cwd;
    case "LINENO":
      return String(state.line);
    case "BASHPID":
      return String(pidOf(context, process));
    case "PPID":
      return "1";
    case "UID":
    case "EUID":
      return "0";
    case "BASH_SUBSHELL":
      return String(state.subshells);
    case "SHLVL":
      return "1";
    case "OSTYPE":
      return "linux-gnu";
    case "HOSTTYPE":
      return "x86_64";
    case "MACHTYPE":
      return "x86_64-pc-linux-gnu";
    case "SHELL":
      // Bash sets it itself. Any other shell inherits it from a login, which a container lacks.
      return (
        state.get(name) ??
        (state.dialect === "bash" || context.userland === undefined ? "/bin/bash" : undefined)
      );
    case "BASH":
      return "/usr/bin/bash";
    case "BASH_VERSION":
      return "5.2.15(1)-release";
    default:
      return undefined;
  }
}
