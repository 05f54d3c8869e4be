/** Combines data with the script and style sheet that the build has made for a page. */
import { createHash } from "node:crypto";
import { dirname, join, relative, sep } from "node:path";
import { type PageContent, pageDocument } from "../../report/document.ts";
import type { ReportPage } from "../../report/model.ts";
import { PACKAGE_ROOT } from "../package-root.ts";
import { readText, writeFileWithParents } from "./files.ts";
import { images, isImage } from "./image.ts";

const TRACE_FALLBACK = "`meshwire trace` prints packet paths as text.";

/** The name of a page is also the directory of its assets in dist. */
const asset = (name: string, file: string): string => readText(join(PACKAGE_ROOT, "dist", name, file)).trim();

export function htmlPage(content: PageContent): string {
  const [script, style] = ["page.js", "style.css"].map((file) => asset(content.name, file));
  return pageDocument(content, {
    script,
    style,
    scriptHash: `sha256-${createHash("sha256").update(script).digest("base64")}`,
  });
}

/** Writes a report as one HTML file, or its map as an image, creating the parent directories. */
export function writeReport(path: string, report: ReportPage, fallback = TRACE_FALLBACK): void {
  const content = isImage(path)
    ? images().mapImage(report, asset("report", "style.css"))
    : htmlPage({ name: "report", title: report.title, data: report, fallback });
  writeFileWithParents(path, content);
}

/** Returns the relative URL by which a page names a file. */
export const linkFrom = (page: string, file: string): string =>
  relative(dirname(page), file).split(sep).map(encodeURIComponent).join("/");
