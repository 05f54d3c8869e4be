/** A node advertises an address that the others cannot reach, or its VXLAN packets come from another one. */

import { transitOf } from "../../../engine/trace/hops.ts";
import { formatIp, formatIpPrefix, ipFamily, parseIp } from "../../../engine/wire/ip-address.ts";
import { IPPROTO_ESP } from "../../../engine/wire/ipv4.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import { lists } from "../../rules/conditions.ts";
import { dropRule, rulesOf } from "../../rules/view.ts";
import { type DiagnosisContext, type Failure, type Fault, fault } from "../failure.ts";
import { newNatRule } from "../new-nat-rule.ts";
import { ipRoute, remedy, step } from "../remedy.ts";
import {
  type Attachment,
  hopText,
  isNatGateway,
  isPrivate,
  ownerOf,
  pathFrom,
  routeTo,
  segmentOf,
} from "../underlay.ts";

/** The drops of a packet that found no way to its destination. */
const UNREACHABLE =
  /^(IP_NOROUTE|IP(V6)?_NOT_FORWARDING|TTL_EXPIRED|NEIGH_.*|OTHERHOST|NAT_NO_MAPPING|NAT_FILTERED)$/;

/** Returns the outside address of the NAT gateway that hides `target` from a machine, or undefined. */
function gatewayBefore(lab: Lab, machine: string, target: Attachment): Attachment | undefined {
  if (!isPrivate(target.addr)) return undefined;
  return pathFrom(lab, machine, target).find(
    ({ to }) => to !== target && !isPrivate(to.addr) && isNatGateway(lab, to.machine, to.addr),
  )?.to;
}

/** Returns the name of the NAT gateway that hides a private address from a machine, or undefined. */
export function hidingGateway(lab: Lab, machine: string, address: number): string | undefined {
  const owner = ownerOf(lab, address);
  return owner && gatewayBefore(lab, machine, owner)?.machine;
}

/** Finds that `peer` cannot reach an address that a node advertises, whatever its routes. */
export function advertisedAddressFault(
  context: DiagnosisContext,
  peer: string,
  address: number,
): Fault | null {
  const { lab, nodes } = context;
  const node = nodes.find(
    (one) => one.name !== peer && (one.address === address || one.dataPath === address),
  );
  if (node === undefined) return null;
  const owner = ownerOf(lab, address);
  const gateway = owner && gatewayBefore(lab, peer, owner);
  let problem = "which no machine has";
  if (gateway !== undefined) problem = `a private address behind the NAT gateway ${gateway.machine}`;
  else if (owner !== undefined && pathFrom(lab, peer, owner).length === 0)
    problem = `on a network that ${peer} has no path to`;
  else if (owner !== undefined) return null;
  const message = `${node.name} advertises ${formatIp(address)}, ${problem}`;
  return fault("node-address", node.name, message);
}

