/**
 * Parses the structure of a lab file: Markdown whose front matter is the topology and whose fenced code
 * blocks (CommonMark) hold commands with expected output. Other modules validate the contents.
 */

import { groupBy } from "../../util/group-by.ts";
import { plainText } from "../../util/plain-text.ts";
import { blockCommands } from "./block.ts";
import { type CodeBlock, codeBlocks } from "./markdown.ts";
import { TOPOLOGY_KEY, whyNoLab } from "./other-files.ts";
import { isToolInvocation, type Prompt } from "./prompt.ts";
import type { SourceText } from "./source-text.ts";

/** A command of a lab file, with its expected output. */
export interface LabFileCommand {
  readonly prompt: Prompt;
  /**
   * The machine name, or `lab` for the console. Can be "" until the prompt is resolved against the front
   * matter.
   */
  readonly machine: string;
  /** The command as typed, including the backslashes and newlines of continuation lines. */
  readonly text: string;
  /** The index of the first line of its code block. */
  readonly block: number;
  /** It is in no usual fenced block: it is indented, quoted, or alone on a line in backticks, for example. */
  readonly isUnfenced?: true;
  /** What the lines of its code block start with: indentation, and the marks of quotes. */
  readonly indent: string;
  /** The line and column of the first character of the command, from 1. */
  readonly line: number;
  readonly col: number;
  /** The expected output. If it is empty, the output is not checked. */
  readonly expected: readonly string[];
  /** The expected exit status, written as `[7]`, or null if none is given. */
  readonly status: number | null;
  /** It has `[running]` below it, so the lab file continues without waiting for it. */
  readonly keepsRunning?: true;
  /** It has `[new terminal]` below it, so it runs beside whatever its machine's terminal does. */
  readonly hasOwnTerminal?: true;
  /** The expected output occupies the line indices [outputFrom, outputTo). */
  readonly outputFrom: number;
  readonly outputTo: number;
  /** Set if a program has run it with `shell`. Its line is then beyond the end of the file. */
  readonly call?: ShellCall;
}

export interface ShellCall {
  readonly netns: string;
  /** The time that had passed since the previous command. */
  readonly pauseNs: number;
  /** It had made all the changes that it names. */
  readonly hasWorked: boolean;
}

export interface LabFile {
  readonly source: SourceText;
  /** The offsets of the YAML between the `---` lines. They are 0 for Markdown that has no topology. */
  readonly frontMatter: readonly [number, number];
  readonly commands: readonly LabFileCommand[];
  /**
   * The line numbers of blocks that seem to contain commands, which cannot be separated from the other lines.
   */
  readonly ambiguousBlocks: readonly number[];
  /** For each line index, whether it is known to be a command, output, a file, a comment or a `text` block. */
  readonly isRead: readonly boolean[];
  /** For each line index, whether it is in a block of code. */
  readonly isCode: readonly boolean[];
  /** The files embedded in the lab file, by name. */
  readonly files: ReadonlyMap<string, string>;
  /** The line on which each of them starts. */
  readonly fileLines: ReadonlyMap<string, number>;
  /** `source` is a shell script, which its only command runs. */
  readonly isScript?: true;
}

/** The languages of code blocks that can hold commands. "" is a block without a language. */
const SHELLS: ReadonlySet<string> = new Set([
  "console",
  "bash",
  "sh",
  "shell",
  "zsh",
  "sh-session",
  "shell-session",
  "shellsession",
  "shellscript",
  "terminal",
  "",
]);
const FUNCTION = /^[ \t]*(?:function ([\w-]+)|([\w-]+) ?\(\))/gm;
const FILE_NAME = /^[\w.~@/-]+$/;
const NAMES_PATH = /^[\w.~@-]*[./][\w.~@/-]*$/;

/** Parses a lab file. Throws ScenarioError for another kind of file, or an unterminated code block. */
export function parseLabFile(source: SourceText): LabFile {
  const { lines } = source;
  const end = frontMatterEnd(source);
  const hasTopology = end > 0 && !isForeignHeader(lines.slice(1, end).join("\n"));
  const commands: LabFileCommand[] = [];
  const ambiguousBlocks: number[] = [];
  const files = new Map<string, string>();
  const fileLines = new Map<string, number>();
  const functions = new Set([...source.text.matchAll(FUNCTION)].map((found) => found[1] ?? found[2]));
  const isRead = lines.map((_, i) => i <= end);
  const isCode = lines.map(() => false);
  // No reader of a tutorial sees its comments, but a lab may keep its set-up in one.
  for (const block of codeBlocks(source, end + 1, !hasTopology)) {
    const { from } = block;
    isCode.fill(true, from, from + block.lines.length);
    const { language, name, isUsual } = labelOf(block, hasTopology);
    const markRead = (): void => void isRead.fill(true, from, from + block.lines.length);
    if (language === "text" || NAMES_PATH.test(name ?? "")) markRead();
    if (name !== undefined) {
      files.set(name, plainText(block.lines.join("\n")));
      fileLines.set(name, from + 1);
    }
    if (name !== undefined || !SHELLS.has(language)) continue;
    const found = blockCommands(block, functions);
    if (language === "console" && isUsual) checkConsole(source, block.lines, from, found);
    for (const command of found) commands.push(isUsual ? command : { ...command, isUnfenced: true });
    const unread = found.length === 0 ? block.lines : block.lines.slice(0, found[0].line - from - 1);
    if (isUsual && unread.some(isToolInvocation)) {
      ambiguousBlocks.push(from + 1);
      markRead();
    }
    for (const { line, outputTo } of found) isRead.fill(true, line - 1, outputTo);
    // Beside the prompt `$`, a `#` can be the prompt of root.
    if (found.some(({ prompt }) => prompt.kind !== "bare" || prompt.mark !== "$"))
      for (const [i, line] of block.lines.entries()) isRead[from + i] ||= /^\s*#/.test(line);
  }
  // A misplaced topology must not give way to that of a script.
  if (!hasTopology && (commands.length === 0 || TOPOLOGY_KEY.test(source.text)))
    throw source.error(1, 1, whyNoLab(source));
  const labFile: LabFile = {
    source,
    frontMatter: hasTopology ? [source.starts[1], source.starts[end]] : [0, 0],
    commands,
    ambiguousBlocks,
    isRead,
    isCode,
    files,
    fileLines,
  };
  return hasTopology ? labFile : withoutDisabled(labFile);
}

