/** The notes on a benchmark's figures, and the comparison with a baseline as text. */
import { expect, test } from "vitest";
import { notesOf } from "../../../src/cli/bench/comparison.ts";
import type { BenchRun } from "../../../src/cli/bench/run.ts";
import { baselineText } from "../../../src/questions/bench/baseline-text.ts";
import { limitedBy, runsOf, type Variation } from "../../questions/bench/runs.ts";

const runOf = (variation: Variation = {}, more: Partial<BenchRun> = {}, mode = "a"): BenchRun => ({
  ...runsOf(mode, [10], variation)[0],
  loadNotes: [],
  ...more,
});
const FRAGMENTED = { ...runOf().path, fragmented: true };

// A note with `true` is about a figure that only -v prints.
test.each<[BenchRun, (string | RegExp)[], true?]>([
  [runOf({ loaded: { requests: 100 } }), []],
  [
    runOf({}, { kernel: { notes: ["a gap"], failure: "no veth" } as never, loadNotes: ["a stream broke"] }),
    ["--kernel: a gap", "--kernel: not measured: no veth", "a stream broke"],
  ],
  [
    runOf({}, { responsePath: FRAGMENTED }),
    ["full packets are fragmented on the way from the server; lower the MTU of the inner network"],
  ],
  [
    runOf({}, { path: { ...FRAGMENTED, mssBytes: null } }),
    [/^the datagrams are fragmented on the way to the server,/],
  ],
  [runOf({ network: { failedRequests: 1000 } }), ["`meshwire explain` finds why no request gets a response"]],
  [runOf({ network: { goodputBitsPerSecond: null } }), [/^goodput has no value/]],
  [
    runOf({ network: { responseAccount: [{ ...limitedBy("wan")[0], carriesAcks: true }] } }),
    [/^ACKs fill the return path/],
  ],
  [runOf({ loaded: { requests: 99 } }), [/^under load, p99 is only the slowest of 99 requests;/], true],
  [runOf({}, { noisy: true }), [/^this computer is too noisy/], true],
])("the notes of run %#", (run, expected, isDetail) => {
  const lines = expected.map((one) => (typeof one === "string" ? one : expect.stringMatching(one)));
  expect([notesOf([run]), notesOf([run], false)]).toEqual([lines, isDetail ? [] : lines]);
});

const answering = (names: string): Variation => ({ backendsOf: () => [...names] });

// Two tasks run in each of these set-ups.
test.each<[BenchRun, BenchRun, boolean]>([
  [runOf(answering("x")), runOf(answering("xyz"), {}, "b"), true],
  [runOf({ ...answering("xy"), loaded: {} }), runOf(answering("xy"), {}, "b"), true],
  [runOf(answering("xy")), runOf(answering("xyz"), {}, "b"), false],
  [runOf(answering("x")), runOf(answering("xy"), { parameters: { mode: "a", seed: 2 } }), false],
  [runOf({ network: { failedRequests: 1 } }), runOf(answering("xy"), {}, "b"), false],
  [runOf({ loaded: { backends: [] } }), runOf(answering("xy"), {}, "b"), false],
  [runOf(), runOf(answering("xy"), { path: { ...runOf().path, namespaces: 5 } }, "b"), false],
  [
    runOf(),
    runOf(answering("xy"), { conditions: { ...runOf().conditions, tasks: { running: 3, wanted: 3 } } }, "b"),
    false,
  ],
])("a run uses fewer backends than its like (%#)", (run, other, isNoted) => {
  expect(notesOf([run, other])).toEqual(
    isNoted ? [expect.stringContaining("only 1 of 2 backends answered")] : [],
  );
});

const [WORSE, BETTER] = [true, false].map((isWorse) => ({ isWorse, text: "Goodput" }));

test.each([
  [[[BETTER]], "  better  Goodput\n", "no figure of the path or the network is"],
  [[[], [WORSE, BETTER]], "mode=1\n  worse   Goodput\n  better  Goodput\n", "1 figure is"],
  [[[WORSE], [WORSE]], "mode=0\n  worse   Goodput\nmode=1\n  worse   Goodput\n", "2 figures are"],
])("the changes %j", (changes, text, count) => {
  const labels = changes.map((_, i) => (changes.length > 1 ? `mode=${i}` : ""));
  expect(baselineText(labels, changes, "old.json", 5)).toEqual({
    text: `\nChanges since old.json:\n${text}`,
    outcome: `${count} more than 5% worse than in old.json`,
  });
});

test("a change within the intervals is listed as chance", () => {
  expect(baselineText([""], [[{ ...BETTER, isChance: true }]], "old.json", 5)).toEqual({
    text: expect.stringContaining("chance  Goodput"),
    outcome: expect.stringMatching(/^no figure .* what chance can explain/),
  });
});
