/**
 * Compares conntrack(8) with recordings of version 1.4.7 on Debian 12. `fixtures/empty-table.jsonl` has every
 * command with every option on an empty table. `fixtures/created-entries.jsonl` has a sequence that creates, lists
 * and deletes entries.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { CONNTRACK_VERSION } from "../../../../src/userland/net/conntrack/values.ts";
import { type Lab, makeLab } from "../../../engine/conntrack/packets.ts";
import { run } from "./run-command.ts";

interface Recording {
  readonly argv: string;
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

const HELP = "Try `conntrack -h' or 'conntrack --help' for more information.\n";

function fixture(name: string): Recording[] {
  const text = readFileSync(join(import.meta.dirname, "fixtures", name), "utf8");
  return text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Recording);
}

/** Sorts the lines and masks timeouts and use counts, which vary between runs. */
function lines(text: string): string[] {
  return text
    .split("\n")
    .filter((line) => !line.startsWith("cpu=1"))
    .map((line) => line.replace(/^((ipv4 +2 )?\w+ +\d+) \d+ /, "$1 T ").replace(/ use=\d+$/, " use=N"))
    .sort();
}

function compare(lab: Lab, { argv, status, out, err }: Recording): void {
  const result = run(lab, `conntrack ${argv}`);
  const stderr = err.replaceAll("%V", `${CONNTRACK_VERSION}: `).replaceAll("%T", HELP);
  expect({ argv, status: result.status, stdout: lines(result.stdout), stderr: result.stderr }).toEqual({
    argv,
    status,
    stdout: lines(out),
    stderr,
  });
}

describe("conntrack matches the recorded output", () => {
  it.each(fixture("empty-table.jsonl"))("on an empty table: $argv", (recording) =>
    compare(makeLab(), recording),
  );

  it("for entries created with -I", () => {
    const lab = makeLab();
    for (const recording of fixture("created-entries.jsonl")) compare(lab, recording);
  });
});
