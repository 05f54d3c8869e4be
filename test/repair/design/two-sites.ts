/**
 * A public host, a, and the hosts b and c behind the router gw. The cluster is a stub with one port for control and one
 * for data, so no daemon runs.
 */

import type { Change, Deployment, Flow } from "../../../src/check/deployment/deployment.ts";
import { parseIp4 } from "../../../src/engine/wire/address.ts";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import { type LoadedLabFile, loadLabFile } from "../../../src/lab/file/load.ts";
import { Designer } from "../../../src/repair/design/designs.ts";
import { movedMembers } from "../../../src/repair/design/layouts.ts";
import { positionsOf } from "../../../src/repair/design/sites.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";
import { ip, linesOf } from "../../support/labs.ts";

export const [A, GATEWAY, B, C] = ["203.0.113.9", "198.51.100.2", "10.2.0.10", "10.2.0.11"];
const OPEN = "nat: { like: home, open: { 7946/tcp: b, 4789/udp: b } }";
export interface Setup {
  /** The keys of the router in front of b and c. */
  readonly gateway?: string;
  /** Further lines of the front matter, which start among the machines. */
  readonly more?: string;
  /** Further lines among the segments. */
  readonly segments?: string;
  readonly mtu?: number;
  readonly commands?: readonly string[];
  /** The address that each node advertises. The first is the manager. */
  readonly nodes?: Readonly<Record<string, string>>;
  readonly entrances?: readonly Flow[];
  readonly cluster?: Partial<Deployment>;
}

export function stubCluster({ nodes = { a: A, b: GATEWAY }, cluster }: Setup): Deployment {
  const change = (title: string): Change => ({ title, steps: [] });
  const stub: Partial<Deployment> = {
    members: Object.entries(nodes).map(([name, text], i) => ({
      name,
      isManager: i === 0,
      state: "ready",
      address: parseIp4(text)!,
      dataPath: parseIp4(text)!,
    })),
    transports: [{ protocol: "vxlan", port: 4789 }],
    plainNetworks: ["ingress"],
    packetBytes: 1500,
    prelude: [],
    flows: ({ addresses, transport }) =>
      [...addresses].flatMap(([from, { address: source }]) =>
        [...addresses].flatMap(([to, { address }]): Flow[] =>
          from === to
            ? []
            : [
                { from, to, address, source, protocol: "tcp", port: 7946, use: "gossip" },
                { from, to, address, protocol: "udp", port: transport.port, use: "VXLAN" },
              ],
        ),
      ),
    move: (layout) => [
      ...movedMembers(stub as Deployment, layout).map(({ name }) =>
        change(`Move ${name} to ${formatIp(layout.addresses.get(name)!.address)}`),
      ),
      ...(layout.transport.port === 4789 ? [] : [change(`Use ${layout.transport.port}`)]),
    ],
    fit: (_, mtu) => (mtu < 1500 ? [change(`Fit ${mtu}`)] : []),
    ...cluster,
  };
  return stub as Deployment;
}

export function labFile({
  gateway = OPEN,
  mtu = 1500,
  commands = [],
  more = "",
  segments,
}: Setup): LoadedLabFile {
  return loadLabFile(
    "lab.md",
    `---
segments:
  cloud: { subnet: 203.0.113.0/24 }
  line: { subnet: 198.51.100.0/24, mtu: ${mtu} }
  home: { subnet: 10.2.0.0/24 }${segments === undefined ? "" : `\n${segments}`}
machines:
  isp: { cloud: 203.0.113.1, line: 198.51.100.1, forward: true, owner: provider }
  gw: { home: 10.2.0.1, line: ${GATEWAY}, gateway: 198.51.100.1, ${gateway} }
  a: { cloud: ${A}, owner: me }
  b: { home: ${B} }
  c: { home: ${C} }
${more}
---
~~~console
${commands.join("\n")}
~~~
`,
  );
}

export function start(setup: Setup) {
  const loaded = labFile(setup);
  const trial = new Trial(loaded);
  const { lab } = trial;
  const problem = {
    loaded,
    lab,
    deployment: stubCluster(setup),
    positions: positionsOf(lab),
    entrances: setup.entrances ?? [],
    corrections: [],
    causes: [fault("firewall", objectAt("a", "rule"), "A rule drops")],
  };
  const progress: string[] = [];
  return { ...problem, trial, progress, designer: new Designer(problem, (text) => progress.push(text)) };
}

export const MASQUERADE = "gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE";
export const [TUNNEL_A, TUNNEL_B] = ["10.7.0.1", "10.7.0.2"];
/** For {@link Setup.more}: b calls a. */
export const TUNNEL = `tunnels:
  wg0: { type: wireguard, peers: { a: ${TUNNEL_A}/24, b: ${TUNNEL_B}/24 }, endpoints: { a: "${A}:51820" } }`;

const USES: Record<string, Flow["use"]> = {
  0: "encrypted overlays",
  80: "published port",
  2377: "management",
  7946: "gossip",
  51820: "WireGuard",
};

/** Reads `FROM TO ADDRESS PORT/PROTOCOL`. */
export function flowOf(text: string, more: Partial<Flow> = {}): Flow {
  const [from, to, address, port, protocol] = text.split(/[ /]/);
  const use = USES[port] ?? "VXLAN";
  return {
    from,
    to,
    address: ip(address),
    protocol: protocol as Flow["protocol"],
    port: Number(port),
    use,
    ...more,
  };
}

/** Returns the title, the commands and the note. */
export const changeLines = ({ title, steps, note }: Change): string[] => [
  title,
  ...linesOf(steps),
  ...(note === undefined ? [] : [note]),
];

export const addressNoteFor = (names: string): string =>
  `This assumes that the gateway of ${names} keeps its public address. If it does not, admit its provider's range. Open only WireGuard's port to all.`;
