/** Compares the reference pages with the code. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { imageTable, registryImage } from "../../src/host/images/images.ts";
import { KNOWN_KEYS } from "../../src/lab/file/front-matter.ts";
import { TOOLS } from "../../src/userland/registry.ts";
import { BUILTINS } from "../../src/userland/shell/builtins/index.ts";
import { UTILITIES } from "../../src/userland/text/table.ts";
import { regenerate } from "./generate.ts";
import { findPaths, manualPages, ROOT, readPage } from "./pages.ts";

const reference = (name: string): string => readPage(`src/docs/reference/${name}.md`).prose;
const codeSpans = (text: string): string[] => [...text.matchAll(/`([^`]+)`/g)].map(([, span]) => span);
const section = (text: string, heading: string): string =>
  text.split(/^## /m).find((part) => part.startsWith(`${heading}\n`))!;

/** Returns the code spans in one column, counted from 1, of all tables in the text. */
function column(text: string, index: number): string[] {
  return [...text.matchAll(/^\|.*\|$/gm)].flatMap(([row]) => codeSpans(row.split("|")[index])).sort();
}

/** Returns the names of the values and types that a module exports. */
function exportsOf(file: string): string[] {
  const text = readFileSync(file, "utf8");
  const declared = text.matchAll(/^export (?:interface|type|class|const|function\*?) (\w+)/gm);
  const listed = text.matchAll(/^export (?:type )?\{([^}]*)\}/gm);
  const forwarded = text.matchAll(/^export (?:type )?\* from "(.*)"/gm);
  return [
    ...[...declared].map(([, name]) => name),
    ...[...listed].flatMap(([, names]) => names.match(/\w+(?=\s*(?:,|$))/g) ?? []),
    ...[...forwarded].flatMap(([, path]) => exportsOf(join(dirname(file), path))),
  ];
}

// The table of NAT limits takes seconds, so test/questions/path/presets.long.test.ts compares it.
test.each(
  manualPages().filter(({ text }) => /<!-- generated(?!: nat-limits)/.test(text)),
)("the generated parts of $path are up to date (npm run docs)", async (page) => {
  expect(page.text).toBe(await regenerate(page));
});

const { compilerOptions } = JSON.parse(readFileSync(join(ROOT, "tsconfig.json"), "utf8")) as {
  compilerOptions: { paths: Record<string, [string]> };
};

test.each(Object.entries(compilerOptions.paths))("the reference names every export of %s", (_, [file]) => {
  const spans = findPaths("src/docs/reference/*.md", "src/docs/how-to/write-tests.md").flatMap((path) =>
    readPage(path).prose.split("\n").flatMap(codeSpans),
  );
  const documented = new Set(spans.flatMap((span) => span.match(/\w+/g) ?? []));
  const names = exportsOf(join(ROOT, file));
  expect(names).not.toEqual([]);
  expect(names.filter((name) => !documented.has(name))).toEqual([]);
});

test("the reference lists exactly the network commands", () => {
  // The registry also has aliases, such as netcat. Docker and kubectl have pages of their own.
  const names = new Set([...TOOLS.values()].map(({ name }) => name));
  names.delete("docker");
  names.delete("kubectl");
  expect(column(reference("network-commands"), 1)).toEqual([...names].sort());
});

test("the reference lists exactly the shell's builtins and utilities", () => {
  const names = new Set([...BUILTINS.keys(), ...UTILITIES.keys()]);
  expect(column(section(reference("shell"), "Commands"), 2)).toEqual([...names].sort());
});

test("the reference lists exactly the pins", () => {
  const maps = Object.keys(KNOWN_KEYS).flatMap((place) => /^pins\/(\w+)\/\*$/.exec(place)?.[1] ?? []);
  const keys = [
    ...KNOWN_KEYS["pins"].filter((key) => !maps.includes(key)),
    ...maps.flatMap((map) => KNOWN_KEYS[`pins/${map}/*`].map((key) => `${map}.*.${key}`)),
  ];
  expect(column(reference("pins"), 1)).toEqual(keys.sort());
});

test("the reference lists every preinstalled image, and only known images", () => {
  const names = codeSpans(section(reference("images"), "Known images").split("\n\n")[1]);
  const table = imageTable();
  expect(names.filter((name) => !table.has(name) && registryImage(name) === null)).toEqual([]);
  expect([...table.keys()].filter((name) => !names.includes(name))).toEqual([]);
});
