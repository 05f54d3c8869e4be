/**
 * Format strings, backslash escapes and number parsing for printf(1) and echo -e (POSIX XBD chapter 5, bash
 * printf.def).
 */
import { CONTROL_ESCAPES } from "../../util/control-escapes.ts";
import { byteCharacter, bytewise, joinedText } from "../../util/utf8.ts";

const SIMPLE: Record<string, string> = {
  ...CONTROL_ESCAPES,
  "\\": "\\",
  '"': '"',
  e: "\x1b",
};

const ESCAPE = /\\(x[0-9a-fA-F]{1,2}|u[0-9a-fA-F]{1,4}|U[0-9a-fA-F]{1,8}|0[0-7]{0,3}|.)/gs;

/** Decodes backslash escapes. */
export function unescapeText(text: string): string {
  const plain = text.replace(ESCAPE, (token, body: string) => {
    const hex = Number.parseInt(body.slice(1), 16);
    if (body.startsWith("x") && body.length > 1) return byteCharacter(hex);
    if (/^u./i.test(body)) return String.fromCodePoint(hex);
    if (body.startsWith("0")) return byteCharacter(Number.parseInt(body, 8) & 0xff);
    return SIMPLE[body] ?? token;
  });
  return joinedText(plain);
}

/** Returns the text before `\c`, which ends all output, or null if there is none. */
export const untilStop = (text: string): string | null =>
  /^(?:[^\\]|\\[^c])*?(?=\\c)/s.exec(text)?.[0] ?? null;

