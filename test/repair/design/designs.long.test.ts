/** The designs for two sites. */

import { expect, test } from "vitest";
import type { Change, Flow } from "../../../src/check/deployment/deployment.ts";
import { parseIp4 } from "../../../src/engine/wire/address.ts";
import { step } from "../../../src/inspect/fix/remedy.ts";
import type { Obstacle } from "../../../src/repair/design/needs.ts";
import { designMoves, withPrelude } from "../../../src/repair/plan/items.ts";
import { portTests } from "../../../src/repair/shell/port-test.ts";
import { A, B, C, flowOf, GATEWAY, type Setup, start as startSites, TUNNEL, TUNNEL_B } from "./two-sites.ts";

/** Real nodes track connections, without which no packet meets the table `nat`. */
const TRACKING = ["a", "b", "c"].map(
  (name) => `${name}$ iptables -A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT`,
);
const start = (setup: Setup) => startSites({ ...setup, commands: [...TRACKING, ...(setup.commands ?? [])] });

const providerDrop = (match: string): string => `isp$ iptables -A FORWARD -p udp ${match} -j DROP`;
const INTO_TUNNEL = [
  /^Connect a, b with WireGuard.*MTU 1420\)/,
  /full-size pings/,
  /^Test 4789/,
  /^Move a to 10.99.0.1/,
  /^Move b to 10.99.0.2/,
  /^Fit 1420/,
];
const CLOSED_HOSTS =
  /^On a, b, close 4789\/udp, 7946\/tcp outside the tunnel: b\$[^$]*4789 -j DROP a\$.*7946.*LOCAL.*a\$.*4789 -j DROP$/;

// Each reason is followed by its changes with their commands. The closings come last.
test.each<[string, Setup, RegExp[]]>([
  ["nothing", {}, []],
  [
    "a missing forward",
    { gateway: "nat: { like: home, open: { 7946/tcp: b } }" },
    [
      /^nat-no-mapping on gw: gw does not forward 4789\/udp \(VXLAN\) to b$/,
      /^On gw, forward 4789\/udp to 10.2.0.10, from the other nodes only: .*open=4789\/udp:b@203.0.113.9$/,
    ],
  ],
  [
    "a black hole",
    { commands: [`b$ ip route add blackhole ${A}`] },
    [/^no-route on b/, /^On b, correct the routes/],
  ],
  [
    "a narrow link",
    { mtu: 1400 },
    [/^mtu on .*1500 bytes exceed the MTU 1400 of the segment line$/, /^Fit 1400/],
  ],
  [
    "a small MTU",
    { commands: ["b$ ip link set eth0 mtu 1300"] },
    [
      /^mtu on b: eth0 on b has the MTU 1300, but 1500 suits/,
      /^On b, set the MTU of eth0 to 1500: b\$ ip link set eth0 mtu 1500$/,
    ],
  ],
  [
    "a private address",
    { gateway: "nat: home", nodes: { a: A, b: B } },
    [
      /^node-address on b: b advertises 10.2.0.10.*\. gw does not forward/,
      /^On gw, forward/,
      /^Move b to 198.51.100.2/,
    ],
  ],
  [
    "a private address and one missing forward",
    { gateway: "nat: { like: home, open: { 7946/tcp: b } }", nodes: { a: A, b: B } },
    [/^nat-no-mapping/, /^On gw, forward/, /^node-address on b/, /^Move b/],
  ],
  [
    "carrier NAT",
    { gateway: "nat: cgnat", nodes: { a: A, b: B } },
    [
      /^node-address on b.*\. The gateway gw admits no connection from outside$/,
      ...INTO_TUNNEL,
      /^On a, admit only the peers to 51820\/udp: .*-s 198.51.100.2 .*gateway of b keeps/,
      CLOSED_HOSTS,
    ],
  ],
  [
    "a provider that drops two ports",
    { commands: [providerDrop("-m multiport --dports 4789,51820")] },
    [
      /^firewall on isp: The provider's router isp drops 4789\/udp \(VXLAN\)$/,
      ...INTO_TUNNEL,
      /peers to 41820/,
      /^On gw, close the unused 4789\/udp, 7946\/tcp: .*7946\/tcp:b@none,4789\/udp:b@none$/,
      CLOSED_HOSTS,
    ],
  ],
  [
    "a shared address, a narrow link and dropped pings",
    {
      mtu: 1400,
      nodes: { a: A, b: GATEWAY, c: GATEWAY },
      commands: ["a$ sysctl -w net.ipv4.icmp_echo_ignore_all=1"],
    },
    [
      /^node-address on c: b, c advertise the same address, 198.51.100.2/,
      /MTU 1320\).*ListenPort = 51821.*Endpoint = 10.2.0.10:51820/,
      /handshakes: b\$.*c\$/,
      /^Test 4789/,
      /^Move a/,
      /^Move b/,
      /^Move c/,
      /^mtu on .*MTU 1400 of the segment line$/,
      /^Fit 1320/,
      /^On a, admit/,
      /^On gw, close/,
      /^On a, b, c, close/,
    ],
  ],
  [
    "a provider that passes one port",
    {
      commands: [providerDrop("! --dport 7789")],
      cluster: { transports: [4789, 7789].map((port) => ({ protocol: "vxlan", port })) },
    },
    [
      /^firewall on isp: .* drops 4789\/udp \(VXLAN\)$/,
      /^On gw, forward 7789/,
      /^Use 7789/,
      /^On a, admit only the peers to 7789\/udp/,
      /^On gw, close the unused 4789\/udp:/,
    ],
  ],
])("the first design for %s", (_, setup, expected) => {
  const [{ repairs, closings }] = start(setup).designer.designs();
  const textOf = ({ title, steps, note = "" }: Change): string =>
    [`${title}:`, ...steps.map(({ machine, line }) => `${machine}$ ${line}`), note].join(" ").trim();
  const lines = repairs.flatMap(({ code, machine, message, changes }) => [
    `${code} on ${machine}: ${message}`,
    ...changes.map(textOf),
  ]);
  expect([...lines, ...closings.map(textOf)]).toEqual(expected.map((one) => expect.stringMatching(one)));
});

