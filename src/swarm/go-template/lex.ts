/** The template lexer (text/template/parse/lex.go). */
import { TemplateError } from "./errors.ts";

export type TokenKind =
  "text" | "open" | "close" | "field" | "variable" | "word" | "string" | "char" | "number" | "space" | "mark";

export interface Token {
  readonly kind: TokenKind;
  /** The source text. For text tokens, whitespace next to `{{-` and `-}}` has been trimmed. */
  readonly text: string;
  /** Offset in the template. */
  readonly at: number;
}

const NUMBER =
  /[+-]?(?:0[xX][\da-fA-F_]+|0[oO][0-7_]+|0[bB][01_]+|(?:\d[\d_]*\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)/y;
const INSIDE: readonly (readonly [TokenKind, RegExp])[] = [
  ["space", /[ \t\r\n]+/y],
  ["string", /"(?:[^"\\\n]|\\.)*"|`[^`]*`/y],
  ["char", /'(?:[^'\\\n]|\\.)+'/y],
  ["number", NUMBER],
  ["field", /\.[\p{L}_][\p{L}\p{N}_]*/uy],
  ["variable", /\$(?:[\p{L}_][\p{L}\p{N}_]*)?/uy],
  ["word", /[\p{L}_][\p{L}\p{N}_]*/uy],
  ["mark", /:=|[=|(),.]/y],
];

const lineOf = (source: string, at: number): number => source.slice(0, at).split("\n").length;

export function throwParseError(source: string, at: number, message: string): never {
  throw new TemplateError(`template: :${lineOf(source, at)}: ${message}`);
}

export function lex(source: string): Token[] {
  const tokens: Token[] = [];
  let at = 0;
  let trimNext = false;
  while (at < source.length) {
    const open = source.indexOf("{{", at);
    const end = open < 0 ? source.length : open;
    const trims = open >= 0 && /^\{\{-[ \t\r\n]/.test(source.slice(open, open + 4));
    let text = source.slice(at, end);
    if (trimNext) text = text.replace(/^[ \t\r\n]+/, "");
    if (trims) text = text.replace(/[ \t\r\n]+$/, "");
    if (text !== "") tokens.push({ kind: "text", text, at });
    if (open < 0) return tokens;
    at = open + (trims ? 3 : 2);
    const comment = /^[ \t\r\n]*\/\*[\s\S]*?\*\/(?:[ \t\r\n]+-)?\}\}/.exec(source.slice(at));
    if (comment !== null) {
      at += comment[0].length;
      trimNext = comment[0].endsWith("-}}");
      continue;
    }
    tokens.push({ kind: "open", text: "{{", at: open });
    at = action(source, at, tokens);
    trimNext = source.slice(at - 3, at) === "-}}";
  }
  return tokens;
}

/** Lexes up to the end of an action and returns the offset after it. */
function action(source: string, start: number, tokens: Token[]): number {
  let at = start;
  for (;;) {
    if (at >= source.length) return throwParseError(source, at, "unclosed action");
    const close = /^(?:[ \t\r\n]+-)?\}\}/.exec(source.slice(at, at + 64));
    if (close !== null) {
      tokens.push({ kind: "close", text: "}}", at });
      return at + close[0].length;
    }
    const found = INSIDE.find(([, pattern]) => {
      pattern.lastIndex = at;
      return pattern.test(source);
    });
    if (found === undefined) return throwParseError(source, at, badCharacter(source[at]));
    const text = source.slice(at, found[1].lastIndex);
    const last = tokens.at(-1);
    const isAdjacent = text === "." && last !== undefined && last.at + last.text.length === at;
    if (isAdjacent && ["field", "variable"].includes(last.kind))
      throwParseError(source, at, "unexpected <.> in operand");
    tokens.push({ kind: found[0], text, at });
    at += text.length;
  }
}

function badCharacter(char: string): string {
  if (char === '"') return "unterminated quoted string";
  if (char === "`") return "unterminated raw quoted string";
  if (char === "'") return "unterminated character constant";
  const code = char.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
  return `unexpected bad character U+${code} '${char}' in command`;
}
