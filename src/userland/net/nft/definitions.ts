/** Preprocessing of nft(8) input: `define`, `$name` and `include` (src/parser_bison.y, src/scanner.l). */

import { noteDefinition } from "../../../engine/core/provenance.ts";
import { nearest } from "./misspell.ts";
import { KEYWORDS, NftTextError, type SourceLocation, span, type Token, tokenize } from "./tokens.ts";

/**
 * Returns the contents of the files that match an `include` name, which may contain `*`, or null if not
 * found.
 */
export type Includes = (name: string) => readonly string[] | null;

const MAX_DEPTH = 16;
/** Variables that refer to each other can double the input with each line. */
const MAX_EXPANDED_TOKENS = 8_000_000;
const DEFINING: ReadonlySet<string> = new Set(["define", "redefine", "undefine"]);

/** Expands variables and includes in a token stream. */
export class Definitions {
  private readonly includes: Includes;
  /** The variables of the file, and of each open block that has any, from the inside out. */
  private readonly scopes = [{ braces: 0, values: new Map<string, readonly Token[]>() }];
  /** The errors in values, which the parser meets only if the variable is used. */
  readonly errors: NftTextError[] = [];
  private braces = 0;
  private expanded = 0;

  constructor(includes: Includes) {
    this.includes = includes;
  }

  expand(tokens: readonly Token[], depth = 0): Token[] {
    const out: Token[] = [];
    for (let i = 0; i < tokens.length;) {
      const token = tokens[i];
      const begins = out.length === 0 || endsLine(out.at(-1)!) || isSign(out.at(-1)!, "{");
      if (begins && token.kind === "word" && DEFINING.has(token.text)) i = this.define(tokens, i);
      else if (begins && token.kind === "word" && token.text === "include")
        i = this.include(tokens, i, out, depth);
      else if (isSign(token, "$") && tokens[i + 1]?.kind === "word") {
        for (const one of this.value(tokens[i + 1].text, tokens[i + 1], out.at(-1))) out.push(one);
        i += 2;
      } else {
        if (isSign(token, "{")) this.braces++;
        if (isSign(token, "}") && this.braces > 0) this.braces--;
        if (this.scopes[0].braces > this.braces) this.scopes.shift();
        out.push(token);
        i++;
      }
    }
    return out;
  }

  /** Parses `define NAME = VALUE` and returns the index after it. */
  private define(tokens: readonly Token[], from: number): number {
    const verb = tokens[from].text;
    const name = tokens[from + 1];
    if (name.kind !== "word")
      throw new NftTextError("syntax error, unexpected newline, expecting string", name);
    let end = from + 2;
    for (let braces = 0; end < tokens.length && (braces > 0 || !endsLine(tokens[end])); end++) {
      if (tokens[end].kind === "end") break;
      if (isSign(tokens[end], "{")) braces++;
      if (isSign(tokens[end], "}")) braces--;
    }
    if (this.scopes[0].braces < this.braces) this.scopes.unshift({ braces: this.braces, values: new Map() });
    const known = this.scopeOf(name.text);
    if (verb === "define" && known)
      throw new NftTextError(`redefinition of symbol '${name.text}'`, span(tokens[from], tokens[end - 1]));
    if (verb === "undefine") {
      if (!known) throw new NftTextError(`undefined symbol '${name.text}'`, name);
      known.delete(name.text);
      return end;
    }
    if (!isSign(tokens[from + 2], "="))
      throw new NftTextError("syntax error, unexpected string", tokens[from + 2]);
    const value = this.expand(tokens.slice(from + 3, end));
    const last = value.at(-1);
    const isCut = last === undefined || (last.kind === "sign" && /^[-,/|&^+]$/.test(last.text));
    const stray = isCut ? tokens[end] : value.find((token, i) => !mayFollow(value[i - 1], token));
    if (stray !== undefined)
      this.errors.push(stray.error ?? new NftTextError(`syntax error, unexpected ${stray.text}`, stray));
    this.scopes[0].values.set(name.text, value);
    noteDefinition(value.map(({ text }) => text).join(""));
    return end;
  }

  private scopeOf(name: string): Map<string, readonly Token[]> | undefined {
    return this.scopes.find(({ values }) => values.has(name))?.values;
  }

  /** Returns the tokens of a variable. A set nested in a set is flattened to its elements. */
  private value(name: string, location: SourceLocation, before: Token | undefined): readonly Token[] {
    const value = this.scopeOf(name)?.get(name);
    if (value === undefined) {
      const near = nearest(
        name,
        this.scopes.flatMap(({ values }) => [...values.keys()].reverse()),
        (one) => one,
      );
      const hint = near === undefined ? "" : `; did you mean identifier ‘${near}’?`;
      return [errorToken(new NftTextError(`unknown identifier '${name}'${hint}`, location))];
    }
    const within = before !== undefined && (isSign(before, "{") || isSign(before, ","));
    this.expanded += value.length;
    if (this.expanded > MAX_EXPANDED_TOKENS)
      throw new NftTextError(`the variables expand to more than ${MAX_EXPANDED_TOKENS} tokens`, location);
    if (!within || value.length === 0 || !isSign(value[0], "{")) return value;
    const elements = value.slice(1, -1).filter(({ kind }) => kind !== "newline");
    return elements.at(-1)?.text === "," ? elements.slice(0, -1) : elements;
  }

  private include(tokens: readonly Token[], from: number, out: Token[], depth: number): number {
    const name = tokens[from + 1];
    if (name.kind !== "quoted")
      throw new NftTextError("syntax error, unexpected string, expecting quoted string", name);
    const location = span(tokens[from], name);
    if (depth >= MAX_DEPTH) throw new NftTextError("Include nested too deeply, max 16 levels", location);
    const texts = this.includes(name.text);
    if (texts === null) {
      const line = { ...location, to: location.to + 1 };
      out.push(errorToken(new NftTextError(`File not found: ${name.text}`, line)));
      return from + 2;
    }
    for (const text of texts) {
      const included = tokenize(text).slice(0, -1);
      for (const token of this.expand(included, depth + 1))
        out.push({ ...token, ...location, included: token.included ?? { text, line: token.line } });
      out.push({ kind: "newline", text: "newline", ...location });
    }
    return from + 2;
  }
}

/** Reports whether two tokens can be neighbours in a value. */
function mayFollow(before: Token | undefined, token: Token): boolean {
  if (token.kind === "sign") return /^(?:[-{}()[\],.:/|&^+]|<<|>>)$/.test(token.text);
  if (before === undefined || before.kind === "sign") return true;
  if (before.kind === "newline" || token.kind === "newline") return before.kind !== token.kind;
  return KEYWORDS.has(before.text) || KEYWORDS.has(token.text);
}

/** Returns a placeholder token for a failed expansion. */
function errorToken(error: NftTextError): Token {
  return { ...error.location, kind: "sign", text: "\0", error };
}

function isSign(token: Token, text: string): boolean {
  return token.kind === "sign" && token.text === text;
}

function endsLine(token: Token): boolean {
  return token.kind === "newline" || token.kind === "end" || isSign(token, ";");
}
