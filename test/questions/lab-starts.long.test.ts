/** A run of the lab file is most of the wait for an answer, so each question starts only the labs that it needs. */

import { expect, test } from "vitest";
import type { LoadedLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { EXPLAIN } from "../../src/questions/explain.ts";
import { QUESTIONS } from "../../src/questions/index.ts";
import { checkOptions, flagOf, type Given } from "../../src/questions/options.ts";
import { colours } from "../../src/questions/output.ts";
import { answer, judged } from "../../src/questions/question.ts";
import { subjectOf } from "../../src/questions/start.ts";
import { UNRECORDED } from "../../src/repair/trial/settle.ts";
import { load, ROUTED, withNodes } from "../support/labs.ts";

const SERVER = "db$ whoami --port 80 >/dev/null &";
const DROP = "r1$ iptables -A FORWARD -p tcp -j DROP";
const COMMAND = { from: "app", command: "curl -m 2 10.2.0.10" };
const PATH = { from: "app", to: "10.2.0.10:80" };
const ignore = (): void => {};

/** Each new lab reads the file's list of replaced programs once. */
function counting(plain: LoadedLabFile) {
  const count = { labs: 0 };
  const replaced = Object.assign([], {
    [Symbol.iterator]() {
      count.labs++;
      return plain.replaced.values();
    },
  });
  const loaded = { ...plain, replaced };
  return { count, loaded, subject: subjectOf(loaded, { err: ignore, progress: ignore }) };
}

test("the count is that of the labs", () => {
  const { count, loaded } = counting(load(ROUTED, SERVER));
  for (const labs of [1, 2]) {
    new LabFileRun(loaded, UNRECORDED).run();
    expect(count.labs).toBe(labs);
  }
});

const PASSES: [name: string, given: Given, labs: number, topology?: string][] = [
  ["explain", COMMAND, 1],
  ["explain", PATH, 2],
  ["trace", COMMAND, 1],
  ["trace", PATH, 1],
  ["check", PATH, 1],
  ["check", {}, 1, withNodes(ROUTED, "app", "db")],
  ["reach", { from: "app" }, 1],
  ["bench", PATH, 1],
  ["load", { from: "app", url: "10.2.0.10", requests: 5 }, 1],
];

test("each question has a row", () => {
  expect(new Set(PASSES.map(([name]) => name))).toEqual(new Set(QUESTIONS.map(({ name }) => name)));
});

test.each(PASSES)("a pass of %s with %j starts %i labs", (name, given, labs, topology = ROUTED) => {
  const { count, subject } = counting(load(topology, SERVER));
  const { verdict } = answer(QUESTIONS.find((one) => one.name === name)!, subject, given);
  expect([verdict, count.labs]).toEqual(["true", labs]);
});

test.each<[Given, string, number]>([
  [COMMAND, "The command fails: app$ curl -m 2 10.2.0.10", 1],
  [{ ...COMMAND, verbose: true }, "The command fails: app$ curl -m 2 10.2.0.10", 1],
  [PATH, "app -> 10.2.0.10:80/tcp fails.", 2],
])("explain with %j prints the verdict and the drop before it searches", (given, verdict, labs) => {
  const { count, subject } = counting(load(ROUTED, SERVER, DROP));
  const parts: { text: string; labs: number }[] = [];
  const early = {
    out: (text: string) => void parts.push({ text, ...count }),
    err: ignore,
    ...colours(false),
  };
  const options = checkOptions(EXPLAIN.options, given);
  const found = judged(EXPLAIN, subject, options, { progress: ignore, note: ignore, nameOf: flagOf, early });
  expect(parts).toEqual([
    { text: `${verdict}\n`, labs },
    { text: expect.stringMatching(/^Seen: .* firewall on r1/s), labs },
  ]);
  expect(count.labs).toBeGreaterThan(labs);

  EXPLAIN.print!(found, early, options, subject);
  const text = parts.map((part) => part.text).join("");
  expect([verdict, "Seen:", "Cause:"].map((start) => text.split(start).length - 1)).toEqual([1, 1, 1]);
  expect(EXPLAIN.json!(found)).not.toHaveProperty("isStartPrinted");
});
