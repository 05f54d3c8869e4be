/** What lost flows need: the repairs that let them pass, or the obstacle that ends a design. */
import { expect, test } from "vitest";
import type { Flow } from "../../../src/check/deployment/deployment.ts";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { step, sysctl } from "../../../src/inspect/fix/remedy.ts";
import type { Need } from "../../../src/repair/design/needs.ts";
import { meet } from "../../../src/repair/design/repairs.ts";
import { type Position, positionsOf } from "../../../src/repair/design/sites.ts";
import { Workbench } from "../../../src/repair/design/workbench.ts";
import { hostOf, ip } from "../../support/labs.ts";
import { faultNamed } from "../moves.ts";
import {
  A,
  addressNoteFor,
  B,
  C,
  changeLines,
  flowOf,
  GATEWAY,
  labFile,
  MASQUERADE,
  type Setup,
  start,
  TUNNEL,
  TUNNEL_A,
} from "./two-sites.ts";

function opened(setup: Setup, flows: readonly Flow[]) {
  // The workbench's own lab supplies the positions, which saves a second one.
  const positions = new Map<string, Position>();
  const bench = new Workbench(labFile(setup), positions);
  for (const [name, position] of positionsOf(bench.lab)) positions.set(name, position);
  return bench.open(flows);
}

const [PUBLIC_B, PUBLIC_C] = ["198.51.100.7", "198.51.100.8"];
const TO_A = flowOf(`b a ${A} 4789/udp`);
const TO_B = flowOf(`a b ${GATEWAY} 4789/udp`);
const HAIRPIN = flowOf(`c b ${GATEWAY} 4789/udp`);
const NEIGHBOUR = flowOf(`c b ${B} 4789/udp`);
const CLIENT = flowOf(`a b ${GATEWAY} 80/tcp`, { isFromAnywhere: true });
const HOME = { gateway: "nat: home" };
const router = (...commands: string[]): Setup => ({
  gateway: "forward: true",
  commands: [MASQUERADE, ...commands],
});
const GROUP = `nat: { like: aws-sg, members: filtered, public: { b: ${PUBLIC_B}, c: ${PUBLIC_C} } }`;
const dropping = (...rules: string[]): Setup => ({
  commands: rules.map((rule) => `${rule.replace(" ", "$ iptables -A ")} -j DROP`),
});

