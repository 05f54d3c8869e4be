/**
 * Checks that containers reach the outside. No lab has the internet, so a request counts once it has left its node, and
 * the check itself hands the node the reply.
 */

import { receiveFrame } from "../../engine/api/send.ts";
import { NF_INET_FORWARD } from "../../engine/core/hooks.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import { conntrackList } from "../../engine/ctl/conntrack.ts";
import { ethernet, ip, tcp, udp } from "../../engine/packet/build.ts";
import { encode } from "../../engine/packet/encode.ts";
import { MS } from "../../engine/sim/sim.ts";
import { protoName } from "../../engine/trace/comment.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { formatIp4, formatMac, parseIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { DNS_PORT } from "../diagnosis/causes/dns.ts";
import { acceptBeforeDrop, ruleKey } from "../diagnosis/causes/firewall.ts";
import { isIcmpError } from "../diagnosis/connections.ts";
import type { Observed } from "../diagnosis/diagnoser.ts";
import { type Fault, fault } from "../diagnosis/failure.ts";
import { newNatRule } from "../diagnosis/new-nat-rule.ts";
import { remedy } from "../diagnosis/remedy.ts";
import { insertion, natReplacement } from "../diagnosis/rule-edits.ts";
import { serviceMatch, type Traffic } from "../diagnosis/traffic.ts";
import {
  type Attachment,
  addressesIn,
  contains,
  ownerOf,
  routeTo,
  subnetText,
  underlayOf,
} from "../diagnosis/underlay.ts";
import type { Lab, MachineSpec } from "../lab.ts";
import { shortList } from "../reach/wording.ts";
import { lists, tests } from "../rules/conditions.ts";
import { dropRule, dropText, positionText, type RuleView, ruleAt } from "../rules/view.ts";
import type { Doubt } from "../verdict.ts";
import { checkDefaultRoutes } from "./default-routes.ts";
import type { Evidence } from "./duties.ts";
import type { Finding } from "./finding.ts";
import { checkRouterNetworks, checkWayIn } from "./local-routes.ts";
import { lostNatFault, type References } from "./lost-rules.ts";
import {
  type Deviation,
  endOf,
  type Probe,
  REMOTE,
  type Sender,
  sendAll,
  traceOnce,
  type UndiagnosedLoss,
} from "./probe.ts";
import { attachClient, removeClient } from "./probe-client.ts";
import { PROBE_SEQ } from "./probe-packet.ts";

/** Addresses that are reserved for documents and benchmarks. Labs use some of them for their own networks. */
const OUTSIDE = [REMOTE, ...["192.0.2.1", "198.19.255.1"].map((text) => parseIp4(text)!)];
/** What nearly every container needs from the outside. */
const SERVICES = [
  { proto: IPPROTO_TCP, port: 443 },
  { proto: IPPROTO_TCP, port: 80 },
  { proto: IPPROTO_UDP, port: DNS_PORT },
];
/** Longer than a packet takes from a container to its node's uplink. */
const NODE_NS = 10 * MS;

/** A node's way out, and a temporary container that takes it. */
interface Exit {
  readonly bridge: Attachment;
  readonly client: Attachment;
  readonly uplink: NetDevice;
  /** The int32 address of the next hop, or 0. */
  readonly gateway: number;
}

/** A port at an int32 address outside. */
type Server = Pick<Probe, "address" | "proto" | "port">;

/** Hands the uplink the reply that the server would send for the request from this port. */
function answer(lab: Lab, { client, uplink }: Exit, { address, proto }: Server, sport: number): void {
  const conn = conntrackList(uplink.ns, { proto, origSrc: { value: client.addr, mask: -1 } })
    .map((entry) => entry.conn)
    .find(({ origSport, replSrc }) => origSport === sport && replSrc === address);
  if (conn === undefined || uplink.hardHeaderLen === 0) return;
  const ports = { sport: conn.replSport, dport: conn.replDport };
  const segment =
    proto === IPPROTO_TCP ? tcp({ ...ports, flags: "SA", ack: PROBE_SEQ + 1, mss: 1460 }) : udp(ports);
  const packet = ip({ src: formatIp4(address), dst: formatIp4(conn.replDst) }, segment);
  const frame = ethernet({ dst: formatMac(uplink.addrHi, uplink.addrLo) }, packet);
  receiveFrame(uplink, lab.pool.from(encode(frame)));
}

