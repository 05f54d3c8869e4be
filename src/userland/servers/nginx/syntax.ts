/**
 * Parses nginx's configuration syntax (core/ngx_conf_file.c): directives that end in `;` or open a block, and
 * includes.
 */
import { UsageError } from "../../../util/errors.ts";
import { isDirective } from "./directive-names.ts";

export interface Directive {
  readonly name: string;
  readonly args: readonly string[];
  /** Null if the directive has no block. That of an unknown directive is empty. */
  readonly block: readonly Directive[] | null;
  /** Position as `FILE:LINE`. */
  readonly at: string;
}

/** Returns nginx's error for an invalid configuration. */
export const emerg = (text: string, at: string): UsageError =>
  new UsageError(`nginx: [emerg] ${text}${at === "" ? "" : ` in ${at}`}\n`, 1);

interface Token {
  readonly text: string;
  /** `;`, `{` and `}` are marks. Everything else is a word. */
  readonly kind: "word" | "mark";
  readonly line: number;
}

/** A `{` after `$` is part of the word, as is any `}` after the word's first character. */
const TOKEN =
  /[ \t\r]+|\n|#[^\n]*|[;{}]|"((?:\\[\s\S]|[^"\\])*)"|'((?:\\[\s\S]|[^'\\])*)'|((?:\$\{|\\[\s\S]|[^\s;{}\\])(?:\$\{|\\[\s\S]|[^\s;{\\])*)/y;

const ESCAPES: Readonly<Record<string, string>> = {
  t: "\t",
  r: "\r",
  n: "\n",
  '"': '"',
  "'": "'",
  "\\": "\\",
};
const unescaped = (text: string): string =>
  text.replace(/\\([\s\S])/g, (whole, next: string) => ESCAPES[next] ?? whole);

/** Lua's strings and comments, in which a brace does not count, and its braces. */
const LUA = /(?:--)?\[(=*)\[[\s\S]*?\]\1\]|--.*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|[{}]/g;

/** Returns the code at the start of `text`, up to the brace that ends its block. */
function luaCode(text: string): string {
  let depth = 0;
  for (const { 0: part, index } of text.matchAll(LUA))
    if (part === "{") depth++;
    else if (part === "}" && depth-- === 0) return text.slice(0, index);
  return text;
}

function tokensOf(text: string, file: string): Token[] {
  const tokens: Token[] = [];
  let line = 1;
  TOKEN.lastIndex = 0;
  while (TOKEN.lastIndex < text.length) {
    const found = TOKEN.exec(text);
    if (found === null) throw emerg('unexpected end of file, expecting ";" or "}"', `${file}:${line}`);
    const [whole, double, single, bare] = found;
    const word = double ?? single ?? bare;
    if (word !== undefined) tokens.push({ text: unescaped(word), kind: "word", line });
    else if (/^[;{}]$/.test(whole)) tokens.push({ text: whole, kind: "mark", line });
    const opensLua = whole === "{" && tokens.slice(-3, -1).some((one) => one.text.endsWith("_by_lua_block"));
    const code = opensLua ? luaCode(text.slice(TOKEN.lastIndex)) : "";
    TOKEN.lastIndex += code.length;
    line += (whole + code).split("\n").length - 1;
  }
  return tokens;
}

/**
 * File access for nginx. `read` returns null for a missing file, and `glob` returns the names that match a
 * pattern.
 */
export interface ConfigFiles {
  read(name: string): string | null;
  glob(pattern: string): readonly string[];
  isDirectory(name: string): boolean;
  /** Returns the modification time in ns. */
  mtimeNs(name: string): number;
  /** Called with each name or pattern under which the reader looks for configuration. */
  onInclude?(pattern: string): void;
  /** Base directory of relative includes, with a trailing slash. */
  readonly baseDir: string;
}

class Reader {
  private at = 0;
  private readonly tokens: readonly Token[];
  private readonly file: string;
  private readonly lines: number;
  private readonly files: ConfigFiles;

  constructor(text: string, file: string, files: ConfigFiles) {
    this.tokens = tokensOf(text, file);
    this.file = file;
    this.lines = text.split("\n").length;
    this.files = files;
  }

  /** Parses directives up to the end of the block or file. */
  directives(isInner: boolean): Directive[] {
    const found: Directive[] = [];
    for (;;) {
      const token = this.tokens[this.at++];
      if (token === undefined) {
        if (!isInner) return found;
        throw emerg('unexpected end of file, expecting "}"', `${this.file}:${this.lines}`);
      }
      const at = `${this.file}:${token.line}`;
      if (token.kind === "word") found.push(...this.directive(token.text, at));
      else if (token.text === "}" && isInner) return found;
      else throw emerg(`unexpected "${token.text}"`, at);
    }
  }

  private directive(name: string, at: string): Directive[] {
    const args: string[] = [];
    for (;;) {
      const token = this.tokens[this.at++];
      if (token === undefined || (token.kind === "mark" && token.text === "}")) {
        const where = `${this.file}:${token?.line ?? this.lines}`;
        throw token === undefined
          ? emerg('unexpected end of file, expecting ";" or "}"', where)
          : emerg(`unexpected "}"`, where);
      }
      if (token.kind === "word") args.push(token.text);
      else if (token.text === "{") {
        const block = this.directives(true);
        return [{ name, args, block: isDirective(name) ? block : [], at }];
      } else return name === "include" ? this.included(args, at) : [{ name, args, block: null, at }];
    }
  }

  private included([pattern = ""]: readonly string[], at: string): Directive[] {
    const name = pattern.startsWith("/") ? pattern : this.files.baseDir + pattern;
    this.files.onInclude?.(name);
    const names = /[*?[]/.test(name) ? this.files.glob(name) : [name];
    return names.flatMap((file) => readConfig(file, this.files, at));
  }
}

/** Parses a file and its includes. Throws UsageError with nginx's message. */
export function readConfig(file: string, files: ConfigFiles, at = ""): Directive[] {
  const text = files.read(file);
  if (text === null) throw emerg(`open() "${file}" failed (2: No such file or directory)`, at);
  return new Reader(text, file, files).directives(false);
}
