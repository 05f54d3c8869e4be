/** Stored baselines and results still serve, and today's results have all their keys. Never edit a fixture. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { meshwire } from "../../cli/in-process.ts";
import { tempDirectory } from "../../cli/program.ts";
import { RECORDINGS } from "../../questions/stitch/captures.ts";
import { keyPaths, missingFrom } from "./keys.ts";

const directory = tempDirectory();
const BASELINES = join(import.meta.dirname, "baselines");
const stored = (name: string): string => readFileSync(new URL(`results/${name}`, import.meta.url), "utf8");
const bench = (line: string) => meshwire(BASELINES, `bench ${line} --jobs 1`.split(" "));
const ENDS = "--from client --to 10.1.0.10:8080";

test.each([
  ["oldest.json", "oldest.md"],
  ["revision-2.json", "lab.md"],
  ["revision-3.json", "lab.md"],
])("the baseline %s passes", async (baseline, lab) => {
  expect(await bench(`${lab} ${ENDS} --set seed=1,2 --streams 0 --baseline ${baseline}`)).toMatchObject({
    status: 0,
  });
});

test("a worse goodput than in a baseline of another revision is undecided", async () => {
  const { status, stdout, stderr } = await bench(
    "../../../../captures/paths.md --from n1/client --to web:80 --set path=overlay,encrypted --streams 0 --baseline format-1.json",
  );
  expect(stdout).toMatch(/worse\? +Goodput/);
  expect(`${stdout}${stderr}`).toMatch(/save\s+a\s+new\s+baseline/);
  expect(status).toBe(2);
});

test("the CSV of bench has every column of format 1", async () => {
  const file = join(directory, "bench.csv");
  await bench(`lab.md ${ENDS} --duration 1s --csv ${file}`);
  const columnsOf = (csv: string): string[] => csv.split("\n")[0].split(",");
  expect(missingFrom(columnsOf(readFileSync(file, "utf8")), columnsOf(stored("bench-1.csv")))).toEqual([]);
});

test("a result of load of format 1 serves as a baseline", async () => {
  const load = (endOfDrop: string) =>
    meshwire(BASELINES, [
      ..."load oldest.md http://10.1.0.10:8080/ --from client --rate 1 --duration 10s --timeout 500ms".split(
        " ",
      ),
      ...["--at", "1.5s n2$ iptables -I INPUT -p udp --dport 4789 -j DROP"],
      ...["--at", `${endOfDrop} n2$ iptables -D INPUT 1`, "--baseline", "../results/load-1.json"],
    ]);
  expect(await load("3.8s")).toMatchObject({ status: 0 });
  expect(await load("4.8s")).toMatchObject({
    status: 2,
    stdout: expect.stringMatching(/worse\? +Failed requests: 2 -> 3/),
  });
});

test("the JSON of load has every key of format 1", async () => {
  const { stdout } = await meshwire(BASELINES, [
    ..."load oldest.md http://10.1.0.10:8080/ --from client --rate 1 --duration 10s".split(" "),
    ...["--timeout", "500ms", "--max-failed", "1", "--json", "-"],
    ...[
      "--at",
      "1.5s n2$ iptables -I INPUT -p udp --dport 4789 -j DROP",
      "--at",
      "3.8s n2$ iptables -D INPUT 1",
    ],
  ]);
  expect(missingFrom(keyPaths(JSON.parse(stdout)), keyPaths(JSON.parse(stored("load-1.json"))))).toEqual([]);
});

test("the JSON of stitch has the keys and values of format 1", async () => {
  const files = ["pc", "gw", "srv"].map((name) => join(RECORDINGS, "dual-stack-faults", `${name}.pcap.gz`));
  const { stdout } = await meshwire(directory, ["stitch", ...files, "--unfiltered", "--json", "-"]);
  expect(JSON.parse(stdout)).toMatchObject(JSON.parse(stored("stitch-1.json")));
});

test("a sweep's results of format 1 serve as --expect, and their directory is reused without loss", async () => {
  const old = join(directory, "old");
  cpSync(new URL("sweep", import.meta.url), old, { recursive: true });
  cpSync(join(old, "results.csv"), join(old, "expected.csv"));
  const log = readFileSync(join(old, "results.jsonl"), "utf8");
  const sweep = (...args: string[]) =>
    meshwire(old, ["sweep", "lab.md", "--out", ".", "--jobs", "1", "--expect", "expected.csv", ...args]);
  expect(await sweep()).toMatchObject({ status: 0, stderr: "" });
  expect(readFileSync(join(old, "previous.jsonl"), "utf8")).toBe(log);
  expect(readFileSync(join(old, "sweep.html"), "utf8")).toMatch(/^@observablehq\/plot [\d.]+\n\nCopyright/m);
  expect(await sweep("--set", "mtu=1500")).toMatchObject({
    status: 0,
    stderr: "note: expected.csv has 2 rows for no run of this sweep, such as row 4\n",
  });
});
