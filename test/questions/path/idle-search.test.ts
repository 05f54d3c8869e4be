/** The silences that the search tries, and the entry that it blames, with given results of the trials. */
import { expect, test, vi } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { IdleSearch } from "../../../src/questions/path/idle.ts";
import { stayIdle } from "../../../src/questions/path/silence.ts";
import { timeout } from "./labs.ts";
import { probed, site, TCP } from "./probed.ts";

const { prober, routes } = probed(
  [`app$ iptables -A INPUT -m conntrack --ctstate NEW; ${timeout("tcp_timeout_established", 40)}`],
  TCP,
  site("nat: { like: gcp-nat, tcp: 10s }"),
);
prober.rttNs = SEC / 10;
const search = new IdleSearch(prober, routes, "serverFirst", 100);

function searched(limitSec: number, events = {}) {
  const tried: number[] = [];
  const broken = { symptom: "reset", met: [], expired: [], drop: { setting: "drop" }, ...events };
  vi.spyOn(search, "trial").mockImplementation((seconds) => {
    tried.push(seconds);
    return seconds > limitSec ? (broken as never) : null;
  });
  return { limit: search.limit()!, tried };
}

test.each([
  [10, [10.5, 9.5]],
  [100, [10.5, 40.5, 100.5, 99.5]],
  [3, [10.5, 9.5, 1.4, 3.4, 2.4]],
  [12, [10.5, 40.5, 39.5, 21.4, 15.4, 12.4, 11.4]],
])("with timeouts of 10 s and 40 s, a limit of %i s takes the trials %j", (seconds, tried) => {
  expect(searched(seconds)).toEqual({ limit: { seconds, setting: "drop", symptom: "reset" }, tried });
});

const event = (table: string, value: number, kind = "expired") => ({
  machine: "r",
  netns: "host",
  setting: "tcp",
  table,
  value,
  kind,
});
const GATEWAY = "`tcp` of gcp-nat";

test.each([
  ["IPVS before a met entry", [event("conntrack", 10)], [event("ipvs", 10)], "IPVS, tcp", undefined],
  ["a met entry before a gateway", [event("conntrack", 10)], [event("gateway", 10)], "tcp", undefined],
  ["a gateway that is on time", [event("conntrack", 5)], [event("gateway", 10)], GATEWAY, undefined],
  ["an earlier met entry", [event("conntrack", 5)], [event("gateway", 6), event("ipvs", 7)], "tcp", 5],
  ["an evicted entry", [event("conntrack", 5, "evicted")], [], "tcp", undefined],
  ["an earlier gateway", [], [event("conntrack", 10), event("gateway", 6)], GATEWAY, 6],
  ["any entry that is on time", [], [event("conntrack", 10)], "tcp", undefined],
  ["no other entry", [], [event("conntrack", 5)], "drop", undefined],
])("a limit names %s", (_, met, expired, ...expected) => {
  const { setting, timeoutSeconds } = searched(10, { met, expired }).limit;
  expect([setting, timeoutSeconds]).toEqual(expected);
});

test("a silence counts the events above 200 per machine and second, and keeps the checkpoint", () => {
  const { lab } = prober;
  const { sim } = lab;
  const checkpoint = vi.fn();
  sim.checkpoint = checkpoint;
  const wait = lab.wait.bind(lab);
  const scheduled = vi.spyOn(sim, "scheduled", "get").mockReturnValue(1000);
  vi.spyOn(lab, "wait").mockImplementation((ns) => {
    wait(ns);
    scheduled.mockReturnValue(sim.scheduled + 5000);
    sim.checkpoint?.();
  });
  prober.backgroundEvents = 7;
  stayIdle(prober, 2 * SEC);
  expect([prober.backgroundEvents, sim.checkpoint]).toEqual([7 + 5000 - 200 * 4 * 2, checkpoint]);
  expect(checkpoint).toHaveBeenCalled();
  prober.backgroundEvents = 2_000_000;
  expect(() => stayIdle(prober, SEC)).toThrow("too much other traffic");
});
