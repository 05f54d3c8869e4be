/** The port that NAT selects: the reuse of a source's mapping, closed connections that make room, and failures. */
import { expect, test } from "vitest";
import { conntrackOf } from "../../../src/engine/netfilter/conntrack/conntrack-net.ts";
import { natTargetName } from "../../../src/engine/netfilter/nat/nat-target.ts";
import { tcp, udp } from "../../../src/engine/packet/build.ts";
import { Pinned } from "../../../src/util/pinned.ts";
import { reply, request } from "../../oracle/recorded/scenario.ts";
import { router } from "../netfilter/router.ts";

const MASQUERADE = "iptables -t nat -A POSTROUTING -d <2.0>/24";

test.each([
  ["SNAT --to <2.1>", "SNAT"],
  ["MASQUERADE", "MASQUERADE"],
  ["NETMAP --to <2.0>/24", "NETMAP"],
])("an entry remembers the target of -j %s, and that of DNAT", (target, name) => {
  const { ns, send } = router(`${MASQUERADE} -j ${target}; iptables -t nat -A PREROUTING -j DNAT --to <2.3>`);
  for (const sport of [1, 2]) send(request(4, udp({ sport, dport: 9 })));
  const { natTargets } = [...conntrackOf(ns).list][1];
  expect([false, true].map((isSource) => natTargetName(natTargets, isSource))).toEqual(["DNAT", name]);
});

test("a packet that finds no port is dropped, and the history names the range", () => {
  const { ns, send, trace } = router(`${MASQUERADE} -p udp -j MASQUERADE --to-ports 5-6`);
  const from = (sport: number) => request(4, udp({ sport, dport: 9 }));
  expect([5, 6].map((sport) => send(from(sport)))).toEqual(["w2 2.1:5>2.2:9", "w2 2.1:6>2.2:9"]);
  expect(trace(from(7))).toMatch(/port range.*CONNTRACK_CONFIRM/s);
  expect(ns.history.events()).toMatchObject([
    { table: "nat-ports", value: 2, original: { sport: 7, dport: 9 } },
  ]);
});

test("a source keeps its mapping for other servers, and does not lend it to other sources", () => {
  const { send } = router(`${MASQUERADE} -p udp -j MASQUERADE --to-ports 2000-60000`);
  const portOf = (sport: number, dport: number, src = "<1.2>"): string =>
    /:(\d+)>/.exec(send(request(4, udp({ sport, dport }), { src })))![1];
  const sources = Array.from({ length: 40 }, (_, i) => [1 + (i >> 1), `<1.${2 + (i & 1)}>`] as const);
  const first = sources.map(([sport, src], i) => portOf(sport, 100 + i, src));
  expect(new Set(first).size).toBe(sources.length);
  expect(sources.map(([sport, src]) => portOf(sport, 9, src))).toEqual(first);
});

test.each([
  ["R", 1001, true],
  ["R", 1000, false],
  ["A", 1001, false],
])(
  "after %s, a SYN with the sequence number %i takes the port of that connection: %s",
  (flags, seq, takes) => {
    const { send } = router(`${MASQUERADE} -p tcp -j MASQUERADE --to-ports 5-6`);
    for (const sport of [5, 6]) {
      send(request(4, tcp({ sport, dport: 80, seq: 1000 })));
      send(reply(4, tcp({ sport: 80, dport: sport, flags: "SA", ack: 1001 }), { dst: "<2.1>" }));
      send(request(4, tcp({ sport, dport: 80, flags: sport === 6 ? flags : "A", seq: 1001, ack: 1 })));
    }
    expect(send(request(4, tcp({ sport: 7, dport: 80, seq })))).toBe(
      takes ? "w2 2.1:6>2.2:80" : "NETFILTER_DROP",
    );
  },
);

test("MASQUERADE and REDIRECT drop packets on an interface without an address", () => {
  const { ns, shell, send } = router(`${MASQUERADE} -j MASQUERADE`);
  shell("ip address flush dev eth1; ip address flush dev eth2; ip route add <2.0>/24 dev eth2");
  expect(send(request(4, udp({ dport: 9 })))).toBe("NETFILTER_DROP");
  expect([...ns.kernel.log].at(-1)!.text).toBe("eth2 ate my IP address");
  shell("iptables -t nat -F; iptables -t nat -A PREROUTING -j REDIRECT");
  expect(send(request(4, udp({ dport: 9 })))).toBe("NETFILTER_DROP");
});

test("pinned ports are used in order, as long as they are in the range", () => {
  const { ns, shell, send } = router("true");
  const portAfter = (range: string, sport: number): number => {
    shell(`iptables -t nat -F; ${MASQUERADE} -p udp -j MASQUERADE --to-ports ${range}`);
    return Number(/:(\d+)>/.exec(send(request(4, udp({ sport, dport: 9 }))))![1]);
  };
  ns.kernel.natPorts = new Pinned([{ fromNs: 0, values: [2000, 2999, 3000] }]);
  const ranges = ["2000-2999", "2000-2999", "2998-2999", "3001-3001", "2000-4000"];
  expect(ranges.map((range, i) => portAfter(range, i + 1))).toEqual([2000, 2999, 2998, 3001, 3000]);
});
