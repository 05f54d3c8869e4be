/** Lays out an image from top to bottom: paragraphs, legends and rows of charts. Lengths are in pixels. */

import type { PlotOptions } from "@observablehq/plot";
import type { PageVerdict } from "../../../report/model.ts";
import { chartElement, SVG_NAMESPACE, SvgElement } from "./document.ts";

export const SHEET_WIDTH = 880;
const MARGIN = 20;
const GAP = 20;
const FONT_SIZE = 13;
/** The height of a line, as a multiple of its font size. */
const LEADING = 1.35;
const SWATCH_WIDTH = 36;
/** Further lines of a paragraph are omitted, so that one long name cannot fill the image. */
const MAX_LINES = 12;

export type TextStyle = Readonly<{ "font-size"?: number; "font-weight"?: "bold"; fill?: string }>;
export const BOLD: TextStyle = { "font-weight": "bold" };
export const SOFT: TextStyle = { fill: "var(--soft)" };

export interface Panel {
  readonly title: string;
  readonly chart: PlotOptions;
}

/** A line with dashes, or without them a filled box. */
export type LegendEntry = readonly [name: string, colour: string, dashes?: string];

/** Estimates the width of a text, on the generous side, because the viewer chooses the font. */
export function textWidth(text: string, style: TextStyle = {}): number {
  const ems = (character: string): number => {
    if (/[ijltfr.,:;'/() ]/.test(character)) return 0.37;
    if (/[mwMW@%]|[^\0-\xff]/u.test(character)) return 1;
    return /[A-Z&]/.test(character) ? 0.75 : 0.62;
  };
  const size = (style["font-size"] ?? FONT_SIZE) * (style["font-weight"] ? 1.1 : 1);
  return size * [...text].reduce((sum, character) => sum + ems(character), 0);
}

/** Breaks a text at spaces, and inside a word that is too wide. */
export function linesOf(text: string, width: number, style: TextStyle = {}): string[] {
  const lines = [""];
  for (const word of text.trim().split(/\s+/)) {
    const joined = `${lines.pop()} ${word}`.trimStart();
    if (textWidth(word, style) <= width && textWidth(joined, style) > width)
      lines.push(joined.slice(0, -word.length - 1), word);
    else lines.push(...pieces(joined, width, style));
    if (lines.length > MAX_LINES) return [...lines.slice(0, MAX_LINES - 1), "…"];
  }
  return lines;
}

function pieces(text: string, width: number, style: TextStyle): string[] {
  const parts = [""];
  let used = 0;
  for (const character of text) {
    const own = textWidth(character, style);
    if (used + own > width + 0.5) {
      parts.push("");
      used = 0;
    }
    parts[parts.length - 1] += character;
    used += own;
  }
  return parts;
}

const PANELS_IN_ROW = 2;
export const PANEL_WIDTH = (SHEET_WIDTH - GAP * (PANELS_IN_ROW - 1)) / PANELS_IN_ROW;

export class Sheet {
  private readonly title: string;
  private readonly elements: SvgElement[] = [];
  private y = 0;

  constructor(title: string, { verdict, headline, reasons, remarks }: PageVerdict) {
    this.title = title;
    this.text(title, { ...BOLD, "font-size": 18 });
    this.text(headline, { ...BOLD, ...(verdict === "false" && { fill: "var(--bad)" }) });
    for (const text of [...reasons.slice(0, MAX_LINES), ...remarks]) this.text(text);
  }

  /** Adds a paragraph, unless it is empty. */
  text(text: string, style: TextStyle = {}): void {
    if (text !== "") this.y += this.write(text, 0, SHEET_WIDTH, style);
  }

  gap(): void {
    this.y += GAP / 2;
  }

  legend(entries: readonly LegendEntry[]): void {
    let [x, height] = [0, 0];
    for (const [name, colour, dashes] of entries) {
      const indent = dashes === undefined ? FONT_SIZE + 4 : SWATCH_WIDTH;
      const width = Math.min(indent + textWidth(name) + 1, SHEET_WIDTH);
      if (x + width > SHEET_WIDTH) [x, height, this.y] = [0, 0, this.y + height];
      const line = { d: `M${x} ${this.y + 9}h${indent - 5}`, stroke: colour };
      const pen = { "stroke-dasharray": dashes || "none" };
      this.elements.push(
        new SvgElement("path", { ...line, ...pen, "stroke-width": dashes === undefined ? 12 : 2.5 }),
      );
      height = Math.max(height, this.write(name, x + indent, width - indent, {}));
      x += width + GAP / 2;
    }
    this.y += height;
  }

  /** Adds charts side by side, below their titles. Each must have the {@link PANEL_WIDTH}. */
  panels(panels: readonly Panel[]): void {
    for (let first = 0; first < panels.length; first += PANELS_IN_ROW) {
      const row = panels.slice(first, first + PANELS_IN_ROW);
      this.gap();
      const heights = row.map(({ title }, i) =>
        this.write(title, i * (PANEL_WIDTH + GAP), PANEL_WIDTH, BOLD),
      );
      this.y += Math.max(...heights);
      this.charts(row.map(({ chart }) => chart));
    }
  }

  /** Adds one row of charts. */
  charts(charts: readonly PlotOptions[]): void {
    for (const [i, chart] of charts.entries()) {
      const transform = `translate(${i * (chart.width! + GAP)},${this.y})`;
      this.elements.push(new SvgElement("g", { transform }, [chartElement(chart)]));
    }
    this.y += Math.max(...charts.map(({ height }) => height!));
  }

  /** Adds a drawing in the middle. One that is too wide shrinks. */
  drawing(element: SvgElement, width: number, height: number): void {
    const scale = Math.min(1, SHEET_WIDTH / width);
    const transform = `translate(${(SHEET_WIDTH - scale * width) / 2},${this.y}) scale(${scale})`;
    this.elements.push(new SvgElement("g", { transform }, [element]));
    this.y += scale * height;
  }

  /** Returns the SVG file. */
  toString(): string {
    const [width, height] = [SHEET_WIDTH + 2 * MARGIN, Math.ceil(this.y) + 2 * MARGIN];
    const frame = { xmlns: SVG_NAMESPACE, width, height, viewBox: `0 0 ${width} ${height}`, role: "img" };
    const font = {
      "font-family": "Arial, Helvetica, Liberation Sans, sans-serif",
      "font-size": FONT_SIZE,
      fill: "currentColor",
    };
    return new SvgElement("svg", { ...frame, ...font }, [
      new SvgElement("title", {}, [this.title]),
      new SvgElement("rect", { width, height, fill: "var(--surface)" }),
      new SvgElement("g", { transform: `translate(${MARGIN},${MARGIN})` }, this.elements),
    ]).toString();
  }

  /** Writes a text at the current height, and returns its own height. */
  private write(text: string, x: number, width: number, style: TextStyle): number {
    const size = style["font-size"] ?? FONT_SIZE;
    const step = Math.round(LEADING * size);
    const lines = linesOf(text, width, style);
    for (const [i, line] of lines.entries())
      this.elements.push(
        new SvgElement("text", { x: Math.round(x), y: this.y + size + i * step, ...style }, [line]),
      );
    return lines.length * step;
  }
}
