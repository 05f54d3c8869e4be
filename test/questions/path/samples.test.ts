/** The captures that the experiments of a path offer to `--captures`. */
import { expect, test } from "vitest";
import type { Lab } from "../../../src/lab/lab.ts";
import { setSampler } from "../../../src/lab/samples.ts";
import { connectionCaption, lookupCaption, transferCaption } from "../../../src/questions/path/captions.ts";
import { discover } from "../../../src/questions/path/discovery.ts";
import { IdleSearch } from "../../../src/questions/path/idle.ts";
import { checkStateLoss } from "../../../src/questions/path/state-loss.ts";
import { checkTransfers } from "../../../src/questions/path/transfers.ts";
import { MASQUERADE, timeout } from "./labs.ts";
import { probed, UDP } from "./probed.ts";

/** Returns the name, the parts, the caption and the rank of each sample that is kept. */
function samplesOf(lab: Lab, work: () => void): string[] {
  const samples: string[] = [];
  setSampler(lab, (name) => {
    const parts = [name];
    return {
      recorder: null as never,
      nextPart: (event) => parts.push(event),
      pause: () => () => {},
      end: (caption) => caption && samples.push([...parts, caption.text, caption.rank].join("; ")),
    };
  });
  work();
  return samples;
}

const { prober, routes } = probed(
  [MASQUERADE, timeout("tcp_timeout_established", 5), timeout("tcp_timeout_close_wait", 5)].map(
    (line) => `r$ ${line}`,
  ),
);
const DEAD = "the server ends the silence; a connection that is dead after 8 s of silence";

test.each([
  ["serverFirst", [`idle-server-speaks; ${DEAD}; 3.1`]],
  ["stream", [`idle-after-stream; ${DEAD}; 3.1`]],
  ["halfClosed", [`half-closed; ${DEAD}; 2.1`]],
  ["clientFirst", []],
] as const)("a trial of %s keeps %j, and does not run if it is known to pass", (silence, expected) => {
  const search = new IdleSearch(prober, routes, silence, 10);
  expect(samplesOf(prober.lab, () => search.trial(8))).toEqual(expected);
  search.passes.add(8);
  expect(search.trial(8)).toBeNull();
});

test("a loss of state is kept for the speaker whose connection it breaks", () => {
  expect(samplesOf(prober.lab, () => checkStateLoss(prober, routes))).toEqual([
    "state-loss; r loses its state, and the server speaks; a connection that is dead after r has lost its state; 2",
  ]);
});

test("the smallest lost datagram of each direction is kept", () => {
  const udp = probed(["r$ iptables -A FORWARD -m length --length 128: -j DROP"], UDP);
  expect(samplesOf(udp.prober.lab, () => checkTransfers(udp.prober, udp.routes))).toEqual(
    expect.arrayContaining(
      ["request", "response"].map((name) => `large-${name}; a lost datagram of 100 bytes; 2.01`),
    ),
  );
});

test("a lookup that works is not kept", () => {
  expect(lookupCaption({ targets: [], fault: null })).toBeNull();
});

test("a discovery offers its connections, and failures rank above all", () => {
  expect(samplesOf(prober.lab, () => discover(prober))[0]).toBe("connection; the first connection; 1");
  expect([
    lookupCaption({ targets: [], fault: {} as never }),
    connectionCaption(true),
    transferCaption(true),
    transferCaption(false),
  ]).toEqual([
    { text: "the failing lookup of the name", rank: 5 },
    { text: "a connection that fails", rank: 5 },
    { text: "a transfer that stalls", rank: 5 },
    { text: "a transfer that passes", rank: 0 },
  ]);
});
