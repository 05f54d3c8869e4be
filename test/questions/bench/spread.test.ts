/** The spread within one run, and the curves of its page. */
import { expect, test } from "vitest";
import { distributionCurve, rateCurve } from "../../../src/questions/bench/series.ts";
import { rateInterval, requestIntervals, unsettledReason } from "../../../src/questions/bench/spread.ts";
import { Prng } from "../../../src/util/prng.ts";
import { sum } from "../../../src/util/sum.ts";

const requestsOf = (msOf: (i: number) => number, length = 200) =>
  Array.from({ length }, (_, i) => ({ startNs: i, tookNs: 1e6 * msOf(i), backend: "b" }));

test.each([
  ["a rate", (values: number[]) => rateInterval(sum(values) / 120, Array(120).fill(1), values)],
  [
    "a median",
    (values: number[]) =>
      requestIntervals(
        "network",
        requestsOf((i) => values[i], 120),
      )["network.requestMs.p50"],
  ],
])("the interval of %s holds the true value in about 95 of 100 runs", (_, intervalOf) => {
  const prng = new Prng(1, "spread");
  const intervals = Array.from({ length: 400 }, () =>
    intervalOf(Array.from({ length: 120 }, () => prng.fraction())),
  );
  const hits = intervals.filter(([low, high]) => low <= 0.5 && high >= 0.5).length;
  expect(Math.abs(hits / 400 - 0.95)).toBeLessThan(0.035);
});

test("a rate that rests on few losses is uncertain, however even it was", () => {
  const even = Array(12).fill(1);
  expect(
    [Infinity, 16].map((losses) => rateInterval(1000, even, even, losses).map(Math.round).join()),
  ).toEqual(["1000,1000", "755,1245"]);
});

test("under load, an interval covers a drift", () => {
  expect(
    requestIntervals(
      "loaded",
      requestsOf((i) => i, 300),
    )["loaded.requestMs.p50"],
  ).toEqual([49, 249]);
});

test.each([
  ["a growing latency", (i: number) => 100 + i, "cubic", 9, 50, /p50 moved between 134 and 265 ms/],
  ["a late tail", (i: number) => (i > 190 ? 1000 : 100), "cubic", 9, 50, /p95 moved/],
  ["a queue that has filled once", () => 100, "cubic", 1, 50, /filled the queue/],
  ["many cycles", (i: number) => 100 + (i % 20), "cubic", 9, 50, /^null$/],
  ["two backends", (i: number) => 100 + 100 * (i % 2), "cubic", 9, 50, /^null$/],
  ["a short queue", () => 100, "cubic", 0, 5, /^null$/],
  ["BBR, which fills no queue", () => 100, "bbr", 0, 50, /^null$/],
])("whether it has settled with %s", (_, msOf, congestionControl, reductions, queueMs, reason) => {
  const senders = [{ sk: { congestionControl, isCwndLimited: true }, reductions, throttled: 0 }];
  const recording = { stepsNs: [1], senders, queues: [{ meanNs: 1e6 * queueMs }] } as never;
  expect(unsettledReason(requestsOf(msOf), recording)?.reason ?? "null").toMatch(reason);
});

test("curves have seconds, Mbit/s and milliseconds, and failed requests never arrive", () => {
  expect(rateCurve([250_000, 500_000], 4e9).join(" ")).toBe("1,1 3,2");
  const failed = { startNs: 0, tookNs: null, backend: null };
  expect(distributionCurve([...requestsOf((i) => 3 - i, 3), failed]).join(" ")).toBe("1,0 1,25 2,50 3,75");
});