test.each<[Setup, string, RegExp]>([
  [{ gateway: "nat: cgnat" }, "provider", /gw \(cgnat\) admits no connection from outside to b/],
  [{ cluster: { natObstacle: "ESP forbids that" } }, "address", /^The address of b is translated, and ESP/],
  [
    {
      gateway: "nat: { like: home, open: { 7946/tcp: c } }",
      commands: ["c$ whoami --port 7946 &", "lab$ wait 1s"],
    },
    "address",
    /belongs to a server on c/,
  ],
])(
  "obstacle %# rules out the present addresses, and a refusal every other design",
  (setup, kind, message) => {
    const { designer } = start({ ...setup, cluster: { ...setup.cluster, refusal: () => "No." } });
    expect([...designer.designs()]).toEqual([]);
    expect(designer.present[0]).toMatchObject({ kind, message: expect.stringMatching(message) });
    expect(designer).toMatchObject({ unsafe: "No.", lacksHub: false });
  },
);

test("a design opens the outer port of a present tunnel, and corrects its MTU", () => {
  const key = (name: string) => `echo ${name.repeat(42)}A=`;
  const peer = (name: string, i: number, other: string, endpoint: string): string[] =>
    [
      `${key(name)} >key; ip link add wg0 type wireguard; ip addr add 10.7.0.${i}/24 dev wg0; ip link set wg0 up mtu 1441`,
      `wg set wg0 private-key key listen-port 500 peer $(${key(other)} | wg pubkey) allowed-ips 10.7.0.${3 - i}/32 ${endpoint}`,
    ].map((line) => `${name}$ ${line}`);
  const commands = [
    "a$ iptables -A INPUT -p udp --dport 500 -j DROP",
    ...peer("a", 1, "b", ""),
    ...peer("b", 2, "a", `endpoint ${A}:500 persistent-keepalive 25`),
  ];
  const [{ repairs, layout }] = start({
    commands,
    nodes: { a: "10.7.0.1", b: "10.7.0.2" },
  }).designer.designs();
  expect(layout.newTunnel).toBeUndefined();
  expect(repairs).toMatchObject([
    {
      message: "The firewall of a drops 500/udp (WireGuard)",
      changes: [
        { steps: [{ machine: "a" }, { machine: "b", line: expect.stringContaining("-s 548 10.7.0.1") }] },
      ],
    },
    {
      code: "mtu",
      changes: [{ title: expect.stringContaining("MTU = 1420 in wg0.conf") }, { title: "Fit 1420" }],
    },
  ]);
});

const [PRESENT, OTHER, VPN, PORT] = [
  "the present addresses",
  "other addresses",
  "a WireGuard tunnel",
  "another port",
];
const TWO_PORTS = { transports: [4789, 7789].map((port) => ({ protocol: "vxlan" as const, port })) };
const REFUSED = { refusal: () => "No." };

