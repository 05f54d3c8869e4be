/** Checks the links of all documentation, in the repository and in the package. */
import { existsSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { expect, test } from "vitest";
import { findPaths, manualPages, type Page, ROOT, readPage } from "./pages.ts";

const PAGES = findPaths("README.md", "{src,bench,captures}/**/*.md", "test/*.md", "test/*/**/README.md").map(
  readPage,
);
const { files } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { files: string[] };
/** npm always adds the first three. An entry of `files` that is a directory includes everything in it. */
const INCLUDED = ["README.md", "LICENSE", "package.json", ...files.filter((entry) => !entry.startsWith("!"))];
const SHIPPED = new Set(findPaths(...INCLUDED.flatMap((entry) => [entry, `${entry}/**`])));

/** Returns the relative links of a page, with paths from the repository's root. */
function linksOf(page: Page): { path: string; anchor: string | undefined }[] {
  return [...page.prose.matchAll(/\]\((?![a-z]+:)([^)#\s]*)(?:#([^)\s]*))?\)/g)].map(
    ([, target, anchor]) => ({
      path: target === "" ? page.path : posix.join(posix.dirname(page.path), target).replace(/\/$/, ""),
      anchor,
    }),
  );
}

/** Returns the anchors that GitHub gives the headings of a page. */
function anchorsOf(path: string): string[] {
  return [...readPage(path).prose.matchAll(/^#+ (.*)$/gm)].map(([, heading]) =>
    heading
      .toLowerCase()
      .replace(/[^\w\- ]/g, "")
      .replaceAll(" ", "-"),
  );
}

const LINKS = PAGES.flatMap((page) => linksOf(page).map((link) => ({ from: page.path, ...link })));

test("every link leads to an existing file and heading", () => {
  const broken = LINKS.filter(
    ({ path, anchor }) =>
      !existsSync(join(ROOT, path)) || (anchor !== undefined && !anchorsOf(path).includes(anchor)),
  );
  expect(LINKS.length).toBeGreaterThan(100);
  expect(broken).toEqual([]);
});

test("pages in the package link only to files in the package", () => {
  expect(manualPages().filter(({ path }) => !SHIPPED.has(path))).toEqual([]);
  expect(LINKS.filter(({ from, path }) => SHIPPED.has(from) && !SHIPPED.has(path))).toEqual([]);
});

test("pages in the package name a contributors' page only as part of a clone", () => {
  const mentions = PAGES.filter(({ path }) => SHIPPED.has(path)).flatMap(({ path, prose }) =>
    prose
      .split("\n")
      .filter((line) => !line.includes("clone"))
      .flatMap((line) => line.match(/(?<![\w/])(?:src|test|bench)\/[\w/-]+\.md/g) ?? [])
      .filter((named) => !SHIPPED.has(named))
      .map((named) => `${path}: ${named}`),
  );
  expect(mentions).toEqual([]);
});

test.each([
  ["src/docs/README.md", "src/docs/*/**/*.md"],
  ["captures/README.md", "captures/*.{md,pcap,pcapng}"],
])("%s lists %s", (index, pattern) => {
  const listed = new Set([index, ...linksOf(readPage(index)).map(({ path }) => path)]);
  expect(findPaths(pattern).filter((path) => !listed.has(path))).toEqual([]);
});

test("the file paths in the contributor pages exist", () => {
  const missing = findPaths("src/**/README.md", "test/*.md").flatMap((page) =>
    [...readPage(page).prose.matchAll(/`((?:[a-z][\w-]*\/)+[\w.-]+\.[jt]sx?)`/g)]
      .map(([, path]) => path)
      .filter((path) => !path.includes("NAME"))
      .filter((path) => ![posix.dirname(page), ""].some((base) => existsSync(join(ROOT, base, path))))
      .map((path) => `${page}: ${path}`),
  );
  expect(missing).toEqual([]);
});
