/** The ports that a plan closes at its end, and the rules that do it. */
import { expect, test } from "vitest";
import type { Flow } from "../../../src/check/deployment/deployment.ts";
import { closingsOf } from "../../../src/repair/design/closings.ts";
import { probeFlows } from "../../../src/repair/design/flows.ts";
import { onlyFrom, onlyInside } from "../../../src/repair/design/host-rules.ts";
import { ip, linesOf } from "../../support/labs.ts";
import {
  A,
  addressNoteFor,
  B,
  C,
  changeLines,
  flowOf,
  GATEWAY,
  MASQUERADE,
  type Setup,
  start,
  TUNNEL,
  TUNNEL_A,
  TUNNEL_B,
} from "./two-sites.ts";

const between = (a: string, b: string, port: string, more: Partial<Flow> = {}): Flow[] => [
  flowOf(`a b ${b} ${port}`, more),
  flowOf(`b a ${a} ${port}`, more),
];
const [GOSSIP, VXLAN] = ["7946/tcp", "4789/udp"].map((port) => between(A, GATEWAY, port));
const [INNER_GOSSIP, INNER_VXLAN] = ["7946/tcp", "4789/udp"].map((port) => between(TUNNEL_A, TUNNEL_B, port));
const [DIRECT, TUNNELLED] = [
  [...GOSSIP, ...VXLAN],
  [...INNER_GOSSIP, ...INNER_VXLAN],
];
const PUBLIC_B = "198.51.100.7";

const mangle = (machine: string, ...rules: string[]): string =>
  `${machine}$ ${rules.map((rule) => `iptables -t mangle -I INPUT ${rule}`).join(" && ")}`;
const guard = (machine: string, port: number, peer: string): string =>
  mangle(machine, `! -i lo -p udp --dport ${port} -j DROP`, `-s ${peer} -p udp --dport ${port} -j ACCEPT`);
const shutVxlan = (machine: string): string => mangle(machine, "! -i wg0 -p udp --dport 4789 -j DROP");
const shutGossip = (machine: string): string =>
  mangle(machine, "! -i wg0 -p tcp --dport 7946 -m addrtype ! --src-type LOCAL -j DROP");
const CLOSES_VXLAN = ["On gw, close the unused 4789/udp", "gw$ set gw open=4789/udp:b@none"];
const CLOSES_BOTH = [
  "On gw, close the unused 4789/udp, 7946/tcp",
  "gw$ set gw open=7946/tcp:b@none,4789/udp:b@none",
];
const SHUTS_A = ["On a, close 4789/udp, 7946/tcp outside the tunnel", shutGossip("a"), shutVxlan("a")];
const SHUTS_ALL = [
  "On a, b, close 4789/udp, 7946/tcp outside the tunnel",
  shutGossip("b"),
  shutVxlan("b"),
  shutGossip("a"),
  shutVxlan("a"),
];
const GUARDS_A = ["On a, admit only the peers to 7789/udp", guard("a", 7789, GATEWAY), addressNoteFor("b")];

interface Case extends Setup {
  readonly before?: Flow[];
  readonly flows: Flow[];
  /** The flows whose opposite direction has served instead. */
  readonly unprobed?: Flow[];
  readonly isNewTunnel?: true;
}

function closed({ before = DIRECT, flows, unprobed = [], isNewTunnel, ...setup }: Case): string[] {
  const hasTunnel = flows.some(({ address }) => address === ip(TUNNEL_A));
  const { lab, positions, trial } = start({ more: hasTunnel ? TUNNEL : "", ...setup });
  // Only b can start the session.
  if (hasTunnel) trial.run.live.shell("b", `ping -c 1 -W 1 ${TUNNEL_A}`);
  const passed = probeFlows(
    lab,
    flows.filter((one) => !unprobed.includes(one)),
  );
  const tunnel = isNewTunnel
    ? { device: "wg0", calls: probeFlows(lab, [flowOf(`b a ${A} 51820/udp`)]) }
    : null;
  return closingsOf(lab, positions, { before, flows, passed, tunnel }).flatMap(changeLines);
}

const group = (keys: string): string => `nat: { public: { b: ${PUBLIC_B} }, ${keys} }`;
const OPEN = "open: { 7946/tcp: b, 4789/udp: b }";

