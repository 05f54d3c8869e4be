/** Parses the expression inside `[[ … ]]` (bash reference, Conditional Constructs). */
import type { Condition, Word } from "./ast.ts";
import { ShellSyntaxError } from "./syntax-error.ts";
import type { WordReader } from "./word-reader.ts";

const BINARY = /(?:==|=~|!=|=|<|>|-(?:eq|ne|lt|le|gt|ge|nt|ot|ef))(?=[ \t\n])/y;
const UNARY = /-[a-zA-Z](?=[ \t\n])/y;
const END = /\]\](?=[ \t\n;&|<>()]|$)/y;

/** Parses from after `[[` through the closing `]]`. */
export function readCondition(reader: WordReader): Condition {
  const condition = either(reader);
  reader.skipBlank(true);
  if (reader.takePattern(END) === null) reader.unexpected();
  return condition;
}

const either = (reader: WordReader): Condition => chain(reader, "or", both);
const both = (reader: WordReader): Condition => chain(reader, "and", primary);

/** Parses the operands of `||` or `&&`. */
function chain(reader: WordReader, kind: "or" | "and", operand: typeof primary): Condition {
  let left = operand(reader);
  for (;;) {
    reader.skipBlank(true);
    if (!reader.take(kind === "or" ? "||" : "&&")) return left;
    left = { kind, left, right: operand(reader) };
  }
}

function primary(reader: WordReader): Condition {
  reader.skipBlank(true);
  if (reader.takePattern(/!(?=[ \t\n])/y) !== null)
    return { kind: "not", operand: reader.nested(() => primary(reader)) };
  if (reader.take("(")) {
    const inner = reader.nested(() => either(reader));
    reader.skipBlank(true);
    if (!reader.take(")")) reader.unexpected();
    return inner;
  }
  const unary = reader.takePattern(UNARY);
  if (unary !== null) {
    reader.skipBlank(true);
    const operand = reader.word();
    if (operand !== null) return { kind: "unary", op: unary, operand };
  }
  const left = reader.word() ?? reader.unexpected();
  reader.skipBlank(true);
  const op = reader.takePattern(BINARY);
  if (op === null) return { kind: "unary", op: "-n", operand: left };
  reader.skipBlank(true);
  if (reader.startsWith("]]"))
    throw new ShellSyntaxError(
      { kind: "other", text: "unexpected argument `]]' to conditional binary operator" },
      reader.offset,
    );
  return {
    kind: "binary",
    op,
    left,
    right: op === "=~" ? regexWord(reader) : (reader.word() ?? reader.unexpected()),
  };
}

/** Reads a regular expression, which ends at the first blank outside parentheses. */
function regexWord(reader: WordReader): Word {
  const offset = reader.offset;
  const parts: Word["parts"][number][] = [];
  let depth = 0;
  for (;;) {
    parts.push(...reader.wordUntil(depth > 0 ? "()" : " \t\n()", false).parts);
    const c = reader.text[reader.offset];
    if (c !== "(" && !(c === ")" && depth > 0)) return { parts, offset };
    depth += c === "(" ? 1 : -1;
    parts.push({ kind: "text", text: c, quoted: false });
    reader.offset++;
  }
}
