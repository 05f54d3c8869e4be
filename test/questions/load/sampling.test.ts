/** Which failed requests are diagnosed, with given results of the diagnoses. */
import { expect, test } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { LISTEN_NS } from "../../../src/inspect/command/observation.ts";
import type { Request } from "../../../src/questions/load/client.ts";
import { Sampler } from "../../../src/questions/load/sampler.ts";
import { startLab } from "../../check/labs.ts";
import { cause, HOME, planOf, request } from "./runs.ts";

const { lab } = startLab(HOME);
const KNOWN = { cause: cause("firewall") };
const SYMPTOM = { ...KNOWN, isSymptom: true };

function sampling(found: Partial<Request>) {
  const sim = { now: 0 };
  const sampler = new Sampler(Object.create(lab, { sim: { value: sim } }), planOf());
  const diagnosed: number[] = [];
  /** The most windows that each attempt to trace allowed. */
  const traces: number[] = [];
  Object.assign(sampler, {
    diagnose(one: Request): boolean {
      diagnosed.push(Object.assign(one, found).index);
      return true;
    },
    trace: (maxWindows: number) => traces.push(maxWindows),
  });
  const fail = (index: number, seconds = index, failure: Request["failure"] = "reset"): void => {
    sim.now = seconds * SEC;
    sampler.examine(request(index, { startNs: sim.now, failure }));
  };
  return { sim, sampler, diagnosed, traces, fail };
}

test.each([
  [3, 6, "reset", [1, 3], true],
  [3, 5.9, "reset", [1], false],
  [2, 6, "reset", [1], false],
  [2, 2, "refused", [1, 2], false],
  [2, 2, "client down", [1], false],
] as const)("request 1 has a cause, and request %i fails at %d s as %s", (index, seconds, failure, ...expected) => {
  const { sampler, diagnosed, fail } = sampling(KNOWN);
  fail(1);
  fail(index, seconds, failure);
  expect([diagnosed, sampler.expectsFailure]).toEqual(expected);
});

test("a symptom is diagnosed once a second while the sampler listens", () => {
  const { diagnosed, traces, fail } = sampling(SYMPTOM);
  for (const [index, seconds] of [0, 0.9, 1, 1.5, 2, LISTEN_NS / SEC].entries()) fail(index, seconds);
  expect([diagnosed, traces]).toEqual([
    [0, 2, 4],
    [60, 60, 60, 60],
  ]);
});

test("a command discards the symptom and the attempts, and starts tracing", () => {
  const { sampler, diagnosed, traces, fail } = sampling(SYMPTOM);
  fail(0);
  sampler.beforeCommand([]);
  expect(sampler.rootCause(() => expect.unreachable())).toBeNull();
  fail(1);
  expect([diagnosed, traces]).toEqual([[0, 1], [100]]);
});

test.each([
  ["no cause", {}, [0, 2, 4, 5, 9]],
  ["a cause", KNOWN, [0, 9]],
])("a second command examines the open requests, and finds %s", (_, found, expected) => {
  const { sim, sampler, diagnosed, fail } = sampling(found);
  const open = [0, 1, 2, 3, 4].map((index) => request(index));
  sim.now = 9 * SEC;
  sampler.beforeCommand(open);
  sampler.beforeCommand(open);
  fail(5);
  fail(9);
  expect(diagnosed).toEqual(expected);
});