test.each<[string, Case, string[]]>([
  [
    "a node that was in the tunnel before the other",
    { flows: TUNNELLED, before: [...INNER_GOSSIP, INNER_VXLAN[0], VXLAN[1]] },
    [...CLOSES_BOTH, ...SHUTS_ALL.filter((line) => line !== shutGossip("b"))],
  ],
  ["the same flows", { flows: DIRECT }, []],
  ["a port that is no longer used", { flows: GOSSIP }, CLOSES_VXLAN],
  ["a port that was never open", { flows: GOSSIP, before: between(A, GATEWAY, "8472/udp") }, []],
  [
    "a port that clients use",
    { flows: GOSSIP, before: between(A, GATEWAY, "4789/udp", { servesClients: true }) },
    [],
  ],
  [
    "a temporary port",
    { flows: [...GOSSIP, ...between(A, GATEWAY, "4789/udp", { isTemporary: true })] },
    CLOSES_VXLAN,
  ],
  [
    "a port that only the node itself calls",
    { flows: [...GOSSIP, flowOf(`b b ${B} 4789/udp`)] },
    CLOSES_VXLAN,
  ],
  ["a port without a probe", { flows: DIRECT, unprobed: VXLAN }, []],
  ["a port that a neighbour calls", { flows: [...GOSSIP, flowOf(`c b ${B} 4789/udp`)] }, []],
  ["a provider's gateway", { flows: GOSSIP, gateway: `owner: provider, nat: { like: home, ${OPEN} }` }, []],
  [
    "a Linux router",
    { flows: [GOSSIP[1], flowOf(`c b ${B} 7946/tcp`)], gateway: "forward: true", commands: [MASQUERADE] },
    [],
  ],
  ["a new TCP port", { flows: [...DIRECT, flowOf(`b a ${A} 2377/tcp`)] }, []],
  ["a new UDP port", { flows: [...DIRECT, flowOf(`b a ${A} 7789/udp`)] }, GUARDS_A],
  ["a new UDP port behind NAT", { flows: [...DIRECT, flowOf(`c b ${B} 7789/udp`)] }, []],
  [
    "a new UDP port at a public address without a filter",
    { gateway: group("like: aws-nat"), flows: between(A, PUBLIC_B, "7789/udp") },
    ["On a, b, admit only the peers to 7789/udp", guard("a", 7789, PUBLIC_B), guard("b", 7789, A)],
  ],
  [
    "a new UDP port in a security group",
    { gateway: group("like: aws-sg, open: { 7789/udp: b }"), flows: between(A, PUBLIC_B, "7789/udp") },
    ["On a, admit only the peers to 7789/udp", guard("a", 7789, PUBLIC_B)],
  ],
  [
    "a new tunnel",
    { flows: TUNNELLED, isNewTunnel: true },
    [
      ...["On a, admit only the peers to 51820/udp", guard("a", 51820, GATEWAY), addressNoteFor("b")],
      ...CLOSES_BOTH,
      ...SHUTS_ALL.filter((line) => line !== shutGossip("b")),
    ],
  ],
  [
    "a cluster that stays in its tunnel",
    { before: TUNNELLED, flows: TUNNELLED },
    [...CLOSES_BOTH, ...SHUTS_A],
  ],
  [
    "only VXLAN in the tunnel",
    { flows: [...GOSSIP, ...INNER_VXLAN] },
    [...CLOSES_VXLAN, "On a, b, close 4789/udp outside the tunnel", shutVxlan("b"), shutVxlan("a")],
  ],
  [
    "a tunnel and a neighbour",
    { before: TUNNELLED, flows: [...TUNNELLED, flowOf(`c b ${B} 7946/tcp`)] },
    [...CLOSES_BOTH, ...SHUTS_A],
  ],
  [
    "a tunnel and a hairpin",
    {
      gateway: `nat: { like: home, hairpin: true, ${OPEN} }`,
      before: TUNNELLED,
      flows: [...TUNNELLED, flowOf(`c b ${GATEWAY} 7946/tcp`)],
    },
    [...CLOSES_VXLAN, ...SHUTS_A],
  ],
  [
    "a tunnel and a member of the same security group",
    {
      gateway: group(`like: aws-sg, members: filtered, ${OPEN}`),
      before: TUNNELLED,
      flows: [...TUNNELLED, flowOf(`c b ${B} 7946/tcp`)],
    },
    [...CLOSES_VXLAN, ...SHUTS_A],
  ],
  [
    "a tunnel to a public address without a filter",
    { gateway: group("like: aws-nat"), flows: TUNNELLED },
    SHUTS_ALL,
  ],
  [
    "a tunnel behind a gateway that only its provider can close",
    { gateway: `owner: provider, nat: { like: home, ${OPEN} }`, flows: TUNNELLED },
    SHUTS_ALL,
  ],
  [
    "a tunnel behind a Linux router",
    { gateway: "forward: true", commands: [MASQUERADE], flows: TUNNELLED },
    SHUTS_ALL,
  ],
])("the closings after %s", (_, setUp, expected) => {
  expect(closed(setUp)).toEqual(expected);
});

test("one rule has all ports of a protocol, and each further tunnel gets an exception above it", () => {
  const ports = ["7946/udp", "0/esp", "4789/udp", "7946/udp"].map((port) => flowOf(`a b ${B} ${port}`));
  const match = "-p udp -m multiport --dports 4789,7946";
  const [drop, exception] = [`! -i wg0 ${match} -j DROP`, `-i wg1 ${match} -j ACCEPT`];
  const steps = onlyInside("b", ["wg0", "wg1"], ports);
  expect(linesOf(steps)).toEqual([mangle("b", drop, exception)]);
  expect(steps[0]).toMatchObject({
    kind: "iptables",
    object: "mangle",
    atBoot: [drop, exception].map((rule) => `iptables -t mangle -I INPUT ${rule}`),
    repair: { statements: [`restore_exceptions '${drop}' '${exception}'`] },
  });
  expect(onlyInside("b", ["wg0"], ports)[0].repair).toBeUndefined();
});

test("one command admits all peers, but the kernel lists a rule for each", () => {
  const [{ line, repair }] = onlyFrom("a", [ip(GATEWAY), ip(C)], [{ protocol: "udp", port: 9 }]);
  expect(`a$ ${line}`).toBe(guard("a", 9, `${C},${GATEWAY}`));
  expect(repair!.statements).toEqual([
    `restore_exceptions '! -i lo -p udp --dport 9 -j DROP' '-s ${C} -p udp --dport 9 -j ACCEPT' '-s ${GATEWAY} -p udp --dport 9 -j ACCEPT'`,
  ]);
});
