/** Turns the conversations of a capture into connections, which know their client and their target. */

import { viewOf } from "../../engine/packet/decode.ts";
import type { RecordedInterface, Recorder } from "../../engine/pcap/recorder.ts";
import { protoName } from "../../engine/trace/comment.ts";
import { conversations } from "../../engine/trace/conversations.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import {
  arpEndpoints,
  type Endpoints,
  endpointsAt,
  endText,
  icmpv6TypeAt,
  PROTO_ARP,
  quotedIp,
  reversed,
} from "../../engine/trace/inner-packet.ts";
import type { PacketSummary } from "../../engine/trace/journey.ts";
import { summaryOf } from "../../engine/trace/journey-of.ts";
import { interfaceLabel } from "../../engine/trace/packet-fate.ts";
import { type PacketPath, type PacketSelector, packetPaths } from "../../engine/trace/packet-paths.ts";
import { type CaptureScope, withinCapture } from "../../engine/trace/uncaptured.ts";
import { ARPOP_REPLY, arpOp } from "../../engine/wire/arp.ts";
import { ETH_HLEN } from "../../engine/wire/ethernet.ts";
import { ICMP_ECHO, icmpIsError } from "../../engine/wire/icmp.ts";
import {
  ICMPV6_ECHO_REQUEST,
  icmpv6IsError,
  isNdiscType,
  NDISC_NEIGHBOUR_SOLICITATION,
} from "../../engine/wire/icmpv6.ts";
import { IPPROTO_ICMPV6 } from "../../engine/wire/ipv4.ts";

export interface ConnectionPacket {
  readonly path: PacketPath;
  readonly summary: PacketSummary;
  /** It travels towards the client. */
  readonly isReply: boolean;
}

export interface Connection {
  readonly packets: ConnectionPacket[];
  /** The endpoints as the client sees them. */
  readonly source: string;
  readonly target: string;
  readonly protocol: string;
  /** The address that the client called, as an int32. */
  readonly address: number;
  readonly sport: number;
  readonly dport: number;
  /** The interface of the first packet. */
  readonly at: RecordedInterface;
}

/** Identifies a connection in all captures and copies of a run: `tcp 10.1.0.9:40000 -> 10.1.0.10:80`. */
export const connectionId = ({
  protocol,
  source,
  target,
}: Pick<Connection, "protocol" | "source" | "target">): string => `${protocol} ${source} -> ${target}`;

const FIRST_UNPRIVILEGED_PORT = 1024;
/** The default start of `ip_local_port_range`. */
const FIRST_EPHEMERAL_PORT = 32768;

export const hasFlag = ({ tcp }: PacketSummary, flag: "S" | "A" | "F" | "R"): boolean =>
  tcp?.flags.includes(flag) === true;

export const isIcmpError = ({ icmp, family }: PacketSummary): boolean =>
  icmp !== undefined && (family === "ipv6" ? icmpv6IsError : icmpIsError)(icmp.type);

/** Reports whether a connection's protocol is ARP or neighbour discovery. */
export const isResolution = (protocol: string): boolean => protocol === "arp" || protocol === "ndp";

export const isSyn = (summary: PacketSummary): boolean => hasFlag(summary, "S") && !hasFlag(summary, "A");

const isArpReply = ({ summary, path }: ConnectionPacket) =>
  summary.protocol === "arp" && arpOp(viewOf(path.bytes), 0) === ARPOP_REPLY;

/** Reports whether the packet is an echo request or a request for another host's MAC address. */
export function expectsReply(packet: ConnectionPacket): boolean {
  const { proto, saddr, daddr } = packet.path.stops[0].ends;
  const type = packet.summary.icmp?.type;
  if (proto === IPPROTO_ICMPV6)
    return type === ICMPV6_ECHO_REQUEST || (type === NDISC_NEIGHBOUR_SOLICITATION && saddr !== 0);
  return proto === PROTO_ARP ? !isArpReply(packet) && saddr !== daddr : type === ICMP_ECHO;
}

/** Reports whether a VXLAN device's ARP proxy turned a copy of this request into the reply. */
export function isProxiedArp(recorder: Recorder, packet: ConnectionPacket): boolean {
  if (packet.summary.protocol !== "arp" || isArpReply(packet)) return false;
  return packet.path.frames
    .map((frame) => viewOf(recorder.frameBytes(frame)))
    .some((view) => arpEndpoints(view) !== null && arpOp(view, ETH_HLEN) === ARPOP_REPLY);
}

