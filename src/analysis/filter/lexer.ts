/** Tokenizes filter expressions by longest match, like libpcap's scanner.l. */

import { parseIp6Words } from "../../engine/wire/address.ts";
import { UsageError } from "../../util/errors.ts";
import { CONSTANTS, KEYWORDS } from "./keywords.ts";

/** A filter compilation error, with tcpdump's message. */
export class FilterError extends UsageError {
  constructor(message: string) {
    super(`tcpdump: ${message}`, 1);
    this.name = "FilterError";
  }
}

export interface FilterToken {
  /** `end` follows the last token. A backslash turns a keyword into a name: `ip proto \tcp`. */
  readonly kind: "keyword" | "name" | "number" | "address" | "address6" | "mac" | "symbol" | "end";
  readonly text: string;
  /** Value of a number token. */
  readonly value: number;
}

const SPACE = /^[ \r\n\t]+/;
const SYMBOL = /^(?:&&|\|\||<<|>>|<=|>=|!=|==|[()[\]!<>=+\-*/%&|^:])/;
const NUMBER = "(?:0[xX][0-9a-fA-F]+|[0-9]+)";
const BYTE = "[0-9a-fA-F]{1,2}";
const MAC = [":", "-", "\\."].map((by) => `${BYTE}(?:${by}${BYTE}){5}`).join("|");

/** Token patterns. The earlier one wins if two matches have equal length. */
const PATTERNS: readonly (readonly [FilterToken["kind"], RegExp])[] = [
  ["mac", new RegExp(`^(?:${MAC}|[0-9a-fA-F]{4}(?:\\.[0-9a-fA-F]{4}){2}|[0-9a-fA-F]{12})`)],
  ["number", new RegExp(`^${NUMBER}`)],
  ["address", new RegExp(`^${NUMBER}(?:\\.${NUMBER}){1,3}`)],
  ["address6", /^[0-9a-fA-F]*:[0-9a-fA-F:.]*/],
  ["name", /^[A-Za-z0-9](?:[-_.A-Za-z0-9]*[.A-Za-z0-9])?/],
  ["name", /^\\[^ !()\n\t]+/],
];

/** Parses a number. A leading 0 means octal. */
function numberValue(text: string): number {
  const isOctal = /^0[0-9]/.test(text);
  if (isOctal && /[89]/.test(text)) throw new FilterError(`number ${text} contains non-octal digit`);
  const value = isOctal ? Number.parseInt(text, 8) : Number(text);
  if (value > 0xffffffff) throw new FilterError(`number ${text} overflows 32 bits`);
  return value;
}

function longest(rest: string): readonly [FilterToken["kind"], string] {
  let found: readonly [FilterToken["kind"], string] = ["end", ""];
  for (const [kind, pattern] of PATTERNS) {
    const text = pattern.exec(rest)?.[0] ?? "";
    if (text.length <= found[1].length || (kind === "address6" && parseIp6Words(text) === null)) continue;
    found = [kind, text];
  }
  return found;
}

function tokenAt(rest: string): FilterToken {
  const [kind, text] = longest(rest);
  const constant = CONSTANTS.get(text);
  if (constant !== undefined) return { kind: "number", text, value: constant };
  if (kind === "number") return { kind, text, value: numberValue(text) };
  const symbol = kind === "end" ? SYMBOL.exec(rest)?.[0] : undefined;
  if (symbol !== undefined) return { kind: "symbol", text: symbol, value: 0 };
  if (kind === "end") throw new FilterError("can't parse filter expression: syntax error");
  return { kind: KEYWORDS.has(text) ? "keyword" : kind, text, value: 0 };
}

/** Tokenizes an expression. Throws FilterError for an invalid character. */
export function lexFilter(text: string): FilterToken[] {
  const tokens: FilterToken[] = [];
  for (let at = SPACE.exec(text)?.[0].length ?? 0; at < text.length;) {
    const token = tokenAt(text.slice(at));
    const isEscaped = token.text.startsWith("\\");
    tokens.push(isEscaped ? { ...token, text: token.text.slice(1) } : token);
    at += token.text.length;
    at += SPACE.exec(text.slice(at))?.[0].length ?? 0;
  }
  tokens.push({ kind: "end", text: "", value: 0 });
  return tokens;
}
