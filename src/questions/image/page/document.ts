/** The part of the DOM that Plot needs to draw, so that the command can write its charts without a browser. */

import * as Plot from "@observablehq/plot";

export const SVG_NAMESPACE = "http://www.w3.org/2000/svg";

/** The light colours of the pages' style sheets. Office programs and most converters cannot resolve a variable. */
export const COLOURS: Readonly<Record<string, string>> = {
  currentColor: "#1b2027",
  "var(--surface)": "#ffffff",
  "var(--soft)": "#5a6472",
  "var(--bar)": "#3b7dc4",
  "var(--bad)": "#c0262d",
  "var(--lost)": "#d9534f",
  "var(--good)": "#b5d3f2",
  "var(--accent)": "#1d5fd0",
  "var(--slow)": "#e8a04c",
  "var(--marker)": "#687384",
};

/** Keeps text from becoming markup. XML has no escape for control characters and half surrogate pairs. */
const escaped = (text: string): string =>
  text
    .replace(/[\p{Cc}\p{Cs}\p{Noncharacter_Code_Point}\p{Bidi_Control}]/gu, "\ufffd")
    .replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);

type Child = SvgElement | string;

export class SvgElement {
  readonly namespaceURI = SVG_NAMESPACE;
  readonly ownerDocument = DOCUMENT;
  readonly style = { setProperty(): void {}, removeProperty(): void {} };
  readonly tagName: string;
  private readonly attributes = new Map<string, string>();
  children: Child[];

  constructor(tagName: string, attributes: Record<string, string | number> = {}, children: Child[] = []) {
    this.tagName = tagName;
    this.children = children;
    for (const [name, value] of Object.entries(attributes)) this.setAttribute(name, value);
  }

  setAttribute(name: string, value: string | number): void {
    const isColour = (name === "fill" || name === "stroke") && Object.hasOwn(COLOURS, value);
    this.attributes.set(name, isColour ? COLOURS[value] : String(value));
  }

  removeAttribute(name: string): void {
    this.attributes.delete(name);
  }

  set textContent(text: string | null) {
    this.children = [String(text ?? "")];
  }

  /** An image needs neither Plot's style sheet nor its tooltips. */
  appendChild(child: SvgElement): SvgElement {
    if (child.tagName !== "style" && child.tagName !== "title") this.children.push(child);
    return child;
  }

  insertBefore(child: SvgElement, next: SvgElement | null): SvgElement {
    if (next === null) return this.appendChild(child);
    this.children.splice(this.children.indexOf(next), 0, child);
    return child;
  }

  toString(): string {
    const attributes = [...this.attributes].map(([name, value]) => ` ${name}="${escaped(value)}"`).join("");
    const content = this.children
      .map((child) => (typeof child === "string" ? escaped(child) : child))
      .join("");
    const end = this.tagName === "g" || this.tagName === "svg" ? "\n" : "";
    return `<${this.tagName}${attributes}${content === "" ? "/" : `>${content}</${this.tagName}`}>${end}`;
  }
}

const DOCUMENT: object = {
  get documentElement(): SvgElement {
    return new SvgElement("svg");
  },
  createElementNS: (_: string, tagName: string): SvgElement => new SvgElement(tagName),
  createTextNode: (text: string): string => text,
};

/** Draws a chart as a group, which takes its font and its colour from the image. */
export function chartElement(options: Plot.PlotOptions): SvgElement {
  const { children } = Plot.plot({ ...options, document: DOCUMENT as Document }) as unknown as SvgElement;
  return new SvgElement("g", { "text-anchor": "middle" }, children);
}
