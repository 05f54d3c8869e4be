/** Makes a host behind a NAT gateway reachable from outside. */

import { fdbDump } from "../../engine/ctl/fdb.ts";
import type { Opening } from "../../engine/nat-gateway/hosts.ts";
import type { GatewaySettings } from "../../engine/nat-gateway/settings.ts";
import { mergedSources, sourceText, sourceTexts } from "../../engine/nat-gateway/sources.ts";
import { transitOf } from "../../engine/trace/hops.ts";
import { type VxlanDev, vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import {
  formatIp,
  formatIpPort,
  type IpAddr,
  ipFamily,
  ipIsMulticast,
} from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Lab } from "../../lab/lab.ts";
import { listensAt } from "../../lab/listeners.ts";
import { pathFrom } from "../../lab/network/paths.ts";
import {
  type Attachment,
  addressesIn,
  applianceOn,
  contains,
  gatewayOn,
  isNatGateway,
  isPrivate,
  isRouter,
  namespaceOf,
  ownerOf,
  routeTo,
  underlayOf,
} from "../../lab/network/underlay.ts";
import { hasPorts, portText, protocolOf } from "../../lab/network/wire-packet.ts";
import { lists, mayMatch, tests } from "../../lab/rules/conditions.ts";
import { ruleAt, rulesOf } from "../../lab/rules/view.ts";
import { distinct } from "../../util/group-by.ts";
import { advertises, type Failure, type Fault, fault, isClusterPort, isNode } from "../failure/failure.ts";
import { outerHops } from "../failure/nat-rules.ts";
import { objectAt, translatorAt } from "../failure/object.ts";
import { newNatRule } from "../fix/new-nat-rule.ts";
import { type Remedy, remedy, setGateway } from "../fix/remedy.ts";
import { natReplacement } from "../fix/rule-edits.ts";
import { serviceMatch } from "../fix/traffic.ts";
import { unforwardedRemoval } from "./conntrack.ts";
import { startsTunnelOn } from "./tunnel-call.ts";

/** Returns the `@` and the sources that an entry of `open` needs to keep its senders and admit `more`; "" for all. */
function sourcesSuffix(present: readonly Opening[], more: readonly IpAddr[]): string {
  const kept = present.flatMap(
    ({ sources, insideAddr }) => sources ?? { family: ipFamily(insideAddr), addr: 0, prefixLen: 0 },
  );
  const all = [...kept, ...mergedSources(more)];
  return all.every(({ prefixLen }) => prefixLen === 0)
    ? ""
    : `@${[...new Set(all.map(sourceText))].join("+")}`;
}

/** Returns the VXLAN devices of a machine. */
export const vxlansOn = (lab: Lab, machine: string): VxlanDev[] =>
  (namespaceOf(lab, machine, "host")?.devices() ?? []).flatMap((dev) => vxlanOf(dev) ?? []);

/** Returns the senders that a new forward admits; none for all. Only nodes need the ports of a cluster, and VXLAN, GRE and IPIP have no authentication. */
function sendersOf({ lab, nodes, wire, isProbe }: Failure, host: Attachment): IpAddr[] {
  const isData = wire.proto === IPPROTO_UDP && wire.dport === nodes[0]?.dataPort;
  const isOfCluster = isData || (isProbe && lab.orchestrators.isControlPort(wire.dport));
  const tunnels = vxlansOn(lab, host.machine).filter(
    ({ cfg }) => wire.proto === IPPROTO_UDP && cfg.dstPort === wire.dport,
  );
  const isGreOrIpip = wire.isTunnel && !hasPorts(wire) && wire.proto !== IPPROTO_ESP;
  if (!isOfCluster && tunnels.length === 0 && !isGreOrIpip) return [];
  const peers = isOfCluster
    ? nodes
        .filter(({ name }) => name !== host.machine)
        .map(({ address, dataPath }) => (isData ? dataPath : address))
    : tunnels
        .flatMap(({ dev }) => fdbDump(dev.ns, { dev }))
        .flatMap(({ dst }) => (dst && dst !== wire.saddr && !ipIsMulticast(dst) ? dst : []));
  return [wire.saddr, ...peers.filter((one) => ipFamily(one) === ipFamily(wire.saddr) && !isPrivate(one))];
}

/** Returns the entries of a gateway that lead the packet's port to a host. */
const entriesFor = ({ lab, wire }: Failure, { open, open6 }: GatewaySettings, host: Attachment): Opening[] =>
  [...open, ...open6].filter(
    ({ proto, port, insideAddr }) =>
      proto === wire.proto && port === wire.dport && ownerOf(lab, insideAddr)?.machine === host.machine,
  );

