/** Faults that exchanges alone would miss or misplace. */

import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { startCluster } from "../support/cluster.ts";

test("a task that has left its overlay's bridge is no stale real server", () => {
  const overlay = "/var/run/docker/netns/1-$(docker network ls -q -f name=app | cut -c1-10)";
  const { lab } = startCluster({ commands: [`n2$ nsenter --net=${overlay} ip link set veth1 nomaster`] });
  const messages = new Set(checkLab(lab).findings.map(({ cause }) => cause.message));
  expect([...messages]).toEqual([expect.stringMatching(/^veth1, .* n2\/\S+, is no port of br0/)]);
});

const VPN = "ip link add vpn up type dummy; ip route add 0.0.0.0/1 dev vpn; ip route add 128.0.0.0/1 dev vpn";

test.each([
  [`n3$ ${VPN}`, ["n3"]],
  [
    `n3$ ${VPN}; ip route add default via 192.168.1.1 table 9; ip rule add to 198.52.0.0/16 lookup 9; ip rule add to 100.128.0.0/16 lookup 9`,
    [],
  ],
])("a node with a VPN must answer the internet, as its neighbours do: %s", (command, machines) => {
  const { lab } = startCluster({ orchestrator: "kubernetes", nodes: 3, commands: [command] });
  expect([...new Set(checkLab(lab).findings.map(({ cause }) => cause.machine))]).toEqual(machines);
});

test.each([
  ["bridge link set dev $(ip -br link show master cni0 | tail -n 1 | cut -d@ -f1) isolated on", /isolated/],
  [
    "nft 'add table netdev t; add chain netdev t c { type filter hook ingress device flannel.1 priority 0; }; add rule netdev t c ip frag-off & 0x1fff != 0 drop'",
    /frag-off/,
  ],
])("neither a retransmission nor small datagrams hide `%s`", (command, message) => {
  const { lab } = startCluster({ orchestrator: "kubernetes", nodes: 3, commands: [`n3$ ${command}`] });
  expect([...new Set(checkLab(lab).findings.map(({ cause }) => cause.message))]).toEqual([
    expect.stringMatching(message),
  ]);
});

test.each([
  ["192.168.1.2", { other: { site1: "192.168.1.3" } }],
  ["192.168.1.2/31", { other: { site1: "192.168.1.3" } }],
  ["192.168.1.2", {}],
])("a rule against %s is a ban, because the lab has no request of that host: %j", (source, machines) => {
  const commands = [`n2$ iptables -I FORWARD -s ${source} -j DROP`];
  expect(checkLab(startCluster({ orchestrator: "kubernetes", machines, commands }).lab).verdict).toBe("true");
});

const FEW = "40000:40499";

test.each([
  ["swarm", `iptables -I INPUT -p udp --dport 4789 --sport ${FEW} -j DROP`, /--sport 40000:40499/],
  ["swarm", `iptables -I FORWARD -p tcp --sport ${FEW} -j DROP`, /--sport 40000:40499/],
  ["swarm", `iptables -I INPUT -p tcp --dport ${FEW} -j DROP`, /--dport 40000:40499/],
  ["kubernetes", "iptables -I INPUT -p udp --dport 8472 ! --sport 1024:60500 -j DROP", /--sport 1024:60500/],
  [
    "kubernetes",
    "nft 'add table ip t; add set ip t s { type inet_service; flags interval; elements = { 22, 50000-50099 }; }; add chain ip t c { type filter hook input priority 0; }; add rule ip t c udp sport @s drop'",
    /udp sport @s/,
  ],
  ["swarm", `iptables -I INPUT -p tcp --syn --dport 40000:40029 -j DROP`, null],
  ["kubernetes", `iptables -I INPUT -p udp --dport 5060 --sport ${FEW} -j DROP`, null],
] as const)("a few source ports of %s: `%s`", (orchestrator, command, message) => {
  const { verdict, findings } = checkLab(startCluster({ orchestrator, commands: [`n2$ ${command}`] }).lab);
  expect([...new Set(findings.map(({ cause }) => cause.message))]).toEqual(
    message === null ? [] : [expect.stringMatching(message)],
  );
  expect(verdict).toBe(message === null ? "true" : "false");
});

const SANDBOX = "nsenter --net=/var/run/docker/netns/ingress_sbox";
const TASK = "nsenter --net=$(docker inspect -f '{{.NetworkSettings.SandboxKey}}' $(docker ps -q))";
const limitServers = (count: number) =>
  `${SANDBOX} ipvsadm -Sn | awk '/^-a/ { print $3, $5 }' | while read m r; do ${SANDBOX} ipvsadm -e -f $m -r $r -m -x ${count}; done`;
const POD_PORT = "$(ip -br link show master cni0 | tail -n 1 | cut -d@ -f1)";

test.each([
  ["swarm", `${SANDBOX} ip link set eth0 address 02:00:00:00:00:77`, /has the MAC address 02:00:00:00:00:77/],
  ["swarm", `${TASK} ip addr flush dev eth1`, /eth1 .* has lost its address 10\.0\./],
  ["swarm", limitServers(119), /--u-threshold 119/],
  ["swarm", limitServers(120), null],
  ["kubernetes", "iptables -t nat -R KUBE-MARK-MASQ 1 -j RETURN", /-j RETURN, where kube-proxy writes/],
  [
    "kubernetes",
    "ip -n $(ip netns | tail -n 1 | cut -d' ' -f1) addr flush dev eth0",
    /has no address, and no pod/,
  ],
  [
    "kubernetes",
    "ip netns exec $(ip netns | tail -n 1 | cut -d' ' -f1) sysctl -w net.ipv4.conf.all.arp_ignore=8",
    /arp_ignore/,
  ],
  ["kubernetes", "ip link set flannel.1 type vxlan ttl 1", /ttl 1 on the VXLAN device/],
  [
    "kubernetes",
    `ip link set cni0 type bridge ageing_time 0; bridge link set dev ${POD_PORT} flood off`,
    /flood off/,
  ],
] as const)("in %s, only the node that has run `%s` is blamed", (orchestrator, command, message) => {
  const { findings } = checkLab(startCluster({ orchestrator, sites: 2, commands: [`n2$ ${command}`] }).lab);
  expect([...new Set(findings.map(({ cause }) => cause))]).toMatchObject(
    message === null ? [] : [{ machine: "n2", message: expect.stringMatching(message) }],
  );
});

test("no stand-in takes the address that a router has lost", () => {
  const { lab } = startCluster({ sites: 2, commands: ["router$ ip addr del 192.168.2.1/24 dev eth1"] });
  expect([...new Set(checkLab(lab).findings.flatMap(({ cause }) => cause.proof ?? []))]).toEqual([
    expect.stringMatching(/^router lacks the address 192.168.2.1\/24/),
  ]);
});
