/** Sends probe packets between nodes and uses their traces to find where they were dropped. */

import type { DropReasonName } from "../../engine/core/drop-reason.ts";
import { RawSock } from "../../engine/ipv4/raw-sock.ts";
import { skRouteOutput } from "../../engine/ipv4/sock-route.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import { ip, tcp, udp, vxlan } from "../../engine/packet/build.ts";
import { encode } from "../../engine/packet/encode.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { eventsOf } from "../../engine/trace/events.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { type Place, placeOf } from "../../engine/trace/packet-fate.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { IP_HLEN, IPPROTO_ESP, IPPROTO_TCP, IPPROTO_UDP, ipId } from "../../engine/wire/ipv4.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import { SysError } from "../../util/errors.ts";
import { fragmentationFault, mtuFault } from "../diagnosis/causes/mtu.ts";
import { wrongSourceFault } from "../diagnosis/causes/node-address.ts";
import { Diagnoser, type Observed, unroutedFault } from "../diagnosis/diagnoser.ts";
import type { Detector, Fault } from "../diagnosis/failure.ts";
import { realListenersOf } from "../diagnosis/listeners.ts";
import type { Lab } from "../lab.ts";
import type { ClusterNode } from "../orchestrator.ts";
import type { Doubt } from "../verdict.ts";
import { listensOn } from "./servers.ts";

export interface Probe {
  readonly from: ClusterNode;
  readonly to: ClusterNode;
  /** Destination address, as an int32. */
  readonly address: number;
  readonly proto: typeof IPPROTO_TCP | typeof IPPROTO_UDP | typeof IPPROTO_ESP;
  /** Destination port, or 0 for ESP. */
  readonly port: number;
  /** VNI of the overlay network that the probe stands for, or 0. A minimal probe has it in a VXLAN header. */
  readonly vni: number;
  /** IP length of a probe that stands for the full-size packets of an overlay, or 0 for a minimal probe. */
  readonly lengthBytes: number;
  /** True for a published port, where the probe should reach a task on any node. */
  readonly isPublished: boolean;
}

/** The place and reason of the drop of a probe or its reply. */
export interface ProbeLoss {
  /** null if the packet reached no interface. */
  readonly place: Place | null;
  /** A description without a final period. */
  readonly reason: string;
  readonly cause: DropReasonName | "OTHER_MACHINE" | "OTHER_SENDER" | "NOT_FORWARDED" | "FRAGMENTED";
  readonly isReply: boolean;
  /** The root cause. */
  readonly fault: Fault;
}

/** A loss before its diagnosis. `keyPacket` is the index of the packet that shows it. */
type UndiagnosedLoss = Omit<ProbeLoss, "fault"> & { readonly keyPacket: number };

/**
 * Each probe from a machine has a unique ID, used as source port and IP ID. The range is below the ephemeral
 * ports.
 */
const FIRST_ID = 1024;
const LAST_ID = 32_000;
/** Time to wait for replies and for ARP resolution to fail. */
const WAIT_NS = 4 * SEC;

/** Drops that show that the probe arrived. Probes carry no valid payload, so the receiver discards them. */
const RECEIVED: ReadonlySet<DropReasonName> = new Set<DropReasonName>([
  "NO_SOCKET",
  "TCP_INVALID",
  "TCP_CLOSED",
  "TCP_RESET",
  "VXLAN_BAD_HEADER",
  "VXLAN_UNKNOWN_VNI",
  "XFRM_STATE",
  "IP_NOPROTO",
  // IPVS matched the reused source port to an earlier connection.
  "IPVS_DEST_GONE",
]);

/** The IP payload of a minimal UDP or ESP probe, in bytes. */
const MIN_PAYLOAD_BYTES = 16;
const MAX_IP_BYTES = 0xffff;

function packetOf({ proto, address, port, vni, lengthBytes }: Probe, source: number, id: number): Uint8Array {
  const header = { src: formatIp4(source), dst: formatIp4(address), id, protocol: proto };
  const ports = { sport: id, dport: port };
  if (proto === IPPROTO_TCP) return encode(ip(header, tcp({ ...ports, seq: 1, window: 1024 })));
  const data = new Uint8Array(Math.max(Math.min(lengthBytes, MAX_IP_BYTES) - IP_HLEN, MIN_PAYLOAD_BYTES));
  if (proto === IPPROTO_ESP) {
    // The ID is also the SPI.
    new DataView(data.buffer).setUint32(0, id);
    return encode(ip(header, data));
  }
  // Send only the VXLAN header, so that no frame enters the overlay.
  return encode(
    ip(header, udp(ports, vni !== 0 && lengthBytes === 0 ? vxlan({ vni }) : data.subarray(UDP_HLEN))),
  );
}

