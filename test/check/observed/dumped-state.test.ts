/** The full tables and past drops in dumps, and the requests that they concern. */
import { expect, test } from "vitest";
import { checkDumpedState, dumpedStateOn } from "../../../src/check/observed/dumped-state.ts";
import type { Journey } from "../../../src/engine/trace/journey.ts";
import { changed, findingText, fixesOf } from "../../support/labs.ts";
import { lab, type Sections, withProbes, withSections } from "../dumped-hosts.ts";
import { probe } from "./comparisons.ts";

const MAX = "net.netfilter.nf_conntrack_max";
const RANGE = "net.ipv4.ip_local_port_range";
const conntrack = (count: number) => ({
  "a sysctl": `net.netfilter.nf_conntrack_count = ${count}\n${MAX} = 7`,
});
const ports = (count: number) => ({ "a sysctl": `${RANGE} = 1 7`, "a ports": `${count} ${count}` });
const neighbours = (family: 4 | 6) => ({
  "a sysctl": `net.ipv${family}.neigh.default.gc_thresh3 = 1024`,
  [family === 4 ? "a arp-stat" : "a ndisc-stat"]: "entries\n400",
});

/** The lab's limits replace those of the dump: 1000 entries, and 100 ports. */
const withLimits = <T>(sections: Sections, work: () => T, max = 1000): T =>
  changed(lab, `a$ sysctl -w ${MAX}=${max} ${RANGE}='40000 40099'`, () => withSections(sections, work));

test.each<[string, Sections, string[], number?]>([
  ["899 connections", conntrack(899), []],
  [
    "900 connections",
    conntrack(900),
    [
      "the conntrack table of a was nearly full when the dump was collected: 900 of 1000 in use (net.netfilter.nf_conntrack_max)",
    ],
  ],
  [
    "989 connections",
    conntrack(989),
    [
      "the conntrack table of a was nearly full when the dump was collected: 989 of 1000 in use (net.netfilter.nf_conntrack_max)",
    ],
  ],
  [
    "990 connections",
    conntrack(990),
    [
      "a: the kernel drops a new connection unless it can evict an entry [conntrack-full on a]",
      "The conntrack table of a was full when the dump was collected: 990 of 1000 in use (net.netfilter.nf_conntrack_max)",
      "a$ sysctl -w net.netfilter.nf_conntrack_max=4000",
    ],
  ],
  [
    "more connections than the limit",
    conntrack(1100),
    [
      "a: the kernel drops a new connection unless it can evict an entry [conntrack-full on a]",
      "The conntrack table of a was full when the dump was collected: 1100 of 1000 in use (net.netfilter.nf_conntrack_max)",
      "a$ sysctl -w net.netfilter.nf_conntrack_max=4400",
    ],
  ],
  ["no limit", conntrack(1100), [], 0],
  [
    "98 ports",
    ports(98),
    [
      "the local port range of a was nearly full when the dump was collected: 98 of 100 in use (net.ipv4.ip_local_port_range)",
    ],
  ],
  [
    "99 ports",
    ports(99),
    [
      "a: new TCP connections to its busiest destination fail [ports-exhausted on a]",
      "The local port range of a was full when the dump was collected: 99 of 100 in use (net.ipv4.ip_local_port_range)",
      "reuse connections, or widen net.ipv4.ip_local_port_range",
    ],
  ],
  [
    "a full ARP table",
    neighbours(4),
    [
      "a: the kernel drops packets for a new neighbour unless it can evict an entry [no-neighbour on a]",
      "The ARP table of a was full when the dump was collected: 1024 of 1024 in use (net.ipv4.neigh.default.gc_thresh3)",
      "a$ sysctl -w net.ipv4.neigh.default.gc_thresh3=4096",
    ],
  ],
  [
    "a full IPv6 neighbour table",
    neighbours(6),
    [
      "a: the kernel drops packets for a new neighbour unless it can evict an entry [no-neighbour on a]",
      "The IPv6 neighbour table of a was full when the dump was collected: 1024 of 1024 in use (net.ipv6.neigh.default.gc_thresh3)",
      "a$ sysctl -w net.ipv6.neigh.default.gc_thresh3=4096",
    ],
  ],
  [
    "a kernel message",
    { "b uptime": "100", "b kernel-log": "40 Possible SYN flooding\n- TCP: out of memory" },
    [
      'the kernel of b logged "Possible SYN flooding", most recently about 60 s before the dump',
      'the kernel of b logged "TCP: out of memory", at an unknown time before the dump',
    ],
  ],
  [
    "drop counters",
    { "b snmp": "Ip: ReasmFails\nIp: 3", "b uptime": "9", "b kernel-log": "9 TCP: out of memory" },
    [
      'the kernel of b logged "TCP: out of memory", most recently about 0 s before the dump',
      "b counted drops at some time before the dump: IpReasmFails = 3 (failures to reassemble fragments). A second dump shows whether they continue",
    ],
  ],
])("a dump with %s", (_, sections, expected, max = 1000) => {
  const { findings, warnings } = withLimits(sections, () => checkDumpedState(lab), max);
  for (const one of findings) expect([one.label, one.cause.object.kind]).toEqual(["a", "table"]);
  expect([
    ...findings
      .flatMap((one) => [findingText(one), one.cause.message, ...fixesOf(one.cause).flat(), one.advice ?? []])
      .flat(),
    ...warnings,
  ]).toEqual(expected);
});

