/** Alias expansion (bash(1), ALIASES). Bash enables it in interactive shells but not in scripts. */
import type { Coroutine } from "../../../host/process.ts";
import { type Builtin, eachOperand, syncBuiltin } from "../runtime/builtin.ts";
import type { RunningShell } from "../runtime/context.ts";
import type { ShellState } from "../runtime/state.ts";
import type { Io } from "../runtime/streams.ts";
import type { Command, Script, SimpleCommand } from "../syntax/ast.ts";
import { parseShell } from "../syntax/parser.ts";

/** Returns the first word of a command, or null if it is quoted or needs expansion. */
function firstName({ words }: SimpleCommand): string | null {
  const [part, ...others] = words[0]?.word.parts ?? [];
  return others.length === 0 && part?.kind === "text" && !part.quoted ? part.text : null;
}

/** Appends the alias invocation's arguments to the expanded command. */
const withArguments = (command: Command, { words }: SimpleCommand): Command =>
  command.kind === "simple" ? { ...command, words: [...command.words, ...words.slice(1)] } : command;

/**
 * Reports whether aliases are expanded. Bash scripts need `shopt -s expand_aliases`; other shells always
 * expand them.
 */
export const expandsAliases = ({ dialect, isScript, shellOptions }: ShellState): boolean =>
  dialect !== "bash" || !isScript || shellOptions.has("expand_aliases");

/**
 * Runs the command's alias expansion, or returns null if no alias applies. An alias is not expanded
 * recursively.
 */
export function runAlias(shell: RunningShell, command: SimpleCommand, io: Io): Coroutine<number> | null {
  const { aliases, expandingAliases } = shell.state;
  if (!expandsAliases(shell.state)) return null;
  const name = aliases.size === 0 ? null : firstName(command);
  const text = name === null || expandingAliases.has(name) ? undefined : aliases.get(name);
  if (name === null || text === undefined) return null;
  const script = parseShell(text);
  const list = script.lists.at(-1);
  const item = list?.items.at(-1);
  if (list === undefined || item === undefined) return null;
  const commands = [...item.pipeline.commands];
  commands.push(withArguments(commands.pop()!, command));
  const last = { ...item, pipeline: { ...item.pipeline, commands } };
  const lists = [...script.lists.slice(0, -1), { ...list, items: [...list.items.slice(0, -1), last] }];
  return runExpansion(shell, name, { ...script, lists }, io);
}

function* runExpansion(shell: RunningShell, name: string, script: Script, io: Io): Coroutine<number> {
  const { expandingAliases } = shell.state;
  expandingAliases.add(name);
  try {
    return yield* shell.script(script, io);
  } finally {
    expandingAliases.delete(name);
  }
}

const alias = syncBuiltin((shell, argv, io) => {
  const { aliases } = shell.state;
  const print = (name: string): void =>
    io.out.write(
      `${shell.state.dialect === "bash" ? "alias " : ""}${name}='${aliases.get(name)!.replaceAll("'", "'\\''")}'\n`,
    );
  const words = argv.filter((word) => word !== "-p");
  if (words.length === 0) for (const name of [...aliases.keys()].sort()) print(name);
  return eachOperand(io, words, (word) => {
    const [, name, text] = /^([^=]+)=([\s\S]*)$/.exec(word) ?? [];
    if (name !== undefined) aliases.set(name, text);
    else if (aliases.has(word)) print(word);
    else return `${shell.prefix()}alias: ${word}: not found`;
    return null;
  });
});

const unalias = syncBuiltin((shell, argv, io) => {
  const { aliases } = shell.state;
  if (argv.includes("-a")) aliases.clear();
  const missing = argv.filter((name) => name !== "-a" && !aliases.delete(name));
  for (const name of missing) io.err.write(`${shell.prefix()}unalias: ${name}: not found\n`);
  return missing.length === 0 ? 0 : 1;
});

export const ALIAS_BUILTINS: readonly (readonly [string, Builtin])[] = [
  ["alias", alias],
  ["unalias", unalias],
];
