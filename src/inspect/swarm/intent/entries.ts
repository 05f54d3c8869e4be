/** Compares a node's part of an overlay network with the endpoints: its neighbour and FDB entries, and its MTUs. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import { type FdbDumpEntry, fdbDump } from "../../../engine/ctl/fdb.ts";
import { neighbourDump, neighbourHasAddress } from "../../../engine/ctl/neighbour.ts";
import { vethPeer } from "../../../engine/drivers/veth.ts";
import type { Neighbour } from "../../../engine/inet/neighbour.ts";
import { formatIp4, formatMac } from "../../../engine/wire/address.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { dumpOf } from "../../../lab/dumped-netns.ts";
import { isBalancer } from "../../../lab/inventory.ts";
import type { Lab } from "../../../lab/lab.ts";
import type { ClusterNode } from "../../../lab/orchestrator.ts";
import { DOCKER_MAC_HI } from "../../../swarm/network/types.ts";
import { groupBy } from "../../../util/group-by.ts";
import { shortList } from "../../../util/list-text.ts";
import { plural } from "../../../util/plural.ts";
import { fault } from "../../failure/failure.ts";
import { localFinding, type Mismatch } from "../../failure/mismatch.ts";
import { objectAt } from "../../failure/object.ts";
import { ipLink, permanentNeighbour, permanentRemote, restoration, type Step } from "../../fix/remedy.ts";
import { dockerRestart, onlyNetworks } from "../state.ts";
import { hasLearnedEntry, LEARNED_DEFECT, unannouncedFault } from "./defects.ts";
import { type Endpoint, endpointText, type Overlay, type OverlayNode } from "./overlays.ts";

/** A finding about the entries that one node has for another. */
export interface EntryFinding extends Mismatch {
  /** The endpoints that the node cannot reach. */
  readonly endpoints: readonly Endpoint[];
  /** Their learned entries have yet to expire. */
  readonly isLatent?: boolean;
  /** They are load balancers, which always send first, so the kernel learns their entries again. */
  readonly isHarmless?: boolean;
}

const macOf = ({ addrHi, addrLo }: NetDevice): string => formatMac(addrHi, addrLo);

function neighbourProblem(entry: Neighbour | undefined, { dev }: Endpoint): string | null {
  if (entry === undefined) return "no neighbour (ARP) entry";
  const isRight = entry.haHi === dev.addrHi && entry.haLo === dev.addrLo;
  return isRight ? null : "a stale MAC address in the neighbour (ARP) entry";
}

function fdbProblem(entry: FdbDumpEntry | undefined, { node }: Endpoint): string | null {
  if (entry === undefined) return "no FDB entry";
  if (entry.dst !== node.dataPath) return `the wrong VTEP, ${formatIp(entry.dst!)}, in the FDB entry`;
  return (entry.vni ?? entry.port) === null ? null : "the wrong VNI or port in the FDB entry";
}

/** Docker derives an endpoint's MAC address from its IP address, so an entry with that one is right, and the endpoint is wrong. */
const hasChangedMac = (entry: Neighbour | undefined, { dev, ip }: Endpoint): boolean =>
  entry?.haHi === DOCKER_MAC_HI && entry.haLo === ip && macOf(dev) !== formatMac(DOCKER_MAC_HI, ip);

function changedMacFinding(lab: Lab, from: ClusterNode, endpoint: Endpoint): EntryFinding {
  const { node, ns, dev, ip } = endpoint;
  const announced = formatMac(DOCKER_MAC_HI, ip);
  const message = `${dev.name} of ${endpointText(endpoint)} has the MAC address ${macOf(dev)}, but Docker has announced ${announced} to the other nodes`;
  return {
    ends: [from.name],
    problem: `its frames for ${endpointText(endpoint)} go to another MAC address`,
    cause: fault("overlay-state", objectAt(ns, "interface", dev.name), message, [
      restoration(ipLink(ns, dev.name, `address ${announced}`)),
      ...dockerRestart(lab, node.name),
    ]),
    link: { from: from.name, to: node.name, state: "fails" },
    endpoints: [endpoint],
  };
}

const fdbSteps = (tunnel: NetDevice, { dev, node }: Endpoint): Step[] =>
  permanentRemote(tunnel, macOf(dev), formatIp(node.dataPath));

/** The neighbour entries of a VXLAN device by IP address, and its remote FDB entries by MAC address. */
interface Tables {
  readonly neighbours: ReadonlyMap<number, Neighbour>;
  readonly fdb: ReadonlyMap<string, FdbDumpEntry>;
}

