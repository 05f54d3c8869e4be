/** Splits a fenced code block into commands and their expected output. */

import { needsContinuation } from "../../userland/shell/syntax/parser.ts";
import type { LabFileCommand } from "./parse.ts";
import {
  barePrompt,
  type CommandLine,
  historyLine,
  namedPrompt,
  opensShell,
  quotedPrompt,
  startsCommand,
} from "./prompt.ts";

/** The prompt style of a block, which separates its commands from their output. */
type Style = "named" | "$" | "#" | ">" | "script" | "plain" | "history" | "none";

const STATUS = /^\[(\d{1,3})\]$/;
const COMMENT = /^\s*(?:#|\/\/)/;
/** A trailing `//` comment, common in pasted notes. The shell recognizes only `#` comments. */
const TRAILING_COMMENT = /\s{2,}\/\/.*$/;

/**
 * The maximum length of a multi-line command. The text is parsed again for each added line, and output can be
 * long.
 */
export const MAX_COMMAND_LINES = 500;

/** The lines of a code block, without the indentation of its fence. */
export interface Block {
  readonly lines: readonly string[];
  /** The index of the first line in the lab file. */
  readonly from: number;
  readonly indent: string;
}

/** Returns the commands of a block, or an empty list if no line looks like a command. `functions` are those of the lab file. */
export function blockCommands(
  { lines, from, indent }: Block,
  functions: ReadonlySet<string>,
): LabFileCommand[] {
  const isCommand = (line: string): boolean =>
    startsCommand(line) || functions.has(line.trim().split(/\s/)[0]);
  const style = styleOf(lines, isCommand);
  const commands: LabFileCommand[] = [];
  if (style === "none") return commands;
  let opened = false;
  const commandAt = (i: number): CommandLine | null => parseCommandLine(lines[i], style, opened, isCommand);
  let i = 0;
  while (i < lines.length && commandAt(i) === null) i++;
  while (i < lines.length) {
    const line = i;
    const { prompt, at, text: firstLine } = commandAt(i)!;
    const typed = prompt.kind === "machine" ? firstLine : firstLine.replace(TRAILING_COMMENT, "");
    const isPlain = style === "plain" || style === "script" || style === "history";
    const first = withContinuations(lines, i, typed, isPlain);
    const { text, next } = isPlain ? first : withClosingLines(lines, first, (at) => commandAt(at) !== null);
    opened = opensShell(text);
    i = next;
    while (i < lines.length && commandAt(i) === null) i++;
    // Skip empty prompts and lines cancelled with Ctrl-C.
    if (prompt.kind !== "machine" && /^(?:\^C)?$/.test(text.trim())) continue;
    const commentLines = prompt.kind === "machine" ? 0 : countTrailingComments(lines.slice(next, i));
    const hasOwnTerminal = lines[next]?.trimEnd() === "[new terminal]";
    const output = hasOwnTerminal ? next + 1 : next;
    commands.push({
      prompt,
      machine: prompt.kind === "machine" ? prompt.name : "",
      text,
      block: from,
      indent,
      line: from + line + 1,
      col: indent.length + at + 1,
      ...(hasOwnTerminal && { hasOwnTerminal }),
      ...expectationOf(lines.slice(output, i - commentLines)),
      outputFrom: from + output,
      outputTo: from + i - commentLines,
    });
  }
  return commands;
}

function styleOf(lines: readonly string[], isCommand: (line: string) => boolean): Style {
  if (lines.some((line) => namedPrompt(line) !== null)) return "named";
  if (/^#!.*\b(?:ba|da|z)?sh\b/.test(lines[0] ?? "")) return "script";
  if (lines.some((line) => barePrompt(line, "$") !== null)) return "$";
  const plain = lines.find((line) => line.trim() !== "" && !COMMENT.test(line));
  if (startsCommand(historyLine(plain ?? "")?.text ?? "")) return "history";
  if (plain !== undefined && isCommand(plain)) return "plain";
  if (quotedPrompt(plain ?? "") !== null) return ">";
  return lines.some((line) => barePrompt(line, "#") !== null) ? "#" : "none";
}

/**
 * Parses a command line, or returns null for output. `opened` means that the previous command started a
 * shell, whose prompt may be `# `.
 */
function parseCommandLine(
  line: string,
  style: Style,
  opened: boolean,
  isCommand: (line: string) => boolean,
): CommandLine | null {
  const named = namedPrompt(line);
  if (named !== null) return named;
  if (style === ">" || (style === "$" && /^\s+\$/.test(line))) return quotedPrompt(line);
  if (style === "plain" || style === "script")
    return COMMENT.test(line) || !(style === "script" || isCommand(line))
      ? null
      : { prompt: { kind: "bare", mark: "" }, text: line, at: 0 };
  if (style === "history") return historyLine(line);
  const dollar = barePrompt(line, "$");
  if (dollar !== null && (style === "$" || startsCommand(dollar.text))) return dollar;
  const hash = style === "#" || opened ? barePrompt(line, "#") : null;
  if (hash === null || hash.text === "") return null;
  return opened && style !== "#" ? { ...hash, prompt: { kind: "inner" } } : hash;
}

/** The text of a command and the index of the line after it. */
interface CommandText {
  readonly text: string;
  readonly next: number;
}

/** Appends the continuation lines of a command: those after a backslash or a `> ` prompt. */
function withContinuations(
  lines: readonly string[],
  at: number,
  first: string,
  isPlain: boolean,
): CommandText {
  let text = first;
  let next = at + 1;
  for (; next < lines.length; next++) {
    const more = /^>(?: (.*)|)$/.exec(lines[next]);
    // Drop a comment after the backslash, as found in pasted notes.
    if (more !== null && !needsContinuation(text)) text = text.replace(/\\[^\S\n]+\S.*$/, "\\");
    text = text.replace(/\\[^\S\n]+$/, "\\");
    if (more === null && !isPlain ? !text.endsWith("\\") : !needsContinuation(text)) break;
    text += `\n${more === null ? lines[next] : (more[1] ?? "")}`;
  }
  return { text, next };
}

/**
 * Appends the lines that close an open loop, quote or here-document, because guides often omit the `> `
 * prompt. If the construct is still open at the next command, those lines are output instead.
 */
function withClosingLines(
  lines: readonly string[],
  first: CommandText,
  isCommand: (at: number) => boolean,
): CommandText {
  let { text, next } = first;
  const end = Math.min(lines.length, next + MAX_COMMAND_LINES);
  // Parsing a here-document again after each of its lines would take quadratic time.
  let delimiter = /^[^#'"\\<]*<< ?(['"]?)([A-Z]+)\1$/.exec(text)?.[2];
  while (delimiter !== undefined || needsContinuation(text)) {
    if (next === end || isCommand(next)) return first;
    if (delimiter !== undefined && lines[next].includes(delimiter)) delimiter = undefined;
    text += `\n${lines[next++]}`;
  }
  return { text, next };
}

/**
 * Counts the trailing lines that are comments on the next command. Returns 0 if comment-like lines also occur
 * earlier in the output.
 */
function countTrailingComments(lines: readonly string[]): number {
  const from = lines.findLastIndex((line) => line.trim() !== "" && !COMMENT.test(line)) + 1;
  return lines.slice(0, from).some((line) => COMMENT.test(line)) ? 0 : lines.length - from;
}

function expectationOf(
  lines: readonly string[],
): Pick<LabFileCommand, "expected" | "status" | "keepsRunning"> {
  const expected = trimBlank(lines);
  if (expected.join("\n").trimEnd() === "[running]")
    return { expected: [], status: null, keepsRunning: true };
  const status = STATUS.exec(expected.at(-1)?.trimEnd() ?? "");
  if (status !== null) expected.pop();
  return { expected, status: status === null ? null : Number(status[1]) };
}

/** Removes leading blank lines from the expected output, unless the actual output starts with one too. */
export function withoutLeadingBlanks(
  expected: readonly string[],
  actual: readonly string[],
): readonly string[] {
  const from = expected.findIndex((line) => line.trim() !== "");
  return actual[0]?.trim() === "" ? expected : expected.slice(from);
}

/** Removes the author's comments, such as `# Output:`, from the expected output of a command without a prompt. */
export function withoutRemarks({ prompt }: LabFileCommand, expected: readonly string[]): readonly string[] {
  if (prompt.kind !== "bare" || prompt.mark !== "") return expected;
  return withoutLeadingBlanks(trimBlank(expected.filter((line) => !COMMENT.test(line))), []);
}

/** Removes trailing blank lines. */
export const trimBlank = (lines: readonly string[]): string[] =>
  lines.slice(0, lines.findLastIndex((line) => line.trim() !== "") + 1);