test.each<[string, Setup, string[], string | undefined, boolean]>([
  [
    "a private address",
    { nodes: { a: A, b: B }, cluster: { ...TWO_PORTS, ...REFUSED } },
    [PRESENT, OTHER, VPN],
    undefined,
    false,
  ],
  [
    "a cluster that is meant for its tunnel",
    { nodes: { a: A, b: TUNNEL_B }, more: TUNNEL, cluster: REFUSED },
    [PRESENT, OTHER, VPN],
    undefined,
    false,
  ],
  ["a link that is down", { commands: ["lab$ cut line gw"] }, [PRESENT], "link-down", false],
  [
    "a dropped data port",
    { commands: [providerDrop("--dport 4789")], cluster: { ...TWO_PORTS, ...REFUSED } },
    [PRESENT, VPN, PORT],
    undefined,
    false,
  ],
  [
    "a dropped control port",
    {
      commands: ["isp$ iptables -A FORWARD -p tcp -j DROP", providerDrop("--dport 4789")],
      cluster: { ...TWO_PORTS, ...REFUSED },
    },
    [PRESENT, VPN],
    undefined,
    false,
  ],
  // Each of the five ports is tried in both directions.
  [
    "a provider that drops UDP",
    { commands: [providerDrop("")], cluster: TWO_PORTS },
    [PRESENT, ...Array(10).fill(VPN), PORT],
    "51820/udp",
    true,
  ],
])("the layouts that are probed for %s", (_, setup, activities, last, lacksHub) => {
  const { designer, progress } = start(setup);
  expect([...designer.designs()]).toEqual([]);
  expect(progress).toEqual(activities.map((one) => `probing ${one}`));
  expect(designer.last.map(({ code, message }) => `${code} ${message}`)[0]).toEqual(
    last && expect.stringContaining(last),
  );
  expect(designer.lacksHub).toBe(lacksHub);
});

test("another port is tried at the addresses whose port was dropped", () => {
  const { designer } = start({
    nodes: { a: A, b: B },
    commands: [providerDrop("--dport 4789")],
    cluster: { ...TWO_PORTS, refusal: ({ newTunnel }) => newTunnel && "No." },
  });
  const [design] = designer.designs();
  expect(design?.layout.transport.port).toBe(7789);
  expect(design.layout.addresses.get("b")?.address).toBe(parseIp4(GATEWAY));
});

test("a design starts with the prelude, opens the entrances, and has a variant with smaller MTUs on the nodes", () => {
  const prelude = [{ title: "Prepare", steps: step("file", "a", "", "true") }];
  const entrances = [flowOf(`a b ${GATEWAY} 80/tcp`, { isFromAnywhere: true })];
  const { designer, deployment } = start({ mtu: 1400, cluster: { prelude }, entrances });
  const [first, second] = designer.designs();
  const opening = ["Prepare", `On gw, forward 80/tcp to ${B}`];
  expect(
    [first, second].map((design) =>
      withPrelude(deployment, designMoves(design)).map(({ changes }) => changes!.map(({ title }) => title)),
    ),
  ).toEqual([
    [opening, ["Fit 1400"]],
    [opening, ["On a, b, set the MTU of eth0 to 1400", "Fit 1400"]],
  ]);
});

const wrong = (machine: string, flow?: string) =>
  ({
    kind: "address",
    code: "node-address",
    machine,
    message: `Wrong ${flow ?? machine}`,
    flow: flow && flowOf(`${flow} 4789/udp`),
  }) as Obstacle;
const THREE = start({ nodes: { a: A, b: B, c: C } });
const SHARING = `The public address ${GATEWAY} can forward each port to only one of b, c`;

test.each<[Obstacle[], string, string]>([
  [[], "bc", "a: A rule drops"],
  [[wrong("c")], "bc", "c: Wrong c"],
  [[wrong("c", `a c ${C}`), wrong("b", `b a ${A}`), wrong("b", `a b ${B}`)], "b", `b: Wrong a b ${B}`],
  [[wrong("b", `b a ${A}`)], "", `b: Wrong b a ${A}`],
  [[wrong("b", `b a ${A}`)], "bc", `b: Wrong b a ${A}. ${SHARING}`],
  [[{ ...wrong("b", `b a ${A}`), kind: "provider" }], "bc", `b: Wrong b a ${A}`],
  [
    [wrong("b", `a b ${GATEWAY}`), wrong("c", `c a ${A}`)],
    "abc",
    `b: The nodes b, c advertise addresses that do not work from every node (${GATEWAY}, ${C}). ${SHARING}`,
  ],
])("obstacles %# give one reason to move", (present, moved, expected) => {
  const { designer, deployment } = THREE;
  designer.present = present;
  const { machine, message } = designer.addressReason(
    deployment.members.filter(({ name }) => moved.includes(name)),
  );
  expect(`${machine}: ${message}`).toBe(expected);
});

test.each<[Partial<Flow>, boolean]>([
  [{}, true],
  [{ protocol: "tcp", port: 7946, source: parseIp4(A)! }, true],
  [{ from: "isp", isFromAnywhere: true }, true],
  [{ from: "isp" }, false],
  [{ source: parseIp4(C)! }, false],
  [{ port: 99 }, false],
  [{ protocol: "esp" }, false],
])("a script can test a gateway's port with %j: %s", (more, isTested) => {
  const flow: Flow = {
    from: "a",
    to: "b",
    address: parseIp4(GATEWAY)!,
    protocol: "udp",
    port: 4789,
    use: "VXLAN",
    ...more,
  };
  expect(portTests(start({}).trial, [flow], ["b", "a"])).toEqual(
    isTested ? { tests: [{ ...flow, from: "a" }], untested: [] } : { tests: [], untested: [flow] },
  );
});
