/** Lays out a chart with a named row for each item. A long name wraps, and its row grows. */

import * as Plot from "@observablehq/plot";
import { linesOf, textWidth } from "./sheet.ts";

const LINE_HEIGHT = 15;
const PADDING = 7;
const AXIS_HEIGHT = 44;
/** Half the height of a bar. */
const HALF_BAR = 7;

/** `y` is the middle of a row, and a bar spans `y1` to `y2`. */
export type Placed<Row> = Row & { readonly y: number; readonly y1: number; readonly y2: number };

/** Returns the rows with their places, and the chart's frame with the names. A heading may use the whole `width`. */
export function namedRows<Row extends { readonly name: string; readonly isHeading?: boolean }>(
  rows: readonly Row[],
  width: number,
): { placed: Placed<Row>[]; frame: Plot.PlotOptions; names: Plot.Markish } {
  const widest = Math.max(...rows.map(({ name, isHeading }) => (isHeading ? 0 : textWidth(name))));
  const nameWidth = Math.min(widest + 1, 0.42 * width);
  let top = 0;
  const placed = rows.map((row) => {
    const lines = linesOf(row.name, row.isHeading ? width : nameWidth);
    const height = lines.length * LINE_HEIGHT + PADDING;
    const y = top + height / 2;
    top += height;
    return { ...row, y, y1: y - HALF_BAR, y2: y + HALF_BAR, text: lines.join("\n") };
  });
  const marginLeft = Math.ceil(nameWidth) + PADDING;
  return {
    placed,
    frame: {
      width,
      height: top + AXIS_HEIGHT,
      marginTop: 0,
      marginBottom: AXIS_HEIGHT,
      marginLeft,
      y: { type: "identity", axis: null },
      color: { type: "identity" },
    },
    names: Plot.text(placed, {
      y: "y",
      text: "text",
      fill: ({ isHeading }) => (isHeading ? "var(--soft)" : "currentColor"),
      frameAnchor: "left",
      dx: -marginLeft,
      lineHeight: 1.15,
    }),
  };
}
