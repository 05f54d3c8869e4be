/** The parts of a report in Markdown. */

/** Keeps text from becoming markup. The `code` of messages stays, unless it could end a cell or start a tag. */
export const escaped = (text: string): string =>
  text
    .replace(/\s*\n\s*/g, " ")
    .replace(/(?<![`\\])`[^`|<]+`(?!`)|[\\`*_[\]<|&~]|^[-+#>]/g, (part) =>
      part.length > 1 ? part : `\\${part}`,
    );

export const tableLine = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;

export const list = (lines: readonly string[]): string[] => lines.map((line) => `- ${escaped(line)}`);

interface Frame {
  readonly title: string;
  readonly verdict: { readonly headline: string; readonly reasons: readonly string[] };
  readonly command: string;
}

/** Returns a report that starts with its verdict, and ends with its command. `blocks` are lines of Markdown. */
export const markdownReport = (
  { title, verdict, command }: Frame,
  blocks: readonly (readonly string[])[],
): string =>
  [
    [`# ${escaped(title)}`],
    [`**${escaped(verdict.headline)}**`],
    list(verdict.reasons),
    ...blocks,
    ["Measured with:"],
    command.split(/\r\n?|\n/).map((line) => `    ${line}`),
  ]
    .filter((lines) => lines.length > 0)
    .map((lines) => `${lines.join("\n")}\n`)
    .join("\n");
