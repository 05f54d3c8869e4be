/** Faults whose last packet suggests another cause. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import type { Explanation } from "../../../src/questions/explain/types.ts";
import { block } from "../../repair/labs.ts";

const labOf = (topology: string, ...lines: string[]) =>
  createLab({ source: `---${topology}\n---\n${block(lines)}` });

const verifiedFix = ({ fix }: Pick<Explanation, "fix">) =>
  fix?.verified &&
  fix.commands.flatMap(({ machine, command }) => (machine === "lab" ? [] : `${machine}$ ${command}`));

const vpn = (type: string) => `
segments: { west: { subnet: 10.1.0.0/24 }, east: { subnet: 10.2.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  ga: { west: 10.1.0.1, wan: 203.0.113.11, forward: true }
  gb: { east: 10.2.0.1, wan: 203.0.113.12, forward: true }
  a: { west: 10.1.0.2 }
  b: { east: 10.2.0.2 }
tunnels:
  vpn:
    type: ${type}
    peers: { ga: 10.9.0.1/24, gb: 10.9.0.2/24 }
    endpoints: { ga: "203.0.113.11:4500", gb: "203.0.113.12:4500" }
    routes: { ga: 10.1.0.0/24, gb: 10.2.0.0/24 }`;
const DEFAULT_ROUTES = [
  "ga$ ip route replace default via 203.0.113.12",
  "gb$ ip route replace default via 203.0.113.11",
];

test.each([
  ["wireguard", []],
  ["wireguard", DEFAULT_ROUTES],
  ["ipsec", DEFAULT_ROUTES],
])("a device of %s that is down comes back with its route (%#)", (type, lines) => {
  const lab = labOf(vpn(type), "b$ whoami --port 80 &", ...lines, "gb$ ip link set vpn down");
  const answer = lab.explain({ from: "a", to: "10.2.0.2:80" });
  expect(answer.causes).toMatchObject([{ code: "link-down", machine: "gb", certainty: "confirmed" }]);
  expect(verifiedFix(answer)).toEqual([
    "gb$ ip link set vpn up",
    expect.stringContaining("gb$ ip route replace 10.1.0.0/24 dev vpn"),
  ]);
});

const ROUTED = `
segments: { front: { subnet: 192.0.2.0/24, latency: 30ms }, back: { subnet: 10.5.0.0/24 } }
machines:
  client: { front: 192.0.2.9 }
  r: { front: 192.0.2.1, back: 10.5.0.1, forward: true }
  web: { back: 10.5.0.11 }`;
const SERVER = "web$ whoami --port 80 &";

test("a router without any NAT rule lacks a forward", () => {
  const lab = labOf(ROUTED, SERVER);
  const answer = lab.explain({ from: "client", to: "192.0.2.1:80" });
  expect(answer.causes).toMatchObject([{ code: "nat-no-mapping", machine: "r", certainty: "suspected" }]);
  expect(verifiedFix(answer)).toEqual([expect.stringMatching(/^r. .*DNAT.* 10.5.0.11/)]);
  expect(lab.explain({ from: "client", to: "192.0.2.1:81" }).causes[0].message).toContain(
    "no rule of that router forwards",
  );
});

test.each([0, 1])("a director with rp_filter=%i gets replies from its own address", (mode) => {
  const answer = labOf(
    ROUTED,
    SERVER,
    "web$ ip addr add 192.0.2.80/32 dev lo; sysctl -w net.ipv4.conf.all.arp_announce=2",
    `r$ ip addr add 192.0.2.80/32 dev eth0; sysctl -w net.ipv4.conf.{all,eth1}.rp_filter=${mode}`,
    "r$ ipvsadm -A -t 192.0.2.80:80; ipvsadm -a -t 192.0.2.80:80 -r 10.5.0.11 -g",
  ).explain({ from: "client", to: "192.0.2.80:80" });
  expect(answer.causes[0].message).toContain("its own address");
  expect(verifiedFix(answer)).toContain("r$ sysctl -w net.ipv4.conf.eth1.accept_local=1");
});

test("the tunnel of a director gets its MTU named, and a clamp on the server", () => {
  const answer = labOf(
    ROUTED.replace("web: {", "web: { front: 192.0.2.11,"),
    "web$ ip link add name t up type ipip local 10.5.0.11; ip addr add 203.0.113.80/32 dev t; iperf3 -s -D",
    "r$ iptables -t mangle -A PREROUTING -d 203.0.113.80 -j MARK --set-mark 4",
    "r$ ip rule add fwmark 4 table 40; ip route add local default dev lo table 40",
    "r$ ipvsadm -A -f 4; ipvsadm -a -f 4 -r 10.5.0.11 -i",
  ).explain({ from: "client", command: "timeout 9 iperf3 -c 203.0.113.80 -n 200K" });
  expect(answer.causes[0].message).toContain("MTU 1480");
  expect(verifiedFix(answer)).toContainEqual(expect.stringMatching(/^web. .*OUTPUT.*--set-mss 1440/));
});

test("the packets that VXLAN answers with an error count as lost", () => {
  const end = (name: string, host: number, remote: string) =>
    `${name}$ ip link add br0 up type bridge; ip link add vx up master br0 type vxlan id 5 dstport 4789 remote ${remote}; ip link add v0 up type veth peer name port; ip link set port up master br0; ip addr add 10.9.0.${host}/24 dev v0; sysctl -w net.ipv4.conf.all.arp_ignore=1`;
  const lab = labOf(ROUTED, SERVER, end("web", 1, "192.0.2.9"), end("client", 2, "10.5.0.11"));
  const answer = JSON.stringify(
    lab.explain({ from: "client", command: "curl -so /dev/null 10.9.0.1/data?size=27000" }),
  );
  expect(answer).toContain("above the path MTU");
  expect(answer).not.toContain("ECN");
});
