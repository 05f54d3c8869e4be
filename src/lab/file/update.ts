/** Implements `--update`, which replaces mismatched expected output with the actual output. */

import { ScenarioError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { updatedLines } from "./alignment.ts";
import type { CommandResult } from "./command-result.ts";
import { ANY_LINES } from "./expectation.ts";
import { type LabFileCommand, parseLabFile } from "./parse.ts";
import { SourceText } from "./source-text.ts";

/** The new expected output of a command. */
interface Update {
  readonly command: LabFileCommand;
  readonly lines: readonly string[];
  /** The exit status to write, or null for none. */
  readonly status: number | null;
}

/**
 * Returns the updated text of a lab file. Commands are kept, as are wildcards and `...` that still match.
 * Output that would be read as something else, such as a prompt or a fence, is covered with `...`, and
 * `onCovered` is called with its command.
 */
export function withActualOutput(
  source: SourceText,
  results: readonly CommandResult[],
  onCovered: (command: LabFileCommand) => void = () => {},
): string {
  const exact = results.filter(({ ok, problem }) => ok === false && problem === null).map(updateOf);
  const original = parseLabFile(source).commands;
  const isValid = (updates: readonly Update[]) =>
    updates.every(hasPlainLines) && readsBack(source, original, updates);
  if (isValid(exact)) return updatedText(source, exact);
  const safe = exact.map((update) => {
    if (isValid([update])) return update;
    onCovered(update.command);
    return { ...update, lines: covered(update.lines, (lines) => isValid([{ ...update, lines }])) };
  });
  return updatedText(source, safe);
}

function updateOf({ command, lines: actual, result, bindings }: CommandResult): Update {
  const lines = command.expected.length === 0 ? [] : updatedLines(command.expected, actual, bindings);
  // An explicit `[0]` keeps a last line such as `[1]` from being read as the exit status.
  const needsStatus = result.status !== 0 || /^\[\d+\]$/.test(lines.at(-1) ?? "");
  return { command, lines, status: needsStatus ? result.status : null };
}

/** Returns the text with the updates, which must be in the order of their commands. */
function updatedText(source: SourceText, updates: readonly Update[]): string {
  const changes = updates.map(({ command: { outputFrom: from, outputTo, indent }, lines, status }) => {
    const last = source.lines.slice(from, outputTo).findLastIndex((line) => line.trim() !== indent.trim());
    const output = status === null ? lines : [...lines, `[${status}]`];
    return {
      from,
      to: last < 0 ? outputTo : from + last + 1,
      lines: output.map((line) => (line === "" ? indent.trimEnd() : indent + line)),
    };
  });
  return source.withLines(changes.reverse());
}

/** Matches the stand-in for a byte that is not UTF-8, which a text file cannot hold. */
const LONE_SURROGATE = /\p{Surrogate}/u;
const isInterrupt = (line: string) => line.startsWith("^C");

/** Reports whether the lines are valid text, and add no Ctrl-C to a command that had none. */
const hasPlainLines = ({ command, lines }: Update): boolean =>
  !lines.some((line) => LONE_SURROGATE.test(line)) &&
  (command.expected.some(isInterrupt) || !lines.some(isInterrupt));

/** Reports whether the updated text parses as the original commands with exactly the new output. */
function readsBack(
  source: SourceText,
  original: readonly LabFileCommand[],
  updates: readonly Update[],
): boolean {
  const parse = () => parseLabFile(new SourceText(source.file, updatedText(source, updates)));
  const commands = unlessThrown(ScenarioError, parse)?.commands;
  const byLine = new Map(updates.map((update) => [update.command.line, update]));
  return (
    commands?.length === original.length &&
    original.every(({ line, text, expected }, i) => {
      const lines = byLine.get(line)?.lines ?? expected;
      return (
        commands[i].text === text && commands[i].expected.join("\n").trimEnd() === lines.join("\n").trimEnd()
      );
    })
  );
}

/** Returns output that `isValid` accepts, with `...` in place of the lines that prevent it. */
function covered(
  output: readonly string[],
  isValid: (lines: readonly string[]) => boolean,
): readonly string[] {
  const bisect = (lines: readonly string[]): readonly string[] => {
    if (isValid([ANY_LINES, ...lines, ANY_LINES])) return lines;
    if (lines.length <= 1) return [ANY_LINES];
    const half = lines.length >> 1;
    return [...bisect(lines.slice(0, half)), ...bisect(lines.slice(half))];
  };
  const lines = bisect(output).filter((line, i, all) => line !== ANY_LINES || all[i - 1] !== ANY_LINES);
  // A last line can be read as a comment on the next command.
  return [lines, [...lines, ANY_LINES]].find(isValid) ?? [ANY_LINES];
}
