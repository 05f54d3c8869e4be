/** Lays out a table for a terminal. */

/** Returns one line per row, with the columns aligned on the left and `gap` spaces apart. */
export function aligned(rows: readonly (readonly string[])[], gap = 2): string[] {
  const widths = rows[0].map((_, i) => rows.reduce((width, row) => Math.max(width, row[i].length), 0));
  return rows.map((row) =>
    row
      .map((cell, i) => cell.padEnd(widths[i]))
      .join(" ".repeat(gap))
      .trimEnd(),
  );
}
