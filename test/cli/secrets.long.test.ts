/** Searches generated labs, reports, JSON and sites for planted secrets, and checks that the results stay the same. */
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { readLabFile } from "../../src/cli/io/files.ts";
import { ownLab } from "../../src/cli/web/own-lab.ts";
import { resultDocument } from "../../src/lab/file/result-document.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { ReportBuilder } from "../../src/report/report.ts";
import { labFile } from "../web/labs.ts";
import { runLabFrom } from "./new-lab.ts";
import { leaksIn, MANIFESTS, planted, STACK } from "./planted.ts";
import { tempDirectory } from "./program.ts";

const root = tempDirectory();

function saved(files: Record<string, string>): string {
  const directory = mkdtempSync(join(root, "app"));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  return directory;
}

function reportAndJson(lab: string): string {
  const run = new LabFileRun(readLabFile(lab, null), { traces: true, recordRun: false });
  const report = new ReportBuilder(run);
  run.run();
  return JSON.stringify([report.finish(), resultDocument(lab, run)]);
}

test.each([
  ["stack.yml", "in place", STACK, 3],
  ["stack.yml", "copied", STACK, 3],
  [".", "in place", MANIFESTS, 1],
  [".", "copied", MANIFESTS, 1],
])("no secret leaves from %s, %s", (input, place, files, answers) => {
  const directory = saved(files);
  const { lab, text, output, failed } = runLabFrom(
    join(place === "copied" ? saved({}) : directory, "lab.md"),
    join(directory, input),
  );
  expect(failed.filter((one) => !one.includes("router b"))).toEqual([]);
  expect(output.match(/^RemoteAddr/gm)?.length).toBeGreaterThanOrEqual(answers);
  expect(leaksIn(text)).toEqual([]);
  const report = reportAndJson(lab);
  expect(report).toMatch(/"bytes":"[^"]{1000}/);
  expect(leaksIn(report)).toEqual([]);
  expect(leaksIn(JSON.stringify(ownLab(lab, expect.fail)))).toEqual([]);
});

test("a site keeps only the value on which a result depends, and says so", () => {
  const commands = "a$ . ./.env; echo $B\nneeded\na$ word=$(cat word.txt)";
  const files = planted({ ".env": "A=§\nB=needed\nC=§\n", "word.txt": "§", "lab.md": labFile("", commands) });
  const lab = join(saved(files), "lab.md");
  const warnings: string[] = [];
  const { work } = ownLab(lab, (text) => warnings.push(text));
  expect(work.files[".env"]).toContain("B=needed");
  expect(leaksIn(JSON.stringify(work))).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining("1 value in .env")]);
  expect(ownLab(lab, expect.fail, ["./.env"]).work.files[".env"]).toBe(files[".env"]);
  expect(() => ownLab(lab, expect.fail, ["other"])).toThrow("uses no file other");
});
