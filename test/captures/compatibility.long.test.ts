/** The command lines and stored results of earlier releases keep working. The fixtures must never be edited. */

import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { processTerminal } from "../../src/cli/io/terminal.ts";
import { createLab } from "../../src/index.ts";
import { changesOf, mismatchDoubts, readBaseline } from "../../src/questions/bench/baseline.ts";
import { shellWords } from "../../src/userland/docker/opts/shell-words.ts";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";

const directory = tempDirectory();
const terminal = processTerminal();

const COMMITS = [
  "a423de28",
  "9f8a25ec",
  "7717bab8",
  "2fc1315d",
  "e9d20194",
  "5b578a26",
  "c7c8dda2",
  "c9ae93e8",
  "b0db6fe5",
  "2ce2bfe5",
];
const releaseOf = (commit: string): string => join(import.meta.dirname, `release-${commit}`);
const columnsOf = (file: string): string[] => readFileSync(file, "utf8").split(/\r?\n/)[0].split(",");

const results = new Map<string, { status: number; json: Record<string, unknown> }>();

/** Runs a command on the lab of a release. Most releases have the same lab, which then runs only once. */
async function resultOf(commit: string, line: string) {
  const key = line + readFileSync(join(releaseOf(commit), "lab.md"), "utf8");
  if (!results.has(key)) {
    const file = join(directory, `result-${results.size}.json`);
    const { status } = await meshwire(releaseOf(commit), [...shellWords(line), "--json", file]);
    results.set(key, { status, json: JSON.parse(readFileSync(file, "utf8")) });
  }
  return results.get(key)!;
}

const storedResult = (commit: string, name: string) =>
  JSON.parse(readFileSync(join(releaseOf(commit), name), "utf8"));

// The command runs once for each lab, because it is costly. The other releases are compared with its figures.
test.each([
  [COMMITS.slice(0, 1)],
  [COMMITS.slice(1).reverse()],
])("the baselines of %j pass, and the CSV of bench keeps every column", async (commits) => {
  const line =
    "bench lab.md --from client --to 10.1.0.10:8080 --set seed=1,2 --jobs 1 --baseline bench.json --tolerance 0.5";
  const [csv, json] = ["bench.csv", "bench.json"].map((name) => join(directory, name));
  expect(
    await meshwire(releaseOf(commits[0]), [...shellWords(line), "--csv", csv, "--json", json]),
  ).toMatchObject({
    status: 0,
    stdout: expect.stringContaining("No figure of the path or the network is more than 0.5% worse"),
  });
  const read = (file: string) =>
    readBaseline(
      readFileSync(file, "utf8"),
      file,
      ["1", "2"].map((seed) => ({ parameters: { seed } })),
    );
  const { runs } = read(json);
  for (const commit of commits.slice(1)) {
    const baseline = read(join(releaseOf(commit), "bench.json"));
    const worse = runs
      .flatMap((run, i) => changesOf(baseline.runs[i], run, 0.5))
      .filter(({ isWorse }) => isWorse);
    expect([...mismatchDoubts(baseline, runs, commit), ...worse], commit).toEqual([]);
  }
  for (const stored of commits.map((commit) => join(releaseOf(commit), "bench.csv")).filter(existsSync))
    expect(columnsOf(csv)).toEqual(expect.arrayContaining(columnsOf(stored)));
});

describe.each(COMMITS)("commit %s", (commit) => {
  const release = releaseOf(commit);
  const read = (name: string): Buffer => readFileSync(join(release, name));

  // Some of them start servers or name the reader's own files, so the actions are replaced.
  test.each(read("command-lines.txt").toString().trim().split("\n"))("%s is accepted", async (line) => {
    const args = shellWords(line).slice(1);
    const program = buildProgram({ terminal, status: 0, seed: null });
    const called: string[] = [];
    for (const command of program.commands) command.action(() => void called.push(command.name()));
    await program.parseAsync(args, { from: "user" });
    expect(called).toEqual([args[0]]);
  });

  test("check passes on dumps that lack the newer sections", async () => {
    const dumps = ["n1.dump", "n2.dump"];
    for (const name of dumps) writeFileSync(join(directory, name), gunzipSync(read(`${name}.gz`)));
    expect(await meshwire(directory, ["check", ...dumps])).toMatchObject({ status: 0 });
  });

  test("load writes every key of format 1 with the same value, except for the wording of sentences", async () => {
    const line = `load lab.md http://10.1.0.10:8080/ --from client --rate 1 --duration 10s --timeout 500ms --max-failed 1
    --at '1.5s n2$ iptables -I INPUT -p udp --dport 4789 -j DROP' --at '3.8s n2$ iptables -D INPUT 1'`;
    const stored = JSON.parse(read("load.json").toString(), (key, value) => {
      if (key === "evidence" || key === "violations") return expect.arrayContaining([expect.any(String)]);
      return key === "message" ? expect.any(String) : value;
    });
    expect(await resultOf(commit, line)).toMatchObject({ status: 1, json: stored });
  });
});

test.each([
  "9f8a25ec",
  "e9d20194",
  "5b578a26",
  "c7c8dda2",
  "c9ae93e8",
  "b0db6fe5",
  "2ce2bfe5",
])("check --to finds the limits that %s found", async (commit) => {
  const { json } = await resultOf(commit, "check lab.md --from client --to 10.1.0.10:8080");
  expect(json).toMatchObject(storedResult(commit, "path.json"));
});

test.each([
  "7717bab8",
  "2fc1315d",
  "e9d20194",
  "5b578a26",
  "c7c8dda2",
  "c9ae93e8",
  "b0db6fe5",
  "2ce2bfe5",
])("check of a cluster writes every key and duty that %s wrote, with the same value", async (commit) => {
  const { json } = await resultOf(commit, "check lab.md");
  const { duties = [], ...stored } = storedResult(commit, "check.json");
  expect(json).toMatchObject(stored);
  for (const duty of duties)
    expect(json["duties"]).toContainEqual(expect.objectContaining({ ...duty, what: expect.any(String) }));
});

const LABS = ["2fc1315d", "e9d20194", "5b578a26", "c7c8dda2", "c9ae93e8", "b0db6fe5", "2ce2bfe5"].flatMap(
  (commit) => readdirSync(join(releaseOf(commit), "labs")).map((file) => [file, commit]),
);

test.each(LABS)("%s from the manual of %s passes unchanged", (file, commit) => {
  const lab = createLab({ source: readFileSync(join(releaseOf(commit), "labs", file), "utf8"), file });
  const failed = lab.results.filter(({ ok, result }) => !(ok ?? result.status === 0));
  expect(failed.map(({ command, lines }) => [command.text, ...lines])).toEqual([]);
  expect(lab.judge().doubts).toEqual([]);
});
