/** Finds the repository's Markdown pages, and splits them into prose and fenced blocks. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** A fenced code block. */
export interface Block {
  /** The first word of the opening line, such as `js`. */
  readonly language: string;
  /** The second word of the opening line, or "". */
  readonly label: string;
  readonly text: string;
}

export interface Page {
  /** The path from the repository's root, with forward slashes. */
  readonly path: string;
  readonly text: string;
  /** The text without its fenced blocks. */
  readonly prose: string;
  readonly blocks: readonly Block[];
}

const FENCE = /^( *)(`{3,})([^`\n]*)\n([\s\S]*?)^\1\2$/gm;

export function readPage(path: string): Page {
  const text = readFileSync(join(ROOT, path), "utf8");
  const blocks = [...text.matchAll(FENCE)].map(([, indent, , info, body]) => {
    const [language, label = ""] = info.trim().split(/\s+/);
    return { language, label, text: body.replace(new RegExp(`^${indent}`, "gm"), "") };
  });
  return { path, text, prose: text.replace(FENCE, ""), blocks };
}

/** Returns the paths that match any of the glob patterns, sorted. */
export function findPaths(...patterns: string[]): string[] {
  return globSync(patterns, { cwd: ROOT })
    .map((path) => path.replaceAll("\\", "/"))
    .sort();
}

/** Returns README.md, the index of the example labs, and every page of the manual. */
export function manualPages(): Page[] {
  return findPaths("README.md", "captures/README.md", "src/docs/**/*.md").map(readPage);
}
