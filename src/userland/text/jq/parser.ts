/** The jq parser (parser.y of jq 1.6). As in jq 1.7, `else` is optional. */

import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { MAX_NESTING } from "../../command/limits.ts";
import type { Ast, Definition, Pattern } from "./ast.ts";
import { boundBy } from "./patterns.ts";
import { join, OPERATORS } from "./precedence.ts";
import { isKeyword, type Token, Tokens } from "./tokens.ts";

const IDENTITY: Ast = { kind: "identity" };

export class Parser {
  private readonly tokens: Tokens;
  private readonly isKnown: (name: string) => boolean;
  /** The functions (`map/1`) and variables (`$x`) in scope. */
  private scope: readonly string[];
  private depth = 0;

  /** `isKnown` reports whether a function is built in. */
  constructor(source: string, variables: readonly string[], isKnown: (name: string) => boolean) {
    this.tokens = new Tokens(source);
    this.scope = variables.map((name) => `$${name}`);
    this.isKnown = isKnown;
  }

  /** Parses a program. Throws UsageError with jq's message and status 3. */
  program(): Ast {
    const ast = this.tokens.peek().kind === "end" ? IDENTITY : this.pipe();
    if (this.tokens.peek().kind !== "end") this.tokens.unexpected("$end");
    return ast;
  }

  /** Parses a sequence of definitions. */
  definitions(): Definition[] {
    const found: Definition[] = [];
    while (this.tokens.skip("def")) found.push(this.definition());
    return found;
  }

  private pipe(): Ast {
    return this.expression(1);
  }

  /** Parses a pipeline, and the token that must follow it. */
  private pipeThrough(end: string): Ast {
    const ast = this.pipe();
    this.tokens.expect(end);
    return ast;
  }

  private within<T>(names: readonly string[], read: () => T): T {
    const { scope } = this;
    this.scope = [...scope, ...names];
    const result = read();
    this.scope = scope;
    return result;
  }

  private expression(minLevel: number): Ast {
    if (this.depth > MAX_NESTING) throw new UsageError(`jq: more than ${MAX_NESTING} nested expressions`, 3);
    this.depth++;
    let left = this.operand();
    for (;;) {
      const { kind, text } = this.tokens.peek();
      const known = (kind === "sign" || kind === "word") && Object.hasOwn(OPERATORS, text);
      if (!known || OPERATORS[text][0] < minLevel) break;
      const [level, side] = OPERATORS[text];
      this.tokens.take();
      left = join(text, left, this.expression(side === "right" ? level : level + 1));
      if (side === "none" && OPERATORS[this.tokens.peek().text]?.[0] === level) this.tokens.unexpected();
    }
    this.depth--;
    return left;
  }

  /** Parses an operand. Definitions, labels and bindings extend to the end of the pipeline. */
  private operand(): Ast {
    const { tokens } = this;
    if (tokens.skip("def")) {
      const definition = this.definition();
      const body = this.within([`${definition.name}/${definition.parameters.length}`], () => this.pipe());
      return { kind: "define", definition, body };
    }
    if (tokens.skip("-")) return { kind: "negate", of: this.expression(9) };
    if (tokens.skip("label")) {
      const name = this.variableName();
      tokens.expect("|");
      return { kind: "label", name, body: this.within([`*${name}`], () => this.pipe()) };
    }
    const term = this.term();
    return tokens.skip("as") ? this.binding(term) : term;
  }

  private binding(source: Ast): Ast {
    const patterns = [this.pattern()];
    while (this.tokens.skip("?//")) patterns.push(this.pattern());
    this.tokens.expect("|");
    const body = this.within(patterns.flatMap(namesOf), () => this.pipe());
    return { kind: "bind", source, patterns, body };
  }

  private definition(): Definition {
    const { tokens } = this;
    const name = this.name();
    const parameters: string[] = [];
    if (tokens.skip("("))
      do parameters.push((tokens.skip("$") ? "$" : "") + this.name());
      while (tokens.skip(";"));
    if (parameters.length > 0) tokens.expect(")");
    tokens.expect(":");
    const inside = parameters.flatMap((one) =>
      one.startsWith("$") ? [one, `${one.slice(1)}/0`] : [`${one}/0`],
    );
    const body = this.within([`${name}/${parameters.length}`, ...inside], () => this.pipe());
    tokens.expect(";");
    return { name, parameters, body };
  }

  private name(): string {
    const { kind } = this.tokens.peek();
    if (kind !== "word") this.tokens.unexpected("IDENT");
    return this.tokens.take().text;
  }

