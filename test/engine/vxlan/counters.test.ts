/** The counters and drop reasons of VXLAN devices and bridges, which differ in the recorded kernel or are not in it. */
import { expect, test } from "vitest";
import { vxlanOf } from "../../../src/engine/vxlan/vxlan-private.ts";
import type { Injection } from "../../oracle/recorded/scenario.ts";
import {
  arpFor,
  BROADCAST,
  datagram,
  on,
  packet,
  plain,
  station,
} from "../../oracle/recorded/scenarios/ethernet.ts";
import { tunnelled, vtep } from "../../oracle/recorded/scenarios/vxlan.ts";
import { router } from "../netfilter/router.ts";

const [A, B] = [2, 3].map(station);
const TO_B = on(1, plain(A, B));
const arriving = (...args: Parameters<typeof tunnelled>) => tunnelled(...args) as Injection;

const COUNTERS = [
  "txPackets",
  "txDropped",
  "txErrors",
  "txCarrierErrors",
  "rxPackets",
  "rxErrors",
  "rxFrameErrors",
  "l2Misses",
  "l3Misses",
] as const;

test.each<[options: string, change: string, packet: Injection, result: string, counted: string]>([
  ["remote <2.2>", "true", TO_B, "w2 2.1:65000>2.2:4789", "txPackets"],
  ["l2miss", "true", TO_B, "VXLAN_NO_REMOTE", "txDropped l2Misses"],
  ["l2miss", "true", on(1, plain(A, BROADCAST)), "VXLAN_NO_REMOTE", "txDropped"],
  ["", "true", TO_B, "VXLAN_NO_REMOTE", "txDropped"],
  ["remote <9.9>", "true", TO_B, "IP_NOROUTE", "txErrors txCarrierErrors"],
  ["remote <9.9>", "ip route add prohibit <9.9>", TO_B, "IP_NOROUTE", "txErrors"],
  ["remote <9.9>", "ip route add <9.9> dev vx", TO_B, "LOOP", "txErrors"],
  ["remote <2.2>", "iptables -A OUTPUT -j DROP", TO_B, "NETFILTER_DROP", "txDropped"],
  ["remote <2.2>", "true", on(1, packet(4, datagram(0)).slice(0, 33)), "PKT_TOO_SMALL", "txDropped"],
  ["", `bridge fdb add ${B} dev vx dst <2.1> vni 9`, TO_B, "VXLAN_UNKNOWN_VNI", "txErrors"],
  ["proxy l3miss", "true", on(1, arpFor("10.0.5.3")), "VXLAN_ARP_CONSUMED", "l3Misses"],
  ["proxy l3miss", "ip link set vx arp off", on(1, arpFor("10.0.5.3")), "VXLAN_ARP_CONSUMED", ""],
  ["proxy", "true", on(1, arpFor("10.0.5.3")), "VXLAN_ARP_CONSUMED", ""],
  ["proxy", "true", on(1, arpFor("10.0.5.3").slice(0, -1)), "VXLAN_ARP_CONSUMED", "txDropped"],
  ["", "true", arriving(4, packet(4, datagram(0))), "w1 5.2:1>5.3:9", "rxPackets"],
  ["", "true", arriving(4, packet(4, datagram(0)), { tos: 3 }), "VXLAN_BAD_HEADER", "rxErrors rxFrameErrors"],
  ["", "true", arriving(4, plain(B, A), {}, { vni: 8 }), "VXLAN_UNKNOWN_VNI", ""],
  ["", "true", arriving(4, plain(station(8), A)), "VXLAN_SOURCE_MAC", ""],
  ["", `bridge fdb add ${B} dev vx dst <2.3>`, arriving(4, plain(B, A)), "VXLAN_WRONG_VTEP", ""],
])(
  "with %j and after `%s`, packet %# gives its reason and counters",
  (options, change, injection, result, counted) => {
    const { ns, send } = router(`${vtep(options)[0]}; ${change}`);
    const dev = ns.device("vx")!;
    expect(send(injection)).toContain(result);
    const values = { ...dev, ...vxlanOf(dev)!, rxPackets: dev.rxPackets, txPackets: dev.txPackets };
    expect(COUNTERS.flatMap((name) => Array(values[name]).fill(name)).join(" ")).toBe(counted);
  },
);

test("a station that moves is logged, and the trace names both ends of the tunnel", () => {
  const { ns, trace } = router(`${vtep("")[0]}`);
  for (const src of ["10.0.2.2", "10.0.2.3"])
    expect(trace(arriving(4, plain(B, A), { src }))).toMatch(new RegExp(`vxlan.*${src}`));
  expect([...ns.kernel.log].at(-1)!.text).toBe(`vx: ${B} migrated from 10.0.2.2 to 10.0.2.3`);
  expect(trace(TO_B)).toMatch(/bridge.*vxlan.*10\.0\.2\.3/s);
});

test("a bridge counts what it passes up and what it sends", () => {
  const { ns, shell, send } = router(`${vtep("")[0]}; ip address add <5.1>/24 dev br0`);
  const dev = ns.device("br0")!;
  for (const dst of [BROADCAST, "01:00:5e:00:00:09", station(1), B]) send(on(1, plain(A, dst)));
  expect(dev).toMatchObject({ rxPackets: 3, rxBytes: 12, rxMulticast: 1, txPackets: 0 });
  shell("ip link set br0 promisc on");
  send(TO_B);
  send(on(1, arpFor("10.0.5.1")));
  expect(dev).toMatchObject({ rxPackets: 5, txPackets: 1, txBytes: 42 });
});

test("a bridge answers its own ARP request for a suppressed port", () => {
  const { shell, frames } = router(`${vtep("remote <2.2>")[0]}; bridge link set dev vx neigh_suppress on
    ip address add <5.1>/24 dev br0; ip neigh add <5.3> lladdr ${B} dev br0 nud stale; bridge fdb add ${B} dev vx master static`);
  frames();
  expect(shell("arping -c 1 -w 1 -I br0 <5.3>")).toContain(B.toUpperCase());
  expect(frames().map(({ dev }) => dev)).toEqual(["w1"]);
});

test("a tunnel whose underlay is its own bridge ends at the recursion limit", () => {
  const { shell, ns } = router(
    `${vtep("remote <5.9>")[0]}; ip address add <5.1>/24 dev br0; ip neigh add <5.9> lladdr ${B} dev br0`,
  );
  shell("ping -c 1 -W 1 10.0.5.9 || true");
  expect(ns.device("vx")!.txPackets).toBeGreaterThan(2);
});
