/** The order and the times of the steps in trials that let a connection fall silent. */
import { afterEach, expect, test, vi } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { IdleSearch } from "../../../src/questions/path/idle.ts";
import type { Route } from "../../../src/questions/path/routes.ts";
import { shareSilence } from "../../../src/questions/path/shared-silence.ts";
import { checkStateLoss } from "../../../src/questions/path/state-loss.ts";
import { ip } from "../../check/labs.ts";
import { MASQUERADE } from "./labs.ts";
import { probed } from "./probed.ts";

const { prober, routes } = probed([`r$ ${MASQUERADE}`]);
const { sim, orchestrators } = prober.lab;
/** The probes' own entries, which last five days, stand for those of a tunnel. */
const tunnelled: Route[] = [
  { ...routes[0], outer: [{ proto: 6, daddr: ip("10.2.0.80"), dport: 80 } as never] },
];
afterEach(() => {
  vi.restoreAllMocks();
});

/** Logs the speaker of each exchange, and the seconds since the previous one. Those with the numbers `failing` fail. */
function exchanges(failing: readonly number[] = []): string[] {
  const log: string[] = [];
  let lastNs = sim.now;
  vi.spyOn(prober, "exchange").mockImplementation((probes, speaker) => {
    log.push(`${speaker} ${Math.round((20 * (sim.now - lastNs)) / SEC) / 20}`);
    lastNs = sim.now;
    return failing.includes(log.length) ? [...probes] : [];
  });
  return log;
}

test.each([
  ["clientFirst", false, ["client 7"]],
  ["serverFirst", true, ["server 307"]],
  ["stream", false, [...Array(5).fill("client 0.6"), "server 7"]],
] as const)("a trial of %s (tunnel: %s) has the exchanges %j", (silence, isTunnelled, expected) => {
  const log = exchanges();
  new IdleSearch(prober, isTunnelled ? tunnelled : routes, silence, 10).trial(7);
  expect(log).toEqual(expected);
});

test.each([
  [false, [1], [0.25], true],
  [true, [1], [0.25, 22.25], true],
  [true, [1, 3], [0.25, 22.25, 22.25], false],
  [true, [1, 3, 4], [0.25, 22.25, 22.25], true],
])("a loss of state (tunnel: %s) whose exchanges %j fail lets the server speak after %j s", (isTunnelled, failing, seconds, serverFirst) => {
  const log = exchanges(failing);
  expect(checkStateLoss(prober, isTunnelled ? tunnelled : routes)).toEqual([
    { machine: "r", clientFirst: false, serverFirst },
  ]);
  expect(log).toEqual(["client 0.25", ...seconds.map((one) => `server ${one}`)]);
});

test.each([
  [false, [], [2, 3, 4], [2, 5, 9]],
  [false, [3], [2, 3], [2]],
  [false, [1], [], []],
  [true, [], [2, 3, 4], []],
])("a shared silence (tunnel: %s) whose exchanges %j fail has the gaps %j and the passes %j", (isTunnelled, failing, gaps, passes) => {
  vi.spyOn(orchestrators, "nodes").mockReturnValue([{} as never]);
  const search = new IdleSearch(prober, routes, "serverFirst", 10);
  search.plannedTrials = () => [9, 2, 5].map((seconds) => ({ seconds, copies: 1 }));
  const fallSilent = vi.spyOn(search, "fallSilent");
  const log = exchanges(failing);
  shareSilence(prober, isTunnelled ? tunnelled : routes, [search]);
  expect([log, [...search.passes]]).toEqual([["client 0", ...gaps.map((one) => `server ${one}`)], passes]);
  expect(fallSilent).toHaveBeenCalledTimes(gaps.length > 0 ? 3 : 0);
});
