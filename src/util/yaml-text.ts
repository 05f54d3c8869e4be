/** Adapts the input and the messages of the YAML library. */
import { parseAllDocuments, type YAMLError } from "yaml";

const UNINDENTED = /^Missing closing .quote|must be sufficiently indented/;
/** Each line needs another parse, so this limits the characters of all together. */
const MAX_REPARSED = 2_000_000;
const MAX_INDENTED_LINES = 100;

/**
 * Go's parser ignores indentation inside quotes and brackets, and the library does not. Returns the text with such lines
 * indented, or null unless that makes it valid. `error` is the library's first. Line numbers stay.
 */
export function withIndentedContinuations(source: string, error: YAMLError | undefined): string | null {
  let [text, next] = [source, error];
  for (let left = Math.min(MAX_INDENTED_LINES, MAX_REPARSED / source.length); left >= 1; left--) {
    if (next === undefined || !UNINDENTED.test(next.message)) return null;
    const gap = text.slice(next.pos[0]).search(/\S/);
    const start = text.lastIndexOf("\n", next.pos[0] + gap) + 1;
    if (gap < 0 || start === 0 || text.startsWith("---", start)) return null;
    const previous = text.slice(0, start).trimEnd().split("\n").at(-1)!;
    text = text.slice(0, start) + " ".repeat(previous.search(/[^ -]|$/) + 1) + text.slice(start);
    [next] = parseAllDocuments(text, { uniqueKeys: false, prettyErrors: false, logLevel: "error" }).flatMap(
      ({ errors }) => errors,
    );
    if (next === undefined) return text;
  }
  return null;
}

/** Makes each object of a JSON stream a YAML document, and keeps the line numbers. Other text is unchanged. */
export const withDocumentMarkers = (text: string): string =>
  /^\s*\{\s*"/.test(text) ? text.replace(/(\}\s*\n)\{/g, "$1--- {") : text;

/** Removes the source text that ends a message: a password without quotes is a common cause of errors. */
export const withoutSource = (message: string): string =>
  message.split("\n")[0].replace(/(?<=\S): .*|(?<=escape sequence) .*|(?<=^The) \S+(?= tag )/, "");
