/** Which mistake gets each change of a design, from plain data. */
import { expect, test } from "vitest";
import type { Change, Member, Transport } from "../../../src/check/deployment/deployment.ts";
import { repairsFor } from "../../../src/repair/design/blame.ts";
import type { Repair } from "../../../src/repair/design/repairs.ts";
import { hostOf, ip, ROUTED, startLab } from "../../support/labs.ts";
import { A, B, C, flowOf, GATEWAY, stubCluster } from "./two-sites.ts";

const TRANSPORTS: Transport[] = [
  { protocol: "vxlan", port: 4789 },
  { protocol: "vxlan", port: 7789 },
  { protocol: "wireguard", port: 51820 },
];
const { lab } = startLab(ROUTED);
const change = (title: string): Change => ({ title, steps: [] });

interface Case {
  readonly ports?: Repair[];
  /** The nodes that get another address. */
  readonly moved?: string;
  readonly members?: Record<string, Partial<Member>>;
  /** An index of `TRANSPORTS`. */
  readonly transport?: number;
  readonly hasMoves?: false;
  readonly mtu?: number;
  readonly fits?: true;
  /** The machines whose eth0 needs the MTU 1400. */
  readonly corrected?: string[];
}

function blamed({
  ports = [],
  moved = "",
  transport = 0,
  mtu = 1500,
  corrected = [],
  ...rest
}: Case): string[] {
  const plain = stubCluster({ nodes: { a: A, b: B, c: C } });
  const members = plain.members.map((one) => ({ ...one, ...rest.members?.[one.name] }));
  const deployment = {
    ...plain,
    members,
    transports: TRANSPORTS,
    fit: () => (rest.fits ? [change("Fit")] : []),
  };
  const addresses = new Map(
    members.map((one) => [one.name, moved.includes(one.name) ? { ...one, dataPath: ip(GATEWAY) } : one]),
  );
  const devices = corrected.map((name) => [hostOf(lab, name).device("eth0")!, 1400] as const);
  return repairsFor(deployment, {
    layout: { addresses, transport: TRANSPORTS[transport] },
    ports,
    size: { mtu, narrowest: "the WAN", machine: "isp", corrected: new Map(devices), exits: [] },
    moves: rest.hasMoves === false ? [] : [change("Move")],
    drop: { code: "firewall", machine: "isp", message: "Dropped" },
    addressReason: (some) => ({
      code: "node-address",
      machine: "x",
      message: `Wrong: ${some.map(({ name }) => name)}`,
    }),
  }).map(
    ({ code, machine, message, changes }) =>
      `${code} ${machine}: ${message} [${changes.map(({ title }) => title)}]`,
  );
}

/** Each target is a node and a port, such as `b 4789/udp`. One that ends in `!` is temporary. */
function opening(...targets: string[]): Repair {
  const flows = targets.map((text) =>
    flowOf(
      `a ${text.replace(" ", ` ${GATEWAY} `).replace("!", "")}`,
      text.endsWith("!") ? { isTemporary: true } : {},
    ),
  );
  return {
    code: "nat-no-mapping",
    machine: "gw",
    message: "Closed",
    changes: [{ ...change("Open"), admits: flows }],
    opens: flows,
  };
}
const ALL_OF_B = opening("b 4789/udp", "b 7946/tcp");
const CLOSED = "nat-no-mapping gw: Closed [Open]";
const MOVED = "node-address x: Wrong: b [Move]";
const ABSENT = { b: { state: "absent" }, c: { state: "absent" } } as const;

test.each<[string, Case, string[]]>([
  ["a port that the present addresses need", { ports: [ALL_OF_B], hasMoves: false }, [CLOSED]],
  ["a new address", { moved: "b" }, [MOVED]],
  [
    "all ports of a new address",
    { moved: "b", ports: [ALL_OF_B] },
    ["node-address x: Wrong: b. Closed [Open,Move]"],
  ],
  [
    "all ports of one of two new addresses",
    { moved: "bc", ports: [ALL_OF_B] },
    ["node-address x: Wrong: b,c. Closed [Open,Move]"],
  ],
  ["one port of a new address", { moved: "b", ports: [opening("b 4789/udp")] }, [CLOSED, MOVED]],
  [
    "the ports of a node that stays too",
    { moved: "b", ports: [opening("b 4789/udp", "c 7946/tcp")] },
    [CLOSED, MOVED],
  ],
  ["a host's firewall", { moved: "b", ports: [{ ...ALL_OF_B, changes: [change("Open")] }] }, [CLOSED, MOVED]],
  [
    "a remedy without ports",
    { moved: "b", ports: [{ ...opening(), changes: [change("Open")], opens: undefined }] },
    [CLOSED, MOVED],
  ],
  [
    "a temporary port",
    { moved: "b", ports: [opening("c 2377/tcp!")] },
    ["node-address x: Wrong: b [Open,Move]"],
  ],
  [
    "a temporary and a lasting port",
    { moved: "b", ports: [opening("c 2377/tcp!", "c 4789/udp")] },
    [CLOSED, MOVED],
  ],
  [
    "another data port",
    { transport: 1, ports: [opening("b 7789/udp")] },
    ["node-address x: Wrong: . Dropped [Open,Move]"],
  ],
  [
    "another protocol",
    { transport: 2, ports: [opening("b 7946/tcp")] },
    [CLOSED, "node-address x: Wrong: a,b,c. Dropped [Move]"],
  ],
  [
    "a node that must join again",
    { members: { c: { misfit: "Misfit" } }, ports: [ALL_OF_B] },
    [CLOSED, "node-address c: Misfit [Move]"],
  ],
  [
    "joins that closed ports have stopped",
    { members: ABSENT, ports: [opening("b 1/udp"), ALL_OF_B] },
    [CLOSED, "nat-no-mapping gw: Closed [Open,Move]"],
  ],
  ["other joins", { members: ABSENT }, ["node-address b: The join of b, c did not reach a manager [Move]"]],
  ["a join without commands", { members: ABSENT, hasMoves: false }, []],
  ["no mistake", {}, []],
  [
    "a narrow link",
    { moved: "b", mtu: 1499, fits: true },
    [MOVED, "mtu isp: Overlay packets of 1500 bytes exceed the MTU 1499 of the WAN [Fit]"],
  ],
  ["larger headers", { moved: "b", fits: true }, ["node-address x: Wrong: b [Move,Fit]"]],
  ["packets that fit already", { fits: true }, []],
  [
    "wrong MTUs of interfaces",
    { corrected: ["app", "db"], mtu: 1400, fits: true, hasMoves: false },
    [
      "mtu app: eth0 on app, db has the MTU 1500, but 1400 suits its path [On app, db, set the MTU of eth0 to 1400,Fit]",
    ],
  ],
])("the reasons for %s", (_, setUp, expected) => {
  expect(blamed(setUp)).toEqual(expected);
});
