/** The schedule of the search for a rate, with a prober that sends no packets. */
import { expect, test, vi } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { RateSearch } from "../../../src/questions/path/rate.ts";
import type { Capacity } from "../../../src/questions/path/types.ts";
import { ip, startLab } from "../../check/labs.ts";

const { lab } = startLab("segments: { a: { subnet: 10.1.0.0/24 } }\nmachines: { app: { a: 10.1.0.10 } }");
const POOL: Capacity = {
  machine: "r",
  netns: "host",
  setting: "ports",
  assumed: [],
  measured: false,
  symptom: "error",
};
const RULE: Capacity = { ...POOL, setting: "rule", measured: true };
const REST = { machine: "r", preset: "home", key: "rest", value: "1s" };

function searchWith(perSecond: number, lingerSec: number, wasRefused = true) {
  const sim = { now: 0 };
  const log = { starts: [] as number[], ends: [] as number[], clears: 0 };
  const prober = {
    lab: Object.create(lab, { sim: { value: sim } }),
    target: { addr: ip("10.1.0.1") },
    pauseNs: 0,
    flightNs: SEC / 4,
    run(ns: number) {
      sim.now += ns;
    },
    start() {
      log.starts.push(sim.now / SEC);
      return { errors: { client: null }, isAnswered: true };
    },
    forget: () => log.ends.push(sim.now / SEC),
    clear: () => log.clears++,
  };
  const budgets = [
    { capacity: { ...POOL, machine: "app" }, count: 1, perSecond: Infinity, lingerSec: 999 },
    { capacity: POOL, count: 1, perSecond, lingerSec, assumedTimers: [REST] },
  ];
  return { log, search: new RateSearch(prober as never, [], { limit: null, held: 1, wasRefused, budgets }) };
}

/** Makes the trials above `highest` fail, and the others pass. */
const stubTrials = (search: RateSearch, highest: number) =>
  vi
    .spyOn(search as unknown as { trial(rate: number): Capacity | null }, "trial")
    .mockImplementation((rate) => (rate > highest ? RULE : null));

test.each([
  { rate: 4, lingerSec: 10, count: 480, pauseSec: 61 },
  { rate: 2, lingerSec: 200, count: 480, pauseSec: 200 },
  { rate: 0.5, lingerSec: 10, count: 200, pauseSec: 61 },
  { rate: 0.01, lingerSec: 10, count: 36, pauseSec: 61 },
  { rate: 0.01, lingerSec: 9999, count: 44, pauseSec: 3600 },
])("a trial of $rate/s with entries of $lingerSec s has $count connections", ({
  rate,
  lingerSec,
  count,
  pauseSec,
}) => {
  const { search, log } = searchWith(1, lingerSec);
  expect(search.sustains(rate)).toBe(true);
  const starts = Array.from({ length: count }, (_, i) => pauseSec + i / rate);
  expect(log).toEqual({ starts, ends: starts.map((seconds) => seconds + 2), clears: 1 });
});

const calculated = (perSecond: number) => ({ ...POOL, perSecond, assumed: [REST] });

test.each([
  [1234.9, false, 0, [], calculated(1234)],
  [12.36, false, 0, [], calculated(12.4)],
  [1000, true, 2000, [900, 1100], calculated(1000)],
  [1000, true, 1000, [900, 1100], { ...RULE, perSecond: 1000 }],
  [1010, true, 1000, [909], calculated(1010)],
  [Infinity, true, 1000, [900], null],
  [800, true, 100, [720, 100, 283, 168, 130, 114, 107, 103, 102], { ...RULE, perSecond: 100 }],
])("a calculated %d/s (refusals: %s) on a path for %d/s gets trials at %j", (rate, wasRefused, highest, tried, limit) => {
  const { search } = searchWith(rate, 60, wasRefused);
  const { calls } = stubTrials(search, highest).mock;
  expect([search.limit(), calls.map(([one]) => Math.round(one))]).toEqual([limit, tried]);
});

test("the search ends at one connection per hour, and its trials outlast bursts", () => {
  const { search } = searchWith(1, 60);
  const { calls } = stubTrials(search, 0).mock;
  expect(search.limit()).toEqual({ ...RULE, perSecond: 0.000278 });
  expect(calls).toEqual(calls.map(([rate]) => [rate, 6000, true]));
});

test("an assertion is undecided if its trial ends before the tables could fill", () => {
  const { search } = searchWith(1, 100);
  stubTrials(search, 2000);
  expect([search.sustains(1000), search.sustains(2001)]).toEqual([true, false]);
  expect(() => search.sustains(1001)).toThrow("the trial would take more than 100000 connections");
});
