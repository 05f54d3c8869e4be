/** A rule or policy of iptables or nftables drops the packet. The remedy accepts only that traffic, ahead of the rule. */

import {
  NF_INET_FORWARD,
  NF_INET_LOCAL_IN,
  NF_INET_LOCAL_OUT,
  NF_IP_PRI_CONNTRACK,
} from "../../engine/core/hooks.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { PacketPath } from "../../engine/trace/packet-paths.ts";
import { formatIp, type IpAddr, ipFamily, ipIsMulticast, isIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP } from "../../engine/wire/ipv4.ts";
import type { Lab } from "../../lab/lab.ts";
import { narrowestIpsecTunnel } from "../../lab/network/ipsec-path.ts";
import { actsAsHost } from "../../lab/network/named-hosts.ts";
import {
  type Attachment,
  addressesIn,
  attachmentsLike,
  bridgesFor,
  contains,
  interfacesWith,
  isPrivate,
  routeTo,
  segmentOf,
  subnetText,
} from "../../lab/network/underlay.ts";
import {
  DISCARD_PORT,
  hasPorts,
  lastVni,
  portText,
  protocolOf,
  SPARE_PORT,
} from "../../lab/network/wire-packet.ts";
import { letsPass } from "../../lab/rules/action.ts";
import {
  conditionsOn,
  exempts,
  hasUnread,
  lists,
  mayMatch,
  maySelectClients,
  onlyValue,
  tests,
  testsOnly,
} from "../../lab/rules/conditions.ts";
import { has, portTexts, rangesOf, sizeOf } from "../../lab/rules/ranges.ts";
import {
  dropRule,
  dropsByChance,
  dropText,
  isBeside,
  positionText,
  type RuleView,
  ruleAt,
  rulesOf,
} from "../../lab/rules/view.ts";
import { visitedRules } from "../../lab/rules/visits.ts";
import { inventedNic } from "../../lab/uplink.ts";
import { placeText } from "../../util/place-text.ts";
import { exhaustedAccept } from "../failure/exceeded-limit.ts";
import { type Failure, type Fault, fault, isNode } from "../failure/failure.ts";
import { dnatTargets, hasDecision } from "../failure/nat-rules.ts";
import { dropObject, isIn } from "../failure/object.ts";
import { isFirewallds } from "../fix/firewalld.ts";
import { type Remedy, restoration } from "../fix/remedy.ts";
import { deletion, insertion, newPolicy } from "../fix/rule-edits.ts";
import type { Traffic } from "../fix/traffic.ts";
import { isUfws } from "../fix/ufw.ts";
import { isAimed, precedes } from "../state/rule-aim.ts";
import { clientsLike } from "./like-clients.ts";
import { advertisedDevice } from "./routing.ts";
import { goesToRandomPort } from "./wireguard.ts";

/** Returns the remedy that accepts `traffic` just before the rule or policy that dropped `path`. */
export function acceptBeforeDrop(path: PacketPath, ...traffic: Traffic[]): Remedy[] {
  const rule = dropRule(path);
  if (rule === undefined || !rule.ns.kernel.namespaces.includes(rule.ns)) return [];
  return [{ steps: traffic.flatMap((one) => insertion(rule, one, "ACCEPT")), effect: "admits" }];
}

/** Returns the purpose of a cluster's port, or "" for other traffic. */
function clusterUse({ lab, wire, nodes, connection, packet }: Failure): string {
  if (nodes.length === 0) return "";
  if (wire.proto === IPPROTO_ESP)
    return narrowestIpsecTunnel(lab, packet.path) ? "an IPsec tunnel" : "encrypted overlay networks";
  if (wire.dport === nodes[0].dataPort) return "VXLAN";
  const ports = wire.isTunnel ? [] : [connection.dport, connection.sport];
  return lab.orchestrators.controlPorts.find(({ port }) => ports.includes(port))?.use ?? "";
}

/** Returns the subnets of the packet's source and destination, if both are containers. */
function containerSubnets({ lab, wire }: Failure): Traffic[] {
  const [from, to] = [wire.saddr, wire.daddr].map((address) =>
    interfacesWith(lab, address).find(({ dev }) => lab.orchestrators.roleOf(dev.ns.name) !== "host"),
  );
  return from && to ? [{ sources: [subnetText(from)], destinations: [subnetText(to)] }] : [];
}