/** Returns the remedy that lets the packet's sender through a security group. Between nodes, it admits all peers in the group. */
export function memberRule(failure: Failure, host: Attachment): Remedy {
  const { lab, machine, nodes, wire } = failure;
  const { settings, memberFilters } = gatewayOn(lab, machine)!;
  const members = nodes.filter(({ dataPath }) => memberFilters.some((one) => one.isMember(dataPath)));
  const isOfCluster = [wire.saddr, wire.daddr].every((addr) => members.some((one) => one.dataPath === addr));
  const isForAll = isOfCluster && (wire.isTunnel || wire.proto === IPPROTO_ESP);
  const hosts = isForAll ? members.flatMap(({ dataPath }) => ownerOf(lab, dataPath) ?? []) : [host];
  const entries = hosts.map((one) => {
    const senders = isForAll ? hosts.filter((peer) => peer !== one).map(({ addr }) => addr) : [wire.saddr];
    const sources = sourcesSuffix(entriesFor(failure, settings, one), senders);
    return `${portText(wire).toLowerCase()}:${one.machine}${sources}`;
  });
  return remedy(setGateway(machine, "open", entries.join(",")));
}

/** Returns the remedy that forwards the packet's port from a gateway's public address to a host. */
function portForward(failure: Failure, outside: Attachment, host: Attachment): Remedy {
  const { lab, wire } = failure;
  const senders = sendersOf(failure, host);
  // For IPv6, every preset is a firewall that only its settings open.
  const settings = (ipFamily(host.addr) === 6 ? gatewayOn : applianceOn)(lab, outside.machine)?.settings;
  if (settings !== undefined) {
    const present = entriesFor(failure, settings, host);
    const more = present.some(({ sources }) => sources !== null) ? [wire.saddr, ...senders] : senders;
    const entry = `${portText(wire).toLowerCase()}:${host.machine}${sourcesSuffix(present, more)}`;
    return remedy(setGateway(outside.machine, "open", entry));
  }
  const service = serviceMatch(protocolOf(wire), hasPorts(wire) ? wire.dport : 0);
  // A port that is forwarded for some sources stays closed to the others.
  const isSelective = rulesOf(outside.dev.ns, "nat", ipFamily(host.addr)).some(
    (rule) =>
      rule.action === "DNAT" && lists(rule, { src: undefined, protocol: wire.proto, dport: wire.dport }),
  );
  const sources = sourceTexts(isSelective && senders.length === 0 ? [wire.saddr] : senders);
  const traffic = { sources, destinations: [formatIp(outside.addr)], ...service };
  return remedy(
    newNatRule(lab, outside.machine, { traffic, action: "dnat", to: formatIp(host.addr) }, host.addr),
    unforwardedRemoval(outside.dev.ns, failure),
  );
}

/** Blames the forward that a gateway lacks for the packet's port. Each of the `hosts` gets a remedy. */
export function missingForwardFault(
  failure: Failure,
  outside: Attachment,
  hosts: readonly Attachment[],
  message: string,
): Fault {
  const { machine, wire } = failure;
  const object = objectAt(machine, "forward", `${portText(wire)} ${wire.daddr}`);
  const remedies = hosts.map((host) => portForward(failure, outside, host));
  return fault("nat-no-mapping", object, message, remedies);
}

/** Returns the hosts behind a gateway that a packet for its public address can be meant for. */
export function intendedHosts(failure: Failure, outside: Attachment): Attachment[] {
  const { lab, nodes, wire } = failure;
  const behind = underlayOf(lab, wire.daddr).filter((host) => {
    const [first] = pathFrom(lab, outside.machine, host);
    return first !== undefined && first.from.dev !== outside.dev;
  });
  const node = nodes.find((one) => advertises(one, wire.daddr));
  const advertisers = behind.filter(({ machine }) => machine === node?.name);
  if (advertisers.length > 0) return advertisers;
  // Behind a second NAT, the outer gateway reaches only that NAT's own address, unless it has a route.
  const entryTo = (host: Attachment): Attachment => {
    const steps = pathFrom(lab, outside.machine, host);
    const isRouted = routeTo(outside.dev.ns, host.addr)?.dst.dev === steps[0].from.dev;
    const inner = steps.find(({ to }) => isNatGateway(lab, to.machine, wire.daddr))?.to;
    return (!isRouted && behind.find(({ addr }) => addr === inner?.addr)) || host;
  };
  return distinct([
    ...behind.filter((host) => forwardsFurther(failure, host)).map(entryTo),
    ...behind.filter((host) => listensFor(failure, host)).map(entryTo),
  ]);
}

/** Reports whether a router has a port forward of its own for the packet's port at one of its addresses. */
function forwardsFurther({ lab, wire }: Failure, { machine, dev, addr }: Attachment): boolean {
  const { proto: protocol, dport, saddr: src } = wire;
  const appliance = applianceOn(lab, machine);
  if (appliance !== null)
    return (
      appliance.outside === dev &&
      appliance.settings.open.some((one) => one.proto === protocol && one.port === dport)
    );
  return (
    isRouter(lab, machine) &&
    routeTo(dev.ns, src)?.dst.dev === dev &&
    rulesOf(dev.ns, "nat", ipFamily(addr)).some(
      (rule) =>
        rule.action === "DNAT" &&
        tests(rule, "dport") &&
        mayMatch(rule, { src, dst: addr, in: dev.name, protocol, dport }),
    )
  );
}

