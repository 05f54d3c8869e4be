/** Where a bridge with VLANs sends a frame, by the rules of br_input.c and br_forward.c, or why it drops it. */
import { expect, test } from "vitest";
import { datagram, on, packet, station } from "../../oracle/recorded/scenarios/ethernet.ts";
import { router } from "../netfilter/router.ts";

const BRIDGE =
  "ip link add br0 up type bridge vlan_filtering 1; ip link set eth1 master br0; ip link set eth2 master br0";
const entry = (n: number, port: string): string => `bridge fdb add ${station(n)} dev ${port} master static`;
const KNOWN = entry(3, "eth2");
const LEAVES = "bridge vlan del dev eth2 vid 1";
const LOCKED = "bridge link set dev eth1 locked on";
const FORWARDED = "w2 5.2:1>5.3:9";

test.each([
  ["a known destination", [KNOWN], FORWARDED],
  ["an unknown destination", [], FORWARDED],
  ["a static entry whose port has left the VLAN", [KNOWN, LEAVES], "BRIDGE_VLAN_FILTERED"],
  ["no other port in the VLAN", [LEAVES], "BRIDGE_VLAN_NO_EGRESS"],
  ["no PVID", [KNOWN, "bridge vlan add dev eth1 vid 1"], "BRIDGE_NO_PVID"],
  ["a destination behind the ingress port", [entry(3, "eth1")], "BRIDGE_NO_EGRESS"],
  ["no port that floods", ["bridge link set dev eth2 flood off"], "BRIDGE_NO_EGRESS"],
  ["a locked port and a source of another port", [LOCKED, entry(2, "eth2")], "BRIDGE_PORT_LOCKED"],
  ["a locked port and its own source", [LOCKED, entry(2, "eth1")], FORWARDED],
])("a frame with %s", (_, commands, fate) => {
  const { send, ns } = router([BRIDGE, ...commands].join("; "));
  expect(send(on(1, packet(4, datagram(1))))).toBe(fate);
  expect(ns.kernel.pool.outstanding).toBe(0);
});

test.each([
  [0, []],
  [1, [{ what: expect.stringContaining("mcast_querier of br0"), effect: "none" }]],
])("mcast_querier %i drops nothing, and casts no doubt on a verdict", (value, omissions) => {
  const { send, ns } = router(`${BRIDGE}; ip link set br0 type bridge mcast_querier ${value}`);
  expect(send(on(1, packet(4, datagram(1))))).toBe(FORWARDED);
  expect(ns.kernel.notes.omissions()).toMatchObject(omissions);
});