/** Reports whether the port is only that of a probe, and so must appear in no cause or remedy. */
function isAnyPort(failure: Failure): boolean {
  const { isProbe, connection, wire, rule } = failure;
  if (!isProbe || wire.isTunnel || wire.proto === IPPROTO_ESP) return false;
  const isByAddress = tests(rule, "src", "dst") && !tests(rule, "sport", "dport");
  return (
    [DISCARD_PORT, SPARE_PORT].includes(connection.dport) ||
    (isByAddress && containerSubnets(failure).length > 0)
  );
}

/** Returns the interface with an address, in a namespace that the request or the lost packet passed. */
const holderOf = ({ lab, request, journey }: Failure, address: number): Attachment | undefined =>
  interfacesWith(lab, address).find(({ dev: { ns } }) =>
    [...request.hops, ...journey.hops].some((hop) => isIn(hop, ns)),
  );

/** Returns the container with an address, if a probe has called it only as one of many. */
const probeContainer = ({ lab, isProbe, connection }: Failure, address: number): Attachment | undefined =>
  isProbe && [DISCARD_PORT, SPARE_PORT].includes(connection.dport)
    ? interfacesWith(lab, address).find(({ dev }) => dev.ns.name !== "host")
    : undefined;

/** Returns the addresses to accept. Two nodes stand for all nodes, and one client of a service for all of its clients. */
export function addressesToAccept(failure: Failure): Record<"sources" | "destinations", string[]> {
  const { wire, nodes, machine } = failure;
  const isData = wire.isTunnel || wire.proto === IPPROTO_ESP;
  const addressOf = ({ address, dataPath }: (typeof nodes)[number]) => (isData ? dataPath : address);
  const peers = nodes.filter(({ name }) => name !== machine).map(addressOf);
  const isBetweenNodes = clusterUse(failure) !== "";
  const widened = (address: number) => {
    if (address === 0) return [];
    if (isBetweenNodes && peers.includes(address)) return peers.map((one) => formatIp(one));
    // The next container gets another address of the subnet.
    const [bridge] = bridgesFor(failure.lab, failure.journey.hops, address);
    const isClient =
      failure.isProbe && !isBetweenNodes && address === failure.packets[0].path.stops[0].ends.saddr;
    const network = bridge ?? (isClient ? holderOf(failure, address) : probeContainer(failure, address));
    return [network === undefined ? formatIp(address) : subnetText(network)];
  };
  // A gateway sees a node behind it at its own address, and that in both directions.
  const [known, hidden] = peers.includes(wire.saddr) ? [wire.saddr, wire.daddr] : [wire.daddr, wire.saddr];
  const isBehind = nodes.some(({ machine }) =>
    addressesIn(machine.hostNs).some(({ addr }) => addr === hidden),
  );
  const isRouter = !isNode(nodes, machine);
  if (isBetweenNodes && isRouter && isBehind && peers.includes(known) && !peers.includes(hidden)) {
    const all = [...peers, hidden].map((one) => formatIp(one));
    return { sources: all, destinations: all };
  }
  const isForAll = isForService(failure) && !selectsSources(failure);
  return { sources: isForAll ? [] : widened(wire.saddr), destinations: widened(wire.daddr) };
}

/** Reports whether the port that identifies the traffic is the packet's source port. */
function isFromService(failure: Failure): boolean {
  const { lab, wire, packet } = failure;
  const isSymmetric = lab.orchestrators.controlPorts.some(
    (one) => one.isSymmetric && one.port === wire.dport,
  );
  return (packet.isReply && !wire.isTunnel && !isSymmetric) || goesToRandomPort(failure);
}

/** Reports whether a firewall admits only some sources on purpose. */
function selectsSources({ rule, wire }: Failure): boolean {
  if (rule === undefined) return false;
  const isException = (other: RuleView): boolean =>
    isBeside(other, rule) &&
    other.chain === rule.chain &&
    letsPass(other.action) &&
    tests(other, "src") &&
    mayMatch(other, { dport: wire.dport });
  return maySelectClients(rule) || rulesOf(rule.ns, rule.stage, ipFamily(wire.daddr)).some(isException);
}

