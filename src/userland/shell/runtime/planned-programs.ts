/** Reads from the syntax tree which programs a script names. It serves for commands that have not run. */

import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { unlessThrown } from "../../../util/unless-thrown.ts";
import type { Script, Word } from "../syntax/ast.ts";
import { commandWords } from "../syntax/command-words.ts";
import { parseShell } from "../syntax/parser.ts";
import { hasFlag, type Invocation, invocationOf } from "./program-roles.ts";
import type { ShellState } from "./state.ts";

/** Stands for the result of an expansion. */
export const UNKNOWN_TEXT = "$";

/** A program that runs the rest of its arguments as a command. */
interface Wrapper {
  /** Matches the options whose value is the next argument. */
  readonly valued?: RegExp;
  /** The number of operands before the command. */
  readonly operands?: number;
  /** It joins the command's words, and passes them to a shell. */
  readonly usesShell?: true;
}

const DOCKER_VALUED = /^(?!--(?:rm|init|privileged|interactive|tty|read-only|quiet)$|-[itTdq]+$)[^=]*$/;
const WRAPPERS: Readonly<Record<string, Wrapper>> = {
  busybox: {},
  exec: {},
  nohup: {},
  setsid: {},
  stdbuf: {},
  time: {},
  env: { valued: /^-u$/ },
  nice: { valued: /^-n$/ },
  sudo: { valued: /^-[ug]$/ },
  nsenter: { valued: /^(?:-t|--target)$/ },
  xargs: { valued: /^-[InPLd]$/ },
  timeout: { valued: /^-[sk]$/, operands: 1 },
  eval: { usesShell: true },
  watch: { valued: /^-n$/, usesShell: true },
  ssh: { valued: /^-[ilop]$/, operands: 1, usesShell: true },
  "docker-machine ssh": { operands: 1, usesShell: true },
  "ip netns exec": { operands: 1 },
  "docker exec": { valued: DOCKER_VALUED, operands: 1 },
  "docker run": { valued: DOCKER_VALUED, operands: 1 },
  "docker container exec": { valued: DOCKER_VALUED, operands: 1 },
  "docker container run": { valued: DOCKER_VALUED, operands: 1 },
  "docker compose exec": { valued: DOCKER_VALUED, operands: 1 },
};
const SHELLS: readonly string[] = ["sh", "bash", "ash", "dash"];
/** With these options, `docker run` sets up a container for later commands. */
const LASTING = /^(?:-[it]*[dpP]|--detach|--publish)/;

function commandAfter(args: readonly string[], { valued, operands = 0 }: Wrapper): readonly string[] {
  let at = 0;
  while (/^-|^\w+=/.test(args[at] ?? "")) at += valued?.test(args[at]) ? 2 : 1;
  return args.slice(at + operands);
}

/** Returns the programs that a wrapper such as `sudo`, `sh -c` or `docker exec` runs, or else the program itself. */
export function unwrapped(program: Invocation): Invocation[] {
  const inner = innerPrograms(program);
  return inner.length > 0 ? inner.map((one) => ({ ...one, isWrapped: true })) : [program];
}

const programsOfWords = (words: readonly string[]): Invocation[] =>
  words.length > 0 ? unwrapped(invocationOf(words)) : [];

function innerPrograms({ name, args }: Invocation): Invocation[] {
  if (SHELLS.includes(name))
    return hasFlag(args, "c") ? plannedInText(commandAfter(args, {})[0] ?? args.at(-1)) : [];
  if (name === "command") return args[0]?.startsWith("-") ? [] : programsOfWords(args);
  if (name === "kubectl") {
    const isBrief = args.includes("--") && (args.includes("exec") || args.includes("--rm"));
    return isBrief ? programsOfWords(args.slice(args.indexOf("--") + 1)) : [];
  }
  for (const verbs of [0, 1, 2]) {
    const key = [name, ...args.slice(0, verbs)].join(" ");
    if (!Object.hasOwn(WRAPPERS, key)) continue;
    const command = commandAfter(args.slice(verbs), WRAPPERS[key]);
    const options = args.slice(0, args.length - command.length);
    if (key.endsWith(" run") && options.some((option) => LASTING.test(option))) return [];
    return WRAPPERS[key].usesShell ? plannedInText(command.join(" ")) : programsOfWords(command);
  }
  return [];
}

const textOf = ({ parts }: Word): string =>
  parts.map((part) => (part.kind === "text" ? part.text : UNKNOWN_TEXT)).join("");

/** Returns the programs that a script names, including those in substitutions and behind wrappers. */
export function plannedIn(script: Script): Invocation[] {
  return commandWords(script).commands.flatMap((command) => {
    const words = command.words.map(({ word }) => word);
    const substituted = [...command.assignments.map(({ value }) => value), ...words]
      .flatMap(({ parts }) => parts)
      .flatMap((part) => ("script" in part ? plannedIn(part.script) : []));
    return [...substituted, ...programsOfWords(words.map(textOf))];
  });
}

/** Replaces the first call of each function with the programs in its body, and omits its later calls. */
export function withFunctionBodies(
  programs: readonly Invocation[],
  functions: ShellState["functions"],
  called = new Set<string>(),
): Invocation[] {
  return programs.flatMap((program) => {
    const body = functions.get(program.name)?.body;
    if (body?.kind !== "group" || program.isWrapped) return [program];
    if (called.has(program.name)) return [];
    return withFunctionBodies(plannedIn(body.body), functions, called.add(program.name));
  });
}

/** Like {@link plannedIn}. Text with a syntax error runs no program. */
export function plannedInText(text: string): Invocation[] {
  return unlessThrown([UsageError, NotModelledError], () => plannedIn(parseShell(text)), []);
}
