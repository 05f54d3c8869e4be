/**
 * Compares the stdout, stderr and exit status of typical scripts with recordings of bash and dash on Debian
 * 12 (mawk 1.3.4, GNU sed 4.9, grep 3.8, coreutils 9.1), made with the same input files.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

type Row = readonly [script: string, stdout: string, stderr: string, status: number, shell?: string];
const read = (name: string) => readFileSync(new URL(`fixtures/${name}`, import.meta.url), "utf8");
const files = Object.entries<string>(JSON.parse(read("debian-scripts-files.json")));
const rows = read("debian-scripts.jsonl")
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line) as Row);

test("scripts behave as they do on Debian", () => {
  const page = "---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n";
  const { live } = new LabFileRun(loadLabFile("x.md", page), { traces: false, recordRun: false });
  const own = live.filesOf("m");
  for (const [script, stdout, stderr, status, shell = "bash"] of rows) {
    for (const name of [...own.keys()]) if (!name.startsWith("/etc/")) own.delete(name);
    for (const [name, text] of [...files, ["t.sh", `${script}\n`]]) own.set(name, text);
    const found = live.shell("m", `${shell} t.sh </dev/null`);
    expect({ script, ...found }).toMatchObject({ script, stdout, stderr, status });
  }
});
