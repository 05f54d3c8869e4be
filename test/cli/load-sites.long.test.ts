/** `meshwire load` over several sites and seeds. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
writeFileSync(
  join(directory, "lab.md"),
  `---
segments:
  west: { subnet: 10.1.0.0/24 }
  east: { subnet: 10.2.0.0/24 }
  wan: { subnet: 203.0.113.0/24, latency: 5ms }
machines:
  pc: { west: 10.1.0.9 }
  a: { west: 10.1.0.11 }
  b: { east: 10.2.0.11 }
  r1: { west: 10.1.0.1, wan: 203.0.113.1, forward: true, gateway: 203.0.113.2 }
  r2: { east: 10.2.0.1, wan: 203.0.113.2, forward: true, gateway: 203.0.113.1 }
---
\`\`\`console
b$ whoami --port 80 &
\`\`\`
`,
);
const load = (args: string, ...more: string[]) =>
  meshwire(directory, [
    ...`load lab.md b --from pc --duration 20s --rate 1 --jobs 1 ${args}`.split(" "),
    ...more,
  ]);

async function runsOf(args: string): Promise<LoadRun[]> {
  expect((await load(`${args} --json out.json`)).status).toBe(0);
  return JSON.parse(readFileSync(join(directory, "out.json"), "utf8")).runs;
}

const summaryOf = ({ failure, failed, events }: LoadRun): string =>
  `${failure}: ${events.map(({ subject }) => subject).join("; ")}: ${failed}`;

it("adds two rows for each site, and changes no other", async () => {
  const single = await runsOf("--each-failure");
  const all = await runsOf("--each-failure --sites");
  expect(all.slice(0, single.length)).toEqual(single);
  expect(all.slice(single.length).map(summaryOf)).toEqual([
    "lose west: crash a: 0",
    "isolate west: partition pc,a,r1 | b,r2: 10",
    "lose east: crash b; crash r2: 10",
    "isolate east: partition b,r2 | pc,a,r1: 10",
  ]);
});

it("starts with a line for each site, and merges equal rows unless it is verbose", async () => {
  const [brief, full] = [(await load("--sites")).stdout, (await load("--sites -v")).stdout];
  expect(brief).toMatch(
    /^measured.*\n\nlose west: no outage\.\nlose east: no recovery within \S+ s; the URL leads only to b/,
  );
  const rows = (text: string) => text.match(/ {2}(?:none|no recovery) {2}/g)!.length;
  expect([rows(brief), rows(full)]).toEqual([2, 14]);
});

it("takes the machines of a site from --site", async () => {
  expect((await runsOf("--site rack=a,b")).map(summaryOf)).toContain("lose rack: crash a; crash b: 10");
});

it.each([
  ["--site a,b", "expected NAME=MACHINES"],
  ["--site x=c", "unknown machine `c`"],
  ["--site x=a --site x=b", "the same name"],
  ["--site x=pc,a,b,r1,r2", "every machine"],
])("rejects %s", async (args, message) => {
  expect(await load(args)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
});

it("names the seeds that an assertion covers, and their range", async () => {
  expect((await load("--seed 7 --max-failed 0")).stdout).toContain("The pass covers seed 7.");
  const loss = "2s b$ iptables -A INPUT -p tcp --syn -m statistic --mode random --probability 0.5 -j REJECT";
  const { stdout } = await load("--set seed=1..4 --max-failed 20 --at", loss, "--at", "12s b$ iptables -F");
  expect(stdout).toMatch(/Over seeds 1 to 4: \d+ to \d+ failed, longest outage [\d.]+ s to [\d.]+ s\./);
  expect(stdout).toContain("The pass covers seeds 1 to 4.");
});