function tablesOf({ ns, tunnel }: OverlayNode): Tables {
  const resolved = neighbourDump(ns).filter((one) => one.dev === tunnel && neighbourHasAddress(one));
  const remotes = fdbDump(ns, { dev: tunnel }).filter(({ dst }) => dst !== null);
  return {
    neighbours: new Map(resolved.map((one) => [one.ip, one])),
    fdb: new Map(remotes.map((one) => [formatMac(one.macHi, one.macLo), one])),
  };
}

/** `endpoints` are on one node. */
function learnedFinding(lab: Lab, part: OverlayNode, endpoints: readonly Endpoint[]): EntryFinding {
  const [{ node, ns, tunnel }, [first]] = [part, endpoints];
  const problem = `no permanent FDB entry for ${shortList(endpoints.map(endpointText))}`;
  const steps = endpoints.map((one) => fdbSteps(tunnel, one));
  const remedies = [restoration(...steps), ...dockerRestart(lab, node.name)];
  const message = `${node.name} has ${problem}. ${LEARNED_DEFECT}`;
  return {
    ends: [node.name],
    problem,
    cause: fault("overlay-state", objectAt(ns, "fdb", formatIp4(first.ip)), message, remedies),
    link: { from: node.name, to: first.node.name, state: "fails" },
    endpoints,
  };
}

/** Returns the findings that a defect of Docker explains. */
function checkDefects(lab: Lab, overlay: Overlay, part: OverlayNode, tables: Tables): EntryFinding[] {
  const { neighbours, fdb } = tables;
  const { name } = part.node;
  const others = overlay.endpoints.filter(({ node }) => node !== part.node);
  const unannounced = others.flatMap((one): EntryFinding | [] => {
    const cause = neighbours.has(one.ip) ? null : unannouncedFault(lab, overlay, one);
    if (cause === null) return [];
    const problem = `no neighbour (ARP) entry for ${endpointText(one)}`;
    return {
      ends: [name],
      problem,
      cause,
      link: { from: one.node.name, to: name, state: "fails", ...onlyNetworks(lab, [overlay]) },
      endpoints: [one],
      // In dumps, blocked gossip can look the same, and its finding then takes the place of this one.
      ...(dumpOf(lab, name) !== undefined && { isStaleState: true as const }),
    };
  });
  const learned = others.filter(
    (one) => neighbours.has(one.ip) && !fdb.get(macOf(one.dev))?.state && hasLearnedEntry(lab, part, one),
  );
  const isLatent = (one: Endpoint): boolean => fdbProblem(fdb.get(macOf(one.dev)), one) === null;
  const isHarmless = ({ ns }: Endpoint): boolean => isBalancer(lab.orchestrators.roleOf(ns.name));
  const groups = groupBy(learned, (one) => `${one.node.name} ${isHarmless(one)} ${isLatent(one)}`);
  const findings = groups.map((group) => ({
    ...learnedFinding(lab, part, group),
    isLatent: isLatent(group[0]),
    isHarmless: isHarmless(group[0]),
  }));
  return [...unannounced, ...findings];
}

