/** Designs a WireGuard network between the nodes, whose name, ports and subnet nothing else in the lab uses. */

import type { Flow, Member } from "../../check/deployment/deployment.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { type Cidr, parseCidr, parseIp4 } from "../../engine/wire/address.ts";
import { ownerOfMachine } from "../../inspect/failure/machine-owner.ts";
import type { Lab } from "../../lab/lab.ts";
import { listenersOf } from "../../lab/listeners.ts";
import { attachmentsIn, isPrivate, overlaps } from "../../lab/network/underlay.ts";
import { firstResult } from "../../util/first-result.ts";
import { freeName } from "../shell/lasting.ts";
import {
  connected,
  type Endpoint,
  MIN_PREFIX_LEN,
  type Peer,
  VPN_DEVICE,
  VPN_PREFIX_LEN,
  type Vpn,
  vpnFiles,
} from "../shell/wg-quick.ts";
import { forwardOf } from "./forwards.ts";
import { type Position, type Positions, publicHosts, sharesAddress } from "./sites.ts";

/** The ports that a new tunnel tries in turn: its default, an unassigned one, and those that strict providers tend to pass. */
export const VPN_PORTS = [51820, 41820, 4500, 1194, 443] as const;
/** In each private range, the first of 100 subnets to try, and the distance to the next. */
const SUBNETS = [
  ["10.99.0.0", 1 << 16],
  ["172.29.99.0", 1 << 8],
  ["192.168.99.0", 1 << 8],
  ["100.99.0.0", 1 << 8],
] as const;

type VpnNode = Pick<Member, "name" | "fixedAddress">;

export const callKey = ({ from, to }: Pick<Flow, "from" | "to">): string => `${from} ${to}`;

const gatewaysOf = ({ crossings }: Position): string => crossings.map(({ gateway }) => gateway).join();

/** Returns the values of some keys in the wg-quick files of a machine, which also describe tunnels that are down. */
function configured(lab: Lab, name: string, keys: string): string[] {
  const { files } = lab.machine(name);
  return [...files.keys()]
    .filter((path) => /^\/etc\/wireguard\/[^/]+\.conf$/.test(path))
    .flatMap((path) => [...files.get(path)!.matchAll(new RegExp(`^\\s*(?:${keys})\\s*=([^#\\n]*)`, "gim"))])
    .flatMap(([, values]) => values.trim().split(/[\s,]+/));
}

/** Avoids the routes of the machines too, unless they cover all private ranges. */
function freeSubnet(lab: Lab): { subnet: number; overlapsRoute: boolean } {
  const machines = [...lab.machines.values()].filter(({ isOn }) => isOn);
  const addresses = machines.flatMap(({ kernel }) => kernel.namespaces.flatMap(attachmentsIn));
  const routes = machines
    .flatMap(({ name, hostNs }): Cidr[] => [
      ...routeDump(hostNs).map(({ dst, prefixLen }) => ({ addr: dst, prefixLen })),
      ...configured(lab, name, "Address|AllowedIPs").flatMap((text) => parseCidr(text) ?? []),
    ])
    .filter(({ prefixLen }) => prefixLen >= MIN_PREFIX_LEN);
  const candidates = SUBNETS.flatMap(([first, distance]) =>
    Array.from({ length: 100 }, (_, i) => parseIp4(first)! + i * distance),
  );
  const avoiding = (used: readonly Cidr[]): number | undefined =>
    candidates.find((addr) => !used.some((one) => overlaps(one, { addr, prefixLen: VPN_PREFIX_LEN })));
  const free = avoiding([...addresses, ...routes]);
  return { subnet: free ?? avoiding(addresses) ?? candidates[0], overlapsRoute: free === undefined };
}

/** Returns the fixed address of a host for each peer that can reach it only through the tunnel. */
function routedOf(
  host: Position,
  hosts: readonly Position[],
  nodes: readonly VpnNode[],
): Map<string, number> {
  const fixed = nodes.find(({ name }) => name === host.name)?.fixedAddress;
  // A public address is an endpoint of the tunnel.
  if (fixed === undefined || !isPrivate(fixed)) return new Map();
  const distant = hosts.filter((other) => gatewaysOf(other) !== gatewaysOf(host));
  return new Map(distant.map(({ name }) => [name, fixed]));
}

function peersOf(
  lab: Lab,
  hosts: readonly Position[],
  nodes: readonly VpnNode[],
  subnet: number,
  firstPort: number,
): Peer[] {
  const taken = new Set<string>();
  return hosts.map((host, i) => {
    const shared = host.crossings.filter(({ isShared }) => isShared);
    const busy = [host.name, ...shared.map(({ gateway }) => gateway)].flatMap((name) => [
      ...listenersOf(lab, lab.machine(name).hostNs).flatMap((one) =>
        one.protocol === "udp" ? one.port : [],
      ),
      ...configured(lab, name, "ListenPort").map(Number),
    ]);
    // One forwarded port serves one host.
    const keyOf = (port: number) => `${host.publicAddress ?? host.name} ${port}`;
    const isForwarded = (port: number): boolean =>
      shared.some((crossing) => forwardOf(lab, crossing, { protocol: "udp", port })?.isForPort);
    let port = firstPort;
    while (taken.has(keyOf(port)) || busy.includes(port) || isForwarded(port)) port++;
    taken.add(keyOf(port));
    const isNode = lab.spec.machines.some(({ name, orchestrator }) => name === host.name && orchestrator);
    return { name: host.name, address: subnet + i + 1, port, isNode, routed: routedOf(host, hosts, nodes) };
  });
}

/** Returns the address at which one host can call another. The cost is lower if fewer gateways must change. */
function endpointOf(from: Position, to: Position): Endpoint | null {
  if (gatewaysOf(from) === gatewaysOf(to)) return { address: to.uplink.addr, cost: 0 };
  // A cloud's public address may admit everything, although the operator can open nothing.
  if (to.publicAddress === null || (to.closedAt !== undefined && sharesAddress(to))) return null;
  return { address: to.publicAddress, cost: to.crossings.length + Number(sharesAddress(to)) };
}

const freeDevice = (lab: Lab, hosts: readonly Position[]): string =>
  freeName(VPN_DEVICE, (one) =>
    hosts
      .map(({ name }) => lab.machine(name))
      .some(({ hostNs, files }) => hostNs.device(one) || vpnFiles(one).some((path) => files.has(path))),
  );

/** Returns null if no machine can be the hub. `refused` has the {@link callKey} of each call that is known to fail. */
export function designVpn(
  lab: Lab,
  positions: Positions,
  nodes: readonly VpnNode[],
  refused: ReadonlySet<string>,
  firstPort: number,
): Vpn | null {
  const names = nodes.map(({ name }) => name);
  const own = names.map((name) => positions.get(name)!);
  const relays = publicHosts(lab, positions, names).filter(({ name }) => ownerOfMachine(lab, name) === "me");
  const { subnet, overlapsRoute } = freeSubnet(lab);
  const vpn = firstResult([own, ...relays.map((relay) => [...own, relay])], (hosts) =>
    connected(freeDevice(lab, hosts), peersOf(lab, hosts, nodes, subnet, firstPort), (i, j) =>
      refused.has(callKey({ from: hosts[i].name, to: hosts[j].name }))
        ? null
        : endpointOf(hosts[i], hosts[j]),
    ),
  );
  return vpn && { ...vpn, overlapsRoute };
}
