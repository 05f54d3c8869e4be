/** Rules that name the NICs of a real machine, which the lab calls eth0 and eth1. */

import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { explained } from "../../repair/explained.ts";

const ROUTER = `
segments: { up: { subnet: 192.0.2.0/24 }, in: { subnet: 10.3.0.0/24 } }
machines:
  fw: { up: 192.0.2.1, in: 10.3.0.1, forward: true }
  guest: { up: 192.0.2.60 }
  app: { in: 10.3.0.5 }`;
const CLOSED = "-P FORWARD DROP; -A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT";

function explain(rules: string, to = "10.3.0.5 80", topology = ROUTER) {
  const line = rules.startsWith("nft") ? rules : rules.replace(/(^|; )-/g, "$1iptables -");
  return explained(topology, ["app$ whoami --port 80 &", `fw$ ${line}`], "guest", to);
}

test.each([
  [`${CLOSED}; -A FORWARD -i ens18 -o ens19 -p tcp --dport 80 -j ACCEPT`],
  [`${CLOSED}; -N WEB; -A FORWARD -p tcp -j WEB; -A WEB -o ens19 -j ACCEPT`],
  ["-t nat -A PREROUTING -i eno1 -p tcp --dport 80 -j DNAT --to 10.3.0.5", "192.0.2.1 80"],
  [
    "nft 'add table inet f; add chain inet f c { type filter hook forward priority 0; policy drop; }; add rule inet f c iifname { ens18, ens19 } accept'",
  ],
  [
    "nft 'add table inet f; add chain inet f up; add rule inet f up accept; add chain inet f c { type filter hook forward priority 0; policy drop; }; add rule inet f c iifname vmap { ens18 : jump up }'",
  ],
  // The lab passes, but the real router may not.
  ["-A FORWARD -i ens18 -j DROP"],
  ["-P FORWARD DROP; -A FORWARD ! -i ens18 -j ACCEPT"],
])("`%s` leaves the request undecided", (rules, to?: string) => {
  const { verdict, doubts, fix } = explain(rules, to);
  expect([verdict, fix]).toEqual(["undecided", null]);
  expect(doubts[0].remedy).toContain("up: { address: 192.0.2.1, name: ");
});

test.each([
  "-A INPUT -i ens18 -j DROP",
  "-N SSH; -A INPUT -j SSH; -A SSH -i ens18 -j DROP",
  "-A FORWARD -i ens18 -p udp -j DROP",
  "-A FORWARD -j ACCEPT; -A FORWARD -i ens18 -j DROP",
  "-A FORWARD -i ens18 -j ACCEPT",
  "-A FORWARD -i wg0 -j DROP",
])("`%s` keeps the pass", (rules) => {
  expect(explain(rules).verdict).toBe("true");
});

test("a rule that the request has passed does not hide a closed port", () => {
  expect(explain("-A FORWARD -i ens18 -j ACCEPT", "10.3.0.5 81").causes[0].code).toBe("no-listener");
});

test("a NIC with the key `name` has no other name", () => {
  const named = ROUTER.replace(/(up|in): ([\d.]+\.1),/g, "$1: { address: $2, name: $1-0 },");
  expect(explain("-A FORWARD -i ens18 -j DROP", undefined, named).verdict).toBe("true");
});

test("a slip in a default name is corrected, but gets no further rule", () => {
  expect(explain(`${CLOSED}; -A FORWARD -i eth2 -j ACCEPT`).causes[0].correction?.working).toContain(
    "-i eth0",
  );
  const { causes, fix } = explain(`${CLOSED}; -A FORWARD -i eth2 -o eth3 -j ACCEPT`);
  expect(fix).toBeNull();
  expect(causes[0].evidence.join()).toContain("name: ");
});

test.each([
  ["FORWARD", "undecided"],
  ["INPUT", "true"],
])("`check --to` through a DROP for an absent NIC in %s is %s", (chain, verdict) => {
  const lines = `app$ whoami --port 80 &\nfw$ iptables -A ${chain} -i ens18 -j DROP`;
  const lab = createLab({ source: `---${ROUTER}\n---\n~~~console\n${lines}\n~~~\n` });
  expect(lab.check({ from: "guest", to: "app:80" }).verdict).toBe(verdict);
});

const SERVER = "app$ whoami --port 80 &";
const CURL = "curl -s -m 3 10.3.0.5";

test.each([
  ["undecided", "guest", "ping -c1 10.3.0.5", "fw$ iptables -A FORWARD -i ens18 -p icmp -j DROP"],
  ["true", "guest", "ping -c1 10.3.0.5", "fw$ iptables -A FORWARD -i ens18 -p udp -j DROP"],
  [
    "undecided",
    "guest",
    "nc -z 10.3.0.5 80",
    "app$ nc -l 80 &\nfw$ iptables -A FORWARD -i ens19 -p tcp --sport 80 -j DROP",
  ],
  [
    "true",
    "guest",
    CURL,
    `${SERVER}\nfw$ iptables -P FORWARD DROP; for i in eth0 eth1 ens18; do iptables -A FORWARD -i $i -p tcp -j ACCEPT; done`,
  ],
  [
    "undecided",
    "guest",
    `docker run --rm nicolaka/netshoot ${CURL}`,
    `${SERVER}\nguest$ iptables -I DOCKER-USER -i ens18 -j DROP`,
  ],
  [
    "undecided",
    "guest",
    `${CURL}/data?size=100000`,
    `${SERVER}\napp$ iptables -A INPUT -p icmp -j DROP\nfw$ ip route change 192.0.2.0/24 dev eth0 mtu lock 1400; iptables -t mangle -A FORWARD -o ppp0 -p tcp --syn -j TCPMSS --clamp-mss-to-pmtu`,
  ],
])("it is %s that on %s, `%s` works after %j", (verdict, from, command, lines) => {
  const topology = command.includes("docker") ? ROUTER.replace("0.2.60", "$&, docker: true") : ROUTER;
  const lab = createLab({ source: `---${topology}\n---\n~~~console\n${lines}\n~~~\n` });
  const answer = lab.explain({ from, command });
  expect(answer.verdict).toBe(verdict);
  expect(answer.doubts.every(({ what }) => what.includes("no such NIC"))).toBe(true);
});
