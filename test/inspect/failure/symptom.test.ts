/** The words for what happened to a request. */
import { describe, expect, test } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import type { Failure } from "../../../src/inspect/failure/failure.ts";
import { commandSymptom, connectionSymptom } from "../../../src/inspect/failure/symptom.ts";
import { startLab } from "../../support/labs.ts";
import { curl, failureOf, PAIR, ping, serve, vxlan } from "../cause-table.ts";

const failure = (...lines: string[]): Failure =>
  failureOf(startLab(PAIR, ...lines.slice(0, -1)), lines.at(-1)!);
const textOf = (facts: Failure): string => Object.values(connectionSymptom(facts)).join(". ");

test.each([
  [
    ["b$ iptables -P INPUT DROP", ping("b")],
    "The request was dropped by the firewall on b. No rule accepts it, so the policy DROP of filter INPUT applies",
  ],
  [
    [
      "b$ iptables -A INPUT -j DROP",
      vxlan("a", 1, "10.1.0.20"),
      "a$ ip link set vx arp off",
      ping("10.9.0.2"),
    ],
    "The request was dropped by the firewall on b. It matches rule 1 of filter INPUT: -j DROP. The packet is in a tunnel (VXLAN), so the firewall sees the outer packet",
  ],
  [
    ["b$ iptables -A INPUT -m limit --limit 1/hour --limit-burst 1 -j DROP", "a$ ping -c 2 b"],
    "1 of 3 packets was lost. It was dropped at b: rule 1 of filter INPUT: -m limit --limit 1/hour --limit-burst 1 -j DROP",
  ],
  [
    [
      serve("b"),
      "b$ iptables -A INPUT -m limit --limit 1/hour --limit-burst 2 -j DROP",
      "a$ nc -z b 80; sleep 1",
    ],
    "2 of 8 packets were lost. The first was dropped at b: rule 1 of filter INPUT: -m limit --limit 1/hour --limit-burst 2 -j DROP",
  ],
  [
    ["b$ ip neigh add 10.1.0.10 lladdr 02:00:00:00:00:99 dev eth0", ping("b")],
    "The request arrived, but the reply left b, and no host accepted it. No rule dropped it",
  ],
  [
    [serve("b"), ping("b"), "lab$ set lan latency=30s", "a$ curl -m 0.5 b"],
    "The request was still on its way from a when the client gave up. Nothing dropped it, so the path is slower than the client's timeout allows",
  ],
])("after %j", (lines, text) => {
  expect(textOf(failure(...lines))).toBe(text);
});

describe("without a drop", () => {
  const facts = failure(serve("b"), curl("b"));
  test.each([
    [
      "arp",
      "unanswered",
      0,
      "No ARP reply from T. a sent ARP requests for that address, and no host on the segment replied",
    ],
    [
      "ndp",
      "unanswered",
      0,
      "No neighbour advertisement from T. a sent neighbour solicitations for that address, and no host on the segment replied",
    ],
    ["tcp", "refused", 0, "The request was rejected by b. The request was: SYN"],
    ["tcp", "refused", 1, "The request was rejected by b. The response was: SYN ACK"],
    [
      "tcp",
      "unanswered",
      1,
      "The reply was lost. The last packet to T was captured at a; no rule dropped it",
    ],
  ] as const)("%s is %s at packet %i", (protocol, outcome, index, text) => {
    expect(
      textOf({
        ...facts,
        outcome,
        packet: facts.packets[index],
        connection: { ...facts.connection, protocol, target: "T" },
      }),
    ).toBe(text);
  });
});

test.each([
  [null, "The command failed before it sent a packet"],
  [0, "The command failed, although it received replies"],
])("a command whose reply is late by %s", (lateNs, headline) => {
  expect(commandSymptom(SEC, lateNs)).toEqual({ headline, reason: "" });
});
