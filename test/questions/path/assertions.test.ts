/** How a survey turns the results of its experiments into assertions and undecided rows. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { skipped } from "../../../src/lab/verdict.ts";
import { IdleSearch } from "../../../src/questions/path/idle.ts";
import type { PathPlan } from "../../../src/questions/path/plan.ts";
import { Prober } from "../../../src/questions/path/prober.ts";
import { RateSearch } from "../../../src/questions/path/rate.ts";
import { Survey } from "../../../src/questions/path/survey.ts";
import { hostOf, ip } from "../../check/labs.ts";
import { startSite } from "./probed.ts";

const { lab } = startSite([]);

function survey(plan: Partial<PathPlan>, discovery = {}, backgroundEvents = 0) {
  const prober = new Prober(lab, hostOf(lab, "app"), [{ addr: ip("10.2.0.80"), port: 80, protocol: "tcp" }]);
  prober.backgroundEvents = backgroundEvents;
  const steps: string[] = [];
  const found = { routes: [], seen: new Map(), faults: [], doubts: [], ...discovery };
  const running = new Survey(prober, found, plan as PathPlan, (text) => steps.push(text));
  return { path: running.run(), steps, assertions: running.assertions, doubts: running.doubts };
}

const stubHolding = (held: number, limit: object | null) =>
  vi
    .spyOn(Survey.prototype as unknown as { hold(): object }, "hold")
    .mockReturnValue({ held, limit, budgets: [] });

beforeEach(() => {
  stubHolding(1, null);
});
afterEach(() => {
  vi.restoreAllMocks();
});

test.each([
  [5, null, true, []],
  [4, { measured: true }, false, []],
  [4, { measured: false }, null, ["a rate limit admitted only 4 connections during the trial"]],
  [4, null, null, ["a rate limit admitted only 4 connections during the trial"]],
])("with %i held connections and the limit %j, a minimum of 5 is %s", (held, limit, holds, doubts) => {
  stubHolding(held, limit);
  expect(survey({ minConnections: 5 })).toMatchObject({
    assertions: [{ name: "--min-connections 5", holds }],
    doubts: doubts.map((what) => ({ what })),
  });
});

test.each([
  [8999, null, false],
  [9000, null, true],
  [9000, {}, false],
])("with a limit of %i s and the server's break %j, a minimum of 9000 s is %s", (seconds, broken, holds) => {
  const limit = vi
    .spyOn(IdleSearch.prototype, "limit")
    .mockReturnValue(null)
    .mockReturnValueOnce({ seconds } as never);
  vi.spyOn(IdleSearch.prototype, "trial")
    .mockReturnValue(broken as never)
    .mockReturnValueOnce(null);
  expect(survey({ minIdle: 9000 }).assertions).toEqual([{ name: "--min-idle 9000s", holds }]);
  expect(limit.mock.contexts).toMatchObject([
    { silence: "clientFirst", maxSec: 9000 },
    { silence: "serverFirst", maxSec: 9000 },
    { silence: "halfClosed", maxSec: 7440 },
  ]);
});

test("one translated address is enough to lose the client's", () => {
  const seen = new Map([
    ["10.2.0.1", false],
    ["10.1.0.10", true],
  ]);
  expect(survey({}, { seen }).path.clientAddress).toEqual({
    kept: false,
    seen: ["10.1.0.10", "10.2.0.1"],
    changedBy: [],
  });
});

test("a failing backend prevents the search for a rate, whose internal errors are no doubts", () => {
  vi.spyOn(RateSearch.prototype, "limit").mockImplementation(() => {
    throw new RangeError();
  });
  expect(survey({}, { faults: [{}] }).path.rate).toBeNull();
  expect(() => survey({})).toThrow(RangeError);
});

test("too much other traffic leaves every row undecided", () => {
  const { path, steps, doubts } = survey({}, {}, Infinity);
  expect(path.largeTransfer).toEqual({ request: false, response: false, fragmentedBy: [] });
  expect(path.undecided.join(" ")).toBe(
    "largeTransfer clientFirst serverFirst halfClosed stateLoss connections rate",
  );
  expect([steps[0], doubts[0]]).toEqual([
    "trying: large transfers",
    skipped(
      "the lab has too much other traffic to run for hours",
      "add commands to the lab file that stop its background jobs",
    ),
  ]);
});
