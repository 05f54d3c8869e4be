/** Tests what a declared tunnel sets up on each peer, and what an idle IPsec end sends. */
import { expect, test } from "vitest";
import { ipsecEndsOf } from "../../src/lab/ipsec-tunnel.ts";
import { hostOf, load, startLab, type } from "../check/labs.ts";

const SITES = `
segments: { wan: { subnet: 10.0.0.0/24 }, lan: { subnet: 10.1.0.0/24 }, far: { subnet: 10.2.0.0/24 } }
machines: { a: { wan: 10.0.0.1, lan: 10.1.0.1 }, b: { wan: 10.0.0.2 }, c: { wan: 10.0.0.3 }, r: { lan: 10.1.0.2, far: 10.2.0.1 } }
tunnels:`;

/** The first peer has the endpoint. */
function tunnel(n: number, peers: string, keys = ""): string {
  const addresses = [...peers].map((name, i) => `${name}: 10.9.${n}.${i + 1}/24`);
  return `\n  t${n}: { type: ipsec, peers: { ${addresses} }, endpoints: { ${peers[0]}: "10.0.0.${" abc".indexOf(peers[0])}:${4500 + n}" }, ${keys} }`;
}
const BEHIND_A = tunnel(0, "ab", "routes: { a: 10.2.0.0/24 }");

test("a peer has a policy for each direction and prefix, and the longest prefix wins", () => {
  const live = startLab(SITES + BEHIND_A);
  expect(live.shell("b", "ip xfrm policy; ip route show dev t0").stdout).toMatchSnapshot();
  const states = live.shell("b", "ip xfrm state").stdout;
  expect(new Set(states.match(/spi 0xc\w{7} reqid 1 mode tunnel|0x\w{40} 128/g)).size).toBe(4);
  expect(states).toContain("sport 4500 dport 4500");
});

test.each([
  ["a gateway", BEHIND_A, "1\n"],
  ["a hub", tunnel(0, "abc"), "1\n-A FORWARD -i t0 -o t0 -j ACCEPT\n"],
  ["a peer in two tunnels", tunnel(0, "ab") + tunnel(1, "ab"), "0\n"],
])("the forwarding of %s", (_, tunnels, expected) => {
  const live = startLab(SITES + tunnels, `a$ ping -c1 10.9.${Number(tunnels.includes("t1"))}.2`);
  const shown = ["a", "b"].map(
    (name) => live.shell(name, "sysctl -n net.ipv4.ip_forward; iptables -S | grep -e -A").stdout,
  );
  expect(shown).toEqual([expected, "0\n"]);
});

test.each([
  ["the subnet of another tunnel", tunnel(1, "cb", "routes: { b: 10.9.0.0/24 }"), null],
  [
    "a subnet that the other peer routes already",
    tunnel(1, "cb", "routes: { c: 10.2.0.0/25 }"),
    "overlaps 10.2.0.0/24 behind `a`",
  ],
  ["the same subnet for another peer", tunnel(1, "ac", "routes: { a: 10.2.0.0/24 }"), null],
  ["an unknown subnet", tunnel(1, "ac", "routes: { c: 10.3.0.0/24 }"), "`c` cannot reach"],
])("a second tunnel that routes %s", (_, second, error) => {
  const loading = expect(() => load(SITES + BEHIND_A + second));
  if (error === null) loading.not.toThrow();
  else loading.toThrow(error);
});

// A keepalive has 29 bytes, and a liveness message 60. The counts are those of three intervals.
test.each([
  ["a peer that answers", "keepalive: 2s", "a$ true", [3, 1]],
  ["a silent peer", "keepalive: 2s", "a$ iptables -A OUTPUT -j DROP", [3, 2]],
  ["a new address", "keepalive: 2s", "b$ ip addr flush dev eth0; ip addr add 10.0.0.9/24 dev eth0", [3, 1]],
  ["a device that is down", "keepalive: 2s", "b$ ip link set t0 down", [0, 0]],
  ["keepalives off", "keepalive: off", "a$ true", [0, 0]],
])("the messages of an idle end with %s", (_, keys, change, [keepalives, messages]) => {
  const live = startLab(
    SITES + tunnel(0, "ab", keys),
    "a$ for n in 29 60; do iptables -A INPUT -m length --length $n; done",
    change,
    "lab$ wait 7s",
  );
  const counts = () =>
    live
      .shell("a", "iptables-save -c | grep length")
      .stdout.match(/(?<=^\[)\d+/gm)!
      .map(Number);
  expect(counts()).toEqual([keepalives, messages]);
  ipsecEndsOf(hostOf(live.lab, "b"))[0].sendKeepalives(true);
  type(live, "lab$ wait 100ms");
  expect(counts()).toEqual(keepalives === 0 ? [0, 0] : [keepalives + 1, messages + 1]);
});

const NAT = "nat: { like: home, outside: wan }";

test.each([
  ["its own endpoint", "forward: true", "10.1.0.1", "10.0.0.2", "10.1.0.1"],
  ["the route's source, if the endpoint is not local", "forward: true", "10.0.0.9", "10.0.0.2", "10.0.0.1"],
  ["the last NIC, without a route", "gateway: none", "10.0.0.9", "10.8.0.2", "10.2.0.1"],
  ["the inside of a gateway, for plain ESP", NAT, "10.0.0.1", "10.0.0.2", "10.1.0.1"],
  ["the endpoint of a gateway, for ESP in UDP", NAT, "10.0.0.1:4500", "10.0.0.2:4500", "10.0.0.1"],
])("the local address of an end is %s", (_, keys, own, remote, local) => {
  const live = startLab(`
segments: { wan: { subnet: 10.0.0.0/24 }, lan: { subnet: 10.1.0.0/24 }, dmz: { subnet: 10.2.0.0/24 } }
machines: { a: { wan: 10.0.0.1, lan: 10.1.0.1, dmz: 10.2.0.1, ${keys} }, b: { wan: 10.0.0.2 } }
tunnels: { t: { type: ipsec, peers: { a: 10.9.0.1/24, b: 10.9.0.2/24 }, endpoints: { a: "${own}", b: "${remote}" } } }`);
  expect(live.shell("a", "ip xfrm state").stdout).toContain(`src ${local} dst ${remote.split(":")[0]}\n`);
});
