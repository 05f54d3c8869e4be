/**
 * Compares bash, awk, sed and other text utilities with command lines recorded on Debian 12 (mawk 1.3.4, GNU
 * sed 4.9, coreutils 9.1).
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

type Row = readonly [command: string, stdout: string, status: number];
const rows = readFileSync(new URL("fixtures/text-utilities.jsonl", import.meta.url), "utf8")
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line) as Row);

const log = Array.from({ length: 40 }, (_, i) => {
  const status = [200, 200, 404, 500, 301][i % 5];
  return `10.0.${i % 4}.${i % 7} - - [21/Nov/2026:04:0${i % 6}:1${i % 10} +0000] "GET /p${i % 5}?id=${i} HTTP/1.1" ${status} ${i * 37}\n`;
}).join("");
const FILES = {
  "access.log": log,
  "users.csv": "name,age,city\nann,31,Oslo\nbob,27,Rome\ncy,45,Oslo\ndi,27,Bern\n",
  "hosts.txt": "web1 10.0.0.1\nweb2 10.0.0.2\n\n# comment\ndb 10.0.1.1\n",
  "conf.ini": "[a]\nx = 1\ny=2\n[b]\nx = 3\n",
};

test("utilities print what they print on Debian", () => {
  const files = Object.entries(FILES).map(([name, text]) => `\`\`\`text ${name}\n${text}\`\`\`\n`);
  const source = `---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n${files.join("")}`;
  for (const [command, stdout, status] of rows) {
    const found = createLab({ source }).shell("m", command);
    expect({ command, ...found }).toMatchObject({ command, stdout, status });
  }
});
