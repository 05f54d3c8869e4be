/**
 * Parses shell words (POSIX XCU 2.2 quoting, 2.3 token recognition, 2.6 expansions) into parts that are
 * expanded when the command runs. `parameter-reader.ts` parses `${…}`, and `redirect-reader.ts` redirections.
 */

import { unlessThrown } from "../../../util/unless-thrown.ts";
import type { Dialect } from "../../command/dialect.ts";
import { unescapeFormat } from "../../text/printf.ts";
import type { Redirect, Script, Word, WordPart } from "./ast.ts";
import { bracedParameter } from "./parameter-reader.ts";
import { lineAt, ShellSyntaxError } from "./syntax-error.ts";
import { TextReader } from "./text-reader.ts";

const META = " \t\n;&|<>()";
const NAME = /[A-Za-z_][A-Za-z0-9_]*|[0-9?!$#@*-]/y;

/** Parses scripts that are nested in words. */
export interface ScriptReader {
  /** Parses a script up to `)`, which is not consumed. */
  inside(reader: WordReader): Script;
  whole(text: string, dialect: Dialect): Script;
}

/** An unterminated here-document. */
export interface OpenDocument {
  /** One-based line on which it starts. */
  readonly line: number;
  readonly end: string;
}

export class WordReader extends TextReader {
  private readonly scripts: ScriptReader;
  openDocument: OpenDocument | null = null;
  /** Here-documents whose bodies start after the current line. */
  private pending: { redirect: Redirect; end: string; tabs: boolean; quoted: boolean }[] = [];

  /**
   * Offset after the first line, including its here-documents, that has ended since this was reset to null.
   */
  lineEnd: number | null = null;

  constructor(text: string, scripts: ScriptReader, dialect: Dialect) {
    super(text, dialect);
    this.scripts = scripts;
  }

  /**
   * Skips blanks, line continuations and comments, and newlines if `lines` is true. Reports whether it passed
   * a newline.
   */
  skipBlank(lines: boolean): boolean {
    let ended = false;
    for (;;) {
      const c = this.text[this.offset];
      if (c === " " || c === "\t") this.offset++;
      else if (c === "\n" && lines) {
        this.newline();
        ended = true;
      } else if (c === "\\" && this.text[this.offset + 1] === "\n") this.offset += 2;
      else if (c === "#" && (this.offset === 0 || META.includes(this.text[this.offset - 1])))
        this.offset = this.indexOrEnd("\n");
      else return ended;
    }
  }

  /** Consumes a newline and the here-documents that follow it. */
  newline(): void {
    this.offset++;
    const { pending } = this;
    this.pending = [];
    for (const { redirect, end, tabs, quoted } of pending) {
      let body = "";
      const first = this.line();
      this.openDocument = { line: lineAt(this.text, this.offset - 1), end };
      while (!this.atEnd()) {
        const to = this.indexOrEnd("\n");
        let line = this.text.slice(this.offset, to);
        this.offset = Math.min(to + 1, this.text.length);
        if (tabs) line = line.replace(/^\t+/, "");
        if (line === end) {
          this.openDocument = null;
          break;
        }
        body += `${line}\n`;
      }
      redirect.document = { text: this.text, first, last: first + body.split("\n").length - 2 };
      redirect.target = quoted ? literalWord(body, this.offset) : this.hereWord(body);
    }
    this.lineEnd ??= this.offset;
  }

  get expectsHere(): boolean {
    return this.openDocument !== null || this.pending.length > 0;
  }

  expectHere(redirect: Redirect, end: string, tabs: boolean, quoted: boolean): void {
    this.pending.push({ redirect, end, tabs, quoted });
  }

  /** Parses a word, or returns null if none starts here. */
  word(): Word | null {
    const offset = this.offset;
    const parts = this.parts(META, false);
    return this.offset === offset ? null : { parts, offset };
  }

  /**
   * Parses a word up to one of the characters in `until`, which is not consumed. `quoted` is true inside
   * double quotes.
   */
  wordUntil(until: string, quoted: boolean, singleQuotes = true): Word {
    const offset = this.offset;
    return { parts: this.parts(until, quoted, singleQuotes), offset };
  }

  /** Parses an arithmetic expression through `end`. Parentheses nest, and double quotes are ignored. */
  arithmeticUntil(end: string): Word {
    const start = this.offset;
    const parts: WordPart[] = [];
    let depth = 0;
    let text = "";
    while (depth > 0 || !this.startsWith(end)) {
      const c = this.text[this.offset];
      if (c === undefined) this.unmatched(end[0], start);
      if (c === "(" || c === "[") depth++;
      if ((c === ")" || c === "]") && depth > 0) depth--;
      if (c === "$" || c === "`") {
        parts.push({ kind: "text", text, quoted: true });
        text = "";
        this.dollar(parts, true);
        continue;
      }
      if (c !== '"') text += c;
      this.offset++;
    }
    parts.push({ kind: "text", text, quoted: true });
    this.offset += end.length;
    return { parts, offset: start };
  }

  private parts(until: string, quoted: boolean, singleQuotes = true): WordPart[] {
    const parts: WordPart[] = [];
    while (!this.atEnd()) {
      const c = this.text[this.offset];
      const next = this.text[this.offset + 1];
      if (until === META && (c === "<" || c === ">") && next === "(" && this.supports("process substitution"))
        this.process(parts);
      else if (c === "(" && until === META && this.opensGroup(parts)) this.patternGroup(parts);
      else if (until.includes(c)) break;
      else if (c === "'" && singleQuotes) this.singleQuoted(parts);
      else if (c === '"') this.doubleQuoted(parts);
      else if (c === "\\") this.escaped(parts, quoted);
      else if (c === "$" && next === "'" && !quoted && this.supports("escaped quotes"))
        this.ansiQuoted(parts);
      else if (c === "$" || c === "`") this.dollar(parts, quoted);
      else this.plain(parts, `${until}${singleQuotes ? "'" : ""}"\\$\``, quoted);
    }
    return parts;
  }

  /** Reports whether a parenthesis here opens an extended pattern such as `@(a|b)`. */
  private opensGroup(parts: readonly WordPart[]): boolean {
    const last = parts.at(-1);
    const isMarked = last?.kind === "text" && !last.quoted && /[?*+@!]$/.test(last.text);
    return isMarked && this.supports("extended patterns");
  }

  private patternGroup(parts: WordPart[]): void {
    const start = this.offset;
    let depth = 0;
    do {
      const c = this.text[this.offset++];
      depth += c === "(" ? 1 : -1;
      parts.push({ kind: "text", text: c, quoted: false });
      if (depth > 0) parts.push(...this.parts("()", false));
      if (this.atEnd() && depth > 0) this.unmatched(")", start);
    } while (depth > 0);
  }

  private plain(parts: WordPart[], stop: string, quoted: boolean): void {
    const start = this.offset++;
    while (!this.atEnd() && !stop.includes(this.text[this.offset])) this.offset++;
    parts.push({ kind: "text", text: this.text.slice(start, this.offset), quoted });
  }

  private escaped(parts: WordPart[], quoted: boolean): void {
    const next = this.text[this.offset + 1];
    this.offset += 2;
    if (next === "\n") return;
    const kept = quoted && next !== undefined && !'"\\$`}'.includes(next);
    if (next !== undefined) parts.push({ kind: "text", text: kept ? `\\${next}` : next, quoted: true });
    else parts.push({ kind: "text", text: "\\", quoted: true });
  }

  private singleQuoted(parts: WordPart[]): void {
    const end = this.text.indexOf("'", this.offset + 1);
    if (end < 0) this.unmatched("'", this.offset);
    parts.push({ kind: "text", text: this.text.slice(this.offset + 1, end), quoted: true });
    this.offset = end + 1;
  }

  /** `$'…'` */
  private ansiQuoted(parts: WordPart[]): void {
    const start = this.offset;
    this.offset += 2;
    let text = "";
    while (!this.startsWith("'")) {
      if (this.atEnd()) this.unmatched("'", start);
      const length = this.startsWith("\\") ? 2 : 1;
      text += this.text.slice(this.offset, this.offset + length);
      this.offset += length;
    }
    this.offset++;
    parts.push({ kind: "text", text: unescapeFormat(text.replaceAll("\\'", "'")), quoted: true });
  }

  private doubleQuoted(parts: WordPart[]): void {
    const start = this.offset++;
    const before = parts.length;
    this.quotedText(parts, '"', start);
    this.offset++;
    if (parts.length === before) parts.push({ kind: "text", text: "", quoted: true });
  }

  /**
   * Parses text in which only `$`, backquotes and backslashes are special, up to `end` or the end of input.
   */
  private quotedText(parts: WordPart[], end: string, start: number): void {
    let text = "";
    const flush = (): void => {
      if (text !== "") parts.push({ kind: "text", text, quoted: true });
      text = "";
    };
    for (;;) {
      const c = this.text[this.offset];
      if (c === undefined && end !== "") this.unmatched(end, start);
      if (c === undefined || c === end) break;
      if (c === "\\") {
        const next = this.text[this.offset + 1] ?? "";
        this.offset += 2;
        const special = next !== "" && (next === '"' ? end === '"' : "\\$`".includes(next));
        text += special ? next : next === "\n" ? "" : `\\${next}`;
      } else if (c === "$" || c === "`") {
        flush();
        this.dollar(parts, true);
      } else {
        text += c;
        this.offset++;
      }
    }
    flush();
  }

  private hereWord(body: string): Word {
    const inner = new WordReader(body, this.scripts, this.dialect);
    const parts: WordPart[] = [];
    inner.quotedText(parts, "", 0);
    return { parts, offset: this.offset };
  }

  private dollar(parts: WordPart[], quoted: boolean): void {
    const start = this.offset;
    if (this.take("`")) {
      this.backquoted(parts, quoted, start);
      return;
    }
    this.offset++;
    // `$[…]` is the obsolete form of `$((…))`.
    const isObsolete = this.supports("arithmetic commands") && this.take("[");
    const text = isObsolete ? this.arithmeticUntil("]") : this.tryArithmetic();
    if (text !== null) parts.push({ kind: "arithmetic", text, quoted });
    else if (this.take("(")) {
      parts.push({ kind: "command", script: this.inside(), quoted });
    } else if (this.take("{")) parts.push(this.nested(() => bracedParameter(this, quoted)));
    else {
      const name = this.takePattern(NAME);
      if (name === null) parts.push({ kind: "text", text: this.text.slice(start, this.offset), quoted });
      else
        parts.push({
          kind: "parameter",
          name,
          index: null,
          op: "",
          operand: null,
          second: null,
          indirect: false,
          quoted,
        });
    }
  }

  /** Parses `((…))`. Returns null, and consumes nothing, if the parentheses are absent or open two subshells. */
  tryArithmetic(): Word | null {
    const start = this.offset;
    if (!this.take("((")) return null;
    const text = unlessThrown(ShellSyntaxError, () => this.arithmeticUntil("))"), null);
    if (text === null) this.offset = start;
    return text;
  }

  private backquoted(parts: WordPart[], quoted: boolean, start: number): void {
    let text = "";
    while (!this.take("`")) {
      if (this.atEnd()) this.unmatched("`", start);
      const next = this.text[this.offset + 1] ?? "";
      const escaped =
        this.startsWith("\\") && next !== "" && ("\\$`".includes(next) || (quoted && next === '"'));
      text += escaped ? next : this.text[this.offset];
      this.offset += escaped ? 2 : 1;
    }
    parts.push({ kind: "command", script: this.scripts.whole(text, this.dialect), quoted });
  }

  private process(parts: WordPart[]): void {
    const reads = this.text[this.offset] === ">";
    this.offset += 2;
    parts.push({ kind: "process", reads, script: this.inside(), quoted: false });
  }

  /** Parses a script from after its opening parenthesis through the closing one. */
  private inside(): Script {
    const start = this.offset;
    let script: Script;
    try {
      script = this.scripts.inside(this);
    } catch (error) {
      if (!(error instanceof ShellSyntaxError) || !error.isOpen) throw error;
      return this.unmatched(")", start);
    }
    if (!this.take(")")) this.unmatched(")", start);
    return script;
  }
}

function literalWord(text: string, offset: number): Word {
  return { parts: [{ kind: "text", text, quoted: true }], offset };
}
