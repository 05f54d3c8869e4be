/** The exchanges that `--captures` repeats, with their names and captions. */

import { expect, test } from "vitest";
import { type Call, withServer } from "../../../src/check/calls/calls.ts";
import { sampleFailedCalls, sampleWorkingCalls } from "../../../src/check/verdict/samples.ts";
import { type Caption, RANK, setSampler } from "../../../src/lab/samples.ts";
import type { Loss } from "../../../src/search/exchange/loss.ts";
import type { Testbed } from "../../../src/search/exchange/testbed.ts";
import { sampleFailingRequest } from "../../../src/search/request.ts";
import { changed, hostOf, ip, ROUTED, startLab } from "../../support/labs.ts";

const { lab } = startLab(ROUTED, "db$ whoami --port 80 &", "lab$ wait 1s");
const [app, db] = [hostOf(lab, "app"), hostOf(lab, "db")];

/** Returns `NAME RANK: CAPTION` for each sample that is kept. The ports below 100 of `db` are closed to UDP. */
function samples(work: (testbed: Testbed) => void): string[] {
  const kept: string[] = [];
  setSampler(
    lab,
    (name) =>
      ({
        end: (caption: Caption | null) => caption && kept.push(`${name} ${caption.rank}: ${caption.text}`),
      }) as never,
  );
  changed(
    lab,
    "db$ iptables -A INPUT -p udp --dport :99 -j DROP; iptables -A INPUT -m length --length 1000: -p tcp -j DROP",
    (testbed) => {
      const { trials } = testbed;
      work(testbed);
      expect(testbed.trials).toBe(trials);
    },
  );
  return kept;
}

const call = (port: number, keys: Partial<Call> = {}): Call =>
  withServer({
    duty: "services",
    from: app,
    to: "db",
    what: "",
    protocol: "udp",
    address: ip("10.2.0.10"),
    port,
    servers: [db],
    ...keys,
  });
const loss = (port: number, machine: string, keys: Partial<Call> = {}) =>
  ({ exchange: call(port, keys), place: { machine } }) as Loss<Call>;
const failed = (number: number, port: number) =>
  `failed-call-${number} ${RANK.failure}: app -> 10.2.0.10:${port}/udp, which fails`;

test("each duty without a failure shows one call, between two machines if it can", () => {
  const calls = [
    call(100, { from: db }),
    call(101),
    call(102, { duty: "control", from: db }),
    call(103, { duty: "api" }),
    call(1, { duty: "egress" }),
  ];
  expect(samples((testbed) => sampleWorkingCalls(testbed, calls, new Set(["api"])))).toEqual([
    `services ${RANK.main}: app -> 10.2.0.10:101/udp, which works`,
    `control ${RANK.routine}: db -> 10.2.0.10:102/udp, which works`,
  ]);
});

test("at most eight calls are repeated, and only those that fail again are kept", () => {
  const losses = [100, 2, 3, 4, 5, 6, 7, 8, 9].map((port) => loss(port, `n${port}`));
  expect(samples((testbed) => sampleFailedCalls(testbed, [], losses))).toEqual(
    [2, 3, 4, 5, 6, 7, 8].map((port) => failed(port, port)),
  );
});

test("each cause shows one call, and so does each place at which other required calls end", () => {
  const cured = [loss(1, "a"), loss(2, "b")];
  const others = [loss(3, "a"), loss(4, "a"), loss(5, "c", { option: "visit" }), loss(6, "d")];
  expect(
    samples((testbed) => sampleFailedCalls(testbed, [{ losses: cured } as never], [...cured, ...others])),
  ).toEqual([failed(1, 1), failed(2, 3), failed(3, 6)]);
});

test.each([
  [2, ["request 3: app -> 10.2.0.10:80/tcp, which fails"]],
  [1, []],
  [undefined, ["request 3: app -> 10.2.0.10:80/tcp, which fails"]],
])("a request that fails after two messages, with the limit %s", (maxEchoes, expected) => {
  const wanted = { from: app, protocol: "tcp", address: ip("10.2.0.10"), port: 80 } as const;
  expect(samples(() => sampleFailingRequest(lab, [wanted, wanted], "request", 3, maxEchoes))).toEqual(
    expected,
  );
});
