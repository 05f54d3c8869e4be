/** Regular expressions in jq. It uses Oniguruma, whose syntax is almost the same as JavaScript's. */
import { LinearRegExp } from "../linear-regex.ts";
import { isArray, type Json } from "./json.ts";
import { fail, named, short } from "./values.ts";

function compile(input: Json, regex: Json, flags: Json): { text: string; expression: RegExp } {
  const [source, letters] = isArray(regex) ? [regex[0], regex[1] ?? null] : [regex, flags];
  if (typeof input !== "string") return fail(`${named(input)} cannot be matched, as it is not a string`);
  if (typeof source !== "string") return fail(`${named(source)} cannot be matched, as it is not a string`);
  if (letters !== null && typeof letters !== "string") return fail(`${short(letters)} is not a string`);
  const invalid = /[^gimnpslx]/.exec(letters ?? "");
  if (invalid !== null) fail(`${letters} is not a valid modifier string`);
  const has = (letter: string) => (letters ?? "").includes(letter);
  const spaced = has("x")
    ? source.replace(/\\.|\s+|#.*/g, (part) => (part.startsWith("\\") ? part : ""))
    : source;
  const js = `${has("i") ? "i" : ""}${has("s") || has("p") ? "s" : ""}mu${has("g") ? "g" : ""}`;
  try {
    return { text: input, expression: new LinearRegExp(spaced.replaceAll("\\h", "[0-9a-fA-F]"), js) };
  } catch {
    return fail(
      `Regex failure: ${/\((?![^(]*\))/.test(source) ? "end pattern with unmatched parenthesis" : "invalid pattern"}`,
    );
  }
}

interface Found {
  readonly at: number;
  readonly groups: readonly (string | undefined)[];
  readonly names: readonly (string | null)[];
}

function find(text: string, expression: RegExp): Found[] {
  const names = Array.from(expression.source.matchAll(/\\.|\((?!\?(?!<[A-Za-z_]))(?:\?<(\w+)>)?/g))
    .filter(([part]) => part.startsWith("("))
    .map(([, name]) => name ?? null);
  const all: Found[] = [];
  expression.lastIndex = 0;
  for (let one = expression.exec(text); one !== null; one = expression.exec(text)) {
    if (one[0] === "" && one.index === text.length && all.length > 0) break;
    all.push({ at: one.index, groups: [...one], names });
    if (!expression.global) break;
    if (one[0] === "") expression.lastIndex++;
  }
  return all;
}

const object = (entries: Readonly<Record<string, Json>>): Json => new Map(Object.entries(entries));

/** Converts an offset to code points. */
const codePointOffset = (text: string, at: number): number => [...text.slice(0, at)].length;

/** Returns jq's match object for each match. */
export function matches(input: Json, regex: Json, flags: Json): Json[] {
  const { text, expression } = compile(input, regex, flags);
  return find(text, expression).map(({ at, groups, names }) =>
    object({
      offset: codePointOffset(text, at),
      length: [...groups[0]!].length,
      string: groups[0]!,
      captures: names.map((name, i) => {
        const part = groups[i + 1];
        if (part === undefined) return object({ offset: -1, string: null, length: 0, name });
        const from = text.indexOf(part, at);
        return object({ offset: codePointOffset(text, from), length: [...part].length, string: part, name });
      }),
    }),
  );
}

export function splitBy(input: Json, regex: Json, flags: Json): Json {
  const { text, expression } = compile(input, regex, `g${typeof flags === "string" ? flags : ""}`);
  const parts: string[] = [];
  let from = 0;
  for (const { at, groups } of find(text, expression)) {
    parts.push(text.slice(from, at));
    from = at + groups[0]!.length;
  }
  return [...parts, text.slice(from)];
}

/** Replaces matches. `replacement` receives the named groups of each. */
export function substitute(
  input: Json,
  regex: Json,
  flags: Json,
  replacement: (captures: Json) => Iterable<Json>,
): Json {
  const { text, expression } = compile(input, regex, flags);
  let result = "";
  let from = 0;
  for (const { at, groups, names } of find(text, expression)) {
    const captures = names.flatMap((name, i) =>
      name === null ? [] : [[name, groups[i + 1] ?? null] as const],
    );
    const [put] = replacement(new Map<string, Json>(captures));
    if (typeof put !== "string") fail(`${named(put ?? null)} cannot be added to a string`);
    result += text.slice(from, at) + (put as string);
    from = at + groups[0]!.length;
  }
  return result + text.slice(from);
}
