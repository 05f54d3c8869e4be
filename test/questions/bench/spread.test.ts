/** The spread within one run, and the curves of its page. */
import { expect, test } from "vitest";
import {
  distributionCurve,
  latencyCurve,
  rateCurve,
  waitCurve,
} from "../../../src/questions/bench/series.ts";
import { rateInterval, requestIntervals, unsettledReason } from "../../../src/questions/bench/spread.ts";
import { countInterval } from "../../../src/util/count-interval.ts";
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

test("a rate's interval follows from its six batches, and never goes below zero", () => {
  // Each batch is 10% off, so the standard error is 0.1 / √5. Student's factor is 2.57.
  const steps = Array(6).fill(1);
  expect(rateInterval(1000, steps, [9, 11, 9, 11, 9, 11]).map(Math.round)).toEqual([885, 1115]);
  expect(rateInterval(1000, steps, [6, 0, 0, 0, 0, 0]).map(Math.round)).toEqual([0, 3570]);
  expect([0, 8].flatMap(countInterval).map((one) => one.toFixed(2))).toEqual([
    "0.00",
    "3.92",
    "3.42",
    "15.84",
  ]);
});

test("the interval of a percentile has the ranks within 1.96 standard errors", () => {
  // Of 100 requests, that is 9.8 ranks at p50, 4.3 at p95 and 1.95 at p99.
  expect(
    requestIntervals(
      "network",
      requestsOf((i) => i + 1, 100),
    ),
  ).toEqual({
    "network.requestMs.p50": [41, 60],
    "network.requestMs.p95": [91, 100],
    "network.requestMs.p99": [98, 100],
    "network.failedRequests": countInterval(0),
  });
});

test.each<[number, number, object, number | undefined]>([
  [114, 25, {}, undefined],
  [116, 0, {}, 50],
  [100, 25.1, {}, 50],
  [100, 50, { reductions: 2 }, undefined],
  [100, 50, { throttled: 2 }, undefined],
  [100, 50, { sk: { isCwndLimited: false } }, undefined],
])(
  "100 ms and then %d ms, beside a queue of %d ms and senders with %j, leave p%s unsettled",
  (lastMs, queueMs, change, percentile) => {
    const sender = { sk: { isCwndLimited: true }, reductions: 1, throttled: 1, ...change };
    const recording = {
      stepsNs: [1, 1, 1, 1],
      senders: [sender, sender],
      queues: [{ meanNs: 1e6 * queueMs }],
    } as never;
    expect(
      unsettledReason(
        requestsOf((i) => (i < 20 ? 100 : lastMs), 30),
        recording,
      )?.percentile,
    ).toBe(percentile);
  },
);

test("a curve has at most 250 points, or 50 for a rate, and takes each backend in turn", () => {
  const waits = waitCurve(
    Array.from({ length: 500 }, (_, i) => 1e6 * i),
    1e9,
  );
  expect([waits.length, waits[1], rateCurve(Array(500).fill(1), 1e9).length]).toEqual([
    250,
    [0.006, 2.5],
    50,
  ]);
  const requests = requestsOf((i) => 1.23456 + (i % 2), 500).map((one, i) => ({
    ...one,
    startNs: 1e9 * (7 + i),
  }));
  expect(
    latencyCurve([{ startNs: 0, tookNs: null, backend: null }, ...requests], 7e9)
      .slice(0, 5)
      .join(" "),
  ).toBe("0,1.235 2,1.235 5,2.235 7,2.235 8,1.235");
  expect(distributionCurve(requests)).toHaveLength(251);
});