/** Reports whether a node dropped a request for one of the cluster's services, which have other clients too. */
function isForService(failure: Failure): boolean {
  const { lab, nodes, machine, wire, packet, lastHop } = failure;
  const node = nodes.find(({ name }) => name === machine);
  if (node === undefined || wire.isTunnel || packet.isReply || clusterUse(failure) !== "") return false;
  const isInner = interfacesWith(lab, wire.daddr).some(({ dev }) => dev.ns.name !== "host");
  const isOwn = addressesIn(node.machine.hostNs).some(({ addr }) => addr === wire.daddr);
  return isInner || (isOwn && dnatTargets(node.machine.hostNs, lastHop, protocolOf(wire)).length > 0);
}

/** Returns the remedy for a policy in a container whose firewall admits nothing of its own, and so was not designed. */
function policyRemedies({ lab, nodes, machine, wire, rule }: Failure): Remedy[] {
  if (rule?.number !== 0 || rule.origin.tool !== "iptables" || actsAsHost(lab, rule.ns)) return [];
  const own = addressesIn(rule.ns).map(({ addr }) => addr);
  // An orchestrator's rules in a container are about one of its addresses.
  const isUsers = (other: RuleView): boolean =>
    other.chain === rule.chain && !own.includes(onlyValue(other, "dst") ?? onlyValue(other, "src") ?? 0);
  if (!isNode(nodes, machine) || rulesOf(rule.ns, rule.stage, ipFamily(wire.daddr)).some(isUsers)) return [];
  return [restoration(newPolicy(rule, "ACCEPT"))];
}

/** Returns the published port that a host has translated. Its other containers may listen on the same inner port. */
function calledPortOf(failure: Failure): number | undefined {
  const hop = failure.lastHop;
  const chain = ruleAt(hop, "DNAT")?.chain ?? "";
  const isPublished = failure.lab.orchestrators.conventions.some(
    ({ publishing }) => publishing?.natChain === chain,
  );
  const isNeeded = isNode(failure.nodes, failure.machine)
    ? hop.before.dport !== hop.after.dport && isForService(failure)
    : !failure.packet.isReply;
  return isPublished && isNeeded ? hop.before.dport : undefined;
}

/** Such a rule sees no connection states. */
const precedesConntrack = (rule: RuleView | undefined): boolean =>
  rule?.origin.tool === "nft"
    ? (rule.origin.chain.base?.priority ?? 0) < NF_IP_PRI_CONNTRACK
    : rule?.table === "raw";

/** Returns the match for all packets of the containers on the bridge through which the packet has entered its host. */
function fromBridge({ lab, journey, wire }: Failure): Traffic[] {
  const [bridge] = bridgesFor(lab, journey.hops.slice(-1), wire.saddr);
  return bridge === undefined ? [] : [{ input: bridge.dev.name, sources: [subnetText(bridge)] }];
}

/** Returns the match for all traffic between the networks of two containers, if the rule stops more than this request. */
function betweenContainers(failure: Failure): Traffic[] {
  const { wire, rule } = failure;
  if (rule === undefined || wire.isTunnel) return [];
  return isAnyPort(failure) || !isAimed(rule, ipFamily(wire.daddr)) ? containerSubnets(failure) : [];
}

/** Reports whether an exception must admit only what the router has translated. ufw and firewalld cannot match that. */
function isOnlyForwarded({ lab, nodes, ns, lastHop, rule }: Failure): boolean {
  if (!ns || !actsAsHost(lab, ns) || rule === undefined || isFirewallds(rule) || isUfws(rule)) return false;
  const forward = ruleAt(lastHop, "DNAT");
  const called = interfacesWith(lab, lastHop.before.daddr).find(({ dev }) => dev.ns === ns);
  const isOwn = forward !== undefined && !lab.orchestrators.managesRules(forward.chain);
  const isHairpin = called !== undefined && called.dev.name !== lastHop.interfaces[0];
  // The nodes of a cluster also call each other without that forward.
  return isOwn && (isHairpin || nodes.length === 0);
}

