/**
 * Finds the code in Markdown with markdown-it, which follows CommonMark. MkDocs and the generators of blogs are less
 * strict about indentation, so a small plugin also accepts their blocks.
 */

import MarkdownIt, { type StateBlock, type Token } from "markdown-it";
import type { Block } from "./block.ts";
import { isToolInvocation, namedPrompt } from "./prompt.ts";
import type { SourceText } from "./source-text.ts";

export interface CodeBlock extends Block {
  /** The text after the opening fence, or null for an indented block or a line in backticks. */
  readonly info: string | null;
  /** It has a fence that stands in no quote, admonition or tab. */
  readonly isPlainFence: boolean;
}

const FENCE = /^(`{3,}(?!.*`)|~{3,})(.*)$/;
const SPAN = /^\s*(`+)([^`]+)\1\s*$/;
/** The indentation that makes a block of code. */
const CODE_INDENT = 4;

const textAt = ({ src, bMarks, tShift, eMarks }: StateBlock, line: number): string =>
  src.slice(bMarks[line] + tShift[line], eMarks[line]);

/** Accepts a fence at any indentation, and contents that lack the indentation of their list. */
function fence(state: StateBlock, start: number, end: number, isLookahead: boolean): boolean {
  const [, marks, info] = FENCE.exec(textAt(state, start)) ?? [];
  if (marks === undefined || isLookahead) return marks !== undefined;
  const depth = state.sCount[start];
  const isInAdmonition = depth >= CODE_INDENT && state.listIndent < 0;
  const isInside = (line: number): boolean =>
    line < end && (state.isEmpty(line) || state.sCount[line] >= (isInAdmonition ? CODE_INDENT : 0));
  const closing = new RegExp(`^${marks}${marks[0]}*\\s*$`);
  let close = start + 1;
  while (
    isInside(close) &&
    !(state.sCount[close] < depth + CODE_INDENT && closing.test(textAt(state, close)))
  )
    close++;
  state.line = isInside(close) ? close + 1 : close;
  Object.assign(state.push("fence", "code", 0), {
    info: info.trim(),
    markup: marks,
    map: [start, state.line],
    content: state.getLines(start + 1, close, depth, true),
    meta: { isInAdmonition },
  });
  return true;
}

const [code, paragraph] = new MarkdownIt("zero").enable("code").block.ruler.getRules("");

/** Returns the line at which a block must end at the latest, because a fence starts there. */
const beforeFence = ({ env }: StateBlock, start: number, end: number): number =>
  Math.min(end, (env["nextFence"] as number[])[start]);

/** Also accepts commands that are indented like the prose of their list. */
function indentedCode(state: StateBlock, start: number, end: number): boolean {
  const { blkIndent, sCount } = state;
  if (sCount[start] < CODE_INDENT) return false;
  const text = textAt(state, start);
  const isCommand = isToolInvocation(text) || text.startsWith("$ ") || namedPrompt(text) !== null;
  const isCode = sCount[start] >= blkIndent + CODE_INDENT || (isCommand && state.isEmpty(start - 1));
  if (!isCode || SPAN.test(text)) return false;
  state.blkIndent = sCount[start] - CODE_INDENT;
  code(state, start, beforeFence(state, start, end), false);
  state.blkIndent = blkIndent;
  return true;
}

/** Other HTML stays prose, so that a fence directly below `<details>` counts. */
function comment(state: StateBlock, start: number, end: number, isLookahead: boolean): boolean {
  const opens = state.env["skipsComments"] === true && textAt(state, start).startsWith("<!--");
  if (!opens || isLookahead) return opens;
  let last = start;
  while (last + 1 < end && !textAt(state, last).includes("-->")) last++;
  state.line = last + 1;
  state.push("comment", "", 0).map = [start, state.line];
  return true;
}

const parser = new MarkdownIt("zero", { maxNesting: 100 }).enable(["blockquote", "list", "heading", "hr"]);
const { ruler } = parser.block;
ruler.before("code", "any_fence", fence, { alt: ["paragraph", "blockquote", "list"] });
ruler.before("code", "any_code", indentedCode);
ruler.before("code", "comment", comment, { alt: ["paragraph", "blockquote"] });
ruler.at("paragraph", (state, start, end) => paragraph(state, start, beforeFence(state, start, end), false));

function tokensOf(lines: readonly string[], skipsComments: boolean): Token[] {
  const nextFence = lines.map(() => lines.length);
  for (let i = lines.length - 1; i > 0; i--)
    nextFence[i - 1] = /^[\s>]*(?:```|~~~)/.test(lines[i]) ? i : nextFence[i];
  const tokens: Token[] = [];
  parser.block.parse(`${lines.join("\n")}\n`, parser, { nextFence, skipsComments }, tokens);
  return tokens;
}

/** Returns what the further lines of a block start with: the marks of its quotes, and spaces for those of its lists. */
const indentOf = (prefix: string): string => prefix.replace(/[^\s>]/g, " ");

/**
 * Returns the blocks from the line index `bodyFrom` on. With `skipsComments`, an HTML comment is one `text` block.
 * Throws ScenarioError for an unterminated block.
 */
export function codeBlocks(source: SourceText, bodyFrom: number, skipsComments: boolean): CodeBlock[] {
  const blocks: CodeBlock[] = [];
  const addUnfenced = (lines: readonly string[], from: number, indent = "", info: string | null = null) =>
    blocks.push({ lines, from, indent, info, isPlainFence: false });
  const tokens = tokensOf(
    source.lines.map((line, i) => (i < bodyFrom ? "" : line)),
    skipsComments,
  );
  for (const [i, { type, map, content, info, markup, meta }] of tokens.entries()) {
    if (map === null) continue;
    const [from, to] = map;
    const first = source.lines[from];
    const lines = content.split("\n");
    if (type === "fence") {
      const indent = indentOf(first.slice(0, first.indexOf(markup)));
      const isPlainFence = !indent.includes(">") && !meta?.["isInAdmonition"];
      if (isPlainFence && from + lines.length === to)
        throw source.error(from + 1, 1, `unterminated code block: add a closing ${markup} line`);
      blocks.push({ lines: lines.slice(0, -1), from: from + 1, indent, info, isPlainFence });
    } else if (type === "code_block") {
      addUnfenced(lines.slice(0, -1), from, indentOf(first.slice(0, -lines[0].length)));
    } else if (type === "comment") {
      addUnfenced(source.lines.slice(from, to), from, "", "text");
    } else if (tokens[i - 1]?.type === "paragraph_open")
      for (const [n, line] of lines.entries()) {
        const span = SPAN.exec(line)?.[2] ?? "";
        if (span.trim().includes(" ")) addUnfenced([span], from + n);
      }
  }
  return blocks;
}