/** Finds a loss inside the node, a request that left without an address of the node, or a drop by a router's firewall. */
function deviationOf({ bridge, uplink }: Exit, observed: Observed): Deviation | null {
  const [{ path }] = observed.packets;
  const hop = hopsOf(path).find(({ machine, netns }) => machine === bridge.machine && netns === "host");
  const isAtLink = path.end?.cause.startsWith("NEIGH_") === true && path.end.place?.name === uplink.name;
  // A proxy on the node may take the request, but a closed port does not.
  const isLost = path.end?.cause === "NO_SOCKET" || path.end?.byReceiver === false;
  if (path.end?.place?.machine === bridge.machine && !isAtLink && isLost) return endOf(observed, 0);
  const isOwn = addressesIn(uplink.ns).some(({ addr }) => addr === hop?.after.saddr);
  if (hop !== undefined && !isOwn && hop.after.daddr === hop.before.daddr)
    return { ...endOf(observed, 0), cause: "OTHER_SENDER" };
  const reply = observed.packets.findIndex(
    ({ isReply, summary }) => isReply && !isIcmpError(summary) && !summary.tcp?.flags.includes("R"),
  );
  const end = observed.packets[reply]?.path.end;
  if (end && !end.byReceiver && end.place?.netns === "host") return endOf(observed, reply);
  return path.end?.cause === "NETFILTER_DROP" ? endOf(observed, 0) : null;
}

/** Reports whether a rule is about containers or sources, and so may stop this traffic on purpose. */
const isDeliberate = (rule: RuleView, isReply: boolean): boolean =>
  isReply ? tests(rule, "src", "set") : tests(rule, "in", "out", "src", "dst", "set", "dport", "state");

const serviceOf = ({ proto, port }: Server): Traffic => serviceMatch(protoName(proto), port);

function firewallFault(
  { bridge, uplink }: Exit,
  server: Server,
  loss: UndiagnosedLoss,
  rule: RuleView,
): Fault {
  const { path } = loss.packets[loss.keyPacket];
  // Before routing, a rule cannot name the outgoing interface.
  const isRouted = rule.hook === NF_INET_FORWARD || (rule.stage === "filter" && rule.hook === -1);
  const way = isRouted ? { output: uplink.name } : { sources: [subnetText(bridge)] };
  const isByPort = lists(rule, { dport: server.port });
  const connections = `its containers' outgoing connections${isByPort ? ` to port ${server.port}` : ""}`;
  const [traffic, match] = loss.isReply
    ? [`the replies to ${connections}`, { kind: "established" } as const]
    : [connections, { input: bridge.dev.name, ...way, ...(isByPort && serviceOf(server)) }];
  const verb = rule.action === "REJECT" ? "rejects" : "drops";
  const message = `The firewall of ${bridge.machine} ${verb} ${traffic}: ${dropText(path)}`;
  const found = fault("firewall", bridge.machine, message, acceptBeforeDrop(path, match));
  return { ...found, isFromCluster: true, drop: { rule: ruleKey(rule), traffic } };
}

/** Returns the fault if a NAT rule has turned the request to a closed port of its own node, and else `found`. */
function redirectFault({ bridge }: Exit, server: Server, found: Fault): Fault {
  const hop = found.trails?.[0].request.hops.at(-1);
  const rule = ruleAt(hop, "REDIRECT", "DNAT");
  if (rule === undefined) return found;
  const message = `Rule ${positionText(rule)} on ${bridge.machine} also catches its containers' outgoing connections to port ${hop!.before.dport}, and sends them to its own closed port ${hop!.after.dport}`;
  const exemption = insertion(
    rule,
    { input: bridge.dev.name, ...serviceOf(server), kind: "routed" },
    "RETURN",
  );
  return { ...fault("firewall", bridge.machine, message, [remedy(exemption)]), isFromCluster: true };
}

function masqueradeFault(lab: Lab, { bridge, uplink }: Exit): Fault {
  const subnet = subnetText(bridge);
  const message = `${bridge.machine} does not masquerade the packets of ${subnet}, so they leave ${uplink.name} with a source that replies cannot reach`;
  const traffic = { sources: [subnet], output: uplink.name };
  const rule = newNatRule(lab, bridge.machine, { traffic, action: "masquerade" });
  return { ...fault("firewall", bridge.machine, message, [remedy(rule)]), isFromCluster: true };
}

/** Reports whether the node's router knows the way back to an int32 source, which then need not be the node's own. */
function isRoutedBack(lab: Lab, { bridge, gateway }: Exit, source: number): boolean {
  const router = ownerOf(lab, gateway);
  const back = router && routeTo(router.dev.ns, source);
  return ownerOf(lab, back?.dst.gateway ?? 0)?.machine === bridge.machine;
}

