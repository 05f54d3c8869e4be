/**
 * Checks each node's FDB entries, neighbour entries and IPVS backends against the actual location of each
 * overlay endpoint. This detects gossip updates that were late or lost.
 */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { addressesOf } from "../../../engine/ctl/address.ts";
import { fdbDump } from "../../../engine/ctl/fdb.ts";
import { serviceList } from "../../../engine/ctl/ipvs.ts";
import { neighbourDump, neighbourHasAddress } from "../../../engine/ctl/neighbour.ts";
import { vethPeer } from "../../../engine/drivers/veth.ts";
import { vxlanOf } from "../../../engine/vxlan/vxlan-private.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import type { Finding } from "../../check/finding.ts";
import { fault } from "../../diagnosis/failure.ts";
import type { CauseCode } from "../../diagnosis/types.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import { ingressSandboxOf } from "../mesh-rules.ts";

/** An address in an overlay network. */
export interface Endpoint {
  readonly node: ClusterNode;
  /** The namespace and device that own the address. */
  readonly ns: NetNs;
  readonly dev: NetDevice;
  readonly ip: number;
  readonly prefixLen: number;
}

/** An overlay network's namespace and VXLAN device on one node. */
interface OverlayNode {
  readonly node: ClusterNode;
  readonly ns: NetNs;
  readonly tunnel: NetDevice;
}

export interface Overlay {
  readonly vni: number;
  readonly parts: readonly OverlayNode[];
  readonly endpoints: readonly Endpoint[];
}

function overlayNodesOf(node: ClusterNode): (OverlayNode & { vni: number })[] {
  return node.machine.kernel.namespaces.flatMap((ns) =>
    ns.devices().flatMap((tunnel) => {
      const vxlan = vxlanOf(tunnel);
      return vxlan === null || tunnel.master === null ? [] : [{ node, ns, tunnel, vni: vxlan.cfg.vni }];
    }),
  );
}

/** Returns the endpoints attached to the network's bridge. */
function endpointsOf({ node, ns, tunnel }: OverlayNode): Endpoint[] {
  return ns.devices().flatMap((port) => {
    const dev = port.master === tunnel.master ? vethPeer(port) : null;
    if (dev === null) return [];
    // A load balancer's secondary addresses are service VIPs.
    return addressesOf(dev)
      .slice(0, 1)
      .map(({ local, prefixLen }) => ({ node, ns: dev.ns, dev, ip: local, prefixLen }));
  });
}

export function overlaysOf(nodes: readonly ClusterNode[]): Overlay[] {
  const all = nodes.flatMap(overlayNodesOf);
  return [...new Set(all.map(({ vni }) => vni))]
    .sort((a, b) => a - b)
    .map((vni) => {
      const parts = all.filter((part) => part.vni === vni);
      return { vni, parts, endpoints: parts.flatMap(endpointsOf) };
    });
}

const hasMac = (dev: NetDevice, haHi: number, haLo: number) => dev.addrHi === haHi && dev.addrLo === haLo;

/** Returns a finding about state that gossip should have updated. */
function staleState(where: string, what: string, code: CauseCode = "overlay-state"): Finding {
  const cause = fault(code, where, `The overlay tables of ${where} do not match the location of the tasks`);
  const advice = `allow 7946/tcp and 7946/udp in both directions, then restart dockerd on ${where}`;
  return { where, problem: what, cause, advice, isStaleState: true };
}

/** Checks one node's neighbour and FDB entries for an endpoint on another node. */
function checkEndpointEntries(part: OverlayNode, { dev, ip, node }: Endpoint, vni: number): Finding | null {
  const where = part.node.name;
  const target = `${formatIp(ip)} (${dev.ns.name} on ${node.name}, VNI ${vni})`;
  const neighbour = neighbourDump(part.ns).find((one) => one.ip === ip && neighbourHasAddress(one));
  if (neighbour === undefined) return staleState(where, `no neighbour (ARP) entry for ${target}`);
  if (!hasMac(dev, neighbour.haHi, neighbour.haLo))
    return staleState(where, `stale MAC address in the neighbour (ARP) entry for ${target}`);
  const entry = fdbDump(part.ns, { dev: part.tunnel }).find(
    ({ dst, macHi, macLo }) => dst !== null && hasMac(dev, macHi, macLo),
  );
  if (entry === undefined) return staleState(where, `no FDB entry for ${target}: frames to it are dropped`);
  if (entry.dst === node.dataPath) return null;
  return staleState(where, `the FDB entry for ${target} points to the wrong VTEP, ${formatIp(entry.dst!)}`);
}

/** Reports whether several endpoints have this address. Other nodes may then point to any of them. */
const isDuplicate = ({ endpoints }: Overlay, { ip }: Endpoint) =>
  endpoints.filter((other) => other.ip === ip).length > 1;

function checkDuplicates({ vni, endpoints }: Overlay): Finding[] {
  return endpoints.flatMap((one, i): Finding | Finding[] => {
    const other = endpoints.slice(0, i).find(({ ip }) => ip === one.ip);
    if (other === undefined) return [];
    return {
      where: `${other.node.name}, ${one.node.name}`,
      problem: `duplicate address ${formatIp(one.ip)} in VNI ${vni} (${other.ns.name}, ${one.ns.name})`,
      cause: fault(
        "overlay-state",
        one.node.name,
        `${other.node.name} and ${one.node.name} use the same address in one overlay network`,
      ),
      advice: `make ${one.node.name} leave and rejoin the swarm`,
    };
  });
}

