/** Address translation fails: hairpin NAT, a missing port forward, or no free port. */

import { NF_INET_POST_ROUTING, NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { elementsOf } from "../../engine/netfilter/nft/nft-set.ts";
import { transitOf } from "../../engine/trace/hops.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { formatIp, formatIpPrefix, type IpAddr, ipFamily } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { listensAt } from "../../lab/listeners.ts";
import { actsAsHost, hostWith } from "../../lab/network/named-hosts.ts";
import {
  type Attachment,
  attachmentsLike,
  contains,
  forwardingName,
  freeAddress,
  hopText,
  isNatGateway,
  isPrivate,
  isRouter,
  matchingRoute,
  namespaceOf,
  ownerOf,
  placeOf,
  routeTo,
  subnetText,
} from "../../lab/network/underlay.ts";
import { hasPorts, portText, protocolOf, withPort } from "../../lab/network/wire-packet.ts";
import { mayMatch, tests } from "../../lab/rules/conditions.ts";
import {
  isBeside,
  isSourceNat,
  jumpsTo,
  positionText,
  type RuleView,
  ruleAt,
  rulesAt,
  rulesOf,
  specText,
} from "../../lab/rules/view.ts";
import { placeText } from "../../util/place-text.ts";
import { advertises, type Failure, type Fault, fault, isClusterPort } from "../failure/failure.ts";
import { dnatTargets, hasDecision } from "../failure/nat-rules.ts";
import { objectAt, ruleObject } from "../failure/object.ts";
import { hasUnexpectedSource } from "../failure/outcome.ts";
import { floatingGateway } from "../fix/floating.ts";
import { newNatRule } from "../fix/new-nat-rule.ts";
import { disruptive, ipAddr, iptables, type Remedy, remedy, type Step, sysctl } from "../fix/remedy.ts";
import { rerouting } from "../fix/route-edits.ts";
import { deletion, insertion, natReplacement } from "../fix/rule-edits.ts";
import { serviceMatch } from "../fix/traffic.ts";
import { ipvsConntrackFault, unforwardedRemoval } from "./conntrack.ts";
import { doubleNatText, intendedHosts, missingForwardFault } from "./port-forward.ts";

/** Returns the subnet of a client, or its address if the lab lacks it. */
function siteOf(lab: Lab, client: IpAddr): string {
  const owner = hostWith(lab, client);
  return owner === undefined ? formatIp(client) : subnetText(owner);
}

/** Returns the rule that makes a server's replies to a client return through the gateway. Null stands for every client. */
function masquerade(
  { lab, connection }: Failure,
  gateway: string | NetNs,
  client: IpAddr | null,
  server: string,
  port?: number,
): Step[] {
  const traffic = {
    sources: client === null ? [] : [siteOf(lab, client)],
    destinations: [server],
    ...serviceMatch(connection.protocol, port),
    kind: "translated",
  } as const;
  return newNatRule(lab, gateway, { traffic, action: "masquerade" }, connection.address);
}

export const changesDestination = ({ before, after }: Hop): boolean =>
  before.daddr !== after.daddr || before.dport !== after.dport;

/** Returns the fix for a server whose default route leads to another gateway on the same link; no steps otherwise. */
function returnRoute({ lab }: Failure, { machine, netns, after }: Hop, server: Attachment): Step[] {
  const route = matchingRoute(server.dev.ns, after.saddr);
  const ns = namespaceOf(lab, machine, netns);
  const via = ns && attachmentsLike(ns, server.addr).find(({ addr }) => contains(server, addr));
  if (!via || route?.prefixLen !== 0 || route.dev !== server.dev) return [];
  const gateway = floatingGateway(lab, server.machine, via.addr, 0) ?? via.addr;
  return [via.addr, gateway].includes(route.gateway)
    ? []
    : rerouting(server.dev.ns, route, hopText(server.dev, gateway));
}

/** Returns the fault of a gateway whose translation a reply does not pass. */
export function bypassed(failure: Failure, gateway: Hop, effect: string): Fault {
  const { connection } = failure;
  const { dst, saddr, daddr, dport } = gateway.after;
  const server = hostWith(failure.lab, daddr);
  const ns = namespaceOf(failure.lab, gateway.machine, gateway.netns);
  const isInner = ns !== undefined && ns.name !== "host" && actsAsHost(failure.lab, ns);
  const [host, name] = isInner ? [ns, placeText(gateway)] : [gateway.machine, gateway.machine];
  const isHairpin = server === undefined ? isPrivate(saddr) : contains(server, saddr);
  // IPVS bypasses the nat table unless it is told to use conntrack, and then it translates without DNAT.
  const isIpvs = hasDecision(gateway, "ipvs");
  const tracking = isIpvs ? sysctl(host, "net.ipv4.vs.conntrack", 1) : [];
  // The replies to all clients on the internet take the same route.
  const client = isHairpin || isPrivate(saddr) ? saddr : null;
  const neighbours = isHairpin && server !== undefined ? ` -s ${siteOf(failure.lab, saddr)}` : "";
  const forIpvs = `-I POSTROUTING${neighbours} -m ipvs --vaddr ${gateway.before.dst} --vport ${gateway.before.dport} -j MASQUERADE`;
  const rule = isIpvs
    ? iptables(host, "nat", forIpvs, connection.address)
    : masquerade(failure, host, client, dst, dport);
  const cause = `${name} translates the destination ${withPort(gateway.before.dst, gateway.before.dport)} but not the source, so ${effect}`;
  if (isHairpin)
    return fault("hairpin", objectAt(gateway, "source-nat", dst), `Hairpin NAT: ${cause}`, [
      remedy(tracking, rule),
    ]);
  const message = `${cause}. The return path is asymmetric`;
  const hidden = client === null || isIpvs ? "every client's address" : "the client's address";
  const snat = disruptive(`hides ${hidden} from the server`, tracking, rule);
  const route =
    server === undefined || (isIpvs && failure.nodes.length > 0) ? [] : returnRoute(failure, gateway, server);
  if (route.length === 0) return fault("hairpin", objectAt(gateway, "source-nat", dst), message, [snat]);
  const detour = `${message}, because the default route of ${placeOf(server!.dev.ns)} leads to another gateway`;
  return fault("no-route", objectAt(server!.dev.ns, "route", "default"), detour, [remedy(route), snat]);
}

export const wrongSourceText = ({ wire }: Failure): string =>
  `the reply bypasses it and reaches the client from ${withPort(formatIp(wire.saddr), hasPorts(wire) ? wire.sport : undefined)}, which the client did not call`;

/** Finds a hairpin whose packets miss no namespace on their way back, but only its translation. */
function bypassFault(failure: Failure): Fault | null {
  const { lab, connection, packet, request, journey, reason, wire } = failure;
  const gateway = request.hops.find(changesDestination);
  if (gateway === undefined || (packet.isReply && wire.isTunnel)) return null;
  const { saddr, daddr } = gateway.after;
  // A server that calls its own public address receives a packet with its own address as the source.
  if (!packet.isReply && saddr === daddr && (reason === "IP_MARTIAN" || reason === "IP_RPFILTER"))
    return bypassed(failure, gateway, "the server receives a packet from its own address");
  if (!hasUnexpectedSource(connection, packet)) return null;
  // A reply that crosses the gateway only in a tunnel or on a bridge still bypasses its translation.
  const back = journey.hops.find((hop) => placeText(hop) === placeText(gateway) && !transitOf(hop));
  if (back === undefined || !hasDecision(back, "route"))
    return bypassed(failure, gateway, wrongSourceText(failure));
  const ns = namespaceOf(lab, gateway.machine, gateway.netns);
  return ns && hasDecision(gateway, "ipvs")
    ? ipvsConntrackFault(ns, ruleAt(gateway, "DNAT", "REDIRECT"))
    : null;
}

/** Returns the address and port to which a DNAT rule sends a destination port, also through a map by port. */
function forwardOf({ nat, origin }: RuleView, port: number): { minAddr: number; minPort: number } | [] {
  if (nat !== null || origin.tool !== "nft") return nat ?? [];
  const map = origin.rule!.statements.find((one) => one.kind === "nat")?.map;
  if (map == null || map.keys.length !== 1 || map.keys[0].type !== "inet_service") return [];
  const data = elementsOf(origin.chain.table, map).find(
    ({ key: [part] }) => typeof part[0] === "number" && part[0] <= port && port <= Number(part[1]),
  )?.data;
  return data?.kind === "values" ? { minAddr: data.values[0] | 0, minPort: data.values[1] ?? 0 } : [];
}

/** Finds a packet for a gateway's public address that the gateway took for its own. */
function unforwardedFault(failure: Failure, ns: NetNs): Fault | null {
  const { lab, machine, wire, journey } = failure;
  const outside = attachmentsLike(ns, wire.daddr).find(({ addr }) => addr === wire.daddr);
  if (outside === undefined || ns.name !== "host") return null;
  const target = `${portText(wire)} of ${formatIp(wire.daddr)}`;
  const packet = { dport: wire.dport, protocol: wire.proto };
  const forwards = rulesOf(ns, "nat", ipFamily(wire.daddr)).filter(({ action }) => action === "DNAT");
  const forward = forwards
    .filter((rule) => tests(rule, "in") && mayMatch(rule, packet))
    .flatMap((rule) => forwardOf(rule, wire.dport))
    .at(0);
  if (forward?.minAddr && journey.fate.interface !== outside.dev.name && isRouter(lab, machine)) {
    const server = formatIp(forward.minAddr);
    const destination = withPort(server, forward.minPort || undefined);
    const service = serviceMatch(protocolOf(wire), hasPorts(wire) ? wire.dport : 0);
    const traffic = { input: journey.fate.interface ?? "", destinations: [formatIp(wire.daddr)], ...service };
    const snat = masquerade(failure, machine, wire.saddr, server, forward.minPort || wire.dport);
    const message = `Hairpin NAT: ${machine} forwards ${target} only for packets from outside, and this one came in on ${journey.fate.interface}`;
    const translation = newNatRule(lab, machine, { traffic, action: "dnat", to: destination }, wire.daddr);
    const forget = unforwardedRemoval(ns, failure);
    // The replies to another subnet pass the router anyway, so the server can see the client's own address.
    const isRouted = routeTo(ns, forward.minAddr)?.dst.dev !== routeTo(ns, wire.saddr)?.dst.dev;
    return fault("hairpin", objectAt(machine, "forward", target), message, [
      ...(isRouted ? [remedy(translation, forget)] : []),
      remedy(translation, snat, forget),
    ]);
  }
  const isNat = isNatGateway(lab, machine, wire.daddr);
  const isEdge =
    isRouter(lab, machine) && !isPrivate(wire.daddr) && ns.sysctl.get(forwardingName(wire.daddr)) === "1";
  // A DNAT rule may be meant for the request, which the experiments find out.
  if (!isNat && (!isEdge || forwards.length > 0)) return null;
  const hosts = intendedHosts(failure, outside).filter(({ addr }) => isNat || isPrivate(addr));
  if (isNat) {
    const unmapped = `The NAT gateway ${machine} has no mapping and no port forward for ${target}`;
    return missingForwardFault(failure, outside, hosts, doubleNatText(failure, hosts) ?? unmapped);
  }
  if (hosts.length === 0) return null;
  const message = `No rule of the router ${machine} forwards ${target}, although ${hosts[0].machine} behind it listens on that port`;
  return {
    ...missingForwardFault(failure, outside, hosts, message),
    doubt: `${machine} may be meant to run a server or proxy itself`,
  };
}

/** Finds a port forward that also takes the packets which are only meant to pass through the gateway. */
export function catchAllFault({ lab, nodes, packets, request, connection }: Failure): Fault | null {
  const { address, dport, protocol, target } = connection;
  const server = ownerOf(lab, address);
  const hop = request.hops.find(({ before, after }) => before.dst !== after.dst);
  const rule = ruleAt(hop, "DNAT");
  if (server === undefined || hop === undefined || rule === undefined || hop.machine === server.machine)
    return null;
  // The sockets of a dumped node do not run.
  const isOfCluster = nodes.some((node) => advertises(node, address) && isClusterPort(lab, node, dport));
  const isPlain = rule.nat !== null && rule.hook === NF_INET_PRE_ROUTING;
  const isMeant = isOfCluster ? hop !== request.hops[0] : isPlain && listensAt(lab, server, protocol, dport);
  const isOpen = (one: RuleView): boolean => !tests(one, "src", "dst", "in", "dst-type");
  if (!isMeant || ![...jumpsTo(packets[0].path, rule), rule].every(isOpen)) return null;
  // A cluster needs several forwards, which one exemption before the first repairs.
  const first = rulesOf(rule.ns, "nat", ipFamily(address)).find(
    (one) => isBeside(one, rule) && one.chain === rule.chain && one.action === "DNAT" && isOpen(one),
  );
  const steps = isOfCluster
    ? insertion(first ?? rule, { kind: "routed" }, "RETURN")
    : natReplacement(rule, {}, { kind: "local" });
  const message = `The port forward in rule ${positionText(rule)} on ${hop.machine} matches any destination, so it sends the request for ${target} to ${hop.after.dst}`;
  return fault("firewall", ruleObject(rule), message, [remedy(steps)]);
}

/** Finds a rule that ends the nat table's chain before the DNAT rule for the port, so that the request stays on the host. */
function exemptionFault({ ns, request, packet, connection: { protocol, target } }: Failure): Fault | null {
  const hop = request.hops.at(-1)!;
  const rule = rulesAt(hop).find(
    (one) => one.stage === "nat" && one.action === "ACCEPT" && one.hook !== NF_INET_POST_ROUTING,
  );
  if (ns === undefined || packet.isReply || rule === undefined || dnatTargets(ns, hop, protocol).length === 0)
    return null;
  const message = `Rule ${positionText(rule)} on ${hop.machine} accepts the request for ${target} before the DNAT rule for its port: ${specText(rule)}`;
  return fault("firewall", ruleObject(rule), message, [remedy(deletion(rule))]);
}

/** Returns the remedy of one more public address for the traffic that leaves through `outside`. */
function secondAddress({ lab, request }: Failure, outside: Attachment): Remedy[] {
  const free = freeAddress(lab, outside);
  // Dumps do not show which addresses are free.
  if (free === null || lab.spec.machines.some(({ imported }) => imported)) return [];
  const { src } = request.hops.find(({ machine }) => machine === outside.machine)!.before;
  const { ns, name } = outside.dev;
  const snat = { traffic: { sources: [src], output: name }, action: "snat", to: formatIp(free) } as const;
  const cidr = formatIpPrefix(free, outside.prefixLen);
  return [remedy(ipAddr(ns, "add", cidr, name), newNatRule(lab, outside.machine, snat, free))];
}

/** Returns the remedies for a NAT rule that has no free source port. */
export function morePorts(failure: Failure): Remedy[] {
  const { ns, lastHop, wire } = failure;
  if (ns === undefined) return [];
  const rule = rulesAt(lastHop).findLast(isSourceNat);
  const ports = { minPort: 1024, maxPort: 65535 };
  const wider = rule?.nat?.minPort ? [remedy(natReplacement(rule, ports))] : [];
  const outside = attachmentsLike(ns, wire.daddr).find(({ dev }) => dev === routeTo(ns, wire.daddr)?.dst.dev);
  return [...wider, ...(outside === undefined || ns.name !== "host" ? [] : secondAddress(failure, outside))];
}

/** Reports whether a gateway's filter dropped a packet for a node that advertises the gateway's address. Admitting it would not help. */
function isMeantForNode({ lab, nodes, machine, reason, wire, rule }: Failure): boolean {
  const node = nodes.find((one) => advertises(one, wire.daddr));
  if (node === undefined || node.name === machine || reason !== "NETFILTER_DROP") return false;
  const isOfCluster = isClusterPort(lab, node, wire.dport) || wire.dport === node.wireguardPort;
  return isOfCluster && rule?.stage === "filter";
}

export function natFault(failure: Failure): Fault | null {
  const { reason, ns, packet } = failure;
  const isRejected = reason === "NO_SOCKET" || reason === "IP_NOPROTO" || isMeantForNode(failure);
  return (
    catchAllFault(failure) ??
    exemptionFault(failure) ??
    bypassFault(failure) ??
    (ns !== undefined && isRejected && (!packet.isReply || failure.wire.isTunnel)
      ? unforwardedFault(failure, ns)
      : null)
  );
}
