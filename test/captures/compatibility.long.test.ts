/** The command lines and stored results of earlier releases keep working. The fixtures must never be edited. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { processTerminal } from "../../src/cli/io/terminal.ts";
import { createLab } from "../../src/index.ts";
import { shellWords } from "../../src/userland/docker/opts/shell-words.ts";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";

const directory = tempDirectory();
const terminal = processTerminal();

const COMMITS = ["a423de28", "9f8a25ec", "7717bab8", "2fc1315d"];
const releaseOf = (commit: string): string => join(import.meta.dirname, `release-${commit}`);
const columnsOf = (file: string): string[] => readFileSync(file, "utf8").split(/\r?\n/)[0].split(",");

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

  test("a baseline of bench passes, and its CSV keeps every column", async () => {
    const line =
      "bench lab.md --from client --to 10.1.0.10:8080 --set seed=1,2 --jobs 1 --baseline bench.json --tolerance 0.5";
    const csv = join(directory, "bench.csv");
    expect(await meshwire(release, [...shellWords(line), "--csv", csv])).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("No figure of the path or the network is more than 0.5% worse"),
    });
    const stored = join(release, "bench.csv");
    if (existsSync(stored)) expect(columnsOf(csv)).toEqual(expect.arrayContaining(columnsOf(stored)));
  });

  test("load writes every key of format 1 with the same value, except for the wording of sentences", async () => {
    const line = `load lab.md http://10.1.0.10:8080/ --from client --rate 1 --duration 10s --timeout 500ms --max-failed 1
    --at '1.5s n2$ iptables -I INPUT -p udp --dport 4789 -j DROP' --at '3.8s n2$ iptables -D INPUT 1'`;
    const path = join(directory, "load.json");
    expect(await meshwire(release, [...shellWords(line), "--json", path])).toMatchObject({ status: 1 });
    const stored = JSON.parse(read("load.json").toString(), (key, value) => {
      if (key === "evidence" || key === "violations") return expect.arrayContaining([expect.any(String)]);
      return key === "message" ? expect.any(String) : value;
    });
    expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject(stored);
  });
});

test("check --to finds the limits that 9f8a25ec found", async () => {
  const [release, file] = [releaseOf("9f8a25ec"), join(directory, "path.json")];
  await meshwire(release, [...shellWords("check lab.md --from client --to 10.1.0.10:8080 --json"), file]);
  const [now, stored] = [file, join(release, "path.json")].map((one) =>
    JSON.parse(readFileSync(one, "utf8")),
  );
  expect(now).toMatchObject(stored);
});

test("check of a cluster writes every key and duty that 7717bab8 and 2fc1315d wrote, with the same value", async () => {
  const file = join(directory, "check.json");
  // Both directories have the same lab.
  await meshwire(releaseOf("2fc1315d"), ["check", "lab.md", "--json", file]);
  const now = JSON.parse(readFileSync(file, "utf8"));
  for (const commit of ["7717bab8", "2fc1315d"]) {
    const { duties = [], ...stored } = JSON.parse(
      readFileSync(join(releaseOf(commit), "check.json"), "utf8"),
    );
    expect(now).toMatchObject(stored);
    for (const duty of duties)
      expect(now.duties).toContainEqual(expect.objectContaining({ ...duty, what: expect.any(String) }));
  }
});

const LABS = join(releaseOf("2fc1315d"), "labs");

test.each(readdirSync(LABS))("%s from the manual of 2fc1315d passes unchanged", (file) => {
  const lab = createLab({ source: readFileSync(join(LABS, file), "utf8"), file });
  const failed = lab.results.filter(({ ok, result }) => !(ok ?? result.status === 0));
  expect(failed.map(({ command, lines }) => [command.text, ...lines])).toEqual([]);
  expect(lab.judge().doubts).toEqual([]);
});