/** Returns each node's IPVS backends in the network, except those with weight 0. */
function backends({ parts, endpoints }: Overlay): Map<ClusterNode, Set<number>> {
  const found = new Map(parts.map(({ node }) => [node, new Set<number>()]));
  for (const { node, ns } of endpoints)
    for (const { dests } of serviceList(ns))
      for (const { addr, weight } of dests) if (weight > 0) found.get(node)!.add(addr);
  return found;
}

/** Reports whether an FDB entry places `addr` on a node that is not being checked. */
function isOnUncheckedNode({ parts }: Overlay, addr: number): boolean {
  const known = new Set(parts.map(({ node }) => node.dataPath));
  return parts.some(({ ns, tunnel }) => {
    const neighbour = neighbourDump(ns).find(({ ip }) => ip === addr);
    const entry =
      neighbour &&
      fdbDump(ns, { dev: tunnel }).find(
        ({ dst, macHi, macLo }) => dst !== null && macHi === neighbour.haHi && macLo === neighbour.haLo,
      );
    return entry !== undefined && !known.has(entry.dst!);
  });
}

/** Returns the int32 VTEPs that FDB entries name, and that belong to none of the nodes. */
export function absentPeers(overlays: readonly Overlay[], nodes: readonly ClusterNode[]): number[] {
  return overlays
    .flatMap(({ parts }) => parts.flatMap(({ ns, tunnel }) => fdbDump(ns, { dev: tunnel })))
    .flatMap(({ dst }) => (!dst || nodes.some(({ dataPath }) => dataPath === dst) ? [] : dst));
}

/** Reports whether a node's ingress sandbox lacks a service because dockerd could not publish its ports. */
const lacksMeshPort = ({ endpoints }: Overlay, { machine }: ClusterNode): boolean =>
  (dockerdOf(machine)?.controller.ingressPorts.errors.size ?? 0) > 0 &&
  endpoints.some(({ ns }) => ns === ingressSandboxOf(machine.hostNs));

function checkBackends(overlay: Overlay, nodes: readonly ClusterNode[]): Finding[] {
  const lists = new Map(
    [...backends(overlay)].filter(([node]) => nodes.includes(node) && !lacksMeshPort(overlay, node)),
  );
  const real = new Set(overlay.endpoints.map(({ ip }) => ip));
  const named = new Set([...lists.values()].flatMap((addrs) => [...addrs]));
  const all = [...named].filter((addr) => real.has(addr) || !isOnUncheckedNode(overlay, addr));
  return [...lists].flatMap(([{ name }, known]): Finding[] => {
    if (known.size === 0 && all.length > 1) {
      const what = `IPVS has no backends in VNI ${overlay.vni}, but other nodes have ${all.length}`;
      return [staleState(name, what, "no-backend")];
    }
    return all.flatMap((addr): Finding[] => {
      const text = `${formatIp(addr)} in VNI ${overlay.vni}`;
      if (known.has(addr) && !real.has(addr))
        return [staleState(name, `stale IPVS backend ${text}: no task has that address`)];
      if (!known.has(addr) && real.has(addr))
        return [staleState(name, `missing IPVS backend ${text}, which other nodes have`)];
      return [];
    });
  });
}

/**
 * Checks a node's entries for all endpoints of another node. If all are missing, reports a single finding.
 */
function checkPeerEntries(overlay: Overlay, part: OverlayNode, other: ClusterNode): Finding[] {
  const { vni, endpoints } = overlay;
  const theirs = endpoints.filter((endpoint) => endpoint.node === other && !isDuplicate(overlay, endpoint));
  const known = new Set(neighbourDump(part.ns).map(({ ip }) => ip));
  if (theirs.length < 2 || theirs.some(({ ip }) => known.has(ip)))
    return theirs.flatMap((endpoint) => checkEndpointEntries(part, endpoint, vni) ?? []);
  const where = part.node.name;
  const what = `no neighbour (ARP) entry for any of the ${theirs.length} addresses on ${other.name} in VNI ${vni}`;
  return [staleState(where, what)];
}

/** The nodes whose tables are known: their neighbour and FDB entries, and their IPVS backends. */
interface KnownTables {
  readonly entries: readonly ClusterNode[];
  readonly backends: readonly ClusterNode[];
}

/** Returns the inconsistencies between an overlay's endpoints and the nodes' tables. */
export function checkOverlay(overlay: Overlay, known: KnownTables): Finding[] {
  const nodes = new Set(overlay.endpoints.map(({ node }) => node));
  const stale = overlay.parts
    .filter(({ node }) => known.entries.includes(node))
    .flatMap((part) =>
      [...nodes].flatMap((node) => {
        const link = { from: part.node.name, to: node.name, state: "fails" } as const;
        return node === part.node
          ? []
          : checkPeerEntries(overlay, part, node).map((one) => ({ ...one, link }));
      }),
    );
  return [...checkDuplicates(overlay), ...stale, ...checkBackends(overlay, known.backends)];
}
