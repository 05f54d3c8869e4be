/** Builds a self-contained HTML page from its data and its script. The data is escaped so that it cannot inject markup. */

import type { PageVerdict } from "./model.ts";

/** What a page has until its script replaces it. The build makes that script stop in a browser that is too old. */
export const REQUIREMENTS =
  "If this text stays, enable JavaScript or update your browser: the page needs Chrome 145, Firefox 144 or Safari 26.2.";

export interface PageContent {
  /** The ID of the element that holds the data. */
  readonly name: string;
  readonly title: string;
  /** Each page starts with the `Verdict` of its data. */
  readonly data: { readonly verdict: PageVerdict };
  /** What to use instead in a browser that cannot run the script. */
  readonly fallback: string;
}

export interface PageFiles {
  readonly script: string;
  readonly style: string;
  /** The script's `sha256-…` hash. The content security policy allows no other script. */
  readonly scriptHash: string;
}

function escapeHtml(text: string): string {
  return text.replace(/[&<>"]/g, (char) => `&#${char.charCodeAt(0)};`);
}

/** Returns JSON that cannot close a script element or open an HTML comment. */
function scriptSafeJson(data: unknown): string {
  return JSON.stringify(data).replace(
    /[<>&\u2028\u2029]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

export function pageDocument(
  { name, title, data, fallback }: PageContent,
  { script, style, scriptHash }: PageFiles,
): string {
  const policy = `default-src 'none'; script-src '${scriptHash}'; style-src 'unsafe-inline'; img-src data:`;
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<title>${escapeHtml(title)} - meshwire</title>
<link rel="icon" href="data:,">
<style>${style}</style>
</head>
<body>
<div id="page">${REQUIREMENTS} ${escapeHtml(fallback)}</div>
<script type="application/json" id="${name}">${scriptSafeJson(data)}</script>
<script>${script}</script>
</body>
</html>
`;
}
