/** Tests the rows that say what a real network can still break. */
import { expect, test } from "vitest";
import { createLab, type Dependency } from "../../../src/index.ts";

/** `app` and `lb` share a LAN. `web` is behind `r`, and has the further keys in `web`. */
const labText = (commands: readonly string[], web = ""): string => `---
ipv6: true
segments:
  lan: { subnet: 10.1.0.0/24 }
  dc: { subnet: 10.2.0.0/24 }
machines:
  app: { lan: 10.1.0.10 }
  lb: { lan: 10.1.0.11 }
  r: { lan: 10.1.0.1, dc: 10.2.0.1, forward: true }
  web: { dc: 10.2.0.10, ${web} }
---
\`\`\`console
web$ whoami --port 80 &
${commands.join("\n")}
\`\`\`
`;

const brief = (rows: readonly Dependency[] | null): string[] | null =>
  rows?.map(({ kind, place }) => `${kind} ${place}`) ?? null;

const rowsOf = (source: string, command: string): string[] | null =>
  brief(createLab({ source, run: false }).explain("app", command).dependencies);

const tunnel = (type: string): string[] => [
  `app$ ip link add t0 up type ${type} local 10.1.0.10 remote 10.2.0.10; ip addr add 10.5.0.1/30 dev t0`,
  `web$ ip link add t0 up type ${type} local 10.2.0.10 remote 10.1.0.10; ip addr add 10.5.0.2/30 dev t0`,
];
const CURL = "curl -m 2 10.2.0.10";
const NARROW = "r$ ip route change 10.2.0.0/24 dev eth1 mtu 1400";
const CLAMP = "r$ iptables -t mangle -A FORWARD -p tcp --tcp-flags SYN SYN -j TCPMSS --set-mss 1360";
const VIP = "web$ ip addr add 10.2.0.200/32 dev eth0";
const IPV6 = [
  "r$ sysctl -qw net.ipv6.conf.all.forwarding=1; ip addr add fd01::1/64 dev eth0 nodad; ip addr add fd02::1/64 dev eth1 nodad",
  "r$ ip route add fd02::2 dev eth1 mtu lock 1400",
  "app$ ip addr add fd01::2/64 dev eth0 nodad; ip route add fd02::/64 via fd01::1",
  "web$ ip addr add fd02::2/64 dev eth0 nodad; ip route add fd01::/64 via fd02::1",
  "lab$ wait 3s",
];
const VLAN = ["app", "lb"].map(
  (name, i) => `${name}$ ip link add v up link eth0 type vlan id 5; ip addr add 10.5.0.${i + 1}/24 dev v`,
);

test.each<[string, string[], string, string[] | null]>([
  ["a plain route", [], CURL, []],
  ["a narrow link", [NARROW], CURL, ["icmp r"]],
  ["a narrow link of IPv6", IPV6, "ping -c 1 fd02::2", ["icmp r"]],
  ["a clamped MSS", [NARROW, CLAMP], CURL, []],
  ["GRE", tunnel("gre"), "curl 10.5.0.2", ["protocol app"]],
  ["VXLAN", tunnel("vxlan id 7 dstport 4789"), "curl 10.5.0.2", []],
  ["a ping to a virtual IP", [VIP], "ping -c 1 10.2.0.200", ["foreign-address web"]],
  ["a server that has ended", [VIP, "web$ nc -l -p 81 &"], "nc -z 10.2.0.200 81", ["foreign-address web"]],
  [
    "a chosen source",
    ["app$ ip addr add 10.1.0.99/24 dev eth0"],
    `${CURL} --interface 10.1.0.99`,
    ["foreign-address app"],
  ],
  [
    "a proxy's backend",
    [VIP, "lb$ socat TCP-LISTEN:80,fork TCP:10.2.0.200:80 &"],
    "curl 10.1.0.11",
    ["foreign-address web"],
  ],
  ["a background job", [VIP, "app$ ping -q -i 0.2 10.2.0.200 &"], `sleep 1; ${CURL}`, []],
  ["a VLAN", VLAN, "ping -c 1 10.5.0.2", []],
  ["a ping where TCP is dropped", ["r$ iptables -A FORWARD -p tcp -j DROP"], "ping -c 1 10.2.0.10", null],
  ["no connection", [], "true", null],
])("%s", (_, commands, command, rows) => {
  expect(rowsOf(labText(commands), command)).toEqual(rows);
});

test.each<[string, string[], string[]]>([
  ["no filter", [], ["asymmetry r", "rp-filter web"]],
  ["a loose filter", ["web$ sysctl -qw net.ipv4.conf.all.rp_filter=2"], ["asymmetry r"]],
])("a reply that avoids the router, with %s", (_, commands, rows) => {
  expect(rowsOf(labText(commands, "lan: 10.1.0.20"), CURL)).toEqual(rows);
});

test("`check --to` lists them, passes, and leaves no stress behind", () => {
  const lab = createLab({ source: labText([], "lan: 10.1.0.20") });
  const { dependencies, verdict } = lab.check({ from: "app", to: "10.2.0.10:80" });
  expect([verdict, brief(dependencies)]).toEqual(["true", ["asymmetry r", "rp-filter web"]]);
  expect(lab.shell("app", CURL).status).toBe(0);
});

test("a handshake that hides a black hole gets a warning", () => {
  const source = labText([NARROW, "app$ iptables -A INPUT -p icmp -j DROP"]);
  const { verdict, dependencies, warnings } = createLab({ source, run: false }).explain("app", CURL);
  expect([verdict, dependencies, warnings]).toEqual([
    "true",
    null,
    [expect.stringContaining("10.2.0.10:80 fail")],
  ]);
});
