/** Expands `[1-10]`, `[a-z:2]` and `{one,two}` in URLs (tool_urlglob.c of curl 7.88.1). */
import { CurlError } from "./connections.ts";

/** An expanded URL and the value of each glob, `#1` first. */
interface Expansion {
  readonly url: string;
  readonly parts: readonly string[];
}

/** Expands a URL pattern. Throws CurlError with the position of a syntax error. */
export function expandGlobs(pattern: string): Expansion[] {
  if (!/[[\]{}]/.test(pattern)) return [{ url: pattern, parts: [] }];
  let all: Expansion[] = [{ url: "", parts: [] }];
  const times = (texts: readonly string[], isPart: boolean): void => {
    all = all.flatMap(({ url, parts }) =>
      texts.map((text) => ({ url: url + text, parts: isPart ? [...parts, text] : parts })),
    );
  };
  const syntaxError = (what: string, position: number): CurlError =>
    new CurlError(3, `${what} in URL position ${position}:\n${pattern}\n${" ".repeat(position - 1)}^`);
  for (let at = 0; at < pattern.length;) {
    const rest = pattern.slice(at);
    const plain = /^(?:\\[[\]{}]|[^[\]{}]|\[[0-9a-fA-F]*:[0-9a-fA-F:.]*(?:%[\w.-]+)?\])+/.exec(rest)?.[0];
    if (plain !== undefined) {
      times([plain.replace(/\\([[\]{}])/g, "$1")], false);
      at += plain.length;
    } else if (rest.startsWith("{")) {
      const end = rest.indexOf("}");
      if (end < 0) throw syntaxError("unmatched brace", at + 1);
      const texts = rest.slice(1, end).split(",");
      if (texts.length === 1 && texts[0] === "") throw syntaxError("empty string within braces", at + 2);
      times(texts, true);
      at += end + 1;
    } else if (rest.startsWith("[")) {
      const [whole] = /^[^\]]*\]?/.exec(rest)!;
      const texts = rangeOf(whole);
      if (texts === null) throw syntaxError("bad range", at + whole.length + 1);
      times(texts, true);
      at += whole.length;
    } else throw syntaxError("unexpected close bracket", at + 1);
  }
  return all;
}

/** Expands a `[…]` range. Returns null if it is invalid. */
function rangeOf(text: string): string[] | null {
  const [, from, to, by = "1"] = /^\[(\d+|[a-zA-Z])-(\d+|[a-zA-Z])(?::(\d+))?\]$/.exec(text) ?? [];
  if (from === undefined || /\d/.test(from) !== /\d/.test(to) || Number(by) === 0) return null;
  const isNumber = /\d/.test(from);
  const [first, last] = [from, to].map((end) => (isNumber ? Number(end) : end.charCodeAt(0)));
  if (first > last) return null;
  const width = /^0\d/.test(from) ? from.length : 0;
  return Array.from({ length: Math.floor((last - first) / Number(by)) + 1 }, (_, i) => {
    const value = first + i * Number(by);
    return isNumber ? String(value).padStart(width, "0") : String.fromCharCode(value);
  });
}

/** Replaces `#1`, `#2` and so on in an output file name with the glob values. */
export const outputName = (template: string, parts: readonly string[]): string =>
  template.replace(/#(\d+)/g, (whole, number: string) => parts[Number(number) - 1] ?? whole);
