/** The sparse requests of `load --for` change no answer. The same row at the full rate is the judge. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readInputs } from "../../src/cli/io/lab-or-dumps.ts";
import { LOAD_RUN, type LoadJob } from "../../src/cli/load/job.ts";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { sampleSize } from "../support/sample.ts";
import { meshwire } from "./in-process.ts";
import { pair, SERVER } from "./load-recovery-labs.ts";
import {
  EXEMPT_LABS,
  exemptLab,
  LATE_LABS,
  LATE_SWARMS,
  type LateLab,
  lateLab,
  lateSwarm,
  STALE_GOSSIP,
} from "./load-sparse-labs.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const SILENT = { progress() {}, err() {} };

/** Runs only the row of the crash, or of the cut of that machine's link to `segment`, with and without `--rate`. */
function bothRates(name: string, { source, request, crashed }: LateLab, segment?: string): LoadRun[] {
  const paths = [join(directory, `${name}.md`)];
  writeFileSync(paths[0], source);
  const flags = { from: "client", for: segment ? "30s" : "5s", eachFailure: true, jobs: 1 };
  const point = { seed: 1, parameters: {} };
  const job = { paths, inputs: readInputs(paths), url: request, flags, point, parameters: {}, setUp: "" };
  const run = (more: Partial<LoadJob>) => LOAD_RUN.run({ ...job, failure: null, ...more }, SILENT)!;
  const control = run({}).end;
  expect(control?.steady).toBeDefined();
  const row = {
    failure: "crash",
    commands: [segment ? `cut ${segment} ${crashed}` : `crash ${crashed}`],
    undo: [segment ? `heal ${segment} ${crashed}` : `boot ${crashed}`],
    machine: crashed,
    control,
  };
  return [run(row).run, run({ ...row, flags: { ...flags, rate: 10 } }).run];
}

const answerOf = ({ verdict, recovery, failed, outages, doubts, exhaustions }: LoadRun) => ({
  ...{ verdict, recovery, failed, doubts, exhaustions },
  outages: outages.map(({ startMs, endMs, causes }) => [startMs, endMs, causes.map(({ code }) => code)]),
});

const seeds = Array.from({ length: sampleSize(LATE_LABS / 3, 4 * LATE_LABS) }, (_, seed) => seed);

test.each(seeds.map((seed) => [seed, lateLab(seed).name]))("seed %i: %s", (seed, name) => {
  const [paced, full] = bothRates(`${seed}`, lateLab(seed));
  expect(answerOf(paced)).toEqual(answerOf(full));
  expect(full.sent).toBe(1350);
  if (name.startsWith("nothing")) expect(paced.sent).toBeLessThan(full.sent);
});

test.each(
  Array.from({ length: sampleSize(LATE_SWARMS, 4 * LATE_SWARMS) }, (_, seed) => [seed, lateSwarm(seed).name]),
)("seed %i: %s in a swarm", (seed, name) => {
  const [paced, full] = bothRates(`swarm-${seed}`, lateSwarm(seed));
  expect(answerOf(paced)).toEqual(answerOf(full));
  // The seeds without a fault show that the others have paused before theirs.
  if (name === "nothing") expect(paced.sparse!.pausedFromMs).toBeLessThan(paced.recovery!.endMs + 55_000);
  if (name.includes("lasting")) expect(paced.recovery!.state).toBe("lost");
});

test.each(
  Array.from({ length: sampleSize(EXEMPT_LABS, 4 * EXEMPT_LABS) }, (_, seed) => seed),
)("seed %i: a boot ends the exemption from a limit", (seed) => {
  const [paced, full] = bothRates(`exempt-${seed}`, exemptLab(seed));
  expect(full.recovery!.state).not.toBe("back");
  expect(answerOf(paced)).toEqual(answerOf(full));
});

test.each([
  ["a proxy's rate limit", "  bind :80", "$&\n  rate-limit sessions 1000", false],
  ["a shaper", "while sleep", "tc qdisc add dev eth0 root tbf rate 1mbit burst 9k limit 9k; $&", false],
  ["a limit on logging", "while sleep", "iptables -A FORWARD -m limit --limit 1/min -j LOG; $&", true],
])("%s keeps the full rate only if it can stop requests", (name, text, replacement, isSparse) => {
  const lab = lateLab(0);
  const [paced] = bothRates(name, { ...lab, source: lab.source.replace(text, replacement) });
  expect(paced.recovery!.state).toBe("back");
  expect(paced.sparse !== undefined).toBe(isSparse);
});

test("the lines of a row that a quota has lost send enough requests to use it up", async () => {
  const lab = lateLab(16);
  expect(lab.name).toBe("a quota after a boot");
  const { lines } = bothRates("quota", lab)[0].recovery!;
  writeFileSync(join(directory, "quota.md"), [lab.source, "```console", ...lines, "```\n"].join("\n"));
  const words = ["trace", "quota.md", "--from", "client", `curl -fsS ${lab.request}`];
  expect((await meshwire(directory, words)).stdout).toContain("-j REJECT");
});

test("a stale conntrack entry that only gossip keeps alive is found", () => {
  const [paced, full] = bothRates("gossip", STALE_GOSSIP);
  expect(full.recovery).toMatchObject({ state: "lost", cause: { machine: "router" } });
  expect(full.outages.at(-1)!.endMs).toBeLessThan(30_000);
  expect(answerOf(paced)).toEqual(answerOf(full));
});

test("a row stays sparse if a node only learns of a backend late", async () => {
  await meshwire(directory, "new sites.md --site aws-sg:1 --site home:2 --connect wireguard".split(" "));
  const source = readFileSync(join(directory, "sites.md"), "utf8");
  const lab = { name: "", source, request: "http://203.0.113.11:8080/", crashed: "b1" };
  const [paced, full] = bothRates("late-backend", lab, "site-b");
  const late = paced.events.filter(({ atMs }) => atMs > paced.sparse!.fromMs);
  expect(late.map(({ kind }) => kind)).toEqual(["backend-added"]);
  expect(answerOf(paced)).toEqual(answerOf(full));
});

test("the answer, the JSON and the image say that requests were sparse, unless an option needs them all", async () => {
  writeFileSync(join(directory, "lab.md"), pair("", SERVER).source);
  const load = async (flags: string) => {
    const words = `load lab.md http://10.1.0.10/ --from client --for 1s --jobs 1 --json out.json ${flags}`;
    const { stdout } = await meshwire(directory, words.split(" "));
    const runs: LoadRun[] = JSON.parse(readFileSync(join(directory, "out.json"), "utf8")).runs;
    return { stdout, runs };
  };
  const { stdout, runs } = await load("--report out.svg");
  expect(stdout).toContain("In 2 of 2 rows, requests were sparse");
  expect(readFileSync(join(directory, "out.svg"), "utf8")).toContain("Sparse requests from");
  for (const { sent, sparse, timeline, recovery } of runs) {
    expect(sent + sparse!.omitted).toBe(1310);
    expect(timeline.reduce((sum, one) => sum + one.sent, 0)).toBe(sent);
    expect(sparse!.fromMs).toBeGreaterThanOrEqual(recovery!.endMs + recovery!.afterMs! + 4900);
  }
  const all = await load("--max-failed 100");
  expect(all.stdout).not.toContain("sparse");
  expect(all.runs.map(({ sent, sparse }) => [sent, sparse])).toEqual(runs.map(() => [1310, undefined]));
});