/** Such a packet arrives on the outer interface, where anybody can send one with the same addresses. */
function isDecrypted(failure: Failure): boolean {
  const tunnel = failure.lastHop.decisions.findLast((one) => one.kind === "tunnel");
  const isInbound =
    failure.rule?.hook !== NF_INET_LOCAL_OUT && tunnel?.type === "esp" && tunnel.action === "decap";
  return isInbound && !failure.wire.isTunnel && clusterUse(failure) === "";
}

/** Returns matches from the narrowest to the widest. A wider one is needed if the client's address varies. */
function matchesOf(failure: Failure): Traffic[] {
  const { wire, rule } = failure;
  const field = isFromService(failure) ? "sport" : "dport";
  const port: Traffic = hasPorts(wire) ? { port: [field, wire[field]] } : {};
  const protocol = protocolOf(wire);
  const service = isAnyPort(failure)
    ? tests(rule, "protocol") && { protocol }
    : { protocol, ...port, calledPort: calledPortOf(failure) };
  // Without the state, the rule would also admit the client to the server's own address.
  const state: Traffic = isOnlyForwarded(failure)
    ? { kind: "translated" }
    : isDecrypted(failure) && rule?.origin.tool === "iptables" && !isFirewallds(rule)
      ? { kind: "decrypted" }
      : {};
  const match: Traffic = { ...addressesToAccept(failure), ...service, ...state };
  // `established` repairs the replies to all connections, and admits no new one. It has no effect on untracked packets.
  const answers: Traffic = match.protocol === "tcp" && match.port ? { ...match, kind: "answer" } : match;
  if (field === "sport" && precedesConntrack(rule)) return [...fromBridge(failure), answers];
  if (field === "sport") return [{ kind: "established" }, answers];
  const general = betweenContainers(failure);
  // VXLAN, GRE and IPIP accept whatever arrives.
  const isUnauthenticated =
    wire.isTunnel &&
    wire.proto !== IPPROTO_ESP &&
    (lastVni(failure.packet.path) !== undefined || !hasPorts(wire));
  const anySource = match.sources!.length === 0 || isUnauthenticated ? [] : [{ ...match, sources: [] }];
  return isAnyPort(failure) && general.length > 0
    ? [...general, ...anySource]
    : [...(isCutOff(failure) ? [{ kind: "established" } as const] : []), match, ...anySource, ...general];
}

/** Reports whether an earlier rule takes established connections past a rule or policy. */
const admitsEstablished = (rule: RuleView, address: IpAddr): boolean =>
  rulesOf(rule.ns, rule.stage, ipFamily(address)).some(
    (other) =>
      (rule.number === 0 ? isBeside(other, rule) : precedes(other, rule)) &&
      lists(other, { state: "ESTABLISHED" }),
  );

/** Reports whether a firewall has admitted the start of a connection, and then applies its default. */
const isCutOff = (failure: Failure): boolean =>
  (isFromService(failure) ||
    (!failure.packet.isReply && !failure.wire.isTunnel && failure.request.fate.kind === "arrived")) &&
  failure.rule?.stage === "filter" &&
  failure.rule.conditions.length === 0;

/** Says that a firewall admits no established connections at all, or returns "". */
const statelessText = (failure: Failure): string =>
  isCutOff(failure) && !admitsEstablished(failure.rule!, failure.wire.daddr)
    ? ". No earlier rule accepts the state ESTABLISHED"
    : "";

/** Returns the replies if the rule or policy that drops a service's forwarded requests would drop those too. */
function repliesToAccept(failure: Failure): Traffic[] {
  const { rule, wire } = failure;
  if (rule?.ns.name !== "host" || precedesConntrack(rule) || !isForService(failure)) return [];
  const isBlanket = testsOnly(rule, "protocol");
  const isForwarded = !addressesIn(rule.ns).some(({ addr }) => addr === wire.daddr);
  return isBlanket && isForwarded && !admitsEstablished(rule, wire.daddr) ? [{ kind: "established" }] : [];
}

/** Returns the remedy that deletes a rule which drops the port or the address for everyone, or nothing. Other conditions show an intent. */
function removal(rule: RuleView | undefined): Remedy[] {
  if (rule?.stage !== "filter" || rule.chain.startsWith("ufw") || !tests(rule, "dst", "dport")) return [];
  const isPlain = rule.conditions.every(({ roles: [field] }) =>
    field === "dst" || field === "dport"
      ? onlyValue(rule, field)
      : field === "protocol" && tests(rule, "dport"),
  );
  return isPlain ? [{ steps: deletion(rule), effect: "removes" }] : [];
}