/** Finds that a VXLAN packet reached a node from another address than its sender advertises. */
export function wrongSourceFault(context: Failure): Fault | null {
  const { nodes, journey, machine } = context;
  const outer = journey.hops.filter((hop) => transitOf(hop)).map((hop) => ({ ...hop, ...transitOf(hop) }));
  const hops = outer.length > 0 ? outer : journey.hops;
  const peer = nodes.find(({ name }) => name === machine);
  const passed = journey.hops.flatMap((hop) => nodes.filter(({ name }) => name === hop.machine));
  const node = passed.findLast((one) => one !== peer);
  const source = parseIp(hops.at(-1)!.after.src)!;
  if (node === undefined || peer === undefined || source === node.dataPath) return null;
  const translator = hops.findLast(({ before, after }) => before.src !== after.src)?.machine;
  const [actual, expected, target] = [source, node.dataPath, peer.dataPath].map((one) => formatIp(one));
  // Providers drop private source addresses, so a private address is the wrong one to advertise to a public peer.
  const isSameScope = isPrivate(node.dataPath) === isPrivate(peer.dataPath);
  const effect = `so ${peer.name} drops its VXLAN packets`;
  if (translator === undefined) {
    const dst = routeTo(node.machine.hostNs, peer.dataPath)?.dst;
    const hop = dst && hopText(dst.dev, dst.gateway);
    const route = ipRoute(node.name, "replace", formatIpPrefix(peer.dataPath), `${hop} src ${expected}`);
    const isOwn = ownerOf(context.lab, node.dataPath)?.machine === node.name;
    const message = `${node.name} advertises ${expected}, but its route to ${target} has its address ${actual} as the source, ${effect}`;
    return fault("node-address", node.name, message, isOwn && hop && isSameScope ? [remedy(route)] : []);
  }
  // ESP and the firewalls that list the nodes need the advertised source too.
  const exemption = { sources: [expected], destinations: [target] };
  const isOwn = ownerOf(context.lab, node.dataPath)?.machine === node.name;
  // Gossip and ESP keep their conntrack entries alive, and with them the translation. conntrack fails if it finds none.
  const forget = `conntrack -D --orig-src ${expected} --orig-dst ${target} || true`;
  const remedies =
    isOwn && isSameScope
      ? [
          remedy(
            newNatRule(context.lab, translator, { traffic: exemption, action: "accept" }, source),
            step("entry", translator, "conntrack", forget),
          ),
        ]
      : [];
  const message = `${node.name} advertises ${expected}, but ${translator} translates its source address to ${actual}, ${effect}`;
  // A private address is the wrong one to advertise across a public network. Elsewhere, the NAT is what is wrong.
  const isWrongAddress = isPrivate(node.dataPath) && !isPrivate(source);
  return isWrongAddress
    ? fault("node-address", node.name, message)
    : fault("node-address", translator, message, remedies);
}

/** Finds that a node's firewall admits another node, whose packets a router has given its own address without need. */
function unlistedSourceFault(failure: Failure, sender: ClusterNode): Fault | null {
  const { lab, packet, wire } = failure;
  const drop = packet.isReply ? undefined : dropRule(packet.path);
  if (drop === undefined || ownerOf(lab, wire.saddr)?.machine === sender.name) return null;
  const isListed = rulesOf(drop.ns, drop.stage, ipFamily(wire.saddr)).some(
    (rule) => rule.action === "ACCEPT" && lists(rule, { src: sender.dataPath }),
  );
  const found = isListed ? wrongSourceFault(failure) : null;
  return found?.remedies.length ? found : null;
}

/** Reports whether a packet was dropped on the segment of its destination, so that its address was good enough. */
function hasReachedLink({ lab, ns, wire }: Failure): boolean {
  const devices = [ns && routeTo(ns, wire.daddr)?.dst.dev, ownerOf(lab, wire.daddr)?.dev];
  const [near, far] = devices.map((dev) => dev && segmentOf(lab, dev));
  return near !== undefined && near === far;
}

export function nodeAddressFault(failure: Failure): Fault | null {
  const { lab, reason, wire, journey, connection, nodes, machine } = failure;
  if (reason === "VXLAN_WRONG_VTEP") return wrongSourceFault(failure);
  if (reason.startsWith("NEIGH_") && hasReachedLink(failure)) return null;
  const isBetweenNodes =
    wire.isTunnel ||
    lab.orchestrators.isControlPort(connection.dport) ||
    connection.dport === (nodes[0]?.wireguardPort ?? nodes[0]?.dataPort);
  const isNode = (name: string) => nodes.some((node) => node.name === name);
  const origin = nodes.find(({ name }) => name === connection.at.machine);
  if ((isBetweenNodes || wire.proto === IPPROTO_ESP) && reason === "NETFILTER_DROP" && isNode(machine))
    return origin === undefined ? null : unlistedSourceFault(failure, origin);
  const isStopped = UNREACHABLE.test(reason) || (reason === "NETFILTER_DROP" && !isNode(machine));
  const sender = journey.hops.findLast((hop) => isNode(hop.machine));
  return isBetweenNodes && isStopped && sender !== undefined
    ? advertisedAddressFault(failure, sender.machine, wire.daddr)
    : null;
}
