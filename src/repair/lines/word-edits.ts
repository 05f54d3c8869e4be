/** Carries the correction of a listing over to a line as the user has written it. */

import { diffArrays } from "diff";
import { escapeRegex } from "../../util/escape-regex.ts";
import { distinct } from "../../util/group-by.ts";

/** Words of a listing that a correction replaces, and their neighbours. Each may be empty. */
export interface WordChange {
  readonly old: string;
  readonly now: string;
  readonly before: string;
  readonly after: string;
}

export const atomsOf = (listing: string): string[] => listing.match(/[\w.+-]+|\s+|./g) ?? [];

export function wordChanges(present: string, working: string): WordChange[] {
  const parts = diffArrays(atomsOf(present), atomsOf(working));
  const wordsAt = (i: number): string[] => parts[i]?.value.filter((one) => one.trim() !== "") ?? [];
  const changes = parts.flatMap(({ added, removed, value }, i): WordChange[] => {
    if (!removed && (!added || parts[i - 1]?.removed)) return [];
    const end = removed && parts[i + 1]?.added ? i + 1 : i;
    const [old, now] = [removed ? value.join("") : "", parts[end].added ? parts[end].value.join("") : ""];
    return [{ old, now, before: wordsAt(i - 1).at(-1) ?? "", after: wordsAt(end + 1)[0] ?? "" }];
  });
  return distinct(changes, ({ old, now }) => `${old} ${now}`);
}

/** The words that a listing shortens. */
const SHORT_FORMS: Readonly<Record<string, string>> = {
  "--source": "-s",
  "--src": "-s",
  "--destination": "-d",
  "--dst": "-d",
  "--in-interface": "-i",
  "--out-interface": "-o",
  "--source-port": "--sport",
  "--destination-port": "--dport",
  "--masquerading": "-m",
  "--gatewaying": "-g",
};

/** Returns what a literal becomes, if it spells the old word, or the part of it that changes. */
function respelled(literal: string, { old, now }: WordChange): string | undefined {
  if (literal === old || SHORT_FORMS[literal] === old) return now;
  if (literal.toLowerCase() === old) return now.toUpperCase();
  if (Number(literal) === Number(old) && Number.isInteger(Number(now)))
    return literal.startsWith("0x") ? `0x${Number(now).toString(16)}` : `${Number(now)}`;
  // Scripts compose addresses and names, as in `$NET.10` and `veth$i`.
  for (let at = old.indexOf(literal); at >= 0; at = old.indexOf(literal, at + 1)) {
    const [head, tail] = [old.slice(0, at), old.slice(at + literal.length)];
    const splitsNumber = [head.slice(-1) + literal[0], literal.at(-1) + tail.slice(0, 1)].some((pair) =>
      /\d\d/.test(pair),
    );
    if (!splitsNumber && now.length > head.length + tail.length && now.startsWith(head) && now.endsWith(tail))
      return now.slice(head.length, now.length - tail.length);
  }
  return undefined;
}

const VARIABLE = /\$(?:\{\w+\}|\d|\w+)/g;
/** The first alternative skips the name of a variable, and the operator before its default. */
const LITERAL = /\$(?:\{\w+(?::?[-=])?|\d|\w+)|[\w.+-]+/g;

const codeOf = (line: string): string =>
  line
    .replace(/(?:^|\s)#.*/, "")
    .replace(/\\$/, "")
    .trimEnd();

/** Returns a line for each match that `replace` has a text for. */
function variants(line: string, pattern: RegExp, replace: (word: string) => string | undefined): string[] {
  return [...codeOf(line).matchAll(pattern)].flatMap(({ 0: word, index }) => {
    const text = replace(word);
    return text === undefined ? [] : line.slice(0, index) + text + line.slice(index + word.length);
  });
}

/** Returns a line for each place at which it has the old words. */
export function withReplacement(line: string, change: WordChange): string[] {
  const { old, now } = change;
  if (old === "") return [];
  if (!/^[\w.+-]+$/.test(old)) return variants(line, new RegExp(escapeRegex(old), "g"), () => now);
  // A mark and its mask have the same word.
  const everywhere =
    codeOf(line).replace(LITERAL, (word) => (word === old ? now : word)) + line.slice(codeOf(line).length);
  return distinct([...variants(line, LITERAL, (word) => respelled(word, change)), everywhere]).filter(
    (one) => one !== line,
  );
}

/** Returns a line for each place at which new words can belong. */
export function withInsertion(line: string, { old, now, before, after }: WordChange): string[] {
  if (old !== "") return [];
  const spaced = now.endsWith(" ") ? ` ${now.trim()}` : now;
  return distinct([
    ...variants(line, LITERAL, (word) => (word === before ? word + spaced : undefined)),
    ...variants(line, LITERAL, (word) => (word === after && now.endsWith(" ") ? now + word : undefined)),
    ...(spaced.startsWith(" ") ? variants(line, /.$/g, (last) => last + spaced) : []),
  ]);
}

/** Returns a line for each of its variables, with `text` in that place. */
export const withoutVariable = (line: string, text: string): string[] =>
  variants(line, VARIABLE, (word) => (word === text ? undefined : text));

/** Returns the variable of the shell or of nft that a line sets to a value. */
export function variableWith(line: string, value: string): string | undefined {
  const [, name, own] =
    /^\s*(?:(?:export|readonly|local|define)\s+)?(\w+)\s*=\s*["']?([^\s"']*)["']?$/.exec(codeOf(line)) ?? [];
  return own === value ? `$${name}` : undefined;
}