const DIRECTIVE = /%(?:%|([-+ 0#']*)(\d+|\*)?(?:\.(\d+|\*))?(?:ll|l|h|j|z|t)?([a-zA-Z]|.?))/gs;
const INTEGER_MAX = (1n << 63n) - 1n;
const UNSIGNED = 1n << 64n;

/** The result of applying a format. */
export interface Formatted {
  readonly text: string;
  /** Number of arguments consumed. */
  readonly used: number;
  /** Error messages, without the command name. Warnings do not affect the exit status. */
  readonly problems: readonly string[];
  /** True if an invalid directive or `\c` ended the output. */
  readonly stopped: boolean;
}

type IntegerReader = (word: string, problems: string[]) => bigint;

/** Parses an integer like strtoimax, with C's 0x and 0 prefixes. `'a` is a character code. */
function integerOf(word: string, problems: string[]): bigint {
  if (/^['"]/.test(word)) return BigInt(word.codePointAt(1) ?? 0);
  const [, sign, digits, rest] = /^\s*([-+]?)(0[xX][0-9a-fA-F]+|\d*)(.*)$/s.exec(word)!;
  const octal = /^0\d/.test(digits) ? /^[0-7]*/.exec(digits)![0] : null;
  if (word !== "" && (rest !== "" || digits === "" || (octal ?? digits) !== digits)) {
    const kind = /^0[xX]/.test(digits) ? "hex " : octal === null ? "" : "octal ";
    problems.push(`${word}: invalid ${kind}number`);
  }
  const size = BigInt(octal === null ? digits || "0" : `0o${octal}`);
  const value = sign === "-" ? -size : size;
  if (value <= INTEGER_MAX && value >= -INTEGER_MAX - 1n) return value;
  problems.push(`warning: ${word}: Numerical result out of range`);
  return sign === "-" ? -INTEGER_MAX - 1n : INTEGER_MAX;
}

function floatOf(word: string, problems: string[]): number {
  if (/^['"]/.test(word)) return word.codePointAt(1) ?? 0;
  const [, digits, rest] = /^(\s*[-+]?(?:\d+\.?\d*(?:[eE][-+]?\d+)?|\.\d+(?:[eE][-+]?\d+)?)?)(.*)$/s.exec(
    word,
  )!;
  if (word !== "" && (rest !== "" || Number.isNaN(Number.parseFloat(digits))))
    problems.push(`${word}: invalid number`);
  return Number.parseFloat(digits) || 0;
}

/** Pads an exponent to two digits, as C does. */
const exponent = (text: string): string =>
  text.replace(/e([-+])(\d)$/, (_, sign: string, digit: string) => `e${sign}0${digit}`);

/** Formats with fixed precision, rounding ties to even as C does. */
function fixed(value: number, precision: number): string {
  const [whole, fraction] = value.toFixed(Math.min(precision + 30, 100)).split(".");
  const kept = `${whole}${fraction.slice(0, precision)}`;
  const isEven = Number(kept.at(-1)) % 2 === 0;
  if (!isEven || !/^50*$/.test(fraction.slice(precision))) return value.toFixed(precision);
  return precision === 0 ? kept : `${whole}.${fraction.slice(0, precision)}`;
}

function formatFloat(value: number, verb: string, precision: number): string {
  if (verb === "f") return fixed(value, precision);
  if (verb === "e") return exponent(value.toExponential(precision));
  const power = value === 0 ? 0 : Math.floor(Math.log10(Math.abs(value)));
  const digits = Math.max(precision, 1);
  if (power < -4 || power >= digits)
    return exponent(value.toExponential(digits - 1).replace(/\.?0+(?=e)/, ""));
  const text = value.toPrecision(digits);
  return text.includes(".") ? text.replace(/\.?0+$/, "") : text;
}

interface Directive {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | null;
  readonly verb: string;
}

function signed(text: string, negative: boolean, flags: string): string {
  if (negative) return `-${text}`;
  return flags.includes("+") ? `+${text}` : flags.includes(" ") ? ` ${text}` : text;
}

function formatNumber(
  { flags, width, precision, verb }: Directive,
  word: string,
  problems: string[],
  readInteger: IntegerReader,
): string {
  const lower = verb.toLowerCase();
  let text: string;
  if ("feg".includes(lower)) {
    const value = floatOf(word, problems);
    text = signed(formatFloat(Math.abs(value), lower, precision ?? 6), value < 0, flags);
  } else {
    const value = readInteger(word, problems);
    const isSigned = lower === "d" || lower === "i";
    const size = isSigned ? (value < 0n ? -value : value) : (value + UNSIGNED) % UNSIGNED;
    const digits = size.toString(lower === "x" ? 16 : lower === "o" ? 8 : 10).padStart(precision ?? 1, "0");
    const mark = flags.includes("#") && size !== 0n ? (lower === "x" ? "0x" : lower === "o" ? "0" : "") : "";
    text = isSigned ? signed(digits, value < 0n, flags) : mark + digits;
  }
  if (flags.includes("0") && !flags.includes("-") && (precision === null || "feg".includes(lower))) {
    const lead = /^(?:[-+ ]|0x)?/.exec(text)![0];
    text = lead + text.slice(lead.length).padStart(width - lead.length, "0");
  }
  return verb === lower ? text : text.toUpperCase();
}

/** Applies one directive to one argument. Returns null if the directive is invalid. */
function formatDirective(
  directive: Directive,
  word: string,
  problems: string[],
  readInteger: IntegerReader,
): string | null {
  const { flags, width, precision, verb } = directive;
  let text: string;
  if (verb === "s" || verb === "b") {
    text = verb === "b" ? unescapeFormat(word) : word;
    if (precision !== null) text = joinedText(bytewise(text).slice(0, precision));
  } else if (verb === "q") text = quoted(word);
  else if (verb === "c") text = word.slice(0, 1);
  else if ("diuoxXfeEgG".includes(verb) && verb !== "")
    text = formatNumber(directive, word, problems, readInteger);
  else return null;
  // The width counts bytes.
  const columns = width - bytewise(text).length + text.length;
  return flags.includes("-") ? text.padEnd(columns) : text.padStart(columns);
}

/** Quotes a word for the shell (`%q`). A word with control characters uses `$'…'`. */
export function quoted(word: string): string {
  if (word === "") return "''";
  if (!/[\x00-\x1f\x7f]/.test(word)) return word.replace(/[^\w@%+=:./\u0080-\uffff-]/g, "\\$&");
  const shown = word.replace(/[\\'\x00-\x1f\x7f]/g, (c) => {
    const letter = Object.entries(SIMPLE).find(([, character]) => character === c)?.[0];
    return `\\${letter === "e" ? "E" : (letter ?? (c === "'" ? c : c.charCodeAt(0).toString(8).padStart(3, "0")))}`;
  });
  return `$'${shown}'`;
}

/** Decodes the escapes of a format or `$'…'`, where octal escapes need no leading zero. */
export const unescapeFormat = (text: string): string =>
  unescapeText(
    text.replace(/\\(\\|[1-7][0-7]{0,2})/g, (token, digits: string) =>
      digits === "\\" ? token : `\\0${digits}`,
    ),
  );

/** Applies `format`, with its escapes undecoded, once. awk passes its own `readInteger`. */
export function formatOnce(
  format: string,
  words: readonly string[],
  readInteger: IntegerReader = integerOf,
): Formatted {
  const problems: string[] = [];
  let used = 0;
  let text = "";
  let at = 0;
  for (const found of format.matchAll(DIRECTIVE)) {
    text += unescapeFormat(format.slice(at, found.index));
    at = found.index + found[0].length;
    const [whole, flags = "", width, precision, verb = ""] = found;
    if (whole === "%%") {
      text += "%";
      continue;
    }
    const number = (part: string | undefined): number | null =>
      part === undefined
        ? null
        : part === "*"
          ? Number(integerOf(words[used++] ?? "", problems))
          : Number(part);
    const columns = number(width) ?? 0;
    const directive = {
      flags: columns < 0 ? `${flags}-` : flags,
      width: Math.abs(columns),
      precision: number(precision),
      verb,
    };
    const word = words[used] ?? "";
    const end = verb === "b" ? untilStop(word) : null;
    const part = formatDirective(directive, end ?? word, problems, readInteger);
    if (part === null) {
      problems.push(verb === "" ? `\`%': missing format character` : `\`${verb}': invalid format character`);
      return { text, used, problems, stopped: true };
    }
    used++;
    text += part;
    if (end !== null) return { text, used, problems, stopped: true };
  }
  return { text: text + unescapeFormat(format.slice(at)), used, problems, stopped: false };
}

/** Implements the shell's printf, which reuses the format until the arguments run out. */
export function shellPrintf(format: string, words: readonly string[]): Formatted {
  const first = formatOnce(format, words);
  const problems = [...first.problems];
  let { text, used, stopped } = first;
  while (!stopped && used > 0 && used < words.length) {
    const more = formatOnce(format, words.slice(used, used + first.used));
    text += more.text;
    used += more.used;
    problems.push(...more.problems);
    stopped = more.stopped;
  }
  return { text, used, problems, stopped };
}
