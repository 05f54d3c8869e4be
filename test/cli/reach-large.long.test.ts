/** Runs `reach` and `diff` on large hosts, with a limited heap. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { MAX_RULE_LINES } from "../../src/lab/import/rule-file/rule-file.ts";
import { BLOCK_LISTS, dockerDump, dockerRules, FIRST_PORT } from "../inspect/reach/large-hosts.ts";
import { runsAll, sampleSize } from "../support/sample.ts";
import { runInProcess } from "./in-process.ts";
import { BIN, tempDirectory } from "./program.ts";

const directory = tempDirectory();
const SLOW = { timeout: 300_000 };
const BANS = sampleSize(500, 50_000);
const PORTS = sampleSize(40, 200);
/** The whole process must fit into 1 GB. */
const HEAP_MB = 700;

function saved(texts: readonly string[]): string[] {
  const files = texts.map((_, i) => join(directory, `host${i}`));
  for (const [i, file] of files.entries()) writeFileSync(file, texts[i]);
  return files;
}

function runLimited(command: string, texts: readonly string[], ...args: string[]) {
  const argv = [`--max-old-space-size=${HEAP_MB}`, BIN, command, ...saved(texts), ...args];
  const { status, stdout, stderr } = spawnSync(process.execPath, argv, { encoding: "utf8" });
  return { status, text: stdout + stderr };
}

/** For input of a sampled size, which can fill the heap only at its full size. */
async function run(command: string, texts: readonly string[], ...args: string[]) {
  if (runsAll()) return runLimited(command, texts, ...args);
  const { status, stdout, stderr } = await runInProcess(directory, [command, ...saved(texts), ...args]);
  return { status, text: stdout + stderr };
}

const HOLDS = { status: 0, text: expect.stringContaining("The assertions hold.") };

test.for(Object.keys(BLOCK_LISTS))(`reach decides ${BANS} bans as %s`, SLOW, async (form) => {
  expect(await run("reach", [BLOCK_LISTS[form](BANS)], "--only-open", "22/tcp", "--open", "22/tcp")).toEqual(
    HOLDS,
  );
});

test("a large rule file works, and one past the limit is refused", SLOW, async () => {
  const ask = (bans: number) => run("reach", [BLOCK_LISTS.fail2ban(bans)], "--only-open", "22/tcp");
  expect(await ask(sampleSize(5000, MAX_RULE_LINES - 100))).toEqual(HOLDS);
  expect(await ask(MAX_RULE_LINES)).toEqual({
    status: 2,
    text: expect.stringContaining(`${MAX_RULE_LINES}`),
  });
});

test(`diff finds one more ban among ${BANS}`, SLOW, async () => {
  expect(await run("diff", [BANS, BANS + 1].map(BLOCK_LISTS.fail2ban))).toEqual({
    status: 2,
    text: expect.stringContaining("22/tcp changed for sources that the rules name"),
  });
});

const onlyOpen = (ports: number): string => `--only-open=22/tcp,${FIRST_PORT}-${FIRST_PORT + ports - 1}/tcp`;

test(`reach decides ${PORTS} published ports on many bridges in a rule file`, SLOW, async () => {
  expect(await run("reach", [dockerRules(PORTS, PORTS / 4)], onlyOpen(PORTS))).toEqual(HOLDS);
});

test(`reach decides ${PORTS} published ports in a dump`, SLOW, async () => {
  expect(await run("reach", [dockerDump(PORTS, PORTS / 4)], onlyOpen(PORTS))).toEqual(HOLDS);
});