test.each<[string, Setup, Flow[], string[]]>([
  ["open ports", {}, [TO_A, TO_B], []],
  [
    "missing forwards",
    HOME,
    [flowOf(`a b ${GATEWAY} 7946/udp`), flowOf(`a b ${GATEWAY} 7946/tcp`), TO_B],
    [
      "nat-no-mapping gw: gw does not forward 4789/udp (VXLAN), 7946/tcp, 7946/udp (gossip) to b",
      `On gw, forward 4789/udp, 7946/tcp, 7946/udp to ${B}, from the other nodes only`,
      `gw$ set gw open=7946/udp:b@${A},7946/tcp:b@${A},4789/udp:b@${A}`,
    ],
  ],
  [
    "forwards to two hosts, one of them temporary",
    HOME,
    [flowOf(`a c ${GATEWAY} 2377/tcp`, { isTemporary: true }), TO_B],
    [
      "nat-no-mapping gw: gw does not forward 4789/udp (VXLAN) to b, c",
      `On gw, forward 2377/tcp, 4789/udp to ${C}, ${B}, from the other nodes only`,
      `gw$ set gw open=2377/tcp:c@${A}`,
      `gw$ set gw open=4789/udp:b@${A}`,
    ],
  ],
  [
    "a forward for other sources",
    { gateway: "nat: { like: home, open: { 4789/udp: b@192.0.2.0/24 } }" },
    [{ ...TO_B, isTemporary: true }],
    [
      "nat-no-mapping gw: gw does not forward 4789/udp (VXLAN) to b",
      `On gw, forward 4789/udp to ${B}, from the other nodes only`,
      `gw$ set gw open=4789/udp:b@192.0.2.0/24+${A}`,
    ],
  ],
  [
    "a port for the public",
    HOME,
    [CLIENT],
    [
      "nat-no-mapping gw: gw does not forward 80/tcp (published port) to b",
      `On gw, forward 80/tcp to ${B}`,
      "gw$ set gw open=80/tcp:b",
    ],
  ],
  [
    "a Linux router",
    router("gw$ iptables -A INPUT -j DROP"),
    [TO_B, CLIENT],
    [
      "nat-no-mapping gw: gw does not forward 4789/udp (VXLAN), 80/tcp (published port) to b",
      `On gw, forward 4789/udp, 80/tcp to ${B}, from the other nodes only`,
      `gw$ iptables -t nat -I PREROUTING -s ${A} -d ${GATEWAY} -p udp --dport 4789 -j DNAT --to-destination ${B}`,
      `gw$ conntrack -D -p udp --orig-port-dst 4789 --reply-src ${GATEWAY} || true`,
      `gw$ iptables -t nat -I PREROUTING -d ${GATEWAY} -p tcp --dport 80 -j DNAT --to-destination ${B}`,
    ],
  ],
  [
    "a gateway without hairpin NAT",
    { gateway: "nat: { like: home, hairpin: false }" },
    [HAIRPIN],
    [
      "hairpin gw: gw does not let b be called at a public address from inside",
      "On gw, turn on hairpin NAT (NAT reflection)",
      "gw$ set gw hairpin=true",
      "nat-no-mapping gw: gw does not forward 4789/udp (VXLAN) to b",
      `On gw, forward 4789/udp to ${B}, from the other nodes only`,
      `gw$ set gw open=4789/udp:b@${GATEWAY}`,
      addressNoteFor("c"),
    ],
  ],
  [
    "a security group",
    { gateway: GROUP },
    [flowOf(`a b ${PUBLIC_B} 4789/udp`), NEIGHBOUR],
    [
      "nat-no-mapping gw: gw does not admit 4789/udp (VXLAN) to b",
      "On gw, add inbound rules for 4789/udp to b, from the other nodes only",
      `gw$ set gw open=4789/udp:b@${C}+${A}`,
    ],
  ],
  [
    "a router that gives a node another public address",
    router(
      `gw$ ip addr add ${PUBLIC_B}/24 dev eth1; iptables -t nat -A PREROUTING -d ${PUBLIC_B} -j DNAT --to ${B}`,
    ),
    [TO_A, flowOf(`b a ${A} 7946/tcp`)].map((flow) => ({ ...flow, source: ip(PUBLIC_B) })),
    [
      "node-address gw: gw does not give the packets of b the source address that the other nodes expect",
      "On gw, translate each node's packets to its own public address",
      `gw$ iptables -t nat -I POSTROUTING -s ${B} -d ${A} -j SNAT --to-source ${PUBLIC_B}`,
    ],
  ],
  [
    "two rules of a chain, of which the lower is passed first",
    dropping("b INPUT -p udp", "b INPUT -p esp"),
    [NEIGHBOUR, flowOf(`c b ${B} 0/esp`)],
    [
      "firewall b: The firewall of b drops 4789/udp (VXLAN), esp (encrypted overlays)",
      "On b, allow 4789/udp, esp from the other nodes",
      `b$ iptables -I INPUT 2 -s ${C} -p esp -j ACCEPT`,
      `b$ iptables -I INPUT 1 -s ${C} -p udp --dport 4789 -j ACCEPT`,
    ],
  ],
  [
    "a firewall in both directions",
    dropping("a INPUT -p udp", "a OUTPUT -p udp"),
    [TO_B, TO_A],
    [
      "firewall a: The firewall of a drops 4789/udp (VXLAN)",
      "On a, allow 4789/udp from and to the other nodes",
      `a$ iptables -I OUTPUT 1 -s ${A} -p udp --dport 4789 -j ACCEPT`,
      `a$ iptables -I INPUT 1 -s ${GATEWAY} -p udp --dport 4789 -j ACCEPT`,
      addressNoteFor("b"),
    ],
  ],
  [
    "two firewalls that differ only in a manager's port",
    dropping("b INPUT -p udp", "c INPUT -p udp", "c INPUT -p tcp"),
    [NEIGHBOUR, flowOf(`b c ${C} 4789/udp`), flowOf(`b c ${C} 2377/tcp`)],
    [
      "firewall b: The firewalls of b, c drop 2377/tcp (management), 4789/udp (VXLAN)",
      "On b, c, allow 2377/tcp, 4789/udp from the other nodes",
      `b$ iptables -I INPUT 1 -s ${C} -p udp --dport 4789 -j ACCEPT`,
      `c$ iptables -I INPUT 2 -s ${B} -p tcp --dport 2377 -j ACCEPT`,
      `c$ iptables -I INPUT 1 -s ${B} -p udp --dport 4789 -j ACCEPT`,
    ],
  ],
  [
    "a firewall in front of a public port",
    dropping("a INPUT -p tcp"),
    [flowOf(`b a ${A} 80/tcp`, { isFromAnywhere: true })],
    [
      "firewall a: The firewall of a drops 80/tcp (published port)",
      "On a, allow 80/tcp",
      "a$ iptables -I INPUT 1 -p tcp --dport 80 -j ACCEPT",
    ],
  ],
  [
    "a session that one side can start",
    { gateway: "nat: cgnat" },
    [`a b ${GATEWAY} 51820/udp`, `b a ${A} 51820/udp`].map((text) => flowOf(text, { isEitherWay: true })),
    [],
  ],
  [
    "a session that one side can start after a change",
    { gateway: "nat: cgnat", ...dropping("a INPUT -p udp") },
    [`a b ${GATEWAY} 51820/udp`, `b a ${A} 51820/udp`].map((text) => flowOf(text, { isEitherWay: true })),
    [
      "firewall a: The firewall of a drops 51820/udp (WireGuard)",
      "On a, allow 51820/udp from the other nodes",
      `a$ iptables -I INPUT 1 -s ${GATEWAY} -p udp --dport 51820 -j ACCEPT`,
      addressNoteFor("b"),
    ],
  ],
  [
    "a firewall inside a tunnel",
    { more: TUNNEL, ...dropping("a INPUT -i wg0") },
    [flowOf(`b a ${TUNNEL_A} 4789/udp`)],
    [
      "firewall a: The firewall of a drops 4789/udp (VXLAN)",
      "On a, allow 4789/udp from the other nodes",
      "a$ iptables -I INPUT 1 -s 10.7.0.2 -p udp --dport 4789 -j ACCEPT",
    ],
  ],
])("the repairs for %s", (_, setup, flows, expected) => {
  const { repairs, passed, obstacles } = opened(setup, flows);
  expect(obstacles).toEqual([]);
  expect(
    repairs.flatMap(({ code, machine, message, changes }) => [
      `${code} ${machine}: ${message}`,
      ...changes.flatMap(changeLines),
    ]),
  ).toEqual(expected);
  expect(passed.map(({ loss }) => loss)).toEqual(Array(flows[0].isEitherWay ? 1 : flows.length).fill(null));
});

