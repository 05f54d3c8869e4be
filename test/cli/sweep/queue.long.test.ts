/** Sweeps through a real Redis server on loopback. */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { requires } from "../../support/requires.ts";
import { runsAll } from "../../support/sample.ts";
import { meshwire } from "../in-process.ts";
import { meshwire as runProgram, tempDirectory } from "../program.ts";
import { LAB, logLines, type Started, start, until } from "./results.ts";

const PASSWORD = "open-sesame";
const cwd = tempDirectory();
const running: Started[] = [];
let [port, url] = [0, ""];

async function launch(
  directory: string,
  args: string[],
  ready: string,
  command?: string[],
): Promise<Started> {
  const started = start(directory, args, command);
  running.push(started);
  await until(() => started.output().includes(ready));
  return started;
}

const startRedis = () =>
  launch(
    cwd,
    ["--bind", "127.0.0.1", "--port", String(port), "--save", "", "--requirepass", PASSWORD],
    "Ready to accept",
    ["redis-server"],
  );
const startWorker = (directory = cwd) =>
  launch(directory, ["worker", "--queue", url, "--jobs", "1"], "waits for jobs");

async function kill({ child, status }: Started): Promise<void> {
  child.kill("SIGKILL");
  await status;
}

describe("with Redis", requires("redis-server"), () => {
  let redis: Started;
  beforeAll(async () => {
    const probe = createServer().listen(0, "127.0.0.1");
    await once(probe, "listening");
    port = (probe.address() as AddressInfo).port;
    await once(probe.close(), "close");
    url = `redis://:${PASSWORD}@127.0.0.1:${port}`;
    redis = await startRedis();
  });
  afterEach(() => Promise.all(running.filter((started) => started !== redis).map(kill)));
  afterAll(() => Promise.all(running.map(kill)));

  test("a killed worker, a killed coordinator and a restarted server lose and duplicate nothing", async () => {
    const args = ["sweep", LAB, "--set", "seed=1..15", "--out"];
    const count = () => logLines(join(cwd, "queued")).length;
    const coordinator = () => launch(cwd, [...args, "queued", "--queue", url], "");
    const [worker, first] = [await startWorker(), await coordinator()];
    await until(() => count() >= 10);
    await Promise.all([kill(worker), kill(first)]);
    const before = count();
    const [survivor, second] = [await startWorker(), await coordinator()];
    await until(() => count() >= Math.min(before + 10, 80));
    await kill(redis);
    redis = await startRedis();
    expect(await second.status).toBe(1);
    await meshwire(cwd, [...args, "local", "--jobs", "1"]);
    expect(count()).toBe(90);
    expect(logLines(join(cwd, "queued"))).toEqual(logLines(join(cwd, "local")));
    survivor.child.kill("SIGTERM");
    expect(await survivor.status).toBe(0);
    expect(survivor.output() + second.output()).not.toContain(PASSWORD);
  });

  test("a worker uses the coordinator's files, not its own, and rejects another version", async () => {
    const home = join(cwd, "worker");
    mkdirSync(home);
    writeFileSync(join(home, "private.txt"), "private\n");
    writeFileSync(join(cwd, "shared.txt"), "shared\n");
    const commands = `a$ cat shared.txt private.txt ${home}/private.txt 2>/dev/null\nshared\n[1]`;
    writeFileSync(
      join(cwd, "files.md"),
      `---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 } }\n---\n\`\`\`console\n${commands}\n\`\`\`\n`,
    );
    const worker = await startWorker(home);
    expect(await start(cwd, ["sweep", "files.md", "--queue", url]).status).toBe(0);

    const connection = new Redis(url);
    const queue = new Queue("meshwire", { connection });
    await queue.add("run", { version: "0.0.1" });
    await until(() => worker.output().includes("rejected a job"));
    await queue.close();
    connection.disconnect();
    expect(worker.output()).toContain("the job is for 0.0.1");
  });

  test("a rejection from an earlier sweep does not count", async () => {
    const connection = new Redis(url, { maxRetriesPerRequest: null });
    const queue = new Queue("meshwire", { connection });
    await queue.obliterate({ force: true });
    const args = ["sweep", LAB, "--seed", "77", "--out", "rejected", "--queue", url];
    const first = await launch(cwd, args, "");
    await expect.poll(() => queue.getWaitingCount(), { timeout: 60_000 }).toBe(6);
    await kill(first);
    const wrong = new Worker("meshwire", () => Promise.reject(new Error("another build")), { connection });
    await expect.poll(() => queue.getFailedCount(), { timeout: 60_000 }).toBe(6);
    await Promise.all([wrong.close(), queue.close()]);
    connection.disconnect();
    await startWorker();
    const second = await launch(cwd, args, "");
    expect([await second.status, logLines(join(cwd, "rejected")).length]).toEqual([1, 6]);
  });

  test("a cancelled sweep removes its waiting jobs", async () => {
    const connection = new Redis(url);
    const queue = new Queue("meshwire", { connection });
    await queue.obliterate({ force: true });
    const sweep = await launch(cwd, ["sweep", LAB, "--seed", "79", "--out", "cancelled", "--queue", url], "");
    await expect.poll(() => queue.getWaitingCount(), { timeout: 60_000 }).toBe(6);
    sweep.child.kill("SIGINT");
    expect([await sweep.status, await queue.getWaitingCount()]).toEqual([130, 0]);
    await queue.close();
    connection.disconnect();
  });

  test("a worker reports the errors of Redis, pauses between attempts, and recovers", async () => {
    const connection = new Redis(url);
    await connection.call("ACL", "SETUSER", "default", "-@scripting");
    const worker = await startWorker();
    await until(() => worker.output().split("NOPERM").length > 2);
    expect(Number(/NOPERM:count=(\d+)/.exec(await connection.info("errorstats"))![1])).toBeLessThan(20);
    await connection.call("ACL", "SETUSER", "default", "+@all");
    connection.disconnect();
    expect(
      await start(cwd, ["sweep", LAB, "--seed", "78", "--out", "recovered", "--queue", url]).status,
    ).toBe(1);
  });

  if (runsAll())
    test("a busy worker ends on SIGTERM although Redis does not respond", async () => {
      const worker = await startWorker();
      const sweep = await launch(
        cwd,
        ["sweep", LAB, "--set", "seed=100..130", "--out", "stopped", "--queue", url],
        "",
      );
      await until(() => logLines(join(cwd, "stopped")).length > 0);
      redis.child.kill("SIGSTOP");
      worker.child.kill("SIGTERM");
      expect(await worker.status).toBe(0);
      redis.child.kill("SIGCONT");
      await kill(sweep);
    });

  test.each([
    [() => url.replace(PASSWORD, `${PASSWORD}x`), "cannot connect to redis://127.0.0.1:"],
    [() => url.replace("redis:", "http:"), "--queue: expected redis://"],
  ])("a bad URL is an error that does not show the password (%#)", (wrong, message) => {
    const { status, stderr } = runProgram(cwd, ["worker", "--queue", wrong()]);
    expect({ status, stderr }).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
    expect(stderr).not.toContain(PASSWORD);
  });
});