/** Returns the source address with which a request left its node. */
const sourceOf = ({ bridge }: Exit, { packets }: UndiagnosedLoss): number =>
  hopsOf(packets[0].path).find(({ machine, netns }) => machine === bridge.machine && netns === "host")!.after
    .saddr;

/** Judges an SNAT rule for an address that the node lacks. A provider can route such an address to it, unless it is on the link. */
function judgeForeignSource(lab: Lab, exit: Exit, loss: UndiagnosedLoss): Fault | Doubt {
  const [{ bridge, uplink, gateway }, source] = [exit, sourceOf(exit, loss)];
  const hop = loss.diagnose().trails?.[0].request.hops.find(({ netns }) => netns === "host");
  const rule = ruleAt(hop, "SNAT");
  const what = `${bridge.machine} translates the source of its containers to ${formatIp4(source)}, which it does not have`;
  const own = addressesIn(uplink.ns).filter(({ dev }) => dev === uplink);
  const router = specOf(lab, ownerOf(lab, gateway)?.machine);
  if (!own.some((one) => contains(one, source)) && (router === undefined || router.isInvented))
    return {
      kind: "guessed",
      what: `${what}, and nothing shows whether its router sends that address back to it`,
      remedy: `call a host outside the cluster from a container on ${bridge.machine}, or add its router`,
    };
  const message = `${what}, so replies cannot reach it${rule === undefined ? "" : `: rule ${positionText(rule)}`}`;
  const { addr } = own[0] ?? {};
  const remedies =
    rule?.nat && addr !== undefined ? [remedy(natReplacement(rule, { minAddr: addr, maxAddr: addr }))] : [];
  return { ...fault("firewall", bridge.machine, message, remedies), isFromCluster: true };
}

function probeExits(lab: Lab, exits: readonly Exit[], server: Server): (UndiagnosedLoss | null)[] {
  const probes = exits.map(
    (exit): Probe => ({
      from: exit.client.dev.ns,
      ...server,
      judge: (observed) => deviationOf(exit, observed),
    }),
  );
  const sender: Sender = (_, all, firstId) => {
    const errors = sendAll(lab, all, firstId);
    lab.wait(NODE_NS);
    for (const [i, exit] of exits.entries()) answer(lab, exit, server, firstId + i);
    return errors;
  };
  return traceOnce(lab, probes, sender, NODE_NS).map(({ loss }) => loss);
}

const specOf = (lab: Lab, machine: string | undefined): MachineSpec | undefined =>
  lab.spec.machines.find(({ name }) => name === machine);

/** Returns the fault of a node that sends its containers' own addresses, or null if its router may route those back. */
function unmaskedFault(
  lab: Lab,
  exit: Exit,
  address: number,
  referencesOf: References,
  worksElsewhere: boolean,
): Fault | null {
  const { client, bridge, gateway } = exit;
  const request = { from: () => client.dev.ns, source: client.addr, address, service: null };
  const lost = lostNatFault(lab, bridge.machine, referencesOf, request);
  const router = specOf(lab, ownerOf(lab, gateway)?.machine);
  const isCertain =
    worksElsewhere || (lost !== null && lost.doubt === undefined) || (router && !router.isInvented);
  return isCertain ? (lost ?? masqueradeFault(lab, exit)) : null;
}

