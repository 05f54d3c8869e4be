/** The narrowest link between the nodes, and the interfaces whose MTU is wrong. */
import { expect, test } from "vitest";
import { probeFlows } from "../../../src/repair/design/flows.ts";
import { mtuChanges, sizeOf } from "../../../src/repair/design/mtu.ts";
import { A, B, changeLines, flowOf, type Setup, start, TUNNEL, TUNNEL_A } from "./two-sites.ts";

const setting = (machine: string, dev: string, mtu: number): string =>
  `${machine}$ ip link set ${dev} mtu ${mtu}`;
const inTunnel = (mtu: number, more: Setup = {}): Setup => ({
  more: TUNNEL,
  commands: ["a", "b"].map((name) => setting(name, "wg0", mtu)),
  ...more,
});

test.each<[string, Setup, number, string, string[]]>([
  ["equal links", {}, 1500, "1500 at the segment home of b", []],
  ["a narrow segment", { mtu: 1400 }, 1500, "1400 at the segment line of gw", []],
  [
    "a NIC above its segment",
    { commands: ["lab$ set line mtu=1400"] },
    1500,
    "1400 at the segment line of gw",
    ["On gw, set the MTU of eth1 to 1400", setting("gw", "eth1", 1400)],
  ],
  [
    "NICs below the cluster's packets",
    { commands: [setting("a", "eth0", 1300), setting("b", "eth0", 1499)] },
    1500,
    "1500 at the segment home of b",
    ["On b, a, set the MTU of eth0 to 1500", setting("b", "eth0", 1500), setting("a", "eth0", 1500)],
  ],
  [
    "a small NIC that carries them",
    { commands: [setting("a", "eth0", 1300)] },
    1300,
    "1300 at eth0 on a of a",
    [],
  ],
  [
    "a small NIC whose segment cannot",
    { commands: [setting("a", "eth0", 1300)] },
    1501,
    "1300 at eth0 on a of a",
    [],
  ],
  [
    "a provider's small NIC",
    { commands: [setting("isp", "eth0", 1300)] },
    1500,
    "1300 at eth0 on isp of isp",
    [],
  ],
  // WireGuard adds 60 bytes over IPv4, and wg-quick leaves room for the 80 of IPv6.
  ["a tunnel that just fits", inTunnel(1440), 1500, "1440 at wg0 on b of b", []],
  [
    "a tunnel that does not",
    inTunnel(1341, { mtu: 1400 }),
    1500,
    "1320 at wg0 on b of b",
    [
      "On b, a, set the MTU of wg0 to 1320 (MTU = 1320 in wg0.conf)",
      setting("b", "wg0", 1320),
      setting("a", "wg0", 1320),
    ],
  ],
  [
    "a tunnel that ends at a small NIC",
    { more: TUNNEL, commands: [setting("a", "eth0", 1300)] },
    1300,
    "1220 at wg0 on b of b",
    [
      "On b, a, set the MTU of wg0 to 1220 (MTU = 1220 in wg0.conf)",
      setting("b", "wg0", 1220),
      setting("a", "wg0", 1220),
    ],
  ],
])("the size of %s", (_, setup, packetBytes, limit, changes) => {
  const { lab } = start(setup);
  const isTunnelled = setup.more !== undefined;
  const flows = [`b a ${isTunnelled ? TUNNEL_A : A} 4789/udp`, `b b ${B} 4789/udp`].map((text) =>
    flowOf(text),
  );
  const { mtu, narrowest, machine, corrected, exits } = sizeOf(lab, probeFlows(lab, flows), packetBytes);
  expect(`${mtu} at ${narrowest} of ${machine}`).toBe(limit);
  expect(mtuChanges(corrected).flatMap(changeLines)).toEqual(changes);
  expect(exits.map(({ ns, name }) => `${ns.kernel.name} ${name}`)).toEqual([
    isTunnelled ? "b wg0" : "b eth0",
  ]);
});

test("a single node has no limit", () => {
  expect(sizeOf(start({}).lab, [], 1500)).toMatchObject({
    mtu: Infinity,
    narrowest: "",
    machine: "",
    exits: [],
  });
});
