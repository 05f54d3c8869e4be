/** Runs `reach` and `diff` on large hosts, with a limited heap. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { MAX_RULE_LINES } from "../../src/lab/import/rule-file/rule-file.ts";
import { BLOCK_LISTS, dockerDump, dockerRules, FIRST_PORT } from "../inspect/reach/large-hosts.ts";
import { sampleSize, withFurther } from "../support/sample.ts";
import { BIN, tempDirectory } from "./program.ts";

const directory = tempDirectory();
const SLOW = { timeout: 300_000 };
const BANS = sampleSize(500, 50_000);
/** The whole process must fit into 1 GB. */
const HEAP_MB = 700;

function run(command: string, texts: readonly string[], ...args: string[]) {
  const files = texts.map((_, i) => join(directory, `host${i}`));
  for (const [i, file] of files.entries()) writeFileSync(file, texts[i]);
  const argv = [`--max-old-space-size=${HEAP_MB}`, BIN, command, ...files, ...args];
  const { status, stdout, stderr } = spawnSync(process.execPath, argv, { encoding: "utf8" });
  return { status, text: stdout + stderr };
}

const HOLDS = { status: 0, text: expect.stringContaining("The assertions hold.") };

test.for(Object.keys(BLOCK_LISTS))(`reach decides ${BANS} bans as %s`, SLOW, (form) => {
  expect(run("reach", [BLOCK_LISTS[form](BANS)], "--only-open", "22/tcp", "--open", "22/tcp")).toEqual(HOLDS);
});

test("a large rule file works, and one past the limit is refused", SLOW, () => {
  const ask = (bans: number) => run("reach", [BLOCK_LISTS.fail2ban(bans)], "--only-open", "22/tcp");
  expect(ask(sampleSize(5000, MAX_RULE_LINES - 100))).toEqual(HOLDS);
  expect(ask(MAX_RULE_LINES)).toEqual({ status: 2, text: expect.stringContaining(`${MAX_RULE_LINES}`) });
});

test(`diff finds one more ban among ${BANS}`, SLOW, () => {
  expect(run("diff", [BANS, BANS + 1].map(BLOCK_LISTS.fail2ban))).toEqual({
    status: 2,
    text: expect.stringContaining("22/tcp changed for sources that the rules name"),
  });
});

test.for(withFurther([dockerRules], [dockerDump]))(
  "reach decides 200 published ports on 50 bridges (%#)",
  SLOW,
  (host) => {
    const ports = `22/tcp,${FIRST_PORT}-${FIRST_PORT + 199}/tcp`;
    expect(run("reach", [host(200, 50)], "--only-open", ports)).toEqual(HOLDS);
  },
);
