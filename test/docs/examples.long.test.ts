/** Runs the commands and programs in README.md and the manual. test/README.md describes which blocks run. */
import { spawnSync } from "node:child_process";
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { escapeRegex } from "../../src/util/escape-regex.ts";
import { requires } from "../support/requires.ts";
import { type Block, findPaths, isLabFile, manualPages, type Page, readPage } from "./pages.ts";
import { addDirectory, installInto } from "./project.ts";

let project: string;
beforeAll(() => {
  project = mkdtempSync(join(tmpdir(), "meshwire-docs-"));
  installInto(project);
});
afterAll(() => rmSync(project, { recursive: true }));

const isProgram = ({ language, text }: Block): boolean => /^[jt]s$/.test(language) && /^import /m.test(text);
/** In a lab file, console blocks hold the lab's commands. */
const isSession = (block: Block, page: Page): boolean => block.language === "console" && !isLabFile(page);

/** Returns a pattern for expected output, in which `...` matches any lines and `<name>` one word. */
function outputPattern(lines: readonly string[]): RegExp {
  const parts = lines.map((line) =>
    line === "..." ? "(?:.*\n)*" : `${escapeRegex(line).replace(/<\w+>/g, "\\S+")} *\n`,
  );
  return new RegExp(`^${parts.join("")}\n*$`);
}

/** Runs a command line. `expected` is its output, followed by `[N]` if its exit status is not 0. */
function expectCommand(directory: string, command: string, expected: string): void {
  const lines = expected.trimEnd().split("\n");
  const status = /^\[\d+\]$/.test(lines.at(-1)!) ? Number(lines.pop()!.slice(1, -1)) : 0;
  const path = [join(project, "node_modules/.bin"), dirname(process.execPath), process.env["PATH"]];
  const env = { PATH: path.join(delimiter), NO_COLOR: "1" };
  const result = spawnSync("sh", ["-c", `exec 2>&1\n${command}`], { cwd: directory, encoding: "utf8", env });
  const output = result.stdout.replaceAll("\r", "");
  const shown = `$ ${command}\n${output}`;
  expect(result.status, shown).toBe(status);
  expect(outputPattern(lines).test(`${output}\n`), `${shown}\nexpected:\n${expected}`).toBe(true);
}

function runSession(directory: string, { text }: Block): void {
  const [before, ...steps] = text.split(/^\$ /m);
  expect(before, "a console block starts with `$ `").toBe("");
  for (const step of steps) {
    const end = step.search(/(?<!\\)\n/);
    expectCommand(directory, step.slice(0, end), step.slice(end + 1));
  }
}

function runProgram(directory: string, { language, text }: Block, next: Block | undefined): void {
  const isTest = text.includes('from "vitest"');
  const file = `example${isTest ? ".test" : ""}.${language}`;
  writeFileSync(join(directory, file), text);
  const runner = isTest ? "node ../node_modules/vitest/vitest.mjs run --root ." : "node";
  expectCommand(directory, `${runner} ${file}`, next?.label === "output" ? next.text : "...");
}

const PAGES = [...manualPages(), ...findPaths("test/captures/release-*/programs.md").map(readPage)].filter(
  (page) => page.blocks.some((block) => isProgram(block) || isSession(block, page)),
);

/** Reports whether a page has `meshwire live` start the real curl. */
const runsCurl = (page: Page): boolean =>
  page.blocks.some((block) => isSession(block, page) && /meshwire live .* -- curl /.test(block.text));

for (const page of PAGES) {
  const guard = runsCurl(page) ? requires("coreutils", "curl") : requires("coreutils");
  test(`the examples in ${page.path} work`, guard, () => {
    const directory = mkdtempSync(join(project, "page-"));
    addDirectory(directory);
    for (const [i, block] of page.blocks.entries())
      if (isProgram(block)) runProgram(directory, block, page.blocks[i + 1]);
      else if (isSession(block, page)) runSession(directory, block);
      else if (block.label.includes(".")) appendFileSync(join(directory, block.label), block.text);
  });
}