/** Returns a finding for each node whose endpoints `part` cannot reach. Its remedy writes what dockerd would. */
export function checkEntries(lab: Lab, overlay: Overlay, part: OverlayNode): EntryFinding[] {
  const { node, ns, tunnel } = part;
  const { neighbours, fdb } = tablesOf(part);
  const others = overlay.endpoints.filter((one) => one.node !== node);
  const changed = others.filter((one) => hasChangedMac(neighbours.get(one.ip), one));
  const defects = checkDefects(lab, overlay, part, { neighbours, fdb });
  const wrong = others.flatMap((endpoint) => {
    if (changed.includes(endpoint) || defects.some((one) => one.endpoints.includes(endpoint))) return [];
    const mac = macOf(endpoint.dev);
    const inArp = neighbourProblem(neighbours.get(endpoint.ip), endpoint);
    const inFdb = fdbProblem(fdb.get(mac), endpoint);
    const problem = inArp ?? inFdb;
    // If several endpoints have one address, the entries may be those of any.
    if (problem === null || overlay.endpoints.some((one) => one !== endpoint && one.ip === endpoint.ip))
      return [];
    const neighbour = inArp ? permanentNeighbour(tunnel, formatIp(endpoint.ip), mac) : [];
    return { endpoint, problem, mac, steps: [...neighbour, ...(inFdb ? fdbSteps(tunnel, endpoint) : [])] };
  });
  const stale = groupBy(wrong, ({ endpoint }) => endpoint.node.name).map((group): EntryFinding => {
    const [{ endpoint, problem: first, mac }, ...rest] = group;
    const more =
      rest.length === 0 ? "" : `, and wrong entries for ${plural(rest.length, "more endpoint")} there`;
    const problem = `${first} for ${endpointText(endpoint)} in VNI ${overlay.vni}${more}`;
    const remedies = [restoration(...group.map(({ steps }) => steps)), ...dockerRestart(lab, node.name)];
    const message = `${node.name} has ${problem}. Its MAC address is ${mac}`;
    return {
      ends: [node.name],
      problem,
      cause: fault("overlay-state", objectAt(ns, "fdb", formatIp4(endpoint.ip)), message, remedies),
      link: { from: node.name, to: endpoint.node.name, state: "fails", ...onlyNetworks(lab, [overlay]) },
      isStaleState: true,
      endpoints: group.map((one) => one.endpoint),
    };
  });
  return [...changed.map((one) => changedMacFinding(lab, node, one)), ...defects, ...stale];
}

/** Returns the endpoints for which `part` has neither a neighbour nor an FDB entry. */
export function unknownEndpoints(part: OverlayNode, endpoints: readonly Endpoint[]): Endpoint[] {
  const { neighbours, fdb } = tablesOf(part);
  return endpoints.filter(({ ip, dev }) => !neighbours.has(ip) && !fdb.has(macOf(dev)));
}

/** A bridge drops a frame that exceeds the MTU of its port, and sends no ICMP error. */
export function checkPortMtus({ endpoints, vni }: Overlay, { node, ns, tunnel }: OverlayNode): Mismatch[] {
  const largest = (side: readonly Endpoint[]): number => Math.max(0, ...side.map(({ dev }) => dev.mtu));
  const ports = ns.devices().filter(({ master }) => master === tunnel.master);
  return ports.flatMap((port): Mismatch | [] => {
    const isBehind = (one: Endpoint): boolean =>
      port === tunnel ? one.node !== node : one.dev === vethPeer(port);
    // TCP uses the smaller MSS of the two sides.
    const needed = Math.min(
      largest(endpoints.filter(isBehind)),
      largest(endpoints.filter((one) => !isBehind(one))),
    );
    if (port.mtu >= needed) return [];
    const problem = `${port.name} in ${ns.name} has MTU ${port.mtu}, but the endpoints of VNI ${vni} send up to ${needed} bytes`;
    const steps: Step[] = ipLink(ns, port.name, `mtu ${needed}`);
    const cause = fault("mtu", objectAt(port.ns, "mtu", port.name), `On ${node.name}, ${problem}`, [
      restoration(steps),
    ]);
    return localFinding(problem, cause);
  });
}

/** Returns the FDB entries that lead to none of the nodes, and are for none of their endpoints. */
function foreignEntries(
  { endpoints }: Overlay,
  { ns, tunnel }: OverlayNode,
  nodes: readonly ClusterNode[],
): FdbDumpEntry[] {
  return fdbDump(ns, { dev: tunnel }).filter(
    ({ dst, macHi, macLo }) =>
      dst &&
      !nodes.some(({ dataPath }) => dataPath === dst) &&
      !endpoints.some(({ dev }) => dev.addrHi === macHi && dev.addrLo === macLo),
  );
}

/** Returns the int32 VTEPs of the nodes that have endpoints, and are not among `nodes`. */
export const absentPeers = (overlay: Overlay, nodes: readonly ClusterNode[]): number[] =>
  overlay.parts.flatMap((part) => foreignEntries(overlay, part, nodes)).map(({ dst }) => dst!);

/** Reports whether the entries of some node place an int32 address on a node that is not being checked. */
export function isOnAbsentPeer(overlay: Overlay, address: number): boolean {
  const nodes = overlay.parts.map(({ node }) => node);
  return overlay.parts.some((part) => {
    const neighbour = neighbourDump(part.ns).find(({ ip }) => ip === address);
    return (
      neighbour !== undefined &&
      foreignEntries(overlay, part, nodes).some(
        ({ macHi, macLo }) => macHi === neighbour.haHi && macLo === neighbour.haLo,
      )
    );
  });
}
