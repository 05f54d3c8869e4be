/** A tunnel has sent before its router had the right NAT rule, and its keepalives hold the old conntrack entry. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { block } from "../../repair/labs.ts";

/** b calls a, which is behind a port forward. `lines` run after the first call. */
const labWith = (type: string, ...lines: string[]) =>
  createLab({
    source: `---
segments: { west: { subnet: 10.1.0.0/24 }, east: { subnet: 10.2.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  ga: { west: 10.1.0.1, wan: 203.0.113.1, forward: true }
  gb: { east: 10.2.0.1, wan: 203.0.113.2, forward: true }
  a: { west: 10.1.0.2 }
  b: { east: 10.2.0.2 }
tunnels:
  vpn: { type: ${type}, peers: { a: 10.9.0.1/24, b: 10.9.0.2/24 }, endpoints: { a: "203.0.113.1:4500" } }
---
${block(["a$ whoami --port 80 &", ...lines, "lab$ wait 5m"])}`,
  });

const REQUEST = { from: "b", to: "10.9.0.1:80" };
const masquerade = (router: string) => `${router}$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE`;
const forward = (protocol = "udp") =>
  `ga$ iptables -t nat -A PREROUTING -i eth1 -p ${protocol} -m multiport --dports 500,4500 -j DNAT --to 10.1.0.2`;
const NFT_MASQUERADE =
  "gb$ nft 'add table ip n; add chain ip n p { type nat hook postrouting priority 100; }; add rule ip n p oifname eth1 masquerade'";
const BEHIND_JUMP =
  "gb$ iptables -t nat -N wan; iptables -t nat -A wan -j MASQUERADE; iptables -t nat -A POSTROUTING -o eth1 -j wan";
const TRACKING = "gb$ iptables -A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT";
const PAUSE = "lab$ wait 40s";
const ROUTERS = ["ga", "gb"].map(masquerade);

test.each([
  ["wireguard", "ga", [...ROUTERS, PAUSE, forward()]],
  ["ipsec", "ga", [...ROUTERS, PAUSE, forward()]],
  ["wireguard", "gb", [forward(), TRACKING, PAUSE, masquerade("gb")]],
  ["wireguard", "gb", [forward(), TRACKING, PAUSE, NFT_MASQUERADE]],
  ["wireguard", "gb", [forward(), TRACKING, PAUSE, BEHIND_JUMP]],
])("%s needs only a new entry on %s (%#)", (type, machine, lines) => {
  const { causes, fix } = labWith(type, ...lines).explain(REQUEST);
  expect(causes).toMatchObject([{ code: "nat-no-mapping", machine, certainty: "confirmed" }]);
  expect(fix!.commands.filter((one) => one.machine !== "lab")).toMatchObject([
    { machine, command: expect.stringMatching(/^conntrack -D -p udp .* 4500 /) },
  ]);
});

test("an old entry is also found from the end that is called", () => {
  const lab = labWith("wireguard", forward(), TRACKING, PAUSE, BEHIND_JUMP);
  const { causes, fix } = lab.explain({ from: "a", command: "ping -c 1 10.9.0.2" });
  expect([causes[0].code, causes[0].machine, fix?.verified]).toEqual(["nat-no-mapping", "gb", true]);
});

test("a mistyped forward needs its correction and a new entry", () => {
  const { causes, fix } = labWith("wireguard", ...ROUTERS, forward("tcp")).explain(REQUEST);
  expect(causes).toMatchObject([
    { machine: "ga", correction: { working: expect.stringContaining("-p udp") } },
  ]);
  expect(fix!.commands.map(({ command }) => command.split(" ")[0])).toEqual([
    "iptables",
    "conntrack",
    "wait",
  ]);
});

test("an entry that the rules exempt from NAT is not old", () => {
  const exemption = "gb$ iptables -t nat -A POSTROUTING -p udp -j ACCEPT";
  const { causes } = labWith("wireguard", forward(), exemption, masquerade("gb")).explain(REQUEST);
  expect(causes[0].message).not.toContain("old entry");
});

const snat = (host: number) =>
  `gb$ iptables -t nat -F; iptables -t nat -A POSTROUTING -o eth1 -j SNAT --to 203.0.113.${host}`;
const lease = (host: number) => `gb$ ip addr flush dev eth1; ip addr add 203.0.113.${host}/24 dev eth1`;

test.each([
  [[], "a former address", ["iptables", "conntrack", "wait"]],
  [[snat(7)], "keeps the source 203.0.113.6", ["conntrack", "wait"]],
])("a router keeps its new address (%#)", (lines, message, programs) => {
  const { causes, fix } = labWith(
    "wireguard",
    lease(6),
    snat(6),
    forward(),
    PAUSE,
    lease(7),
    ...lines,
  ).explain(REQUEST);
  expect(causes).toMatchObject([{ machine: "gb", message: expect.stringContaining(message) }]);
  expect(fix!.commands.map(({ command }) => command.split(" ")[0])).toEqual(programs);
});

const keepalive = (value: string) => `b$ wg set vpn peer $(wg show vpn peers) persistent-keepalive ${value}`;

test("a handshake after an idle time is no unanswered datagram of the request", () => {
  const answer = labWith("wireguard", forward(), ...ROUTERS, keepalive("off")).explain(REQUEST);
  expect([answer.verdict, answer.warnings]).toEqual(["true", undefined]);
});

test("a keepalive that is too slow is stopped before it gets a shorter interval", () => {
  const { fix } = labWith("wireguard", forward(), ...ROUTERS, PAUSE, keepalive("900")).explain({
    from: "a",
    command: "ping -c 1 10.9.0.2",
  });
  expect(fix!.commands.flatMap(({ command }) => command.match(/keepalive .*/) ?? [])).toEqual([
    "keepalive off",
    "keepalive 25",
  ]);
});
