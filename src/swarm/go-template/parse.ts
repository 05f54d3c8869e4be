/** Parses templates into syntax trees (text/template/parse/parse.go). */
import { lex, type Token, throwParseError } from "./lex.ts";
import { unquoted } from "./quote.ts";

export interface Pipe {
  /** The declared variables: none, one, or `$key, $value`. */
  readonly variables: readonly string[];
  /** True for `=`, false for `:=`. */
  readonly assigns: boolean;
  readonly commands: readonly (readonly Operand[])[];
  readonly at: number;
}

/** An operand of a command, with its chain of field accesses. `text` is its form in error messages. */
export interface Operand {
  readonly kind: "dot" | "variable" | "function" | "value" | "pipe" | "nil";
  /** Name of a variable or a function. */
  readonly name: string;
  readonly value: unknown;
  readonly pipe: Pipe | null;
  readonly fields: readonly string[];
  readonly text: string;
  readonly at: number;
}

export type Node =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "action"; readonly pipe: Pipe }
  | {
      readonly kind: "if" | "with" | "range";
      readonly pipe: Pipe;
      readonly body: readonly Node[];
      readonly otherwise: readonly Node[];
    }
  | { readonly kind: "template"; readonly name: string; readonly pipe: Pipe | null; readonly at: number }
  | { readonly kind: "break" | "continue" };

export interface Template {
  readonly body: readonly Node[];
  /** Templates declared by `define` and `block`. */
  readonly named: ReadonlyMap<string, readonly Node[]>;
}

const BLOCKS: ReadonlySet<string> = new Set(["if", "with", "range"]);

/** Parses a template or throws TemplateError. `isFunction` reports whether a function name is defined. */
export function parseTemplate(source: string, isFunction: (name: string) => boolean): Template {
  return new Parser(source, isFunction).parse();
}

class Parser {
  private readonly source: string;
  private readonly tokens: readonly Token[];
  private readonly isFunction: (name: string) => boolean;
  private readonly named = new Map<string, readonly Node[]>();
  private next = 0;
  private loops = 0;
  /** The variables in scope. */
  private scope = ["$"];

  constructor(source: string, isFunction: (name: string) => boolean) {
    this.source = source;
    this.tokens = lex(source);
    this.isFunction = isFunction;
  }

  parse(): Template {
    const { nodes, end } = this.list();
    if (end !== "") this.fail(`unexpected {{${end}}}`);
    return { body: nodes, named: this.named };
  }

  private fail(message: string, at = this.tokens[this.next]?.at ?? this.source.length): never {
    return throwParseError(this.source, at, message);
  }

  /**
   * Parses nodes up to and including the next `end` or `else` keyword. `end` is "" at the end of the input.
   */
  private list(): { nodes: Node[]; end: "" | "end" | "else" } {
    const nodes: Node[] = [];
    while (this.next < this.tokens.length) {
      const token = this.tokens[this.next++];
      if (token.kind === "text") {
        nodes.push({ kind: "text", text: token.text });
        continue;
      }
      this.space();
      const word = this.peek()?.kind === "word" ? this.peek()!.text : "";
      if (word === "end" || word === "else") {
        this.next++;
        return { nodes, end: word };
      }
      nodes.push(...this.actionNodes(word));
    }
    return { nodes, end: "" };
  }

  private actionNodes(word: string): Node[] {
    const { at } = this.peek() ?? { at: this.source.length };
    if (BLOCKS.has(word)) {
      this.next++;
      return [this.block(word as "if")];
    }
    if (word === "break" || word === "continue") {
      this.next++;
      if (this.loops === 0) this.fail(`{{${word}}} outside {{range}}`, at);
      this.close(word);
      return [{ kind: word }];
    }
    if (word === "define" || word === "block" || word === "template") return this.template(word, at);
    const pipe = this.pipe("command");
    return [{ kind: "action", pipe }];
  }