test("a repair lists the flows for which it opens a gateway, with the source that the gateway sees", () => {
  const setup = { gateway: "nat: { like: home, hairpin: false }", ...dropping("b INPUT -p udp") };
  const found = opened(setup, [HAIRPIN]).repairs.map(({ code, opens, changes: [change] }) => ({
    code,
    opens,
    admits: change.admits,
    unproven: change.unproven,
  }));
  expect(found).toEqual([
    { code: "hairpin", opens: [HAIRPIN], unproven: "turning on hairpin NAT" },
    { code: "nat-no-mapping", opens: [HAIRPIN], admits: [{ ...HAIRPIN, source: ip(GATEWAY) }] },
    { code: "firewall", opens: [HAIRPIN] },
  ]);
});

test.each<[string, Setup, Flow, RegExp]>([
  ["a missing route", { commands: [`b$ ip route add blackhole ${A}`] }, TO_A, /^no-route b\$ ip route /],
  [
    "a lost reply",
    dropping("a OUTPUT -p tcp"),
    flowOf(`b a ${A} 7946/tcp`),
    /^firewall a\$ iptables -I OUTPUT .*ESTABLISHED -j ACCEPT$/,
  ],
])("only a diagnosis has the remedy for %s", (_, setup, flow, expected) => {
  const [{ code, changes, opens }, ...more] = opened(setup, [flow]).repairs;
  expect(`${code} ${changeLines(changes[0])[1]}`).toMatch(expected);
  expect([opens, more]).toEqual([undefined, []]);
});

test("equal remedies are joined only within one namespace", () => {
  const [setting] = sysctl("a", "net.ipv4.ip_forward", 1);
  const needs = [null, "/run/netns/x", null].map((netns): Need => {
    const remedy = { steps: [{ ...setting, netns }] };
    return { kind: "remedy", flow: TO_A, machine: "a", fault: faultNamed("fault"), remedy };
  });
  const [{ steps }] = meet(start({}).lab, needs);
  expect(steps.map(({ netns }) => netns)).toEqual([null, "/run/netns/x"]);
});

const unreachable = ({ from, to, address }: Flow): [Flow, string] => [
  flowOf(`${from} ${to} ${formatIp(address)} 4789/udp`),
  `address node-address ${to}: ${to} advertises ${formatIp(address)}, which ${from} cannot reach`,
];
const PRIVATE = flowOf(`a b ${B} 4789/udp`);