/** Sends a probe without DF, as VXLAN devices do by default. Returns the error if the kernel rejects it, or null. */
function send(probe: Probe, number: number): SysError | null {
  const { hostNs, kernel } = probe.from.machine;
  kernel.enter();
  const sock = new RawSock(hostNs, probe.proto);
  try {
    const { source, dst } = skRouteOutput(sock, probe.address);
    const packet = packetOf(probe, source, number);
    // The kernel fragments only the packets whose IP header it builds itself.
    if (packet.length > dst.dev.mtu) sock.send(packet.subarray(IP_HLEN), probe.address);
    else sock.sendHeaderIncluded(packet, probe.address);
    return null;
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return error;
  } finally {
    sock.close();
    kernel.leave();
  }
}

/** Detects a probe that was delivered, but to the wrong place or from the wrong address, as NAT can cause. */
function misdelivery(lab: Lab, probe: Probe, { packets }: Observed): UndiagnosedLoss | null {
  const { from, to, address, proto, port, isPublished } = probe;
  const { at: place, ends } = packets[0].path.stops.at(-1)!;
  if (isPublished && (place.netns === "host" || lab.orchestrators.roleOf(place.netns) === "ingress")) {
    if (place.machine !== to.name) {
      const reason = "this node has no overlay network for the packet";
      return { place, reason, cause: "VXLAN_UNKNOWN_VNI", isReply: false, keyPacket: 0 };
    }
    const missing = place.netns === "host" ? "no DNAT rule" : "no IPVS service";
    return {
      place,
      reason: `${missing} forwards the port`,
      cause: "NOT_FORWARDED",
      isReply: false,
      keyPacket: 0,
    };
  }
  if (isPublished) return null;
  if (place.machine !== to.name) {
    const reason = `${place.machine} owns ${formatIp4(address)} and does not forward the packet`;
    return { place, reason, cause: "OTHER_MACHINE", isReply: false, keyPacket: 0 };
  }
  // VXLAN drops frames whose source MAC address is known at a different VTEP.
  if (proto === IPPROTO_UDP && port === to.dataPort && ends.saddr !== from.dataPath) {
    const reason = `source address is ${formatIp4(ends.saddr)}, but ${to.name} expects the VTEP of ${from.name} at ${formatIp4(from.dataPath)}`;
    return { place, reason, cause: "OTHER_SENDER", isReply: false, keyPacket: 0 };
  }
  const keyPacket = packets.findIndex(({ isReply, summary }) => isReply && summary.tcp !== undefined);
  const reply = packets[keyPacket]?.path.stops.at(-1);
  if (proto !== IPPROTO_TCP || reply === undefined || reply.ends.saddr === address) return null;
  const reason = `source address is ${formatIp4(reply.ends.saddr)}, but the request went to ${formatIp4(address)}`;
  return { place: reply.at, reason, cause: "OTHER_SENDER", isReply: true, keyPacket };
}

/** Reports whether a drop means that the intended receiver got the probe and discarded it. */
function isReceived(
  cause: DropReasonName,
  place: Place | null,
  { from, to, vni, isPublished }: Probe,
): boolean {
  const { machine, netns } = place ?? {};
  const isThirdMachine = machine !== to.name && machine !== from.name;
  // A probe of a published port must not end in a VXLAN device or in a third node's host namespace.
  if (isPublished && (cause.startsWith("VXLAN_") || (netns === "host" && isThirdMachine))) return false;
  return RECEIVED.has(cause) && (vni === 0 || cause !== "XFRM_STATE");
}

function dropOf(probe: Probe, { packets }: Observed): UndiagnosedLoss | null {
  const keyPacket = packets.findIndex(
    ({ path: { end } }) =>
      end !== null && end.cause !== "NAT_REDIRECT" && !isReceived(end.cause, end.place, probe),
  );
  if (keyPacket < 0) return null;
  const { place, reason, cause } = packets[keyPacket].path.end!;
  return { place, reason, cause, isReply: packets[keyPacket].isReply, keyPacket };
}

