/**
 * Parses haproxy.cfg (HAProxy 2.6 configuration manual) into sections, for the settings that affect load
 * balancing.
 */
import { TIME_UNITS } from "../../../engine/sim/time-units.ts";
import { UsageError } from "../../../util/errors.ts";
import { Conditionals } from "./conditionals.ts";

/** A tokenized line and its line number. */
export interface ConfigLine {
  readonly tokens: readonly string[];
  readonly number: number;
}

export interface Section {
  readonly kind: "global" | "defaults" | "frontend" | "backend" | "listen" | "other";
  readonly name: string;
  readonly lines: readonly ConfigLine[];
}

const KINDS: ReadonlySet<string> = new Set(["global", "defaults", "frontend", "backend", "listen"]);
const OTHERS: ReadonlySet<string> = new Set([
  "resolvers",
  "peers",
  "userlist",
  "mailers",
  "program",
  "cache",
  "http-errors",
  "ring",
  "log-forward",
  "fcgi-app",
  // Releases after 2.6 have these.
  "acme",
  "crt-store",
  "log-profile",
  "traces",
]);

const ESCAPES: Readonly<Record<string, string>> = { r: "\r", n: "\n" };

/** Separates the words of a variable with `[*]` until the line is split. */
const BREAK = "\0";

const expanded = (text: string, env: ReadonlyMap<string, string>): string =>
  text.replace(
    /\\(.)|\$(?:\{(\w+)(\[\*\])?(?:-([^}]*))?\}|(\w+))/g,
    (_, letter, braced, isList, otherwise = "", bare) => {
      if (letter !== undefined) return ESCAPES[letter] ?? letter;
      const value: string = env.get(braced ?? bare) ?? otherwise;
      return isList === undefined ? value : value.trim().replace(/\s+/g, BREAK);
    },
  );

/**
 * Splits a line into tokens. Quotes and backslashes preserve spaces, `#` starts a comment, and `$NAME`
 * expands in double quotes. Parts without a space between them are one token.
 */
function tokenize(line: string, env: ReadonlyMap<string, string>): string[] {
  const words = line.match(/#.*|(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s"'#\\]|\\.)+/g) ?? [];
  return words
    .filter((word) => !word.startsWith("#"))
    .flatMap((word) =>
      word
        .replace(/"((?:[^"\\]|\\.)*)"|'([^']*)'|\\(.)/g, (_, double, single, letter) =>
          double === undefined ? (single ?? ESCAPES[letter] ?? letter) : expanded(double, env),
        )
        .split(BREAK),
    );
}

/** Applies `setenv` and its relatives, which change how later lines expand. */
function changeEnvironment(env: Map<string, string>, [keyword, ...args]: readonly string[]): void {
  if (keyword === "setenv" || (keyword === "presetenv" && !env.has(args[0]))) env.set(args[0], args[1] ?? "");
  if (keyword === "unsetenv" || keyword === "resetenv")
    for (const name of [...env.keys()])
      if (args.includes(name) === (keyword === "unsetenv")) env.delete(name);
}

/** Returns the lines outside the branches that do not count, and those with a condition that is not modelled. */
function linesOf(text: string, given: ReadonlyMap<string, string>): [ConfigLine[], guessed: ConfigLine[]] {
  const [lines, guessed]: ConfigLine[][] = [[], []];
  const env = new Map(given);
  const conditionals = new Conditionals();
  for (const [i, row] of text.split(/\r?\n/).entries()) {
    const line = { tokens: tokenize(row, env), number: i + 1 };
    const [first = ""] = line.tokens;
    if (/^\.(?:if|elif|else|endif)$/.test(first)) {
      if (!conditionals.follow(line.tokens, env)) guessed.push(line);
    } else if (
      conditionals.isActive &&
      line.tokens.length > 0 &&
      !/^\.(?:diag|notice|warning)$/.test(first)
    ) {
      changeEnvironment(env, line.tokens);
      lines.push(line);
    }
  }
  return [lines, guessed];
}

/** HAProxy 2.6 only warns of text after the unit, as in `15min`. */
const TIME = /^(\d+)(?:(us|ms|s|m|h|d).*)?/;

/** Returns HAProxy's message for a `timeout` line whose value is not a time, or null. */
function timeoutProblem([keyword, name, value = ""]: readonly string[]): string | null {
  const [wrong] = value.replace(TIME, "");
  return keyword === "timeout" && wrong !== undefined
    ? `unexpected character '${wrong}' in 'timeout ${name}'`
    : null;
}

/** Throws UsageError with HAProxy's message for a line outside a section, or an invalid timeout. */
export function sectionsOf(text: string, file: string, env: ReadonlyMap<string, string>): Section[] {
  const sections: (Section & { readonly lines: ConfigLine[] })[] = [];
  const [lines, guessed] = linesOf(text, env);
  for (const { tokens, number } of lines) {
    const [first, name = ""] = tokens;
    if (KINDS.has(first) || OTHERS.has(first)) {
      const kind = KINDS.has(first) ? (first as Section["kind"]) : "other";
      // Further words become a line, to be classified. The latest `defaults` apply to a proxy without `from` too.
      const more = tokens.slice(2);
      const latest = sections.findLast((section) => section.kind === "defaults");
      const isImplied =
        more.length === 0 || (kind !== "defaults" && more.join(" ") === `from ${latest?.name}`);
      sections.push({ kind, name, lines: isImplied ? [] : [{ tokens: more, number }] });
      continue;
    }
    const problem =
      sections.length === 0 ? `unknown keyword '${first}' out of section.` : timeoutProblem(tokens);
    if (problem !== null)
      throw new UsageError(
        `[ALERT]    (1) : config : parsing [${file}:${number}]${sections.length === 0 ? "" : " "}: ${problem}\n[ALERT]    (1) : config : Error(s) found in configuration file : ${file}\n[ALERT]    (1) : config : Fatal errors found in configuration.`,
        1,
      );
    sections.at(-1)!.lines.push({ tokens, number });
  }
  // Another branch could change any section.
  return guessed.length === 0 ? sections : [...sections, { kind: "global", name: "", lines: guessed }];
}

/** Reports whether a section stands for the conditions that are not modelled. */
export const isGuessed = ({ lines }: Section): boolean => lines[0]?.tokens[0].startsWith(".") === true;

/** Parses a time such as `2s` or `5000` into ns. Returns 0 for anything else. */
export function timeOf(text: string, defaultUnit = "ms"): number {
  const [whole, value, unit = defaultUnit] = TIME.exec(text) ?? [];
  return whole === text ? Number(value) * TIME_UNITS[unit] : 0;
}

/** The parameters of `bind` and `server` lines that have no value. */
const FLAG =
  /^(?:accept-proxy|agent-check|allow-0rtt|backup|check|check-(?:send-proxy|ssl|via-socks4)|defer-accept|disabled|enabled|force-.*|generate-certificates|if-none|non?-.*|prefer-client-ciphers|send-proxy.*|ssl|ssl-reuse|stick|strict-sni|tfo|tls-tickets|transparent|v4v6|v6only)$/;

/**
 * Parses the parameters of a `bind` or `server` line. A flag has the value "". `no-check` and the like cancel an
 * earlier parameter.
 */
export function parametersOf(words: readonly string[]): Map<string, string> {
  const found = new Map<string, string>();
  for (let i = 0; i < words.length; i++) {
    const name = words[i];
    if (name === "enabled") found.delete("disabled");
    else if (name.startsWith("no-")) found.delete(name.slice("no-".length));
    else found.set(name, FLAG.test(name) ? "" : (words[++i] ?? ""));
  }
  return found;
}
