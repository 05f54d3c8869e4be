/** BBR's estimators, fed with samples by hand. */
import { expect, test } from "vitest";
import { PeakRate, Policer } from "../../../src/engine/tcp/tcp-bbr-model.ts";

test.each([
  [4, 10, false, 9],
  [4, 11, false, 4],
  [4, 11, true, 9],
  [12, 1, true, 12],
])(
  "after a peak of 9, a rate of %i in round %i (limited by the program: %s) gives %i",
  (rate, round, isAppLimited, expected) => {
    const peak = new PeakRate();
    peak.update({ rate: 9, isAppLimited: false } as never, 0);
    peak.update({ rate, isAppLimited } as never, round);
    expect(peak.rate).toBe(expected);
  },
);

test.each([
  [[100, 110], 0.25, true],
  [[100, 115], 0.25, false],
  [[100, 85], 0.25, false],
  [[100, 100], 0.15, false],
  [[100], 0.25, false],
])("intervals with %j segments per round and a loss of %d show a policer: %s", (rates, loss, expected) => {
  const policer = new Policer();
  const sk = { delivered: 0, lost: 0, mssCache: 1000 };
  const sampler = { deliveredNs: 0, isAppLimited: false };
  policer.update(sk as never, sampler as never, true, false);
  for (const segments of rates.flatMap((rate) => Array(4).fill(rate))) {
    sk.delivered += segments;
    sk.lost += loss * segments;
    sampler.deliveredNs += 1e8;
    policer.update(sk as never, sampler as never, true, true);
  }
  expect(policer.isDetected).toBe(expected);
});
