/** Fits prose into the width of a terminal. */

export const COLUMNS = 80;

/** Breaks a line at spaces so that it fits in {@link COLUMNS}. Continuation lines start with `indent`. */
export function wrap(line: string, indent = "  "): string {
  const lines: string[] = [];
  let rest = line;
  while (rest.length > COLUMNS) {
    const at = rest.lastIndexOf(" ", COLUMNS);
    if (at <= indent.length) break;
    lines.push(rest.slice(0, at));
    rest = indent + rest.slice(at + 1);
  }
  return [...lines, rest].join("\n");
}

/** Quoted commands and paths, the place in a file, the prefix that scripts look for, and a pointer to the help. */
const UNBROKEN =
  /`[^`]*`|(?<!\w)'[^']*'(?!\w)|"[^"]*"|^.*?:\d+:\d+:(?= )|meshwire: (?:not modelled:)?|\(see meshwire .*?--help\)/g;

/**
 * Wraps an error message without breaking what users paste or search for, or any of `paths`. An indented line is a
 * command or a table, and stays as it is.
 */
export function wrapError(message: string, paths: readonly string[] = []): string {
  const tied = (text: string): string => text.replaceAll(" ", "\0");
  const wrapLine = (line: string): string => {
    if (line.length <= COLUMNS || line.startsWith(" ")) return line;
    const [first, ...words] = paths
      .reduce((text, path) => text.split(path).join(tied(path)), line.replace(UNBROKEN, tied))
      .split(" ");
    const lines = [first];
    for (const word of words)
      if (lines.at(-1)!.length + word.length < COLUMNS) lines[lines.length - 1] += ` ${word}`;
      else lines.push(`  ${word}`);
    return lines.join("\n").replaceAll("\0", " ");
  };
  return message.split("\n").map(wrapLine).join("\n");
}