function admitsOtherSources({ rule, wire }: Failure): boolean {
  if (rule === undefined) return false;
  const admitsOthers = (other: RuleView): boolean =>
    other.table === rule.table &&
    other.chain === rule.chain &&
    other.action === "ACCEPT" &&
    lists(other, { src: undefined, dport: wire.dport });
  return exempts(rule, "src") || rulesOf(rule.ns, "filter", ipFamily(wire.daddr)).some(admitsOthers);
}

/** Returns what to do if NAT hides the client from an allow list. Nodes behind NAT must admit each other's public addresses. */
function hiddenClientAdvice(failure: Failure): string | undefined {
  const { packet, journey, wire } = failure;
  if (packet.isReply || wire.isTunnel || clusterUse(failure) !== "") return undefined;
  const hop = journey.hops.findLast(({ before, after }) => before.src !== after.src);
  if (hop === undefined || !admitsOtherSources(failure)) return undefined;
  return `exempt this connection from the source NAT of ${placeText(hop)}, so that the firewall sees ${journey.hops[0].before.src}. Add ${hop.after.src} to its list only if every client behind that address may connect`;
}

/** Returns the sign that the rule is right, and that the packet should not have met it as it did. */
function doubtOf(failure: Failure): string | undefined {
  const { lab, ns, machine, packet, request, journey, wire, rule } = failure;
  const { before, after, interfaces } = journey.hops.at(-1)!;
  if (packet.isReply && !wire.isTunnel && request.hops.every((hop) => hop.machine !== machine))
    return `the request did not pass ${machine}, so the fault may be the route of the reply`;
  if (rule && lists(rule, { state: "INVALID" }))
    return "the rule drops only what conntrack finds invalid, so the fault may be what made the packet invalid";
  const [entry, exit] = [interfaces[0], ns && routeTo(ns, wire.daddr)?.dst.dev.name];
  const isNic = ns?.devices().some((dev) => dev.name === entry && segmentOf(lab, dev));
  const isForwarded = journey.hops.length > 1 && !ipIsMulticast(wire.daddr);
  if (isNic && entry === exit && before.dst === after.dst && isForwarded)
    return `the packet would leave ${machine} by the interface that it came in on, so the fault may be what sent it there`;
  if (admitsOtherSources(failure))
    return `the firewall admits other sources, so the fault may be what gave the packet the source ${formatIp(wire.saddr)} or this path`;
  if (rule && hasUnread(rule)) return "the rule has an unread condition, which may be a ban";
  return undefined;
}

/** Returns the messages that discovery needs. Without router advertisements, a default route from them expires later. */
function discoveryTraffic({ lab, ns }: Failure): Traffic[] {
  const neighbours: Traffic[] = [{ kind: "solicitation" }, { kind: "advertisement" }];
  return ns && advertisedDevice(lab, ns) ? [...neighbours, { kind: "router" }] : neighbours;
}

/** Returns the user's bridge whose frame br_netfilter has passed to the forward policy of the IP firewall. */
function filteredBridge({ lab, ns, lastHop, rule }: Failure): NetDevice | undefined {
  if (rule?.number !== 0 || rule.hook !== NF_INET_FORWARD) return undefined;
  if (rule.origin.tool === "nft" && rule.origin.chain.table.family === "bridge") return undefined;
  const bridge = ns?.device(lastHop.interfaces[0])?.master;
  if (bridge?.ops.kind !== "bridge" || lab.orchestrators.isContainerBridge(bridge)) return undefined;
  return hasDecision(lastHop, "route") || hasDecision(lastHop, "nat") ? undefined : bridge;
}

const UFW_HOST_CHAINS = /^ufw.*-(input|output)$/;

/** A container runtime loads br_netfilter and sets the forward policy for its own bridges. */
const hasRuntime = (lab: Lab, ns: NetNs): boolean =>
  ns.devices().some((dev) => lab.orchestrators.isContainerBridge(dev));

