import { appendFileSync, mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { lockDirectory } from "../../../src/cli/io/directory-lock.ts";
import { meshwire } from "../in-process.ts";
import { tempDirectory } from "../program.ts";
import { LAB, logLines, start, until } from "./results.ts";

const cwd = tempDirectory();
const run = (...args: string[]) => meshwire(cwd, args);
const lines = (out: string) => logLines(join(cwd, out));
const lab = (name: string, parameters: string, commands: string) =>
  writeFileSync(
    join(cwd, name),
    `---\nparameters: ${parameters}\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 } }\n---\n\`\`\`console\n${commands}\n\`\`\`\n`,
  );

test("one thread, several threads and shards give the same results, and replay commands repeat their failures", async () => {
  const { status, stdout } = await run("sweep", LAB, "--out", "one", "--jobs", "1");
  expect(status).toBe(1);
  expect(stdout).toContain(
    "mtu   loss=0%  100%\n1500  2/2      0/2\n1400  2/2      0/2\n1300  0/2      0/2\n",
  );
  for (const shard of ["1/2", "2/2"])
    await run("sweep", LAB, "--out", "shards", "--jobs", "2", "--shard", shard);
  expect(lines("one")).toHaveLength(12);
  expect(lines("shards")).toEqual(lines("one"));
  const replays = [...stdout.matchAll(/replay: meshwire (.*)/g)];
  expect(replays.length).toBeGreaterThan(0);
  for (const [, command] of replays)
    expect(await run(...command.split(" "))).toMatchObject({
      status: 1,
      stdout: expect.stringContaining(":21:1: not as expected"),
    });
});

test("--expect accepts known failures, and --junit reports only a changed verdict", async () => {
  const csv = readFileSync(join(cwd, "one/results.csv"), "utf8");
  writeFileSync(join(cwd, "same.csv"), csv);
  writeFileSync(join(cwd, "changed.csv"), csv.replace("fail", "pass"));
  expect((await run("sweep", LAB, "--out", "one", "--jobs", "1", "--expect", "same.csv")).status).toBe(0);
  expect(
    await run("sweep", LAB, "--out", "one", "--jobs", "1", "--expect", "changed.csv", "--junit", "j.xml"),
  ).toMatchObject({
    status: 1,
    stdout: expect.stringContaining("expected pass, found fail"),
  });
  expect(readFileSync(join(cwd, "j.xml"), "utf8")).toContain('tests="6" failures="1" errors="0"');
});

test.each(["results.csv", "sweep.html"])("a user's own %s is not replaced", async (name) => {
  const out = join(cwd, `own-${name}`);
  mkdirSync(out);
  writeFileSync(join(out, name), "mine\n");
  const { status, stderr } = await run("sweep", LAB, "--out", out);
  expect([status, stderr]).toEqual([2, expect.stringContaining("is not the result of a sweep")]);
  expect(readFileSync(join(out, name), "utf8")).toBe("mine\n");
});

test("a sweep locks its directory, and a killed one resumes without losing or repeating a run, even after a torn line", async () => {
  const args = ["sweep", LAB, "--out", "resumed", "--jobs", "1", "--set", "seed=1..25"];
  const first = start(cwd, args);
  await until(() => lines("resumed").length >= 5);
  first.child.kill("SIGSTOP");
  const refused = await run(...args);
  first.child.kill("SIGKILL");
  expect(refused).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(`resumed is in use by process ${first.child.pid}`),
  });
  await first.status;
  const before = lines("resumed");
  appendFileSync(join(cwd, "resumed/results.jsonl"), '{"parameters":{"mtu');
  expect((await run(...args)).stdout).toContain(`Resuming: ${before.length} of 150 runs are done.`);
  expect(new Set(lines("resumed")).size).toBe(150);
  expect(lines("resumed")).toHaveLength(150);
});

test("runs read the files next to the lab file, and run again when one appears or changes", async () => {
  lab("files.md", "{ n: [1, 2] }", "a$ cat answer<n>.txt\nyes");
  expect((await run("sweep", "files.md", "--jobs", "1")).status).toBe(1);
  for (const n of [1, 2]) writeFileSync(join(cwd, `answer${n}.txt`), "yes\n");
  expect((await run("sweep", "files.md", "--jobs", "1")).status).toBe(0);
  writeFileSync(join(cwd, "answer2.txt"), "no\n");
  const { stdout } = await run("sweep", "files.md", "--jobs", "1");
  expect(stdout).toContain("Resuming: 1 of 2 runs");
  expect(stdout).toContain("2 runs: 1 passed, 1 failed");
  expect(readFileSync(join(cwd, "files-sweep/previous.jsonl"), "utf8")).toContain('"n":2');
});