  private variableName(): string {
    this.tokens.expect("$");
    return this.name();
  }

  private pattern(): Pattern {
    const { tokens } = this;
    const members: { key: Ast; name: string | null; pattern: Pattern | null }[] = [];
    if (tokens.skip("[")) {
      do
        members.push({
          key: { kind: "literal", value: members.length },
          name: null,
          pattern: this.pattern(),
        });
      while (tokens.skip(","));
      tokens.expect("]");
      return { kind: "members", members };
    }
    if (!tokens.skip("{")) return { kind: "name", name: this.variableName() };
    do {
      const name = tokens.skip("$") ? this.name() : null;
      const key: Ast = name === null ? this.objectKey() : { kind: "literal", value: name };
      const pattern = tokens.skip(":") ? this.pattern() : null;
      if (name === null && pattern === null) tokens.unexpected();
      members.push({ key, name, pattern });
    } while (tokens.skip(","));
    tokens.expect("}");
    return { kind: "members", members };
  }

  private term(): Ast {
    let term = this.primary();
    for (;;) {
      const { kind, text } = this.tokens.peek();
      if (kind === "field") {
        this.tokens.take();
        term = { kind: "index", of: term, key: { kind: "literal", value: text.slice(1) } };
      } else if (this.tokens.skip("[")) term = this.bracket(term);
      else if (this.tokens.skip("?")) term = { kind: "try", body: term, handler: null };
      else if (this.tokens.skip(".")) term = { kind: "index", of: term, key: this.quotedKey() };
      else return term;
    }
  }

  private quotedKey(): Ast {
    if (this.tokens.peek().kind !== "quote") this.tokens.unexpected("FORMAT or QQSTRING_START");
    return this.text("");
  }

  /** Parses an index, a slice or `[]` after the opening bracket. */
  private bracket(of: Ast): Ast {
    const { tokens } = this;
    if (tokens.skip("]")) return { kind: "iterate", of };
    if (tokens.skip(":")) return { kind: "slice", of, from: null, to: this.pipeThrough("]") };
    const key = this.pipe();
    if (tokens.skip(":"))
      return { kind: "slice", of, from: key, to: tokens.skip("]") ? null : this.pipeThrough("]") };
    tokens.expect("]");
    return { kind: "index", of, key };
  }

  private primary(): Ast {
    const { tokens } = this;
    const token = tokens.peek();
    if (token.kind === "quote") return this.text("");
    if (token.kind === "word") return this.word(token);
    if (token.kind === "sign") return this.sign();
    if (token.kind === "end" || token.kind === "invalid") tokens.unexpected();
    tokens.take();
    if (token.kind === "number") return { kind: "literal", value: Number(token.text) };
    if (token.kind === "field")
      return { kind: "index", of: IDENTITY, key: { kind: "literal", value: token.text.slice(1) } };
    if (tokens.peek().kind === "quote") return this.text(token.text);
    return { kind: "text", format: token.text, parts: [IDENTITY] };
  }

  private sign(): Ast {
    const { tokens } = this;
    if (tokens.skip("..")) return { kind: "call", name: "recurse", args: [] };
    if (tokens.skip(".")) {
      if (tokens.peek().kind === "quote") return { kind: "index", of: IDENTITY, key: this.text("") };
      return tokens.skip("[") ? this.bracket(IDENTITY) : IDENTITY;
    }
    if (tokens.skip("(")) return this.pipeThrough(")");
    if (tokens.skip("[")) return { kind: "array", of: tokens.skip("]") ? null : this.pipeThrough("]") };
    if (tokens.skip("{")) return this.object();
    return tokens.peek().text === "$" ? this.variable() : tokens.unexpected();
  }

  private variable(): Ast {
    const { at } = this.tokens.take();
    const { text } = this.tokens.peek();
    if (text === "__loc__") {
      this.tokens.take();
      return {
        kind: "literal",
        value: new Map<string, string | number>([
          ["file", "<top-level>"],
          ["line", this.tokens.lineAt(at)],
        ]),
      };
    }
    const name = this.name();
    if (!this.scope.includes(`$${name}`)) throw this.tokens.problem(`$${name} is not defined`, at);
    return { kind: "variable", name };
  }