/** Returns the match for a subnet whose way to the internet only that policy has closed. */
function wayOut({ lab, wire, packet, lastHop, rule }: Failure): Traffic | undefined {
  if (rule?.number !== 0 || rule.hook !== NF_INET_FORWARD || !hasRuntime(lab, rule.ns)) return undefined;
  const link = attachmentsLike(rule.ns, wire.saddr).find((own) => contains(own, wire.saddr));
  const output = routeTo(rule.ns, wire.daddr)?.dst.dev.name;
  const called = lastHop.before.daddr;
  const isOutbound = !packet.isReply && isPrivate(wire.saddr) && ![called, wire.daddr].some(isPrivate);
  if (!link || !output || !isOutbound || lab.orchestrators.isContainerBridge(link.dev)) return undefined;
  return {
    sources: [subnetText(link)],
    input: link.dev.name,
    ...(output !== inventedNic(lab) && { output }),
  };
}

/** Returns the remedy for all traffic between two interfaces, unless rules for single flows show that it is filtered on purpose. */
function forwardRemedies({ lab, packet, wire }: Failure, ns: NetNs, traffic: Traffic): Remedy[] {
  const isSelective = rulesOf(ns, "filter", ipFamily(wire.daddr))
    .filter(
      ({ hook, action }) => action === "ACCEPT" && hook !== NF_INET_LOCAL_IN && hook !== NF_INET_LOCAL_OUT,
    )
    .filter(({ chain }) => !lab.orchestrators.managesRules(chain) && !UFW_HOST_CHAINS.test(chain))
    .some(
      (rule) =>
        tests(rule, "src", "dst", "dport") && mayMatch(rule, { in: traffic.input, out: traffic.output }),
    );
  const replies: Traffic[] =
    traffic.input === traffic.output ? [] : [{ output: traffic.input!, kind: "established" }];
  const accepts = isSelective ? [] : acceptBeforeDrop(packet.path, traffic, ...replies);
  return hasRuntime(lab, ns) ? accepts.map((one) => ({ ...one, effect: "reconnects" })) : accepts;
}

function trafficText(failure: Failure): string {
  const { wire, isProbe, rule } = failure;
  if (isProbe && rule !== undefined && dropsByChance(rule)) return "a share of the packets";
  if (!isAnyPort(failure))
    return isFromService(failure)
      ? `replies from ${portText({ ...wire, dport: wire.sport })}`
      : portText(wire);
  const { sources, destinations } = addressesToAccept(failure);
  return isFromService(failure)
    ? `replies from ${sources.join(", ")}`
    : `connections to ${destinations.join(", ")}`;
}

/** Says that a reply takes another path than its request, or returns "". */
function asymmetryText({ machine, packet, request, journey, wire }: Failure): string {
  const [there, back] = [request, journey].map(({ hops }) => hops.map((hop) => hop.machine));
  const other = there.slice(1).findLast((name) => !back.includes(name));
  if (!packet.isReply || wire.isTunnel || there.includes(machine) || other === undefined) return "";
  return `. With asymmetric routing, the request passed ${other}, so ${machine} has no state for the reply`;
}

/** Says that an ACCEPT has refused the packet only for its limit, or returns "". */
function limitText({ journey }: Failure): string {
  const rule = exhaustedAccept(journey);
  return rule ? `. Rule ${positionText(rule)} would accept it, but has reached its limit` : "";
}

/** Says that the rule matches only a translated source port, or returns "". */
function sourcePortText({ journey, wire, rule }: Failure): string {
  if (rule === undefined || !hasPorts(wire) || !tests(rule, "sport")) return "";
  const translator = journey.hops.findLast((hop) => {
    const { before, after } = (wire.isTunnel && hop.tunnel) || hop;
    return after.sport === wire.sport && !mayMatch(rule, { sport: before.sport });
  });
  return translator
    ? `. The source port matches only because ${placeText(translator)} has translated it`
    : "";
}