  private template(word: "define" | "block" | "template", at: number): Node[] {
    this.next++;
    this.space();
    const name = this.tokens[this.next++];
    if (name?.kind !== "string") this.fail(`unexpected ${this.describe(name)} in ${word} clause`, name?.at);
    const label = unquoted(name.text);
    this.space();
    const pipe = this.peek()?.kind === "close" ? null : this.pipe(`${word} clause`);
    if (pipe === null) this.close(`${word} clause`);
    if (word !== "template") {
      const { nodes, end } = this.list();
      if (end !== "end") this.fail(end === "" ? "unexpected EOF" : `unexpected {{${end}}}`);
      this.close("end");
      this.named.set(label, nodes);
    }
    return word === "define" ? [] : [{ kind: "template", name: label, pipe, at }];
  }

  private block(kind: "if" | "with" | "range"): Node {
    const known = [...this.scope];
    const pipe = this.pipe(kind);
    if (kind === "range") this.loops++;
    const { nodes: body, end } = this.list();
    if (kind === "range") this.loops--;
    let otherwise: Node[] = [];
    if (end === "else") otherwise = this.otherwise(kind);
    else if (end === "") this.fail("unexpected EOF");
    else this.close("end");
    this.scope = known;
    return { kind, pipe, body, otherwise };
  }

  /** Parses the branch after `else`. `{{else if X}}` opens a block that shares the outer block's `end`. */
  private otherwise(kind: string): Node[] {
    this.space();
    const token = this.peek();
    if (token?.kind === "word" && token.text === "if" && kind === "if") {
      this.next++;
      return [this.block("if")];
    }
    this.close("else");
    const { nodes, end } = this.list();
    if (end !== "end") this.fail(end === "" ? "unexpected EOF" : "expected end; found {{else}}");
    this.close("end");
    return nodes;
  }

  private peek(): Token | undefined {
    return this.tokens[this.next];
  }

  private space(): void {
    while (this.peek()?.kind === "space") this.next++;
  }

  private describe(token: Token | undefined): string {
    if (token === undefined) return "EOF";
    if (token.kind === "close") return '"}}"';
    return token.kind === "word" && (BLOCKS.has(token.text) || token.text === "end" || token.text === "else")
      ? `<${token.text}>`
      : JSON.stringify(token.text);
  }

  private close(context: string): void {
    this.space();
    const token = this.tokens[this.next++];
    if (token?.kind !== "close") this.fail(`unexpected ${this.describe(token)} in ${context}`, token?.at);
  }

  /** Parses a pipeline up to `}}`, or up to `)` if it is parenthesized. */
  private pipe(context: string, bracketed = false): Pipe {
    this.space();
    const { at } = this.peek() ?? { at: this.source.length };
    const { variables, assigns } = this.declarations(context);
    const commands: Operand[][] = [];
    for (;;) {
      const command = this.command(context);
      const token = this.tokens[this.next++];
      if (command.length === 0)
        this.fail(
          `missing value for ${commands.length > 0 && token?.kind === "close" ? "command" : context}`,
          token?.at,
        );
      if (commands.length > 0 && command[0].kind !== "function" && command[0].fields.length === 0)
        this.fail(`non executable command in pipeline stage ${commands.length + 1}`, command[0].at);
      commands.push(command);
      if (token?.kind === "mark" && token.text === "|") continue;
      const ends = bracketed ? token?.text === ")" : token?.kind === "close";
      if (!ends)
        this.fail(
          bracketed && (token === undefined || token.kind === "close")
            ? "unclosed left paren"
            : token?.text === ")"
              ? "unexpected right paren"
              : `unexpected ${this.describe(token)} in ${context}`,
          token?.at,
        );
      this.scope.push(...(assigns ? [] : variables));
      return { variables, assigns, commands, at };
    }
  }