  private word(token: Token): Ast {
    const { tokens } = this;
    tokens.take();
    switch (token.text) {
      case "if":
        return this.conditional();
      case "try": {
        const body = this.operandOfTry();
        return { kind: "try", body, handler: tokens.skip("catch") ? this.operandOfTry() : null };
      }
      case "reduce":
      case "foreach":
        return this.loop(token.text);
      case "break": {
        const name = this.variableName();
        if (!this.scope.includes(`*${name}`))
          throw tokens.problem(`$*label-${name} is not defined`, token.at);
        return { kind: "break", name };
      }
      case "import":
      case "include":
        throw new NotModelledError(`jq's modules (${token.text})`);
      default:
        return this.call(token);
    }
  }

  private operandOfTry(): Ast {
    return this.tokens.skip("-") ? { kind: "negate", of: this.term() } : this.term();
  }

  private call({ text: name, at }: Token): Ast {
    const { tokens } = this;
    if (isKeyword(name)) throw tokens.problem(`syntax error, unexpected ${name}`, at, true);
    if (name === "null") return { kind: "literal", value: null };
    if (name === "true" || name === "false") return { kind: "literal", value: name === "true" };
    const args: Ast[] = [];
    if (tokens.skip("(")) {
      do args.push(this.pipe());
      while (tokens.skip(";"));
      tokens.expect(")");
    }
    const full = `${name}/${args.length}`;
    if (!this.scope.includes(full) && !this.isKnown(full)) throw tokens.problem(`${full} is not defined`, at);
    return { kind: "call", name, args };
  }

  private conditional(): Ast {
    const { tokens } = this;
    const test = this.pipeThrough("then");
    const then = this.pipe();
    if (tokens.skip("elif")) return { kind: "if", test, then, otherwise: this.conditional() };
    const otherwise = tokens.skip("else") ? this.pipe() : IDENTITY;
    tokens.expect("end");
    return { kind: "if", test, then, otherwise };
  }

  private loop(kind: "reduce" | "foreach"): Ast {
    const { tokens } = this;
    const source = this.term();
    tokens.expect("as");
    const pattern = this.pattern();
    if (!tokens.skip("(")) tokens.unexpected("'('");
    const init = this.pipeThrough(";");
    const [update, extract] = this.within(namesOf(pattern), () => [
      this.pipe(),
      kind === "foreach" && tokens.skip(";") ? this.pipe() : IDENTITY,
    ]);
    tokens.expect(")");
    return { kind, source, pattern, init, update, extract };
  }

  /** Parses an object key: a name, a string or a parenthesized expression. */
  private objectKey(): Ast {
    const { tokens } = this;
    const { kind, text } = tokens.peek();
    if (kind === "quote") return this.text("");
    if (kind === "format") {
      tokens.take();
      return this.text(text);
    }
    if (tokens.skip("(")) return this.pipeThrough(")");
    if (kind !== "word" && kind !== "number") tokens.unexpected();
    tokens.take();
    return { kind: "literal", value: text };
  }

  private object(): Ast {
    const { tokens } = this;
    const entries: [Ast, Ast][] = [];
    if (tokens.skip("}")) return { kind: "object", entries };
    do entries.push(this.entry());
    while (tokens.skip(","));
    if (!tokens.skip("}")) tokens.unexpected("'}'");
    return { kind: "object", entries };
  }

  private entry(): [Ast, Ast] {
    const { tokens } = this;
    if (tokens.peek().text === "$") {
      const value = this.variable();
      const name = value.kind === "variable" ? value.name : "__loc__";
      return [{ kind: "literal", value: name }, value];
    }
    const isComputed = tokens.peek().text === "(";
    const key = this.objectKey();
    if (tokens.skip(":")) return [key, this.entryValue()];
    if (isComputed) tokens.unexpected("':'");
    return [key, { kind: "index", of: IDENTITY, key }];
  }

  /** Parses terms joined by pipes. A comma starts the next entry. */
  private entryValue(): Ast {
    const left = this.operandOfTry();
    return this.tokens.skip("|") ? { kind: "pipe", left, right: this.entryValue() } : left;
  }

  /**
   * Parses a string with interpolations, such as `"\(.a) b"`. `format` applies to the interpolated values.
   */
  private text(format: string): Ast {
    this.tokens.take();
    const parts: (string | Ast)[] = [];
    for (;;) {
      const { text, ended } = this.tokens.textPart();
      if (text !== "") parts.push(text);
      if (ended) break;
      parts.push(this.pipe());
      if (this.tokens.peek().text !== ")") this.tokens.unexpected();
      this.tokens.take();
    }
    if (parts.every((part) => typeof part === "string")) return { kind: "literal", value: parts.join("") };
    return { kind: "text", format: format || "@text", parts };
  }
}

const namesOf = (pattern: Pattern): string[] => boundBy(pattern).map((name) => `$${name}`);
