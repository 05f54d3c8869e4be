/** The probes between the nodes of a swarm, and what is expected of them. */

import { protoName } from "../../../engine/trace/comment.ts";
import { hopsOf } from "../../../engine/trace/hops.ts";
import type { Stop } from "../../../engine/trace/packet-paths.ts";
import { formatIp, ipFamily, isIp6 } from "../../../engine/wire/ip-address.ts";
import { IPPROTO_ESP, IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { type Deviation, endOf, type Probe, type ProbeLoss, runProbes } from "../../check/probe.ts";
import { listensOn } from "../../check/servers.ts";
import { deviationOf } from "../../check/service-probe.ts";
import { translatedEspFault } from "../../diagnosis/causes/checksum.ts";
import { wrongSourceFault } from "../../diagnosis/causes/node-address.ts";
import { wrongPortFault } from "../../diagnosis/causes/port-forward.ts";
import type { Observed } from "../../diagnosis/diagnoser.ts";
import type { Detector } from "../../diagnosis/failure.ts";
import type { Lab } from "../../lab.ts";
import { realListenersOf } from "../../listeners.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import type { Doubt } from "../../verdict.ts";
import { type HostPort, hostPortsOf, missedPort } from "../intent/host-ports.ts";

export interface NodeProbe extends Omit<Probe, "from"> {
  readonly from: ClusterNode;
  readonly to: ClusterNode;
  /** True for a published port, where the probe should reach a task on any node. */
  readonly isPublished: boolean;
  /** True if docker-proxy serves the published port, so that the probe may end in the host's namespace. */
  readonly isRelayed?: boolean;
  /** True if another probe has shown how the node translates the port. */
  readonly isRepeat?: boolean;
}

/** Detects a packet of a published port that ended in a VXLAN device, or in a third node's host namespace. */
function detour({ from, to, isPublished }: NodeProbe, observed: Observed): Deviation | null {
  const keyPacket = observed.packets.findIndex(
    ({ path: { end } }) =>
      end?.cause.startsWith("VXLAN_") ||
      (end?.cause !== "NAT_REDIRECT" &&
        end?.place?.netns === "host" &&
        ![from.name, to.name].includes(end.place.machine)),
  );
  return isPublished && keyPacket >= 0 ? endOf(observed, keyPacket) : null;
}

/** Detects that NAT has changed an address of an ESP probe, which breaks the UDP checksum inside a real packet. */
function translatedEsp({ proto }: NodeProbe, { packets: [{ path }] }: Observed): Deviation | null {
  const [{ ends: sent }, received] = [path.stops[0], path.stops.at(-1)!];
  const differs = ({ ends, tunnel }: Stop): boolean => {
    const { proto, saddr, daddr } = tunnel ?? ends;
    return proto === IPPROTO_ESP && (saddr !== sent.saddr || daddr !== sent.daddr);
  };
  if (proto !== IPPROTO_ESP || !differs(received)) return null;
  const translator = path.stops.find(differs)!.at.machine;
  const reason = `${translator} has translated it, so the UDP checksum inside would be wrong`;
  const detector: Detector = (failure) => translatedEspFault(failure, translator);
  return { place: received.at, reason, cause: "BAD_CSUM", keyPacket: 0, detector };
}

/** Detects a probe that was delivered, but to the wrong place or from the wrong address, as NAT can cause. */
function misdelivery(lab: Lab, probe: NodeProbe, { packets }: Observed): Deviation | null {
  const { from, to, address, proto, port, isPublished } = probe;
  const { at: place, ends } = packets[0].path.stops.at(-1)!;
  if (isPublished && (place.netns === "host" || lab.orchestrators.roleOf(place.netns) === "ingress")) {
    if (place.machine !== to.name) {
      const reason = "this node has no overlay network for the packet";
      return { place, reason, cause: "VXLAN_UNKNOWN_VNI", keyPacket: 0 };
    }
    if (probe.isRelayed === true && place.netns === "host") return null;
    const missing = place.netns === "host" ? "no DNAT rule" : "no IPVS service";
    return {
      place,
      reason: `${missing} forwards the port`,
      cause: "NOT_FORWARDED",
      keyPacket: 0,
    };
  }
  if (isPublished) return null;
  if (place.machine !== to.name) {
    const reason = `${place.machine} owns ${formatIp(address)} and does not forward the packet`;
    return { place, reason, cause: "OTHER_MACHINE", keyPacket: 0 };
  }
  if (proto !== IPPROTO_ESP && ends.dport !== port && ends.proto === proto) {
    const reason = `it arrives at port ${ends.dport}`;
    return { place, reason, cause: "NOT_FORWARDED", keyPacket: 0, detector: wrongPortFault };
  }
  // VXLAN drops frames whose source MAC address is known at a different VTEP.
  if (proto === IPPROTO_UDP && port === to.dataPort && ends.saddr !== from.dataPath) {
    const reason = `source address is ${formatIp(ends.saddr)}, but ${to.name} expects the VTEP of ${from.name} at ${formatIp(from.dataPath)}`;
    return { place, reason, cause: "OTHER_SENDER", keyPacket: 0, detector: wrongSourceFault };
  }
  const keyPacket = packets.findIndex(({ isReply, summary }) => isReply && summary.tcp !== undefined);
  const reply = packets[keyPacket]?.path.stops.at(-1);
  if (proto !== IPPROTO_TCP || reply === undefined || reply.ends.saddr === address) return null;
  const reason = `source address is ${formatIp(reply.ends.saddr)}, but the request went to ${formatIp(address)}`;
  return { place: reply.at, reason, cause: "OTHER_SENDER", keyPacket };
}

/** Detects that the container behind a published port has no server. */
function refusalOf(
  lab: Lab,
  probe: NodeProbe,
  { packets: [{ path }] }: Observed,
  doubts: Doubt[],
): Deviation | null {
  const place = path.stops.at(-1)!.at;
  const ns = probe.isPublished ? lab.machine(place.machine).kernel.findNs(place.netns) : null;
  if (!ns || (probe.isRelayed === true && place.netns === "host")) return null;
  const family = ipFamily(probe.address);
  const port = hopsOf(path).at(-1)!.after.dport;
  const listens = listensOn(lab, ns, probe.proto === IPPROTO_TCP ? "tcp" : "udp", port, family);
  if (typeof listens !== "boolean") {
    doubts.push(listens);
    return null;
  }
  // The servers of a dump do not run, so only its list of sockets counts.
  if (path.end?.cause !== "NO_SOCKET" || (listens && realListenersOf(lab, ns, family).length > 0))
    return null;
  return {
    place,
    reason: `port ${port} refuses connections`,
    cause: "NO_SOCKET",
    keyPacket: 0,
  };
}

/** Detects that a node has translated a published port to the wrong container or port. */
function mistranslation(
  ports: readonly HostPort[],
  { to, proto }: NodeProbe,
  { packets: [{ path }] }: Observed,
): Deviation | null {
  const hop = hopsOf(path).find(({ machine, netns }) => machine === to.name && netns === "host");
  if (hop === undefined || isIp6(hop.before.daddr)) return null;
  const { before, after } = hop;
  if (!missedPort(ports, protoName(proto), [before.daddr, before.dport], [after.daddr, after.dport]))
    return null;
  return {
    place: path.stops.at(-1)!.at,
    reason: "the port does not belong there",
    cause: "OTHER_MACHINE",
    keyPacket: 0,
  };
}

/** Detects that the reply to a published port does not return. */
function lostReply(probe: NodeProbe, observed: Observed): Deviation | null {
  if (!probe.isPublished || probe.isRelayed) return null;
  return deviationOf({ ...probe, from: probe.from.machine.hostNs }, false, observed);
}

/** Reports whether a loss has a cause of its own in one namespace, whatever else is wrong between the nodes. */
export const isInsideNode = ({ fault, place }: ProbeLoss): boolean =>
  (fault.isFromCluster === true && fault.needsProbes !== true) ||
  (place !== null && place.netns !== "host" && (fault.drop !== undefined || fault.code === "forwarding-off"));

/** Returns the quick test for a probe between nodes. It accepts only what {@link misdelivery} does. */
const reachesNode =
  ({ from, to, proto, port }: NodeProbe): Probe["passes"] =>
  ({ ns, saddr, dport }) =>
    ns === to.machine.hostNs &&
    dport === port &&
    (proto !== IPPROTO_UDP || port !== to.dataPort || saddr === from.dataPath);

/**
 * Returns the quick test for the probes of a published TCP port. The first for each address is traced, because only that
 * shows the node's translation. The others differ in the task that they reach.
 */
function reachesTask(lab: Lab): (probe: NodeProbe) => Probe["passes"] {
  const called = new Set<string>();
  const serves = new Map<string, boolean>();
  const passes: Probe["passes"] = ({ ns, dport, isRefused }) => {
    const key = `${ns.kernel.name} ${ns.name} ${dport} ${isRefused}`;
    if (!serves.has(key)) {
      const listens =
        lab.orchestrators.roleOf(ns.name) === "container" && listensOn(lab, ns, "tcp", dport) === true;
      serves.set(key, listens && (!isRefused || realListenersOf(lab, ns, 4).length > 0));
    }
    return serves.get(key)!;
  };
  return ({ from, address, proto, port, isRelayed, isRepeat }) => {
    const key = `${from.name} ${address} ${proto} ${port}`;
    const isFirst = !isRepeat && !called.has(key);
    called.add(key);
    return isFirst || isRelayed || proto !== IPPROTO_TCP ? undefined : passes;
  };
}

/** Returns the loss of each probe or its reply, or null if there was none. Adds to `doubts`. */
export function probeNodes(
  lab: Lab,
  probes: readonly NodeProbe[],
  doubts: Doubt[] = [],
): (ProbeLoss | null)[] {
  const publishers = new Set(probes.flatMap(({ isPublished, to }) => (isPublished ? to : [])));
  const ports = new Map([...publishers].map((node) => [node, hostPortsOf(lab, node.machine)]));
  const taskTest = reachesTask(lab);
  return runProbes(
    lab,
    probes.map((probe) => ({
      ...probe,
      from: probe.from.machine.hostNs,
      passes: probe.isPublished ? taskTest(probe) : reachesNode(probe),
      expect: (observed) =>
        (probe.isPublished ? mistranslation(ports.get(probe.to)!, probe, observed) : null) ??
        detour(probe, observed) ??
        misdelivery(lab, probe, observed) ??
        translatedEsp(probe, observed) ??
        refusalOf(lab, probe, observed, doubts) ??
        lostReply(probe, observed),
    })),
  );
}
