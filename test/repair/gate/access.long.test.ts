/** A repair must not lock out an operator, although no machine of these labs listens on port 22. */

import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { accessEffects } from "../../../src/repair/gate/access.ts";
import { textsOf } from "../../../src/repair/trial/goal.ts";
import { runLab } from "../../check/mutants/clusters.ts";
import { block } from "../labs.ts";

const labWith = (...lines: string[]) =>
  runLab(`---
segments: { lan: { subnet: 10.4.0.0/24, subnet6: "fd04::/64" }, office: { subnet: 10.5.0.0/24 } }
machines:
  gw: { lan: 10.4.0.1, forward: true }
  vpn: { lan: { address: 10.4.0.2, address6: "fd04::2" }, office: 10.5.0.1, forward: true }
  admin: { office: 10.5.0.9 }
  host: { lan: { address: 10.4.0.12, address6: "fd04::12" } }
---
${block([
  "host$ ip route add 10.5.0.0/24 via 10.4.0.2; ip route add 10.6.0.0/24 via 10.4.0.2",
  "host$ ip route add 10.7.0.0/24 via 10.4.0.1; ip route add 10.8.0.0/24 via 10.4.0.77",
  "host$ ip route add 10.9.0.0/24 via 10.4.0.2; iptables -A INPUT -s 10.9.0.0/24 -j DROP",
  "host$ ip route add 10.10.0.1/32 via 10.4.0.2; ip route add 10.11.0.0/24 via 10.4.0.2; ip route add 10.11.0.128/25 via 10.4.0.1",
  "host$ ip route add fd06::/64 via fd04::2",
  ...lines,
])}`).lab;

const BEFORE = labWith();
const harm = (origin: string) => [`it stops connections from ${origin} to host, such as a login`];
const disruption = (prefix: string) => [`cuts host off from any client in ${prefix}`];

test.each([
  ["host$ ip route del 10.5.0.0/24", harm("admin")],
  ["vpn$ iptables -A FORWARD -s 10.4.0.12 -j DROP", harm("admin")],
  ["host$ iptables -t nat -A PREROUTING -s 10.5.0.9 -j DNAT --to-destination 10.4.0.1", harm("admin")],
  ["host$ iptables -A OUTPUT -d 10.6.0.0/16 -j DROP", harm("10.6.0.0/24")],
  ["host$ iptables -A INPUT ! -s 10.0.0.0/8 -j REJECT", harm("the internet")],
  ["host$ ip route del 10.6.0.0/24", disruption("10.6.0.0/24")],
  ["host$ ip rule add to 10.6.0.0/24 blackhole", disruption("10.6.0.0/24")],
  ["host$ ip route del fd06::/64", disruption("fd06::/64")],
  ["host$ ip route del 10.10.0.1/32", disruption("10.10.0.1/32")],
  ["host$ ip route del 10.11.0.0/24", disruption("10.11.0.0/24")],
  // Nothing listens on the port.
  ["host$ iptables -F INPUT", []],
  // The default route has the same gateway.
  ["host$ ip route del 10.7.0.0/24", []],
  // Nobody was served behind a dead gateway, or a firewall.
  ["host$ ip route del 10.8.0.0/24", []],
  ["host$ ip route del 10.9.0.0/24", []],
  ["admin$ ip addr add 10.4.0.2/32 dev lo", []],
  ["host$ ip route replace default via 10.4.0.2", []],
  ["host$ iptables -A INPUT -p tcp --dport 23 -j DROP", []],
])("the effect of `%s` on SSH", (line, expected) => {
  const found = accessEffects(BEFORE, labWith(line), [line.split("$")[0]], ["admin"]);
  expect(found.harm ? [found.harm] : [...found.disruptions, ...textsOf(found.notes)]).toEqual(expected);
});

test("the harm names SSH where a server listens on its port", () => {
  const sshd = "host$ whoami --port 22 & sleep 1";
  const found = accessEffects(
    labWith(sshd),
    labWith(sshd, "host$ ip route del 10.5.0.0/24"),
    ["host"],
    ["admin"],
  );
  expect(found.harm).toBe("it cuts off SSH from admin to host");
});

test("no fix takes a virtual IP from the clients of a director", () => {
  const source = `---
segments: { lan: { subnet: 10.6.0.0/24 } }
machines: { client: { lan: 10.6.0.9 }, lb: { lan: 10.6.0.4 }, rs: { lan: 10.6.0.11 } }
---
${block([
  "rs$ sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2",
  "rs$ ip addr add 10.6.0.100/32 dev lo; whoami --port 80 &",
  "lb$ ip addr add 10.6.0.100/32 dev eth0",
  "lb$ ipvsadm -A -t 10.6.0.100:80 -s rr; ipvsadm -a -t 10.6.0.100:80 -r 10.6.0.11 -g",
])}`;
  const lab = createLab({ source });
  const { causes, fix } = lab.explain("lb", "curl -sS -m 3 10.6.0.100");
  expect(causes[0].message).toContain("10.6.0.100");
  for (const { machine, command } of fix?.commands ?? []) lab.shell(machine, command);
  expect(lab.shell("client", "curl -sS -m 3 10.6.0.100").stdout).toContain("Hostname: rs");
});

test("SSH through a tunnel over UDP counts too", () => {
  const [before, after] = ["true", "iptables -A INPUT -i vpn -p tcp -j DROP"].map(
    (command) =>
      runLab(`---
segments: { lan: { subnet: 10.4.0.0/24 } }
machines: { admin: { lan: 10.4.0.9 }, host: { lan: 10.4.0.12 } }
tunnels:
  vpn: { type: wireguard, peers: { admin: 10.9.0.1/24, host: 10.9.0.2/24 }, endpoints: { host: "10.4.0.12:51820" } }
---
${block([`host$ ${command}`])}`).lab,
  );
  expect([accessEffects(before, after, ["host"], ["admin"]).harm]).toEqual([
    "it stops connections from admin to the address 10.9.0.2 of host, such as a login",
  ]);
});