/** Says that a gateway without a port forward is one of two NATs in a row; undefined if it is not. `hosts` are the intended ones. */
export function doubleNatText(failure: Failure, hosts: readonly Attachment[]): string | undefined {
  const { lab, machine, wire, journey } = failure;
  const port = `${portText(wire)} of ${formatIp(wire.daddr)}`;
  const isNat = (name: string): boolean => name !== machine && isNatGateway(lab, name, wire.daddr);
  const inner = hosts.find((host) => isNat(host.machine) && !listensFor(failure, host));
  if (inner !== undefined)
    return `Double NAT: the outer gateway ${machine} does not forward ${port} to the inner one, ${inner.machine}`;
  const outer = journey.hops.find((hop) => hop.before.daddr !== hop.after.daddr && isNat(hop.machine));
  return (
    outer &&
    `Double NAT: the outer gateway ${outer.machine} forwards the request, but the inner one, ${machine}, has no port forward for ${port}`
  );
}

/** Reports whether a host listens on the packet's destination port. */
export const listensFor = (failure: Failure, host: Attachment): boolean =>
  listensAt(failure.lab, host, protocolOf(failure.wire), failure.wire.dport) ||
  startsTunnelOn(failure, host.machine);

/** Returns the remedy that points the port forward which the packet used at another address and port; none if it used none. */
export function retargetForward({ lab, journey, wire }: Failure, address: number, port: number): Remedy[] {
  // The translations of the packet inside a tunnel are not the ones that led it astray.
  const hops = wire.isTunnel ? outerHops(journey) : journey.hops;
  const hop = hops.findLast(({ before, after, netns }) => netns === "host" && before.dst !== after.dst);
  if (hop === undefined) return [];
  const target = formatIpPort(address, port);
  const { dport } = hop.before;
  const entry = applianceOn(lab, hop.machine)?.settings.open.find(
    (one) => one.port === dport && one.proto === wire.proto,
  );
  const opening = entry && `${dport}/${protocolOf(wire)}:${target}${sourcesSuffix([entry], [])}`;
  if (opening) return [remedy(setGateway(hop.machine, "open", opening))];
  const rule = ruleAt(hop, "DNAT");
  const change = { minAddr: address, maxAddr: address, minPort: port, maxPort: port };
  return rule?.nat ? [remedy(natReplacement(rule, change))] : [];
}

/** Finds a router that forwards a port of the cluster to an address which is no node's, where the packet is then lost. */
export function strayForwardFault(failure: Failure): Fault | null {
  const { lab, nodes, reason, wire, packet, lastHop, machine } = failure;
  const { before, after } = lastHop;
  const node = nodes.find((one) => advertises(one, before.daddr));
  const isLost = reason === "NETFILTER_DROP" || reason.startsWith("NEIGH_");
  if (!isLost || wire.isTunnel || packet.isReply || before.dst === after.dst) return null;
  if (node === undefined || isNode(nodes, machine)) return null;
  const isOfCluster = isClusterPort(lab, node, before.dport ?? 0);
  const target = after.daddr;
  const own = addressesIn(node.machine.hostNs).find((one) => contains(one, target));
  if (!isOfCluster || own === undefined || isNode(nodes, ownerOf(lab, target)?.machine)) return null;
  const message = `${machine} forwards ${portText(wire)} to ${after.dst}, but ${node.name} has the address ${formatIp(own.addr)}`;
  const remedies = retargetForward(failure, own.addr, before.dport!);
  return {
    ...fault("nat-no-mapping", translatorAt(lastHop, "DNAT"), message, remedies),
    isFromCluster: true,
  };
}

/** Finds a router that forwards a port of the cluster to another port of a node. */
export function wrongPortFault(failure: Failure): Fault | null {
  const { lab, nodes, journey, wire, machine, packet } = failure;
  const node = nodes.find(({ name }) => name === machine);
  const hop = journey.hops
    .filter((one) => !isNode(nodes, one.machine))
    .map((one) => ({ ...one, ...transitOf(one) }))
    .findLast(({ before, after }) => before.dport !== after.dport);
  const dport = hop?.before.dport ?? 0;
  if (node === undefined || hop === undefined || (packet.isReply && !wire.isTunnel)) return null;
  if (dport === wire.dport || !isClusterPort(lab, node, dport)) return null;
  const message = `${hop.machine} forwards ${portText({ ...wire, dport })} to port ${wire.dport} of ${machine}, which expects the same port`;
  return fault(
    "nat-no-mapping",
    translatorAt(hop, "DNAT"),
    message,
    retargetForward(failure, wire.daddr, dport),
  );
}