test("the lock of another computer holds until it expires", async () => {
  const out = join(cwd, "remote");
  const lock = join(out, ".meshwire-1@elsewhere.lock");
  mkdirSync(out);
  writeFileSync(lock, "");
  await expect(lockDirectory(out, "wait")).rejects.toThrow("is in use by process 1");
  utimesSync(lock, 0, 0);
  (await lockDirectory(out, "wait"))();
  expect(readdirSync(out)).toEqual([]);
});

test("a shard keeps the errors of another shard in results.csv", async () => {
  lab("errors.md", "{ kind: [geneve, dummy] }", "a$ ip link add x type <kind>\n[0]");
  const sweep = (shard: string) => run("sweep", "errors.md", "--jobs", "1", "--shard", shard);
  expect([(await sweep("1/2")).status, (await sweep("2/2")).status]).toEqual([2, 0]);
  expect(readFileSync(join(cwd, "errors-sweep/results.csv"), "utf8")).toMatch(
    /\ngeneve,1,error,.*\ndummy,1,pass,/,
  );
});

test("a run that exceeds the time limit is a timeout, and the sweep continues", async () => {
  lab(
    "slow.md",
    "{ count: [100000000, 1] }",
    "a$ ping -q -i 0.002 -c <count> -s 60000 10.0.0.1 >/dev/null\n[0]",
  );
  expect((await run("sweep", "slow.md", "--jobs", "1", "--timeout", "4s")).status).toBe(2);
  expect(
    lines("slow-sweep")
      .map((line) => JSON.parse(line).verdict)
      .sort(),
  ).toEqual(["pass", "timeout"]);
});

test("--bisect writes the neighbours at the boundary", async () => {
  expect(
    (await run("sweep", LAB, "--bisect", "mtu", "--set", "mtu=1500,1300", "--seed", "1", "--json", "b.json"))
      .status,
  ).toBe(0);
  expect(JSON.parse(readFileSync(join(cwd, "b.json"), "utf8"))).toMatchObject({
    pass: 1378,
    fail: 1377,
    ok: true,
  });
});

test.each([
  [["sweep", LAB, "--set", "mut=1400"], "the lab file declares no parameter `mut`; did you mean `mtu`?"],
  [["run", LAB, "--set", "profile=docker-99"], "unknown profile"],
  [["sweep", LAB, "--shard", "3/2"], "Expected I/N with I from 1 to N"],
  [["sweep", LAB, "--set", "seed=1..99999999999"], "and the limit is 1000000"],
  [["sweep", LAB, "--shrink", "--set", "mtu=1400,1300"], "give `mtu` one value, not 2"],
])("bad input is one error (%#)", async (args, message) => {
  expect(await run(...args)).toMatchObject({
    status: 2,
    stdout: "",
    stderr: expect.stringContaining(message),
  });
});

test("measures are printed, and --tolerance fails if one differs from --expect by more", async () => {
  lab("rate.md", "{ n: [1000, 2500000] }\nsweep: { measure: [rate] }", "a$ echo <n>\n<rate>");
  writeFileSync(join(cwd, "rate.csv"), 'n,seed,verdict,rate\n1000,1,pass,1000\n2500000,1,pass,"2,000,000"\n');
  const sweep = (...args: string[]) =>
    run("sweep", "rate.md", "--jobs", "1", "--expect", "rate.csv", ...args);
  const { status, stdout } = await sweep();
  expect(status).toBe(0);
  expect(stdout).toContain("Mean of rate:\nn        rate\n1000     1,000\n2500000  2,500,000\n");
  expect(stdout).toContain("n=2500000 seed=1: rate: 2000000 -> 2500000 (+25%)");
  expect((await sweep("--tolerance", "25")).status).toBe(0);
  expect((await sweep("--tolerance", "24%", "--junit", "rate.xml")).status).toBe(1);
  expect(readFileSync(join(cwd, "rate.xml"), "utf8")).toContain("rate: 2000000 -&#62; 2500000");
  writeFileSync(join(cwd, "rate.csv"), "n,seed,verdict\n1000,1,pass\n");
  expect(await sweep("--tolerance", "5")).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("no column is named `rate`"),
  });
});
