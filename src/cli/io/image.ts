/** Recognizes the name of an image, and loads the code that draws one. */
import { createRequire } from "node:module";
import { extname, join } from "node:path";
import type { BenchPageData } from "../../questions/bench/page/data.ts";
import type { LoadReport } from "../../questions/load/comparison.ts";
import { badArgument } from "../../util/arguments.ts";
import { PACKAGE_ROOT } from "../package-root.ts";

/** The exports of `questions/image/page/main.ts`. */
interface Images {
  benchImage(data: BenchPageData): string;
  loadImage(report: LoadReport): string;
}

export const isImage = (path: string): boolean => /\.svg$/i.test(path);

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

/** The charts have a bundle of their own, so that no other command has to load them. */
export const images = (): Images => createRequire(import.meta.url)(join(PACKAGE_ROOT, "dist/cli/image.cjs"));
