/** Combines data with the script and style sheet that the build has made for a page. */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { type PageContent, pageDocument } from "../../report/document.ts";
import { PACKAGE_ROOT } from "../package-root.ts";
import { readText } from "./files.ts";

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
