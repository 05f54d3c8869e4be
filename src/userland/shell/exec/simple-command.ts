/** Runs simple commands (POSIX XCU 2.9.1): expands the words, then assigns variables or runs the command. */
import type { Coroutine } from "../../../host/process.ts";
import { UsageError } from "../../../util/errors.ts";
import { LimitError } from "../../command/limits.ts";
import { runAlias } from "../builtins/aliases.ts";
import { assign, assignmentWord, withVariables } from "../runtime/assignments.ts";
import { ExpansionError } from "../runtime/expand.ts";
import type { Io } from "../runtime/streams.ts";
import { quotedWord } from "../runtime/tracing.ts";
import type { SimpleCommand } from "../syntax/ast.ts";
import { runWords } from "./run-command.ts";
import type { Shell } from "./shell.ts";

export function* runSimple(shell: Shell, command: SimpleCommand, io: Io): Coroutine<number> {
  const { state, expander } = shell;
  const alias = runAlias(shell, command, io);
  if (alias !== null) return yield* alias;
  const words: string[] = [];
  let substituted = false;
  for (const { word, assignment } of command.words) {
    if (assignment === null) for (const field of yield* expander.words([word])) words.push(field);
    else words.push(yield* assignmentWord(assignment, words, shell));
    substituted ||= word.parts.some((part) => part.kind === "command");
  }
  state.lastWord = words.at(-1) ?? "";
  if (words.length === 0) return yield* assignments(shell, command, substituted);
  const values: [string, string][] = [];
  for (const { name, value, append } of command.assignments)
    values.push([name, (append ? (state.get(name) ?? "") : "") + (yield* expander.text(value))]);
  for (const [name, value] of values) shell.trace(`${name}=${quotedWord(value)}`);
  shell.trace(words.map(quotedWord).join(" "));
  if (values.length === 0) return yield* runWords(shell, words, io);
  return yield* withVariables(shell, values, () => runWords(shell, words, io));
}

/** Runs a command that has only assignments. Its status is that of the last command substitution. */
function* assignments(shell: Shell, command: SimpleCommand, substituted: boolean): Coroutine<number> {
  const hasSubstitution =
    substituted ||
    command.assignments.some(({ value }) => value.parts.some(({ kind }) => kind === "command"));
  try {
    for (const assignment of command.assignments) yield* assign(assignment, shell);
  } catch (error) {
    // For example, an assignment to a read-only variable.
    if (!(error instanceof UsageError) || error instanceof LimitError || error instanceof ExpansionError)
      throw error;
    throw new ExpansionError(error.message, false);
  }
  return hasSubstitution ? shell.state.status : 0;
}
