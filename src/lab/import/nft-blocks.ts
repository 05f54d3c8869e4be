/** Finds the tables, chains, sets and rules in a listing of nft, without parsing them. */

/** A line, and those that follow until its braces are closed. */
export interface Block {
  /** Its first line, without indentation, comment and final brace. */
  readonly title: string;
  readonly line: number;
  readonly rows: readonly string[];
}

export const withoutStrings = (row: string): string => row.replace(/"[^"]*"/g, '""');

function depthOf(row: string): number {
  if (!/[{}]/.test(row)) return 0;
  const code = withoutStrings(row).replace(/#.*/, "");
  return code.split("{").length - code.split("}").length;
}

export const isClosed = ({ rows }: Block): boolean => rows.reduce((sum, row) => sum + depthOf(row), 0) === 0;

/** `line` is the dump line of the first row. */
export function blocksOf(rows: readonly string[], line: number): Block[] {
  const blocks: Block[] = [];
  for (let start = 0, end = 1; start < rows.length; start = end++) {
    for (let depth = depthOf(rows[start]); depth > 0 && end < rows.length; end++) depth += depthOf(rows[end]);
    const title = rows[start].trim().replace(/ ?\{(?: #.*)?$| # handle \d+$/, "");
    if (title !== "") blocks.push({ title, line: line + start, rows: rows.slice(start, end) });
  }
  return blocks;
}

export const partsOf = ({ rows, line }: Block): Block[] => blocksOf(rows.slice(1, -1), line + 1);
export const nameOf = ({ title }: Block): string => title.replace(/^.* /, "");
export const isChain = ({ title }: Block): boolean => title.startsWith("chain ");

/** Returns the line of a base chain that names its hook, or "". */
export const hookOf = (chain: Block): string =>
  chain.rows.find((row) => /^\s*type \S+ hook /.test(row))?.trim() ?? "";

export const rulesOf = (chain: Block): Block[] =>
  partsOf(chain).filter(({ title }) => !/^(?:type|policy|comment|flags) /.test(title));