interface Label {
  readonly language: string;
  /** The name of the file that the block holds. */
  readonly name?: string;
  /** The block has a form that the manual gives for lab files. */
  readonly isUsual: boolean;
}

/** Reads the text after a fence. Site generators add their own options to it, as in `{.bash}` or `shell copy`. */
function labelOf({ info, isPlainFence }: CodeBlock, hasTopology: boolean): Label {
  const [first, second] = (info ?? "").toLowerCase().split(/\s+/);
  const language = /[a-z]+/i.exec(info ?? "")?.[0].toLowerCase() ?? "";
  const isUsual = isPlainFence && SHELLS.has(first);
  const isFile =
    second !== undefined &&
    !/^(?:console$|\{)/.test(first) &&
    (isPlainFence || !hasTopology) &&
    (!SHELLS.has(language) || (FILE_NAME.test(second) && (hasTopology || NAMES_PATH.test(second))));
  return { language, isUsual, ...(isFile && { name: info!.split(/\s+/)[1] }) };
}

/**
 * Where commands have no prompt, a block of nothing but `#` lines may be disabled, and no root session. Without a space
 * after `#`, it is a comment. With one, it is ambiguous.
 */
function withoutDisabled(labFile: LabFile): LabFile {
  const markOf = ({ prompt }: LabFileCommand): string | null => (prompt.kind === "bare" ? prompt.mark : null);
  if (!labFile.commands.some((one) => markOf(one) === "")) return labFile;
  const disabled = groupBy(labFile.commands, ({ block }) => `${block}`).filter((all) =>
    all.every((one) => markOf(one) === "#" && one.expected.every((line) => line.startsWith("#"))),
  );
  const ambiguous = disabled.filter((all) => all.some(({ col, indent }) => col > indent.length + 2));
  return {
    ...labFile,
    commands: labFile.commands.filter((one) => !disabled.some((all) => all.includes(one))),
    ambiguousBlocks: [...labFile.ambiguousBlocks, ...ambiguous.map(([{ block }]) => block + 1)],
  };
}

/** The posts of a blog have a front matter too, and a manifest can start with `---`. */
const isForeignHeader = (yaml: string): boolean =>
  /^(?:title|apiVersion|services):/m.test(yaml) && !TOPOLOGY_KEY.test(yaml);

export const isMarkdown = (file: string, text: string): boolean =>
  /\.(?:md|markdown)$/i.test(file) ||
  /^\ufeff?---\s*\n/.test(text) ||
  /^\ufeff?[ \t>]*(?:```|~~~)/m.test(text);

/** Returns the index of the line that closes the front matter, or -1 for Markdown without one. */
function frontMatterEnd(source: SourceText): number {
  const { file, lines } = source;
  if (lines[0]?.trimEnd() !== "---") {
    if (isMarkdown(file, source.text)) return -1;
    throw source.error(1, 1, whyNoLab(source));
  }
  const end = lines.findIndex((line, i) => i > 0 && line.trimEnd() === "---");
  if (end < 0 && isForeignHeader(source.text)) return -1;
  if (end < 0) throw source.error(1, 1, "unterminated front matter: add a closing `---` line");
  return end;
}

/** Checks that only comments and blank lines precede the first command of a `console` block. */
function checkConsole(
  source: SourceText,
  lines: readonly string[],
  from: number,
  commands: readonly LabFileCommand[],
): void {
  const first = lines.findIndex((line) => !/^\s*(?:$|#|\/\/)/.test(line));
  const isPlain = commands[0]?.prompt.kind === "bare" && commands[0].prompt.mark === "";
  if (first >= 0 && (isPlain || commands.length === 0 || commands[0].line > from + first + 1))
    throw source.error(from + first + 1, 1, "a console block must start with a command: `MACHINE$ COMMAND`");
}
