/** Tests that the faults of a VPN between two gateways are repaired in that VPN. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type Cause, createLab } from "../../../src/index.ts";

const block = (lines: readonly string[]): string => `\n\`\`\`console\n${lines.join("\n")}\n\`\`\`\n`;

/** `app` is behind `gw`, and `db` is behind `ge`. */
const [SITES] = readFileSync("captures/problems/masquerade-before-ipsec.md", "utf8").split("```console");
const POLICIES =
  SITES +
  block([
    "gw$ sh vpn.sh 10.1.0.0/24 10.2.0.0/24 203.0.113.1 203.0.113.2",
    "ge$ sh vpn.sh 10.2.0.0/24 10.1.0.0/24 203.0.113.2 203.0.113.1",
    ...["gw", "ge"].map(
      (name) =>
        `${name}$ iptables -t nat -A POSTROUTING -o eth1 -m policy --dir out --pol none -j MASQUERADE`,
    ),
  ]);
const MASQUERADE = "gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE";

/** `gw` does not open the tunnel's port. */
const closedTunnel = (type: string): string =>
  SITES.replaceAll(/forward: true.*}/g, "nat: home }").replace(
    "machines:",
    `tunnels:
  vpn:
    type: ${type}
    peers: { gw: 10.99.0.1/24, ge: 10.99.0.2/24 }
    endpoints: { gw: "203.0.113.1:4500" }
    routes: { gw: 10.1.0.0/24, ge: 10.2.0.0/24 }
machines:`,
  );

const withSwarm = (source: string, ...later: string[]): string =>
  source.replaceAll(/(app|db): {/g, "$& docker: true,") +
  block([
    "app$ docker swarm init >/dev/null; docker swarm join-token -q worker\n<token>",
    "db$ docker swarm join --token <token> 10.1.0.10:2377",
    ...later,
    "lab$ wait 20s",
  ]);

const brief = ({ code, machine }: Pick<Cause, "code" | "machine">): string => `${code} on ${machine}`;

test.each([
  ["MASQUERADE", "firewall on gw", withSwarm(POLICIES + block([MASQUERADE]))],
  ["a closed port of IPsec", "nat-no-mapping on gw", withSwarm(closedTunnel("ipsec"))],
])("a plan repairs %s and the MTU, and adds no tunnel", (_, cause, source) => {
  const { causes, plan } = createLab({ source }).check();
  expect(causes.map(brief)).toEqual([cause, expect.stringMatching(/^mtu on g[we]$/)]);
  expect(plan.status).toBe("verified");
  expect(JSON.stringify(plan)).not.toContain("wg-quick");
});

test.each([
  ["ipsec", "app", "10.2.0.20"],
  ["wireguard", "db", "10.1.0.10"],
])("explain opens the port of a tunnel of %s for %s", (type, client, server) => {
  const { causes, fix } = createLab({ source: closedTunnel(type), run: false }).explain(
    client,
    `ping -c 1 -W 1 ${server}`,
  );
  expect([causes.map(brief), fix?.verified]).toEqual([["nat-no-mapping on gw"], true]);
  expect(fix!.commands[0].command).toBe("set gw open=4500/udp:gw");
});

test.each([
  [
    "a black hole",
    "app$ iptables -A INPUT -p icmp --icmp-type 3 -j DROP",
    "head -c 9000 /dev/zero | curl -m 3 --data-binary @- 10.2.0.20",
    "the MTU 1446 of the IPsec tunnel from gw",
  ],
  [
    "a socket that is blocked",
    "app$ ip xfrm policy add dst 10.2.0.20 dir out action block",
    "curl 10.2.0.20",
    "dir out action block",
  ],
])("explain names the IPsec object behind %s", (_, change, command, text) => {
  const source = POLICIES + block(["db$ whoami --port 80 &", change]);
  expect(createLab({ source, run: false }).explain("app", command).causes[0].message).toContain(text);
});

test("a fix says that it has put only one direction into the tunnel", () => {
  const source =
    closedTunnel("wireguard").replaceAll("nat: home", "nat: linux") +
    block(["gw$ ip route del 10.2.0.0/24", "ge$ ip route del 10.1.0.0/24", "db$ whoami --port 80 &"]);
  const { fix } = createLab({ source, run: false }).explain("app", "curl -m 2 10.2.0.20");
  expect(fix!.notes).toContain(
    "The replies from 10.2.0.20:80 still travel in cleartext, outside the tunnel.",
  );
});

test("a server beside its VPN gateway gets a route to the other site, and keeps its default gateway", () => {
  const source = `---
segments:
  c: {subnet: 10.2.0.0/24}
  h: {subnet: 10.1.0.0/24}
  wan: {subnet: 203.0.113.0/24}
machines:
  vpc: {c: 10.2.0.1, wan: 203.0.113.2, nat: {like: aws-sg, public: {gb: 203.0.113.11}, open: {51820/udp: gb}}}
  ga: {h: 10.1.0.1, wan: 203.0.113.1, nat: home}
  gb: {c: 10.2.0.5}
  a: {h: 10.1.0.10}
  b: {c: 10.2.0.10}
tunnels:
  vpn:
    type: wireguard
    peers: {ga: 10.99.0.1/24, gb: 10.99.0.2/24}
    endpoints: {gb: "203.0.113.11:51820"}
    routes: {ga: 10.1.0.0/24, gb: 10.2.0.0/24}
---
${block(["b$ whoami --port 80 &"])}`;
  const { fix } = createLab({ source, run: false }).explain("a", "curl -m 2 10.2.0.10");
  expect(fix!.commands.map(({ command }) => command)).toEqual([
    "ip route add 10.1.0.0/24 via 10.2.0.5 dev eth0",
  ]);
});
