/** A node advertises an address that the others cannot reach, or its VXLAN packets come from another one. */

import { transitOf } from "../../../engine/trace/hops.ts";
import { formatIp, formatIpPrefix, parseIp } from "../../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import { type DiagnosisContext, type Failure, type Fault, fault } from "../failure.ts";
import { canSet, gatewayOn } from "../provider-settings.ts";
import { ipRoute, iptables, type Remedy, remedy, type Step, setGateway } from "../remedy.ts";
import {
  type Attachment,
  freeAddress,
  hopText,
  isNatGateway,
  isPrivate,
  ownerOf,
  pathFrom,
  routeTo,
  segmentOf,
  underlayOf,
} from "../underlay.ts";
import { portForward } from "./port-forward.ts";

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

/** Returns the public address at which a host behind a gateway can be reached, and the commands that open it; null if there is none. */
function exposure(lab: Lab, outside: Attachment, host: Attachment, ports: string[]): [number, Step[]] | null {
  const gateway = gatewayOn(lab, outside.machine);
  const known = gateway?.settings.public.find(({ insideAddr }) => insideAddr === host.addr);
  if (known !== undefined) return [known.publicAddr, []];
  const free = freeAddress(lab, outside);
  if (gateway === null || canSet(gateway, "open"))
    return [outside.addr, [...portForward(lab, outside, host, ports).steps]];
  if (free === null || !canSet(gateway, "public")) return null;
  return [free, setGateway(outside.machine, "public", `${host.machine}:${formatIp(free)}`)];
}

/** Returns the remedies that make a node advertise an address which `peer` can reach. */
export function addressRemedies(context: DiagnosisContext, node: ClusterNode, peer: string): Remedy[] {
  const { lab } = context;
  const ports = [`${node.wireguardPort ?? node.dataPort}/udp`, ...node.controlPorts];
  return underlayOf(lab, node.address)
    .filter((own) => own.machine === node.name && pathFrom(lab, peer, own).length > 0)
    .map((own) => ({ own, gateway: gatewayBefore(lab, peer, own) }))
    .sort((a, b) => Number(a.gateway !== undefined) - Number(b.gateway !== undefined))
    .flatMap(({ own, gateway }) => {
      const exposed =
        gateway === undefined ? ([own.addr, []] as [number, Step[]]) : exposure(lab, gateway, own, ports);
      if (exposed === null) return [];
      const [address, forwards] = exposed;
      const isSame = address === node.address && address === node.dataPath;
      const change = isSame ? null : node.readvertise(context, address);
      return change === null ? [] : [{ ...change, ...remedy(forwards, change.steps) }];
    });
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
  return fault("node-address", node.name, message, addressRemedies(context, node, peer));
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
  const rejoin = addressRemedies(context, node, peer.name);
  const effect = `so ${peer.name} drops its VXLAN packets`;
  if (translator === undefined) {
    const dst = routeTo(node.machine.hostNs, peer.dataPath)?.dst;
    const hop = dst && hopText(dst.dev, dst.gateway);
    const route = ipRoute(node.name, "replace", formatIpPrefix(peer.dataPath), `${hop} src ${expected}`);
    const isOwn = ownerOf(context.lab, node.dataPath)?.machine === node.name;
    const message = `${node.name} advertises ${expected}, but its route to ${target} has its address ${actual} as the source, ${effect}`;
    return fault("node-address", node.name, message, [...(isOwn && hop ? [remedy(route)] : []), ...rejoin]);
  }
  const isPublic = ownerOf(context.lab, node.dataPath)?.machine === translator;
  const match = `-d ${target} -p udp --dport ${peer.dataPort}`;
  const action = isPublic ? `${match} -j SNAT --to-source ${expected}` : `-s ${expected} ${match} -j ACCEPT`;
  const rule = remedy(iptables(translator, "nat", `-I POSTROUTING ${action}`, source));
  const message = `${node.name} advertises ${expected}, but ${translator} translates its source address to ${actual}, ${effect}`;
  // A private address is the wrong one to advertise across a public network. Elsewhere, the NAT is what is wrong.
  return isPrivate(node.dataPath) && !isPrivate(source)
    ? fault("node-address", node.name, message, [...rejoin, rule])
    : fault("node-address", translator, message, [rule, ...rejoin]);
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
  const isStopped = UNREACHABLE.test(reason) || (reason === "NETFILTER_DROP" && !isNode(machine));
  const sender = journey.hops.findLast((hop) => isNode(hop.machine));
  return isBetweenNodes && isStopped && sender !== undefined
    ? advertisedAddressFault(failure, sender.machine, wire.daddr)
    : null;
}