/** Detects that the container behind a published port has no server. */
function refusalOf(
  lab: Lab,
  probe: Probe,
  { packets: [{ path }] }: Observed,
  doubts: Doubt[],
): UndiagnosedLoss | null {
  const place = path.stops.at(-1)!.at;
  const ns = probe.isPublished ? lab.machine(place.machine).kernel.findNs(place.netns) : null;
  if (!ns) return null;
  const port = hopsOf(path).at(-1)!.after.dport;
  const listens = listensOn(lab, ns, probe.proto === IPPROTO_TCP ? "tcp" : "udp", port);
  if (typeof listens !== "boolean") {
    doubts.push(listens);
    return null;
  }
  // The servers of a dump do not run, so only its list of sockets counts.
  if (path.end?.cause !== "NO_SOCKET" || (listens && realListenersOf(lab, ns).length > 0)) return null;
  return {
    place,
    reason: `port ${port} refuses connections`,
    cause: "NO_SOCKET",
    isReply: false,
    keyPacket: 0,
  };
}

function fragmentation({ packets: [{ path }] }: Observed): UndiagnosedLoss | null {
  const event = eventsOf(path.trace.records, "fragment").at(-1);
  if (event === undefined) return null;
  const { dev, mtu } = event;
  return {
    place: placeOf(dev),
    reason: `it exceeds ${dev.mtu > mtu ? "the path MTU" : "MTU"} ${mtu}`,
    cause: "FRAGMENTED",
    isReply: false,
    keyPacket: 0,
  };
}

/** Returns the detector for what only a probe can tell: the packet that it stands for would have been lost. */
function detectorFor({ vni, lengthBytes }: Probe, { cause, isReply }: UndiagnosedLoss): Detector {
  if (lengthBytes > 0)
    return (failure) => (cause === "FRAGMENTED" ? fragmentationFault : mtuFault)({ ...failure, vni });
  return cause === "OTHER_SENDER" && !isReply ? wrongSourceFault : () => null;
}

/** Assigns probe IDs, counting separately for each sender. */
function assignIds(probes: readonly Probe[]): number[] {
  const next = new Map<string, number>();
  return probes.map(({ from }) => {
    const number = next.get(from.name) ?? FIRST_ID;
    if (number > LAST_ID) throw new SysError("EINVAL", `too many concurrent probes from ${from.name}`);
    next.set(from.name, number + 1);
    return number;
  });
}

/** Sends all probes at once. Returns the loss of each probe or its reply, or null if there was none. Adds to `doubts`. */
export function runProbes(lab: Lab, probes: readonly Probe[], doubts: Doubt[] = []): (ProbeLoss | null)[] {
  const ids = assignIds(probes);
  const capture = new NetworkCapture(lab, "check", { promiscuous: false, traces: true });
  const sendErrors = probes.map((probe, i) => send(probe, ids[i]));
  lab.wait(WAIT_NS);
  capture.stop();
  const diagnoser = new Diagnoser(lab, capture.recorder);
  const byProbe = new Map<string, Observed>();
  for (const observed of diagnoser.observed) {
    const { stops, bytes } = observed.packets[0].path;
    const { at, ends } = stops[0];
    const id = ipId(new DataView(bytes.buffer, bytes.byteOffset), 0);
    const key = `${at.machine} ${ends.proto} ${ends.proto === IPPROTO_ESP ? id : ends.sport}`;
    if (!byProbe.has(key)) byProbe.set(key, observed);
  }
  return probes.map((probe, i): ProbeLoss | null => {
    const { from, proto, address } = probe;
    const observed = byProbe.get(`${from.name} ${proto} ${ids[i]}`);
    if (observed === undefined) {
      if (sendErrors[i] === null) return null;
      const fault = unroutedFault(diagnoser, from.name, address);
      return {
        place: { machine: from.name, netns: "host", name: "" },
        reason: sendErrors[i].message,
        cause: "IP_NOROUTE",
        isReply: false,
        fault,
      };
    }
    const symptom =
      dropOf(probe, observed) ??
      misdelivery(lab, probe, observed) ??
      refusalOf(lab, probe, observed, doubts) ??
      fragmentation(observed);
    if (symptom === null) return null;
    const { keyPacket } = symptom;
    return { ...symptom, fault: diagnoser.faultOf({ ...observed, keyPacket }, detectorFor(probe, symptom)) };
  });
}
