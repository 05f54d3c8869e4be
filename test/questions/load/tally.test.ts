/** The figures that follow from the requests of a load. */
import { expect, test } from "vitest";
import type { Request } from "../../../src/questions/load/client.ts";
import { mainCauseAfter, Tally } from "../../../src/questions/load/tally.ts";
import { cause, request } from "./runs.ts";

function tallyOf(requests: readonly Partial<Request>[], rate = 1): Tally {
  const tally = new Tally({ rate, requests: requests.length, durationNs: (requests.length * 1e9) / rate });
  for (const [i, fields] of requests.entries()) tally.add(request(i, fields));
  return tally;
}

test.each([
  [".x...x.....", 1, [[1000, 6000, 5, 2, true]]],
  [
    ".x....x....",
    1,
    [
      [1000, 2000, 1, 1, true],
      [6000, 7000, 1, 1, false],
    ],
  ],
  [".xx.", 0.1, [[10_000, 30_000, 2, 2, true]]],
])("the failures %s at %d/s make the outages %j", (marks, rate, expected) => {
  const { outages } = tallyOf(
    [...marks].map((mark) => ({ failure: mark === "x" ? "reset" : null })),
    rate,
  ).figures();
  expect(outages).toEqual(
    expected.map(([startMs, endMs, sent, failed, recovered]) => ({
      startMs,
      endMs,
      sent,
      failed,
      recovered,
      kinds: { reset: failed },
      causes: [],
    })),
  );
});

test("percentiles and backends count only the successful requests", () => {
  const tally = tallyOf(
    [
      { backend: "n1/ctr-web.2", endNs: 9e6 },
      { backend: "n2/pod-api" },
      { failure: "dns" },
      { backend: "n2/pod-api" },
    ],
    2,
  );
  expect(tally.figures()).toMatchObject({
    sent: 4,
    failed: 1,
    requestMs: { p50: 1, p95: 9, p99: 9 },
    backends: [
      { name: "api on n2", at: "n2/pod-api", requests: 2 },
      { name: "web.2 on n1", requests: 1 },
    ],
    timeline: [
      { startMs: 0, endMs: 1000, sent: 2, failed: 0, backends: [1, 1] },
      { startMs: 1000, endMs: 2000, sent: 2, failed: 1, backends: [1, 0] },
    ],
  });
  expect(tally.figures(3).timeline[1]).toMatchObject({ endMs: 1500, sent: 1, requestMs: { p50: 0 } });
});

test.each([
  [100, 100],
  [99, 1000],
  [1, 2000],
])("200 requests at %d/s have intervals of %d ms", (rate, ms) => {
  expect(tallyOf(Array(200).fill({}), rate).figures().timeline[0].endMs).toBe(ms);
});

const mtu = (message: string, machine?: string) => ({ cause: cause("mtu", message, machine) });

test.each<[Partial<Request>[], string]>([
  [[mtu("a"), mtu("b"), mtu("c"), mtu("a")], "a,c"],
  [[mtu("a"), mtu("a", "gw"), { cause: cause("loss", "a") }], "a,a,a"],
  [[mtu("a"), mtu("a. More"), mtu("a")], "a. More"],
  [
    [
      { ...mtu("a"), entry: "53" },
      { ...mtu("b"), entry: "53" },
    ],
    "a",
  ],
  [[mtu("a"), mtu("b"), {}], "b,a"],
  [[{ cause: cause("unknown", "a") }], "a"],
  [[{ cause: cause("unknown", "a") }, mtu("b")], "b"],
  [[{ ...mtu("a"), isSymptom: true }, mtu("b")], "a,b"],
  [[{ ...mtu("a"), isSymptom: true }, mtu("b"), { ...mtu("c"), isRoot: true }], "c,b"],
])(
  "an outage keeps the first and the latest cause of a kind, and roots for symptoms: %#",
  (requests, kept) => {
    const [{ causes }] = tallyOf(requests.map((one) => ({ ...one, failure: "reset" }))).figures().outages;
    expect(causes.map(({ message }) => message).join()).toBe(kept);
  },
);

test("the main cause after a time is neither an earlier one nor a rare one", () => {
  const outagesOf = (...later: Partial<Request>[]) =>
    tallyOf(
      [{ cause: cause("link-down") }, {}, {}, {}, ...later].map((one) => ({ failure: "reset", ...one })),
    ).figures().outages;
  expect(mainCauseAfter(outagesOf(mtu("a"), {}), 3000)?.code).toBe("mtu");
  expect(mainCauseAfter(outagesOf({}), 3000)).toBeUndefined();
  expect(mainCauseAfter(outagesOf(mtu("a"), { failure: "dns" }, { failure: "dns" }), 3000)).toBeUndefined();
});

test("each diagnosis counts for the failures of its kind, up to the next one", () => {
  const refused = (fields: Partial<Request> = {}): Partial<Request> => ({ failure: "refused", ...fields });
  const { outages } = tallyOf([
    { failure: "reset", cause: cause("nat-expired") },
    refused(),
    refused({ cause: cause("no-listener") }),
    refused({ cause: cause("unknown") }),
    refused({ cause: cause("firewall") }),
    refused(),
    { failure: "closed" },
  ]).figures();
  expect(outages[0].causeCounts!.map(({ code, failed }) => `${code} ${failed}`)).toEqual([
    "no-listener 3",
    "firewall 2",
    "nat-expired 1",
  ]);
});
