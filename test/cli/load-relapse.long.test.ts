/** `load --for` finds the faults that appear long after the requests have recovered. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readInputs } from "../../src/cli/io/lab-or-dumps.ts";
import { LOAD_RUN, type LoadJob } from "../../src/cli/load/job.ts";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { meshwire } from "./in-process.ts";
import { EXPIRING_ENTRY, type LateLab, QUOTA, STALE_GOSSIP } from "./load-relapse-labs.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const SILENT = { progress() {}, err() {} };

/** Runs only the row of the crash. */
function crashRow(name: string, { source, request, crashed }: LateLab): LoadRun {
  const paths = [join(directory, `${name}.md`)];
  writeFileSync(paths[0], source);
  const flags = { from: "client", for: "5s", eachFailure: true, jobs: 1 };
  const point = { seed: 1, parameters: {} };
  const job = { paths, inputs: readInputs(paths), url: request, flags, point, parameters: {}, setUp: "" };
  const run = (more: Partial<LoadJob>) => LOAD_RUN.run({ ...job, failure: null, ...more }, SILENT)!;
  const control = run({}).end;
  return run({ failure: "crash", commands: [`crash ${crashed}`], undo: [`boot ${crashed}`], control }).run;
}

test("a fault that changes no setting and ends no process is seen each time", () => {
  const { sent, outages, recovery } = crashRow("entry", EXPIRING_ENTRY);
  expect([sent, outages.slice(1).map(({ failed }) => failed)]).toEqual([1350, [10, 10]]);
  expect(recovery!.state).not.toBe("back");
});

test("the lines of a row that a quota has lost send enough requests to use it up", async () => {
  const { lines } = crashRow("quota", QUOTA).recovery!;
  writeFileSync(join(directory, "quota.md"), [QUOTA.source, "```console", ...lines, "```\n"].join("\n"));
  const words = ["trace", "quota.md", "--from", "client", `curl -fsS ${QUOTA.request}`];
  expect((await meshwire(directory, words)).stdout).toContain("-j REJECT");
});

test("a stale conntrack entry that only gossip keeps alive is found", () => {
  const { recovery, outages } = crashRow("gossip", STALE_GOSSIP);
  expect(recovery).toMatchObject({ state: "lost", cause: { machine: "router" } });
  expect(outages.at(-1)!.endMs).toBeLessThan(30_000);
});