  /** Parses `$a :=`, `$a =` or `$k, $v :=`. */
  private declarations(context: string): { variables: string[]; assigns: boolean } {
    const start = this.next;
    const variables: string[] = [];
    while (this.peek()?.kind === "variable") {
      variables.push(this.tokens[this.next++].text);
      this.space();
      const mark = this.peek()?.text;
      if (mark === ":=" || mark === "=") {
        this.next++;
        if (variables.length > 1 && context !== "range") this.fail(`too many declarations in ${context}`);
        return { variables, assigns: mark === "=" };
      }
      if (mark !== "," || context !== "range") break;
      this.next++;
      this.space();
    }
    this.next = start;
    return { variables: [], assigns: false };
  }

  private command(context: string): Operand[] {
    const operands: Operand[] = [];
    for (;;) {
      this.space();
      const token = this.peek();
      if (token === undefined || token.kind === "close" || token.text === "|" || token.text === ")")
        return operands;
      operands.push(this.operand(context));
      const after = this.peek()?.kind;
      if (after !== undefined && after !== "space" && after !== "close" && after !== "mark")
        this.fail(`unexpected ${this.describe(this.peek())} in operand`);
    }
  }

  private operand(context: string): Operand {
    const token = this.tokens[this.next++];
    const base = { name: "", value: null, pipe: null, fields: [], text: token.text, at: token.at };
    let found: Operand;
    if (token.kind === "field") found = { ...base, kind: "dot", fields: [token.text.slice(1)] };
    else if (token.kind === "variable") {
      if (!this.scope.includes(token.text))
        this.fail(`undefined variable ${JSON.stringify(token.text)}`, token.at);
      found = { ...base, kind: "variable", name: token.text };
    } else if (token.kind === "word") found = this.word(token, base);
    else if (token.text === ".") found = { ...base, kind: "dot" };
    else if (token.text === "(") {
      const pipe = this.pipe("parenthesized pipeline", true);
      const text = this.source.slice(token.at, this.tokens[this.next - 1].at + 1);
      found = { ...base, kind: "pipe", pipe, text };
    } else if (token.kind === "string" || token.kind === "char" || token.kind === "number")
      found = { ...base, kind: "value", value: this.literal(token) };
    else return this.fail(`unexpected ${this.describe(token)} in ${context}`, token.at);
    return this.withFields(found);
  }

  private word(token: Token, base: Omit<Operand, "kind">): Operand {
    if (token.text === "true" || token.text === "false")
      return { ...base, kind: "value", value: token.text === "true" };
    if (token.text === "nil") return { ...base, kind: "nil" };
    if (!this.isFunction(token.text))
      this.fail(`function ${JSON.stringify(token.text)} not defined`, token.at);
    return { ...base, kind: "function", name: token.text };
  }

  private literal({ kind, text, at }: Token): unknown {
    if (kind === "number") {
      const value = Number(text.replaceAll("_", "").replace(/^0(?=\d+$)/, "0o"));
      return Number.isNaN(value) ? this.fail(`bad number syntax: ${JSON.stringify(text)}`, at) : value;
    }
    if (kind === "char") return unquoted(`"${text.slice(1, -1).replace("\\'", "'")}"`).codePointAt(0);
    return text.startsWith("`") ? text.slice(1, -1) : unquoted(text);
  }

  /** Parses chained field accesses. Go's errors point at the first field that follows the operand. */
  private withFields(operand: Operand): Operand {
    const fields = [...operand.fields];
    let { text, at } = operand;
    const chained = this.peek()?.kind === "field" ? this.peek()!.at : -1;
    while (this.peek()?.kind === "field") {
      const token = this.tokens[this.next++];
      fields.push(token.text.slice(1));
      text += token.text;
    }
    if (chained >= 0) at = chained;
    if (chained >= 0 && (operand.kind === "value" || operand.kind === "nil"))
      this.fail(`unexpected . after term ${JSON.stringify(operand.text)}`, chained);
    return { ...operand, fields, text, at };
  }
}