/** Says that a stateless ACCEPT has refused a reply only for the client's port, or returns "". */
function clientPortText({ packet, journey, request, wire, ns }: Failure): string {
  if (!packet.isReply || wire.isTunnel || !hasPorts(wire)) return "";
  for (const [rule, visit] of visitedRules(journey)) {
    const [clause] = conditionsOn(rule, "dport");
    if (rule.action !== "ACCEPT" || visit.ns !== ns || !clause?.ranges || clause.isNegated) continue;
    const ports = rangesOf(clause.ranges);
    // A smaller range is that of a service.
    if (sizeOf(ports) <= 1024 || has(ports, wire.dport) || visit.failed.join() !== `${clause.part}`) continue;
    const nat = request.hops.find(
      ({ before, after }) => before.sport !== wire.dport && after.sport === wire.dport,
    );
    return `. Rule ${positionText(rule)} accepts only the ports ${portTexts(ports).join(", ")}, but the request had the source port ${wire.dport}${nat ? `, which the NAT of ${placeText(nat)} chose` : ""}`;
  }
  return "";
}

/** Returns the wider sources of a match for one client; undefined for any other match. */
function widerSources(failure: Failure, match: Traffic): string[] | undefined {
  const { wire, packet, journey } = failure;
  const client = holderOf(failure, wire.saddr);
  const isForOne = match.sources?.join() === formatIp(wire.saddr) && !packet.isReply && !wire.isTunnel;
  return isForOne && client && clusterUse(failure) === "" && journey.hops.length > 1
    ? clientsLike(failure, client, match)
    : undefined;
}

const ADMITS_CLEARTEXT =
  "While the IPsec policies are absent, the new rule admits unencrypted packets too. In nftables, prevent that with `meta ipsec exists`, which is not modelled.";

/** Returns the exception for a match. If it admits one client, its steps have a wider form. */
function exceptionFor(failure: Failure, match: Traffic): Remedy[] {
  const { path } = failure.packet;
  const replies = repliesToAccept(failure);
  const sources = widerSources(failure, match);
  const [wider] = sources === undefined ? [] : acceptBeforeDrop(path, { ...match, sources }, ...replies);
  const isUnchecked = match.kind === undefined && isDecrypted(failure);
  return acceptBeforeDrop(path, match, ...replies).map((one) => ({
    ...one,
    steps: one.steps.map((step, i) =>
      wider?.steps.length === one.steps.length ? { ...step, wider: wider.steps[i] } : step,
    ),
    ...(isUnchecked && { remainder: ADMITS_CLEARTEXT }),
  }));
}

export function firewallFault(failure: Failure): Fault | null {
  const { reason, packet, wire, journey, rule } = failure;
  if (reason !== "NETFILTER_DROP") return null;
  const called = calledPortOf(failure);
  const use = called === undefined ? clusterUse(failure) : `the published port ${called}`;
  const isDiscovery = failure.connection.protocol === "ndp" && !wire.isTunnel;
  const traffic = isDiscovery ? "neighbour discovery" : trafficText(failure);
  const verb = rule?.action === "REJECT" ? "rejects" : "drops";
  const message = `The ${isIp6(wire.daddr) ? "IPv6 " : ""}firewall of ${placeText(journey.fate)} ${verb} ${traffic}${use === "" ? "" : ` (${use})`}: ${dropText(packet.path)}`;
  const accepts = isDiscovery
    ? acceptBeforeDrop(packet.path, ...discoveryTraffic(failure))
    : matchesOf(failure).flatMap((match) => exceptionFor(failure, match));
  const bridge = filteredBridge(failure);
  const forwarded = bridge ? { input: bridge.name, output: bridge.name } : wayOut(failure);
  const why = bridge
    ? `. The packet only crosses the bridge ${bridge.name}, but br_netfilter passes it to the firewall`
    : "";
  const asymmetry = asymmetryText(failure);
  const text =
    message +
    why +
    sourcePortText(failure) +
    clientPortText(failure) +
    limitText(failure) +
    (asymmetry || (isDiscovery ? "" : statelessText(failure)));
  // A firewall that keeps state is right to drop a reply whose request it has not seen.
  const isRight = asymmetry !== "" && rule !== undefined && admitsEstablished(rule, wire.daddr);
  const advice = isDiscovery ? undefined : hiddenClientAdvice(failure);
  const found = fault("firewall", dropObject(failure), text, [
    ...policyRemedies(failure),
    ...(forwarded ? forwardRemedies(failure, rule!.ns, forwarded) : []),
    ...(isRight || advice ? [] : accepts),
    ...removal(rule),
  ]);
  const doubt = isDiscovery ? undefined : doubtOf(failure);
  return { ...found, doubt, drop: traffic, ...(advice && { advice }) };
}