test.each<[string, Setup, Flow, string | RegExp]>([
  [
    "a private address beyond a gateway without a route",
    { gateway: "nat: cgnat", commands: ["gw$ ip route del default"] },
    ...unreachable(flowOf("b a 10.9.0.1 4789/udp")),
  ],
  [
    "a private address that is routed to its gateway",
    { commands: [`isp$ ip route add ${B} via ${GATEWAY}`] },
    ...unreachable(PRIVATE),
  ],
  ["the address of another machine", {}, ...unreachable(flowOf(`c b ${A} 4789/udp`))],
  [
    "the address of another machine with a firewall",
    dropping("a INPUT"),
    ...unreachable(flowOf(`c b ${A} 4789/udp`)),
  ],
  [
    "a provider's gateway without hairpin NAT",
    { gateway: "nat: { like: cgnat, hairpin: false }" },
    ...unreachable(HAIRPIN),
  ],
  [
    "a translated source",
    {},
    { ...TO_A, source: ip(B) },
    `address node-address b: b advertises ${B}, but its packets reach a from ${GATEWAY}`,
  ],
  [
    "a source that a Linux router translates",
    router(),
    { ...TO_A, source: ip(B) },
    `address node-address b: b advertises ${B}, but its packets reach a from ${GATEWAY}`,
  ],
  [
    "carrier NAT",
    { gateway: "nat: cgnat" },
    TO_B,
    "provider nat-no-mapping gw: The gateway gw (cgnat) admits no connection from outside to b",
  ],
  [
    "a provider's security group",
    { gateway: `owner: provider, ${GROUP}` },
    NEIGHBOUR,
    "provider nat-no-mapping gw: The security group gw does not admit 4789/udp from c to b",
  ],
  [
    "a provider's rule",
    dropping("isp FORWARD"),
    TO_A,
    "provider firewall isp: The provider's router isp drops 4789/udp (VXLAN)",
  ],
  [
    "a provider that does not forward",
    { commands: ["isp$ sysctl -w net.ipv4.ip_forward=0"] },
    TO_A,
    /^provider forwarding-off isp: /,
  ],
  ["a link that is down", { commands: ["lab$ cut line gw"] }, TO_A, /^other link-down /],
  [
    "a server on the router",
    router("gw$ nc -kul -p 4789 &", "lab$ wait 1s"),
    TO_B,
    "address nat-no-mapping b: At the address of gw, 4789/udp belongs to a server on gw, so it cannot be forwarded to b",
  ],
  [
    "a forward to a crashed host",
    { gateway: "nat: { like: home, open: { 4789/udp: c } }", commands: ["lab$ crash c"] },
    TO_B,
    "address nat-no-mapping b: At the address of gw, 4789/udp belongs to a server on c, so it cannot be forwarded to b",
  ],
  [
    "a forward that changes nothing",
    router(`gw$ iptables -t raw -A PREROUTING -j NOTRACK`),
    TO_B,
    /^other \S+ gw: 4789\/udp from a does not reach b: it reaches another machine$/,
  ],
])("the obstacle of %s", (_, setup, flow, expected) => {
  const { repairs, obstacles } = opened(setup, [flow]);
  expect(
    obstacles.map(({ kind, code, machine, message }) => `${kind} ${code} ${machine}: ${message}`),
  ).toEqual([typeof expected === "string" ? expected : expect.stringMatching(expected)]);
  expect([repairs, obstacles[0].flow]).toEqual([[], flow]);
});

test("a round that meets an obstacle applies none of its repairs", () => {
  const { loaded, positions } = start(dropping("isp FORWARD", "b INPUT -p udp"));
  const bench = new Workbench(loaded, positions);
  expect(bench.open([NEIGHBOUR, TO_A]).obstacles).toMatchObject([{ flow: TO_A }]);
  expect(bench.open([NEIGHBOUR]).repairs).toMatchObject([{ code: "firewall", machine: "b" }]);
});

test("each copy starts with the corrections, and only a changed one is replaced", () => {
  const { loaded, positions } = start({});
  const TTL = "net.ipv4.ip_default_ttl";
  const bench = new Workbench(loaded, positions, sysctl("a", TTL, 9));
  const { lab } = bench;
  bench.reset();
  expect(bench.lab).toBe(lab);
  expect(bench.apply(sysctl("a", TTL, 10))).toEqual([]);
  expect(bench.apply(step("file", "b", "", "false"))).toEqual([
    { kind: "other", code: "unknown", machine: "b", message: "`false` failed on b" },
  ]);
  bench.reset();
  expect([lab, bench.lab].map((one) => hostOf(one, "a").sysctl.get(TTL))).toEqual(["10", "9"]);
});
