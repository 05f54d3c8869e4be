/** Joins a multi-line command into one history entry, as bash does (bashhist.c, cmdhist). */

const QUOTES = ["'", '"'];
/** Matches line endings that must not be followed by `;`. */
const NO_SEMICOLON = /(?:^|[\s;&|({])(?:do|then|else|in)\s*$|[;&|({]\s*$/;

const isEven = (line: string, mark: string): boolean => line.split(mark).length % 2 === 1;

/** Returns the command on one line, or null if quotes or a here-document need its line breaks. */
export function oneLine(command: string): string | null {
  const [first, ...rest] = command.split("\n");
  if (command.includes("<<") || !QUOTES.every((mark) => [first, ...rest].every((line) => isEven(line, mark))))
    return null;
  return rest.reduce((text, line) => {
    if (text.endsWith("\\")) return text.slice(0, -1) + line.trimStart();
    return `${text.trimEnd()}${NO_SEMICOLON.test(text) ? " " : "; "}${line.trim()}`;
  }, first);
}
