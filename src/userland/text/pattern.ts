/**
 * Shell patterns (POSIX XCU 2.14): `*`, `?`, `[…]`, and extglob groups such as `@(a|b)`. A backslash quotes
 * the next character.
 */
import { escapeRegex } from "../../util/escape-regex.ts";
import { LinearRegExp } from "./linear-regex.ts";
import { CLASSES } from "./regex.ts";

/** Escapes `text` so that it matches literally. */
export function escapePattern(text: string): string {
  return text.replace(/[*?[\]\\()|]/g, "\\$&");
}

/**
 * Translates a pattern to regular expression source. `star` and `any` are the translations of `*` and `?`.
 */
export function patternSource(pattern: string, star = "[^]*", any = "[^]"): string {
  let out = "";
  for (let i = 0; i < pattern.length; i++) {
    const c = pattern[i];
    const end = pattern[i + 1] === "(" && "?*+@!".includes(c) ? groupEnd(pattern, i + 1) : -1;
    if (end > 0) {
      const inside = alternatives(pattern.slice(i + 2, end)).map((one) => patternSource(one, star, any));
      const group = `(?:${inside.join("|")})`;
      if (c === "!") {
        const rest = patternSource(pattern.slice(end + 1), star, any);
        return `${out}(?!${group}${rest}$)${star}${rest}`;
      }
      out += group + (c === "@" ? "" : c);
      i = end;
    } else if (c === "\\") out += escapeRegex(pattern[++i] ?? "\\");
    else if (c === "*") out += star;
    else if (c === "?") out += any;
    else if (c === "[") {
      const close = bracketEnd(pattern, i);
      if (close < 0) out += "\\[";
      else {
        out += bracket(pattern.slice(i + 1, close));
        i = close;
      }
    } else out += escapeRegex(c);
  }
  return out;
}

/** Reports whether the pattern matches all of `text`. */
export function patternMatches(pattern: string, text: string, ignoresCase = false): boolean {
  return new LinearRegExp(`^(?:${patternSource(pattern)})$`, ignoresCase ? "i" : "").test(text);
}

/** Returns the offset of the parenthesis that closes the one at `start`, or -1. */
function groupEnd(pattern: string, start: number): number {
  let depth = 0;
  for (let i = start; i < pattern.length; i++) {
    if (pattern[i] === "\\") i++;
    else if (pattern[i] === "(") depth++;
    else if (pattern[i] === ")" && --depth === 0) return i;
  }
  return -1;
}

/** Splits at the top-level `|` characters. */
function alternatives(text: string): string[] {
  const found = [""];
  for (let i = 0, depth = 0; i < text.length; i++) {
    const part = text[i] === "\\" ? text.slice(i, ++i + 1) : text[i];
    depth += Number(part === "(") - Number(part === ")");
    if (part === "|" && depth === 0) found.push("");
    else found[found.length - 1] += part;
  }
  return found;
}

/** Returns the offset of the `]` that ends the bracket expression at `start`, or -1. */
function bracketEnd(pattern: string, start: number): number {
  let i = start + 1;
  if (pattern[i] === "!" || pattern[i] === "^") i++;
  if (pattern[i] === "]") i++;
  for (; i < pattern.length; i++) {
    if (pattern.startsWith("[:", i)) i = pattern.indexOf(":]", i) + 1 || pattern.length;
    else if (pattern[i] === "\\") i++;
    else if (pattern[i] === "]") return i;
  }
  return -1;
}

/** A character class, or a character with an optional end of its range. */
const BRACKET_ITEM = /\[:(\w+):\]|\\?(.)(?:-\\?(.))?/gs;

function bracket(inside: string): string {
  const negated = /^[!^]/.test(inside);
  const literal = (c: string): string => c.replace(/[-\\[\]^]/, "\\$&");
  const body = (negated ? inside.slice(1) : inside).replace(
    BRACKET_ITEM,
    (_, name: string | undefined, from: string, to: string | undefined) => {
      if (name !== undefined) return Object.hasOwn(CLASSES, name) ? CLASSES[name] : "";
      if (to === undefined) return literal(from);
      // A descending range matches nothing.
      return from > to ? "" : `${literal(from)}-${literal(to)}`;
    },
  );
  // RE2 has no empty class.
  if (body === "") return negated ? "[\\s\\S]" : "[^\\s\\S]";
  return `[${negated ? "^" : ""}${body}]`;
}
