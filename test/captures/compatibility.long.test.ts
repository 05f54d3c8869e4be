/** The command lines and stored results of earlier releases keep working. The fixtures must never be edited. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { processTerminal } from "../../src/cli/io/terminal.ts";
import { shellWords } from "../../src/userland/docker/opts/shell-words.ts";
import { meshwire, tempDirectory } from "../cli/program.ts";

const directory = tempDirectory();
const terminal = processTerminal();

const COMMITS = ["a423de28", "9f8a25ec", "7717bab8"];
const releaseOf = (commit: string): string => join(import.meta.dirname, `release-${commit}`);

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

  test("check passes on dumps that lack the newer sections", () => {
    const dumps = ["n1.dump", "n2.dump"];
    for (const name of dumps) writeFileSync(join(directory, name), gunzipSync(read(`${name}.gz`)));
    expect(meshwire(directory, ["check", ...dumps])).toMatchObject({ status: 0 });
  });

  test("a baseline of bench passes", () => {
    const line =
      "bench lab.md --from client --to 10.1.0.10:8080 --set seed=1,2 --jobs 1 --baseline bench.json --tolerance 0.5";
    expect(meshwire(release, shellWords(line))).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("No figure of the path or the network is more than 0.5% worse"),
    });
  });

  test("load writes every key of format 1 with the same value, except for the wording of sentences", () => {
    const line = `load lab.md http://10.1.0.10:8080/ --from client --rate 1 --duration 10s --timeout 500ms --max-failed 1
    --at '1.5s n2$ iptables -I INPUT -p udp --dport 4789 -j DROP' --at '3.8s n2$ iptables -D INPUT 1'`;
    const path = join(directory, "load.json");
    expect(meshwire(release, [...shellWords(line), "--json", path])).toMatchObject({ status: 1 });
    const stored = JSON.parse(read("load.json").toString(), (key, value) => {
      if (key === "evidence" || key === "violations") return expect.arrayContaining([expect.any(String)]);
      return key === "message" ? expect.any(String) : value;
    });
    expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject(stored);
  });
});

test("check --to finds the limits that 9f8a25ec found", () => {
  const [release, file] = [releaseOf("9f8a25ec"), join(directory, "path.json")];
  meshwire(release, [...shellWords("check lab.md --from client --to 10.1.0.10:8080 --json"), file]);
  const [now, stored] = [file, join(release, "path.json")].map((one) =>
    JSON.parse(readFileSync(one, "utf8")),
  );
  expect(now).toMatchObject(stored);
});

test("check of a cluster writes every key that 7717bab8 wrote, with the same value", () => {
  const [release, file] = [releaseOf("7717bab8"), join(directory, "check.json")];
  meshwire(release, ["check", "lab.md", "--json", file]);
  const [now, stored] = [file, join(release, "check.json")].map((one) =>
    JSON.parse(readFileSync(one, "utf8")),
  );
  expect(now).toMatchObject(stored);
});
