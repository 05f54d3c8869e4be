/**
 * Validates the commands of a lab file before any of them runs: shell syntax, command names and console
 * commands.
 */

import { TOOLS } from "../../userland/registry.ts";
import { BUILTINS } from "../../userland/shell/builtins/index.ts";
import { substituteFor, UNMODELLED } from "../../userland/shell/runtime/command-names.ts";
import { plannedInText } from "../../userland/shell/runtime/planned-programs.ts";
import type { Script, Word } from "../../userland/shell/syntax/ast.ts";
import { commandWords } from "../../userland/shell/syntax/command-words.ts";
import { parseShell } from "../../userland/shell/syntax/parser.ts";
import { ShellSyntaxError } from "../../userland/shell/syntax/syntax-error.ts";
import { UTILITIES } from "../../userland/text/table.ts";
import { ScenarioError } from "../../util/errors.ts";
import { nearest } from "../../util/suggestion.ts";
import type { LabSpec } from "../lab.ts";
import { LabCommandError, parseLabCommand } from "../live/lab-command.ts";
import { fillWildcards, wildcardNames } from "./expectation.ts";
import type { LabFile, LabFileCommand } from "./parse.ts";
import { describeTypography } from "./typography.ts";

/**
 * Throws ScenarioError for the first invalid command with a `MACHINE$` prompt. Errors in pasted commands are
 * returned instead, because pasted notes often contain placeholders.
 */
export function checkCommands(labFile: LabFile, spec: LabSpec): Map<LabFileCommand, ScenarioError> {
  const errors = new Map<LabFileCommand, ScenarioError>();
  const wildcards = new Set<string>();
  const known = new Set<string>();
  for (const command of labFile.commands) {
    const text = fillWildcards(command.text, (name) =>
      wildcards.has(name) ? "x".repeat(name.length + 2) : undefined,
    );
    try {
      if (command.machine === "lab") checkConsoleCommand(labFile, command, text, spec);
      else checkShellCommand(labFile, command, text, known);
    } catch (error) {
      if (!(error instanceof ScenarioError) || !isPasted(command)) throw error;
      errors.set(command, error);
    }
    for (const line of command.expected) for (const name of wildcardNames(line)) wildcards.add(name);
  }
  return errors;
}

/**
 * Reports whether the command was pasted from a terminal, judging by its prompt. An error in a pasted command
 * does not stop the run.
 */
export const isPasted = ({ prompt }: LabFileCommand): boolean => prompt.kind !== "machine";

function checkConsoleCommand(labFile: LabFile, command: LabFileCommand, text: string, spec: LabSpec): void {
  try {
    parseLabCommand(text, spec);
  } catch (error) {
    if (!(error instanceof LabCommandError)) throw error;
    // The value of a wildcard is known only when the command runs, so checking stops at its argument.
    const wildcardAt = text.split("").findIndex((character, i) => character !== command.text[i]);
    if (wildcardAt >= 0 && error.offset > text.lastIndexOf(" ", wildcardAt)) return;
    throw commandError(labFile, command, error.offset, error.message);
  }
}

const PLACEHOLDER = /<[A-Za-z][\w -]*>/;

/**
 * Validates a shell command. `known` holds the functions defined so far, or `*` after a command that can
 * define any.
 */
function checkShellCommand(
  labFile: LabFile,
  command: LabFileCommand,
  text: string,
  known: Set<string>,
): void {
  let script: Script;
  try {
    script = parseShell(text);
  } catch (error) {
    if (!(error instanceof ShellSyntaxError)) throw error;
    const placeholder = PLACEHOLDER.exec(text);
    if (placeholder === null || !isPasted(command))
      throw commandError(labFile, command, error.offset, error.message);
    throw commandError(
      labFile,
      command,
      placeholder.index,
      `\`${placeholder[0]}\` is a placeholder: replace it with a value`,
    );
  }
  if (
    command.status === 127 ||
    command.keepsRunning ||
    command.expected.some((line) => line.includes("not found"))
  )
    return;
  const { words, functions } = commandWords(script);
  for (const name of functions) known.add(name);
  for (const word of words) {
    const name = literal(word);
    if (name === "." || name === "source" || name === "eval") known.add("*");
    // Only the shell knows whether a path exists by then.
    if (name === null || name.includes("/") || labFile.files.has(name)) continue;
    if (isKnownCommand(name) || known.has(name) || known.has("*")) continue;
    const typographic = describeTypography(name);
    const near = nearest(name, [...TOOLS.keys(), ...UTILITIES.keys(), ...BUILTINS.keys()]);
    const advice = substituteFor(name) ?? (near === null ? "" : `did you mean \`${near}\`?`);
    const hint = typographic === null ? advice && `; ${advice}` : `: it contains ${typographic}`;
    throw commandError(labFile, command, word.offset, `unknown command \`${name}\`${hint}`);
  }
}

export function isKnownCommand(name: string): boolean {
  const base = name.replace(/^.*\/(?=[^/]+$)/, "");
  return TOOLS.has(base) || UTILITIES.has(base) || BUILTINS.has(base) || UNMODELLED.has(base);
}

/** Reports whether a command line calls a script, whose commands the lab file cannot prefix with `timeout`. */
export const runsScript = (text: string): boolean =>
  plannedInText(text).some(
    ({ name }) => !isKnownCommand(name) || ["sh", "bash", "source", "."].includes(name),
  );

function literal(word: Word): string | null {
  const texts = word.parts.map((part) => (part.kind === "text" ? part.text : null));
  return texts.includes(null) ? null : texts.join("");
}

/** Returns an error located at an offset in the text of a command, which may span several lines. */
export function commandError(
  labFile: LabFile,
  command: LabFileCommand,
  offset: number,
  message: string,
): ScenarioError {
  const before = command.text.slice(0, offset).split("\n");
  const line = command.line + before.length - 1;
  const col = before.length === 1 ? command.col + offset : before.at(-1)!.length + 1;
  return labFile.source.error(line, col, message);
}
