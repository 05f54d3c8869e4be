/** Recognizes the name of an image, and loads the code that draws one. */
import { createRequire } from "node:module";
import { join } from "node:path";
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

/** Throws UsageError for an image format that meshwire does not write. `formats` lists those of the command. */
export function checkReportName(path: string | undefined, formats: string): void {
  const [, format] =
    /\.(a?png|jpe?g|jxl|pdf|gif|webp|avif|heic|bmp|tiff?|ico|e?ps|emf|wmf|svgz)$/i.exec(path ?? "") ?? [];
  if (format !== undefined)
    throw badArgument(`--report ${path}`, `cannot write ${format.toUpperCase()}; use ${formats}`);
}

/** The charts have a bundle of their own, so that no other command has to load them. */
export const images = (): Images => createRequire(import.meta.url)(join(PACKAGE_ROOT, "dist/cli/image.cjs"));
