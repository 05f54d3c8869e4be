/** Recognizes the name of an image, and loads the code that draws one. */
import { createRequire } from "node:module";
import { extname, join } from "node:path";
import type { BenchPageData } from "../../questions/bench/page/data.ts";
import type { LoadReport } from "../../questions/load/comparison.ts";
import type { PageVerdict, ReportPage } from "../../report/model.ts";
import { badArgument } from "../../util/arguments.ts";
import { PACKAGE_ROOT } from "../package-root.ts";

/** The exports of `questions/image/page/main.ts`. */
interface Images {
  benchImage(data: BenchPageData, verdict: PageVerdict): string;
  loadImage(report: LoadReport, verdict: PageVerdict): string;
  mapImage(report: ReportPage, styleSheet: string): string;
}

export const isMarkdown = (path: string): boolean => /\.md$/i.test(path);

export const isImage = (path: string): boolean => /\.svg$/i.test(path);

export const reportLine = (path: string): string =>
  `Report: ${path}${isImage(path) || isMarkdown(path) ? "" : " (open it in a browser)"}\n`;

const FORMATS = { svg: "an image", html: "a page", md: "Markdown" } as const;

/** Throws UsageError unless a report's name has one of the command's `formats`. One without an extension gets a page. */
export function checkReportName(path: string | undefined, formats: readonly (keyof typeof FORMATS)[]): void {
  const format = extname(path ?? "")
    .slice(1)
    .toLowerCase();
  if (["", "htm", ...formats].includes(format)) return;
  const names = formats.map((one) => `NAME.${one} for ${FORMATS[one]}`).join(", or ");
  throw badArgument(`--report ${path}`, `cannot write ${format.toUpperCase()}; use ${names}`);
}

/** Throws UsageError for the name of an image in another format than SVG. Any other name gets a page. */
export function checkImageFormat(path: string | undefined): void {
  if (/\.(?:png|jpe?g|gif|webp|pdf)$/i.test(path ?? "")) checkReportName(path, ["svg", "html"]);
}

/** The charts have a bundle of their own, so that no other command has to load them. */
export const images = (): Images => createRequire(import.meta.url)(join(PACKAGE_ROOT, "dist/cli/image.cjs"));