/**
 * Returns the connections of a capture in the order in which they started. `waiting` are further packets, which no
 * capture has seen yet.
 */
export function connectionsOf(
  recorder: Recorder,
  waiting: readonly PacketPath[] = [],
  isWanted?: PacketSelector,
  complete = (path: PacketPath): PacketPath => path,
): Connection[] {
  const paths = packetPaths(recorder, true, isWanted);
  const captured = new Set(paths.flatMap(({ trace, frames }) => (frames.length > 0 ? [trace.origin] : [])));
  // An uncaptured packet counts if its location is known and it is not a copy of a captured one.
  const counts = ({ frames, stops, trace }: PacketPath) =>
    frames.length > 0 || (stops[0].at.machine !== "" && !captured.has(trace.origin));
  return conversations([...paths, ...waiting].filter(counts).map(complete)).map(({ packets }) =>
    connectionOf(packets.map((packet) => ({ ...packet, summary: summaryOf(packet.path) }))),
  );
}

/** Like {@link connectionsOf}, for a user's capture, which may lack the ends of the connections. */
export function connectionsWithin(capture: CaptureScope, isWanted?: PacketSelector): Connection[] {
  const { recorder, hasAllInterfaces } = capture;
  const captured = new Set(
    recorder.interfaces.flatMap((at) => [at, { ...at, name: "" }].map(interfaceLabel)),
  );
  const isSeen = ({ path: { frames, end } }: ConnectionPacket) =>
    hasAllInterfaces || frames.length > 0 || (end?.place != null && captured.has(interfaceLabel(end.place)));
  return connectionsOf(recorder, [], isWanted, withinCapture(capture))
    .filter(({ packets }) => packets.some(isSeen))
    .map((one) => (isOlder(one) ? fromClient(one) : one));
}

/** Reports whether a TCP connection was opened before its first captured packet. */
export const isOlder = ({ packets: [{ summary }] }: Connection): boolean =>
  summary.tcp !== undefined && !isSyn(summary);

/** Describes a connection without a SYN as the place nearest to its client sees it, whichever end sent the first packet. */
function fromClient(connection: Connection): Connection {
  const { sport, dport } = connection;
  const isFlipped = sport < FIRST_EPHEMERAL_PORT && dport >= FIRST_EPHEMERAL_PORT;
  const packets = connection.packets.map((one) => ({ ...one, isReply: one.isReply !== isFlipped }));
  const segments = packets.filter(({ summary }) => summary.tcp !== undefined);
  const { path, isReply } =
    segments.find(({ path, isReply }) => (isReply ? path.arrived : path.stops[0].outgoing)) ?? segments[0];
  const { at, ends: sent } = path.stops.at(isReply ? -1 : 0)!;
  const ends = isReply ? reversed(hopsOf(path).at(-1)!.after) : sent;
  return { ...connection, ...endsOf(ends), packets, at };
}

const endsOf = ({ proto, saddr, sport, daddr, dport }: Endpoints) => ({
  source: endText(saddr, sport, proto),
  target: endText(daddr, dport, proto),
  address: daddr,
  sport,
  dport,
});

export function connectionOf(packets: readonly ConnectionPacket[]): Connection {
  const [first] = packets;
  const { at, ends: sent } = first.path.stops[0];
  const view = viewOf(first.path.bytes);
  const quote = isIcmpError(first.summary) ? quotedIp(view, 0) : -1;
  // If a conversation is older than the capture, the side with a well-known port is assumed to be the server.
  const isFromServer =
    isArpReply(first) ||
    (!isSyn(first.summary) && sent.sport < FIRST_UNPRIVILEGED_PORT && sent.dport >= FIRST_UNPRIVILEGED_PORT);
  const ends = quote >= 0 ? endpointsAt(view, quote) : isFromServer ? reversed(sent) : sent;
  const { proto } = ends;
  const isFlipped = first.isReply !== (quote >= 0 || isFromServer);
  return {
    packets: packets.map((packet) => ({ ...packet, isReply: packet.isReply !== isFlipped })),
    ...endsOf(ends),
    protocol: proto === PROTO_ARP ? "arp" : isNdiscType(icmpv6TypeAt(view, 0)) ? "ndp" : protoName(proto),
    at,
  };
}
