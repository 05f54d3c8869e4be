/** How many connections are tried, and for how long, with a prober that sends no packets. */
import { expect, test } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { holdConnections } from "../../../src/questions/path/connections.ts";
import { hostOf, ip } from "../../check/labs.ts";
import { localPorts, startSite } from "./probed.ts";

const { lab } = startSite([
  localPorts(3000),
  ...[1100, 3000].map((count) => `srv$ iptables -A INPUT -m connlimit --connlimit-above ${count}`),
  "r$ iptables -A FORWARD -m limit --limit 1/s",
]);

/** `room` gives the number of connections that `machine` admits until a time. There are two routes through it. */
function hold(
  machine: string,
  room: (seconds: number) => number,
  { minimum = 0, idleSec = 1e6, isUdp = false } = {},
) {
  const sim = { now: 1000 * SEC };
  const seconds = () => sim.now / SEC - 1000;
  const counts = { opened: 0, refused: 0, sent: 0, closed: 0, clears: 0 };
  const answered = { isAnswered: true, send: () => counts.sent++, close: () => counts.closed++ };
  const prober = {
    lab: Object.create(lab, { sim: { value: sim } }),
    from: hostOf(lab, "app"),
    target: { addr: ip("10.2.0.80") },
    targets: [],
    isUdp,
    flightNs: SEC,
    footprint: { follow: () => [] },
    deliver: () => (isUdp ? [] : [answered]),
    clear: () => counts.clears++,
    run(ns: number) {
      sim.now += ns;
    },
    open() {
      if (counts.opened < room(seconds())) {
        counts.opened++;
        return answered;
      }
      const symptom = counts.refused++ === 0 ? "error" : "silence";
      return { isAnswered: false, symptomAt: () => symptom };
    },
  };
  const ns = hostOf(lab, machine);
  ns.history.events = () =>
    ["evicted", "refused"].map((kind) => ({ kind, machine, netns: "host", setting: kind }) as never);
  const holding = holdConnections(prober as never, Array(2).fill({ namespaces: [ns] }), minimum, idleSec);
  // The close takes two flights.
  return { ...holding, ...counts, waitedSec: Math.round(seconds() - 2) };
}

test.each([
  ["app", 0, 2001, { count: 3000 }],
  ["srv", 0, 2201, { count: 3000 }],
  ["app", 3000, 3000, { count: 3000 }],
  ["app", 3001, 3001, null],
])("through %s with a minimum of %i, %i connections are tried", (machine, minimum, held, limit) => {
  expect(hold(machine, () => Infinity, { minimum })).toMatchObject({
    held,
    limit,
    wasRefused: false,
    closed: held,
    sent: 0,
    clears: 1,
    waitedSec: 0,
    budgets: [{ perSecond: 50, lingerSec: 60 }],
  });
});

test.each([
  false,
  true,
])("48 refusals are a limit, and an eviction that breaks nothing is none (UDP: %s)", (isUdp) => {
  expect(hold("app", () => 5, { isUdp })).toMatchObject({
    limit: { count: 5, setting: "refused", symptom: "error", assumed: [] },
    refused: 48,
    waitedSec: 0,
  });
});

test("a rate limit gets three pauses, with keepalives after half of the idle time", () => {
  expect(hold("r", () => 5, { idleSec: 400 })).toMatchObject({
    held: 5,
    refused: 4 * 48,
    waitedSec: 663,
    sent: 3 * 2 * 5,
  });
});

test("a rate limit is followed for 100000 keepalives", () => {
  // Each pause of 1.1 s admits one connection, and has one round of keepalives.
  expect(hold("r", (seconds) => 1900 + Math.round(seconds / 1.1), { idleSec: 2 })).toMatchObject({
    held: 1952,
    limit: { measured: false },
  });
});