/** Judges the losses. Traffic that all nodes stop alike may be stopped on purpose. */
function judgeExits(
  lab: Lab,
  exits: readonly Exit[],
  server: Server,
  referencesOf: References,
): Required<Evidence> {
  const { address, proto, port } = server;
  const losses = probeExits(lab, exits, server);
  const worksElsewhere = losses.includes(null);
  const findings: Finding[] = [];
  const warnings: string[] = [];
  const unmasked: string[] = [];
  const doubts: Doubt[] = [];
  for (const [i, exit] of exits.entries()) {
    const [loss, { client, bridge }] = [losses[i], exit];
    if (loss === null) continue;
    const report = (fate: string, cause: Fault): number =>
      findings.push({
        where: bridge.machine,
        problem: `container to ${formatIp4(address)}:${port}/${protoName(proto)}: ${fate}`,
        cause,
      });
    if (loss.cause === "OTHER_SENDER") {
      const source = sourceOf(exit, loss);
      if (isRoutedBack(lab, exit, source)) continue;
      const found =
        source === client.addr
          ? unmaskedFault(lab, exit, address, referencesOf, worksElsewhere)
          : judgeForeignSource(lab, exit, loss);
      if (found !== null && "code" in found)
        report(
          `leaves with ${source === client.addr ? "the container's address" : formatIp4(source)}`,
          found,
        );
      else if (found !== null) doubts.push(found);
      else if (specOf(lab, bridge.machine)?.imported) unmasked.push(bridge.machine);
      else
        warnings.push(
          `${bridge.machine} does not masquerade its containers, so its router must route their addresses back`,
        );
      continue;
    }
    const fate = `${loss.isReply ? "reply dropped" : "dropped"}: ${loss.reason}`;
    const rule = loss.cause === "NETFILTER_DROP" ? dropRule(loss.packets[loss.keyPacket].path) : undefined;
    const place = loss.place?.machine;
    // Only the operator knows whether a site is meant to have no way out.
    if (place !== bridge.machine) {
      warnings.push(
        `${rule === undefined ? place : `the firewall of ${place}`} keeps containers from the outside: ${loss.reason}`,
      );
      continue;
    }
    const found = loss.diagnose();
    if (loss.cause === "NO_SOCKET") report(fate, redirectFault(exit, server, found));
    else if (rule === undefined || found.isFromCluster) report(fate, found);
    else if (isDeliberate(rule, loss.isReply) && (loss.isReply || !worksElsewhere))
      warnings.push(
        `the firewall of ${bridge.machine} keeps its containers from the outside: ${loss.reason}`,
      );
    else report(fate, firewallFault(exit, server, loss, rule));
  }
  const scope = warnings.length === exits.length ? "unused" : "whole";
  return { duty: "egress", scope, findings, warnings, doubts: [...doubts, ...unmaskedDoubts(unmasked)] };
}

const unmaskedDoubts = (names: readonly string[]): Doubt[] =>
  names.slice(0, 1).map(() => ({
    kind: "guessed",
    what: `the containers of ${shortList(names)} call the outside with their own addresses, and the dumps do not show whether the routers route those back`,
    remedy: "call a host outside the cluster from a container, or add the dump of the nodes' router",
  }));

/**
 * Probes from each of the nodes' container bridges. A cluster without a route to the outside has no such duty. A cause
 * among the `known` findings is not reported twice. Virtual time passes.
 */
export function checkEgress(
  lab: Lab,
  bridges: readonly Attachment[],
  referencesOf: References,
  known: readonly Finding[],
): Evidence {
  const hosts = underlayOf(lab);
  const address = OUTSIDE.find((one) => !hosts.some((host) => contains(host, one))) ?? REMOTE;
  const exits = bridges.flatMap((bridge): Exit | [] => {
    const dst = bridge.dev.isUp ? routeTo(bridge.dev.ns, address)?.dst : undefined;
    if (dst === undefined) return [];
    return { bridge, client: attachClient(bridge, "meshwire-egress"), uplink: dst.dev, gateway: dst.gateway };
  });
  if (exits.length === 0) return { duty: "egress", scope: "unused" };
  const nodes = [...new Set(bridges.map(({ dev }) => dev.ns))];
  const routes = checkDefaultRoutes(lab, nodes, address);
  const diverted = exits.flatMap(({ bridge, uplink }) => checkWayIn(bridge, uplink, address));
  // The replies on such a node meet rules that are not meant for them.
  const open = exits.filter(({ bridge }) => !diverted.some(({ where }) => where === bridge.machine));
  // A fault that stops all traffic needs no further probes.
  const all: Required<Evidence>[] = [];
  for (const service of SERVICES)
    if (all.every(({ findings, doubts }) => findings.length + doubts.length === 0))
      all.push(judgeExits(lab, open, { ...service, address }, referencesOf));
  const evidence = {
    ...all.at(-1)!,
    scope: all[0].scope,
    findings: [...routes.findings, ...diverted, ...checkRouterNetworks(lab, nodes), ...all.at(-1)!.findings],
    warnings: [...new Set([routes, ...all].flatMap(({ warnings }) => warnings))],
  };
  for (const { client } of exits) removeClient(client);
  const isKnown = ({ cause }: Finding): boolean =>
    known.some(
      ({ cause: { code, machine, drop } }) =>
        code === cause.code && machine === cause.machine && drop?.rule === cause.drop?.rule,
    );
  const findings = evidence.findings.filter((one) => !isKnown(one));
  return findings.length < evidence.findings.length ? { ...evidence, scope: "part", findings } : evidence;
}
