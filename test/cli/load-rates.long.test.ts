/** `load` with several rates, a baseline, CSV and Markdown. A link of 1 Mbit/s carries at most 12 responses of 10 kB per second. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const read = (name: string): string => readFileSync(join(directory, name), "utf8");
const write = (name: string, text: string): void => writeFileSync(join(directory, name), text);
const runsIn = (name: string): LoadRun[] => JSON.parse(read(name)).runs;
const LAB = `---
parameters: { rate: [1Mbit, 10Mbit] }
segments: { lan: { subnet: 10.1.0.0/24, bandwidth: <rate>, latency: 5ms } }
machines: { pc: { lan: 10.1.0.9 }, web: { lan: 10.1.0.10 } }
---
~~~console
web$ whoami --port 80 &
~~~
`;
write("lab.md", LAB);
write("far.md", LAB.replace("5ms", "15ms"));

async function load(flags: string, lab = "lab.md", path = "data?size=10000") {
  const line = `load ${lab} http://web/${path} --from pc --timeout 1s --jobs 1 ${flags}`;
  const { status, stdout, stderr } = await meshwire(
    directory,
    `${line}${flags.includes("--duration") ? "" : " --duration 2s"}`.split(" "),
  );
  return { status, text: (stdout + stderr).replace(/\s+/g, " ") };
}

test("each rate has the figures of a run of its own, and a row of the CSV", async () => {
  const { status, text } = await load("--rate 30,5 --set rate=1Mbit,10Mbit --json all.json --csv all.csv");
  expect(status).toBe(0);
  expect(text).toMatch(
    /rate=1Mbit: The highest rate that had no failed request is 5\/s\. At 30\/s, \d+ of 60 .* link /,
  );
  expect(text).toContain("rate=10Mbit: The highest rate that had no failed request is 30/s. No higher");
  await load("--rate 30 --json one.json");
  expect(runsIn("all.json")[1]).toEqual({ ...runsIn("one.json")[0], setUp: "rate=1Mbit 30/s" });
  expect(
    read("all.csv")
      .trimEnd()
      .split("\n")
      .map((row) => row.split(",", 3).join()),
  ).toEqual(["parameters.rate,seed,rate", ...["1Mbit,1,5", "1Mbit,1,30", "10Mbit,1,5", "10Mbit,1,30"]]);
});

test("a full link limits a rate at which no request fails, also in the reports", async () => {
  const { status, text } = await load("--rate 5,13 --max-p95 200ms --report out.md");
  expect(status).toBe(1);
  const answer = /met the assertions is 5\/s\. At 13\/s, p95 is .* web\/eth0 carried 9\d% of its 1 Mbit\/s/;
  expect(text).toMatch(answer);
  expect(read("out.md")).toMatch(answer);
  expect(read("out.md")).toMatch(/\| P95 \|.*\n.*\n\| 5\/s \| 0 \|.*\n\| 13\/s \| 0 \|/);
  await load("--rate 5,13 --report out.svg");
  expect(read("out.svg")).toContain("Failed requests by rate");
});

test("a baseline passes no other query, and no worse figure that chance could explain", async () => {
  await load("--rate 5 --json size.json");
  const other = await load("--rate 5 --baseline size.json", "lab.md", "data?size=100");
  expect(other).toEqual({ status: 2, text: expect.stringContaining("another query") });
  for (const loss of [1, 8]) write(`loss${loss}.md`, LAB.replace("5ms", `5ms, loss: ${loss}%`));
  await load("--rate 5 --json loss.json", "loss1.md");
  expect((await load("--rate 5 --baseline loss.json", "loss1.md")).status).toBe(0);
  const worse = await load("--rate 5 --baseline loss.json", "loss8.md");
  expect(worse.text).toMatch(/chance Latency p50.* Undecided: .* whether that is chance/);
});

test("the congested link is that of the sender", async () => {
  expect((await load("--rate 30")).text).toContain("The link at eth0 of web is congested");
});

test("undecided rates have not missed their assertions", async () => {
  write("broken.md", LAB.replace("web$", "pc$ ip route add 10.9.0.0/16 via 1.2.3.4\nweb$"));
  const { status, text } = await load("--rate 2,4 --max-failed 0", "broken.md");
  expect([status, text]).toEqual([2, expect.stringContaining("No rate has a decided pass. At 2/s")]);
});

test.each([
  ["--rate 5", "lab.md", 0, "no figure of the load is more than 5% worse"],
  ["--rate 5,8", "far.md", 1, "8/s worse Latency p50"],
  ["--rate 5 --tolerance 90", "far.md", 0, "more than 90% worse"],
  ["--rate 5 --max-p95 1ms", "lab.md", 1, "fails: p95 is"],
  ["--rate 6", "lab.md", 2, "0 results for --rate=6"],
  ["--rate 5 --duration 3s", "lab.md", 2, "measured at 5/s for 2s, and this run at 5/s for 3s"],
  ["--rate 5 --duration 20s --each-failure", "lab.md", 2, "has no run with `crash web`"],
])("with a baseline of two rates, %s in %s has the status %i", async (flags, lab, status, text) => {
  await load("--rate 5,8 --json base.json");
  expect(await load(`${flags} --baseline base.json`, lab)).toEqual({
    status,
    text: expect.stringContaining(text),
  });
});

test("a result of 2.1.0 has no rate, and still decides", async () => {
  await load("--rate 3 --json base.json");
  const [{ rate, from, to, tcpRevision, intervals, ...old }] = runsIn("base.json");
  write("old.json", JSON.stringify({ version: 1, runs: [old] }));
  expect((await load("--rate 3 --baseline old.json")).status).toBe(0);
  expect((await load("--rate 3 --baseline old.json", "far.md")).status).toBe(1);
  expect((await load("--rate 4 --baseline old.json")).status).toBe(2);
  expect((await load("--rate 3 --baseline base.json", "lab.md", "")).status).toBe(2);
});

test.each([
  ["--rate 5,,8", "--rate"],
  ["--rate 5,0", "--rate"],
  ["--rate 5,10000 --duration 1h", "exceed the limit"],
  ["--tolerance 5", "needs --baseline"],
  ["--baseline lab.md", "`meshwire load --json`"],
  ["--baseline empty.json", "no number `requestMs.p50`"],
])("%s is rejected", async (flags, text) => {
  write("empty.json", '{ "runs": [null] }');
  expect(await load(flags)).toEqual({ status: 2, text: expect.stringContaining(text) });
});
