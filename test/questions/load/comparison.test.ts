/** The conclusions from several runs of a load. */
import { expect, test } from "vitest";
import { skipped } from "../../../src/lab/verdict.ts";
import { assumptionsOf } from "../../../src/questions/load/assumptions-text.ts";
import {
  conclusionsOf,
  earlyStopTexts,
  type LoadRun,
  longestOutageText,
  worstFirst,
} from "../../../src/questions/load/comparison.ts";
import { outlookParagraphs } from "../../../src/questions/load/outlook-text.ts";
import { seedRanges, seedsOf } from "../../../src/questions/load/seeds-text.ts";
import { EXHAUSTION, outage, runOf } from "./runs.ts";

const DOWN = [outage(10, 60)];
const BRIEF = outage(10, 12);
const RECOVERED = "No single point of failure was found: every outage recovered.";
const SINGLE = "Single points of failure (no recovery within 50.0 s): a.";
const AGAIN = "Requests fail again after a recovery: a.";
const LATE =
  "The load ended too soon after the last failed request to show a recovery (try another duration): a.";

test.each([
  [runOf([]), "none", RECOVERED],
  [runOf([outage(1, 3)]), "2.0 s", RECOVERED],
  [runOf([outage(8, 60)]), "no recovery", SINGLE],
  [runOf([outage(10, 59, { failed: 49 })]), "no recovery", SINGLE],
  [runOf([outage(59, 60)]), "no recovery", SINGLE],
  [runOf([BRIEF, outage(55, 60)]), "no recovery", SINGLE],
  [
    runOf([outage(7, 60)]),
    "no recovery",
    "Single points of failure are unknown, because requests fail without any failure.",
  ],
  [
    runOf(DOWN, { doubts: [skipped("x", "y")] }),
    "no recovery",
    "Possible single points of failure (not proven): a.",
  ],
  [runOf([outage(10, 57)]), "47.0 s", LATE],
  [runOf([BRIEF, outage(59, 60)]), "2.0 s, longest of 2", `${AGAIN} ${LATE}`],
  [
    runOf([BRIEF, outage(30, 33), outage(59, 60)]),
    "3.0 s, longest of 3",
    `No single point of failure was found. ${AGAIN}`,
  ],
])("run %# has its longest outage and its conclusion", (run, longest, conclusion) => {
  expect(longestOutageText(run)).toBe(longest);
  expect(conclusionsOf([{ ...run, failure: "a" }, runOf([], { failure: "b" })], 2000)).toEqual([conclusion]);
});

test("the suggested duration ends a minute after the last eviction", () => {
  const runs = [350_000, 100_000].map((evictionMs, i) => runOf(DOWN, { evictionMs, failure: `crash n${i}` }));
  expect(longestOutageText(runs[0])).toBe("no recovery yet");
  expect(conclusionsOf(runs, 2000)).toEqual([
    "Requests still fail after 50.0 s, but may recover once Kubernetes evicts the lost pods (try --duration 7m): crash n0, crash n1.",
  ]);
});

test("each set-up has its own conclusion, which names the workers of its groups", () => {
  const runs = [
    runOf(DOWN),
    runOf(DOWN, { setUp: "x=1", failure: "a" }),
    runOf([], { setUp: "x=2", failure: "group", together: ["crash n2", "cut lan n2", "cut lan n3"] }),
  ];
  expect(conclusionsOf(runs, 2000)).toEqual([`x=1: ${SINGLE}`, `x=2: ${RECOVERED}`]);
  expect(assumptionsOf(runs)).toEqual([
    "x=2: These workers are off the path, and lost no request when they were tried together: n2, n3. Omit --together to try each alone.",
  ]);
});

test("runs rank by recovery, failed requests and the longest outage", () => {
  const ranked = [outage(59, 60), outage(10, 15), outage(10, 30, { failed: 20 }), BRIEF].map((one) =>
    runOf([one]),
  );
  expect(worstFirst(ranked.toReversed())).toEqual(ranked);
  expect(worstFirst(ranked)).toEqual(ranked);
});

test.each([
  [[[], []], []],
  [[DOWN], []],
  [[[], [BRIEF]], ["0 to 20 failed, longest outage 0.0 s to 2.0 s."]],
  [[DOWN, DOWN], ["500 failed, no recovery."]],
  [[[BRIEF], DOWN], ["20 to 500 failed, longest outage 2.0 s, no recovery with seed 2."]],
])("seeds have the range %#", (outages, texts) => {
  const runs = outages.map((own, i) => runOf(own, { seed: i + 1, parameters: { seed: i + 1 } }));
  expect(seedRanges(runs)).toEqual(texts.map((text) => `Over seeds 1, 2: ${text}`));
});

test("a range of seeds names its set-up and its failure", () => {
  const runs = [10, 2, 2].map((seed, i) => runOf(DOWN, { seed, failure: "a", parameters: { x: i >> 1 } }));
  expect(seedsOf(runs)).toEqual([2, 10]);
  expect(seedRanges(runs)).toEqual(["Over seeds 2, 10 (x=0, a): 500 failed, no recovery."]);
});

const blocked = (failure: string | null, ...obstacles: string[]): LoadRun =>
  runOf(DOWN, { failure, obstacles });

test.each([
  ["n1 is off", ["No recovery: n1 is off."]],
  ["n2 is off", ["No recovery: n1 is off.\n  Runs: crash n1\n  Similar for n2: lose west"]],
  ["west is off", ["No recovery: n1 is off.\n  Runs: crash n1\n  Similar for west: lose west"]],
  ...["n1 is full", "n2 is n3", "7 is off", "n2 is"].map((text): [string, string[]] => [
    text,
    ["No recovery: n1 is off.\n  Runs: crash n1", `No recovery: ${text}.\n  Runs: lose west`],
  ]),
])("`n1 is off` and `%s` give %j", (other, paragraphs) => {
  expect(outlookParagraphs([blocked("crash n1", "n1 is off"), blocked("lose west", other)])).toEqual(
    paragraphs,
  );
});

test("only the obstacles of several runs are joined", () => {
  const both = blocked(null, "n1 is\noff", "n2 is\noff");
  expect(outlookParagraphs([both])).toHaveLength(2);
  expect(outlookParagraphs([both, both])).toEqual(["No recovery: n1 is off.\n  Similar for n2: all runs"]);
  expect(
    outlookParagraphs(["n1", "n2"].map((at) => runOf([], { exhaustions: [{ ...EXHAUSTION, at }] }))),
  ).toHaveLength(2);
});

test("a paragraph names each set-up once", () => {
  const runs = ["a", "b", null].map((failure, i) => ({
    ...blocked(failure, "it is off"),
    setUp: `x=${i >> 1}`,
  }));
  expect(outlookParagraphs([...runs, runOf([])])).toEqual([
    "No recovery: it is off.\n  Runs: x=0, a, b; x=1",
  ]);
});

test("equal runs are ranked by the printed digits of p99", () => {
  const runs = [25, 25.001, 800].map((p99) => runOf([], { requestMs: { p50: 1, p95: 2, p99 } }));
  expect(worstFirst(runs)).toEqual([runs[2], runs[0], runs[1]]);
});

test("a run that stopped early is named", () => {
  const dead = runOf([], { failsFromStart: true, sent: 100, setUp: "x=1" });
  expect(earlyStopTexts([dead, runOf([])], () => 600)).toEqual([
    "The load stopped after 100 of 600 requests, because none had succeeded (x=1).",
  ]);
  expect(earlyStopTexts([dead], () => 100)).toEqual([]);
});
