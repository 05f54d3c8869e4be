/** The choice of backend and random loss make no difference between equal set-ups, and hide none in their delay. */

import { expect, test } from "vitest";
import { changesOf } from "../../../src/questions/bench/baseline.ts";
import type { SetUpFigures } from "../../../src/questions/bench/figures.ts";
import { backendFigures, requestFigures } from "../../../src/questions/bench/request.ts";
import { cycleIntervals, idleIntervals, repeated } from "../../../src/questions/bench/spread.ts";
import { hasRandomPath, summarize } from "../../../src/questions/bench/summary.ts";
import { Prng } from "../../../src/util/prng.ts";
import { GOODPUT, runsOf } from "./runs.ts";

/** Each request goes to a random backend, and the fraction `loss` of them waits a second longer. */
function runOf(mode: string, seed: number, backendsMs: number[], loss: number): SetUpFigures {
  const prng = new Prng(seed, mode);
  const requests = Array.from({ length: 1000 }, (_, startNs) => {
    const backend = Math.floor(prng.fraction() * backendsMs.length);
    const ms = backendsMs[backend] + (prng.fraction() < loss ? 1000 : 0);
    return { startNs, backend: `${backend}`, tookNs: 1e6 * ms };
  });
  const network = { ...requestFigures(requests), ...backendFigures(requests) };
  return { ...runsOf(mode, [9], { network })[0], intervals: idleIntervals(requests, loss > 0) };
}

const differ = (pair: SetUpFigures[]): boolean =>
  Object.values(summarize(pair)[1].figures).some(({ differs }) => differs);
const fails = ([before, now]: SetUpFigures[]): boolean =>
  changesOf(before, now, 5).some(({ isWorse }) => isWorse);

test.each([
  [[1, 2], 0],
  [[1, 2, 80], 0.01],
  [[10, 20], 0.05],
])("40 pairs with backends at %j ms and the loss %d", (backendsMs, loss) => {
  const firsts = Array.from({ length: 40 }, (_, seed) => runOf("a", seed, backendsMs, loss));
  const [equal, slower] = [1, 1.2].map((factor) => {
    const otherMs = backendsMs.map((ms) => factor * ms);
    return firsts.map((first, seed) => [first, runOf("b", seed, otherMs, loss)]);
  });
  expect(equal.filter(differ).length).toBeLessThanOrEqual(2);
  expect(equal.filter(fails)).toHaveLength(0);
  expect(slower.filter(differ).filter(fails)).toHaveLength(40);
});

test.each([
  [
    [1, 2],
    [1, 1],
  ],
  [
    [1, 1, 1, 2, 2, 2],
    [1, 2],
  ],
])("round robin over backends at %j ms has its median in %j", (backendsMs, interval) => {
  const cycle = repeated(backendsMs, 120).map((ms) => ({ startNs: 0, backend: `${ms}`, tookNs: 1e6 * ms }));
  expect(cycleIntervals(cycle, 1000)["network.requestMs.p50"]).toEqual(interval);
});

test("medians do not differ because five seeds fall on the same backend", () => {
  const intervals = { "network.requestMs.p50": [1, 2] as const };
  const runs = [1, 2].flatMap((ms) => runsOf(`${ms}`, [9, 9, 9, 9, 9], { ms }));
  const [, { figures }] = summarize(runs.map((run) => ({ ...run, intervals })));
  expect(figures["network.requestMs.p50"].differs).toBe(false);
});

test.each([
  [77, true, undefined],
  [79, false, true],
  [128, false, true],
  [130, false, undefined],
])("a random goodput of %i against a baseline of 100", (rate, isWorse, isChance) => {
  const [before, now] = runsOf("a", [100, rate], { loss: 0.01 });
  expect(changesOf(before, now, 5)).toEqual([
    { isWorse, isChance, isHigher: isChance && rate > 100, text: expect.stringContaining("Goodput") },
  ]);
});

test.each([
  [{ queueBytes: 4000, queueMs: 38 }, true],
  [{ queueMs: 38 }, false],
  [{ queueBytes: 4000, queueMs: 14 }, false],
  [{ queueBytes: 4000, queueMs: 38, client: "b" }, false],
  [{ queue: "drop-tail", queueMs: 38 }, true],
])("a load with %j fails its baseline: %s", (change, isWorse) => {
  const runWith = ({ queueBytes = 1000, queueMs = 10, queue = "fq_codel", client = "a" }): SetUpFigures => {
    const [run] = runsOf("a", [9], { loaded: { queueMs, clients: [client] } });
    const links = [{ ...run.conditions.links[0], queueBytes }];
    return { ...run, conditions: { ...run.conditions, links, queues: [queue] } };
  };
  expect(fails([runWith({}), runWith(change)])).toBe(isWorse);
});

test("a random link or rule asks for further seeds, and a random backend does not", () => {
  const balanced = runOf("a", 1, [1, 2], 0);
  const byLink = { ...runsOf("a", [9], { loss: 0.01 })[0], intervals: {} };
  const byRule = { ...balanced, intervals: { [GOODPUT]: [1, 2] as const } };
  expect([balanced, byLink, byRule].map(hasRandomPath)).toEqual([false, true, true]);
});
