/** Combines data with the script and style sheet that the build has made for a page. */
import { createHash } from "node:crypto";
import { dirname, join, relative, sep } from "node:path";
import { type PageContent, pageDocument } from "../../report/document.ts";
import type { Report } from "../../report/model.ts";
import { PACKAGE_ROOT } from "../package-root.ts";
import { readText, writeFileWithParents } from "./files.ts";

const TRACE_FALLBACK = "`meshwire trace` prints packet paths as text.";

/** Returns the HTML of a page. Its name is also the directory of its assets in dist. */
export function htmlPage(content: PageContent): string {
  const [script, style] = ["page.js", "style.css"].map((file) =>
    readText(join(PACKAGE_ROOT, "dist", content.name, file)).trim(),
  );
  return pageDocument(content, {
    script,
    style,
    scriptHash: `sha256-${createHash("sha256").update(script).digest("base64")}`,
  });
}

/** Writes a report as one HTML file, creating its parent directories. */
export function writeReport(path: string, report: Report, fallback = TRACE_FALLBACK): void {
  writeFileWithParents(path, htmlPage({ name: "report", title: report.title, data: report, fallback }));
}

/** Returns the relative URL by which a page names a file. */
export const linkFrom = (page: string, file: string): string =>
  relative(dirname(page), file).split(sep).map(encodeURIComponent).join("/");