/** Each hop is `MACHINE`, or `MACHINE*` if conntrack has seen the packet there. */
const request = (hops: string, packet: object = {}) =>
  ({
    packet: { protocol: "tcp", family: "ipv4", ...packet },
    fate: { kind: "dropped" },
    hops: hops.split(" ").map((hop) => ({
      machine: hop.replace("*", ""),
      netns: "host",
      decisions: hop.endsWith("*") ? [{ kind: "conntrack" }] : [],
    })),
  }) as unknown as Journey;

test.each<[string, Sections, Journey, string | null]>([
  ["a tracked request", conntrack(1000), request("b a*"), `raise ${MAX}`],
  ["a request that only another machine tracks", conntrack(1000), request("b* a"), null],
  ["a client", ports(100), request("a b"), `widen ${RANGE}`],
  ["a server", ports(100), request("b a"), null],
  ["a client of UDP", ports(100), request("a b", { protocol: "udp" }), null],
  ["a request to a neighbour", neighbours(4), request("b a"), "raise net.ipv4.neigh.default.gc_thresh3"],
  ["a local request", neighbours(4), request("a"), null],
  ["a request of IPv6 beside ARP", neighbours(4), request("a b", { family: "ipv6" }), null],
  [
    "a request of IPv6",
    neighbours(6),
    request("a b", { family: "ipv6" }),
    "raise net.ipv6.neigh.default.gc_thresh3",
  ],
  ["a request of others", neighbours(4), request("b far"), null],
])("%s meets the full table", (_, sections, journey, remedy) => {
  expect(withLimits(sections, () => dumpedStateOn(lab, [request("far"), journey]))).toMatchObject({
    doubts: remedy
      ? [
          {
            what: expect.stringMatching(/^the .* was full .*, so /),
            remedy: `${remedy} on a, and repeat the real request`,
          },
        ]
      : [],
    warnings: [],
  });
});

test("a request gets the warnings of its own machines", () => {
  const sections = {
    ...conntrack(900),
    "a snmp": "Ip: ReasmFails\nIp: 3",
    "far snmp": "Ip: ReasmFails\nIp: 4",
  };
  expect(withLimits(sections, () => dumpedStateOn(lab, [request("a* b")]))).toEqual({
    doubts: [],
    warnings: [expect.stringContaining("nearly full"), expect.stringContaining("IpReasmFails = 3")],
  });
});

test.each([
  ["a b", 1],
  ["a far", 0],
  ["b far", 0],
])("a request through %s has %i doubts from the probes that a has lost to b", (hops, count) => {
  const { doubts } = withProbes([probe("control tcp 2377 1 0")], () => dumpedStateOn(lab, [request(hops)]));
  expect(doubts).toMatchObject(
    Array(count).fill({
      kind: "guessed",
      what: expect.stringMatching(/work in the lab\. .* blocks 2377\/tcp from a to b$/),
    }),
  );
});

test("a client in a container does not use the ports of its host", () => {
  const journey = request("a b");
  const hops = journey.hops.map((hop) => ({ ...hop, netns: "ctr-web" }));
  expect(withLimits(ports(100), () => dumpedStateOn(lab, [{ ...journey, hops }])).doubts).toEqual([]);
});

test("a request between containers gets the warnings of their host", () => {
  const journey = request("a");
  const hops = journey.hops.map((hop) => ({ ...hop, netns: "ctr-web" }));
  expect(
    withSections({ "a snmp": "Ip: ReasmFails\nIp: 3" }, () => dumpedStateOn(lab, [{ ...journey, hops }]))
      .warnings,
  ).toHaveLength(1);
});
