/** Traces a connection to each backend, and counts what its packets pass. The figures are exact. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { Segment } from "../../engine/drivers/segment.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import type { Recorder } from "../../engine/pcap/recorder.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { eventsOf, readEvent, translationOf } from "../../engine/trace/events.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { outermostIp } from "../../engine/trace/inner-packet.ts";
import { interfaceLabel, placeOf } from "../../engine/trace/packet-fate.ts";
import { type PacketPath, packetPaths } from "../../engine/trace/packet-paths.ts";
import { ipHeaderLen, ipIsFragment, ipTotLen } from "../../engine/wire/inet.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { tcpDoff } from "../../engine/wire/tcp.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import { isIn } from "../../inspect/failure/object.ts";
import type { Lab } from "../../lab/lab.ts";
import { steadyLink, withLinks } from "../../search/exchange/conditions.ts";
import { sum } from "../../util/sum.ts";
import { type Resource, resourcesOf } from "../account/resources.ts";
import { type Link, linksAt, linksOf } from "../conditions/links.ts";
import type { Conditions, LinkCondition } from "../conditions/types.ts";
import { type Connection, pollUntil, TcpConnection } from "./connection.ts";
import { Pace } from "./pace.ts";
import { REPLY_TIMEOUT_NS } from "./traffic.ts";
import type { PathFigures } from "./types.ts";

/** The path to one backend. */
export interface BackendPath {
  readonly backend: Sock;
  readonly figures: PathFigures;
  /** The time from the start of a connection to the response. */
  readonly requestNs: number;
  /** The rate of its slowest segment; Infinity if none has a limit. */
  readonly bitsPerSecond: number;
  /** The payload rate in bit/s that its links and qdiscs allow. It guides a transfer, and is never a result. */
  readonly payloadRate: number;
  /** The ports of segments that it passes. */
  readonly ports: Segment["ports"];
  /** All interfaces that it passes, and their segments and qdiscs. */
  readonly devices: readonly NetDevice[];
  readonly links: readonly LinkCondition[];
  readonly congestionControl: Conditions["congestionControl"];
}

/** The payload of a request, and of its response. */
export const REQUEST_BYTES = 100;
/** WireGuard pads to 16 bytes and ESP to 4, so one of 16 consecutive sizes needs no padding. */
const PROBE_SIZES = 16;
/** A full packet is sent once for each tunnel that may have to report its MTU. */
const FULL_PACKETS = 3;
/** The search for backends ends after this many connections without news, and two more for each backend. */
const QUIET_CONNECTIONS = 16;
/** The number of connections, for each backend, in which a load balancer is expected to choose a given one. */
export const TRIES_PER_BACKEND = 16;
/** A request that takes this much longer than before has repeated its SYN, which costs a second. */
const LOST_SYN_NS = SEC / 2;

/** Sends `bytes`, and reports whether the other end has read them. */
function deliver(lab: Lab, connection: Connection, bytes: number): boolean {
  const total = connection.receivedBytes + bytes;
  connection.send(bytes);
  return pollUntil(lab, connection, () => connection.receivedBytes >= total, REPLY_TIMEOUT_NS);
}

/** Returns the bytes that tunnels add to a packet on the interface where they add most. */
function overheadOf({ stops, bytes }: PacketPath, recorder: Recorder): number {
  const lengths = stops.map(({ frame }) =>
    ipTotLen(viewOf(recorder.frameBytes(frame)), outermostIp(recorder.frameLinkType(frame))),
  );
  return Math.max(0, Math.max(...lengths) - ipTotLen(viewOf(bytes), 0));
}

/** Returns the payload rate, in bit/s, at which the links and qdiscs can carry all frames of packets like this one. */
function payloadRate(
  resources: readonly Resource[],
  { client, packetBytes }: Connection,
  { frames, bytes }: PacketPath,
  recorder: Recorder,
): number {
  const view = viewOf(bytes);
  const l4 = ipHeaderLen(view, 0);
  const headerBytes = l4 + (client.protocol === IPPROTO_TCP ? tcpDoff(view, l4) : UDP_HLEN);
  // If the full packets were lost, a shorter one shows the headers. The sender's own fragments are all in `frames`.
  const missingBytes = ipIsFragment(view, 0) ? 0 : packetBytes + headerBytes - ipTotLen(view, 0);
  const sent = Map.groupBy(
    frames.filter((frame) => recorder.frameOutgoing(frame)),
    (frame) => interfaceLabel(recorder.interfaces[recorder.frameInterface(frame)]),
  );
  const timesNs = resources.map(({ dev, busyNs }) =>
    sum(sent.get(interfaceLabel(placeOf(dev)!)) ?? [], (frame) =>
      busyNs({ bytes: recorder.frameBytes(frame).length + missingBytes, packets: 1 }, 1),
    ),
  );
  return (8 * packetBytes * SEC) / Math.max(0, ...timesNs);
}

/** Sends full packets, and returns the links and qdiscs that have carried them. Of an htb, that is the class of the flow. */
function sendFullPackets(lab: Lab, connection: Connection): Resource[] {
  const resources = resourcesOf(lab).filter(({ kind, isInbound }) => kind === "rate" && !isInbound);
  const before = resources.map((one) => one.counters().bytes);
  const { receivedBytes, packetBytes } = connection;
  for (let i = 0; i < FULL_PACKETS; i++) deliver(lab, connection, connection.packetBytes);
  const arrived = Math.min(packetBytes, connection.receivedBytes - receivedBytes);
  return resources.filter((one, i) => one.counters().bytes - before[i] >= arrived);
}

/** Returns the packets that the client sent, and those that reached it. */
function packetsOf(
  { client }: Connection,
  recorder: Recorder,
): { sent: PacketPath[]; received: PacketPath[] } {
  const packets = packetPaths(recorder).filter(({ stops }) => stops[0].ends.proto === client.protocol);
  return {
    sent: packets.filter((packet) => {
      const [hop] = hopsOf(packet);
      return isIn(hop, client.ns) && hop.before.sport === client.sport;
    }),
    received: packets.filter((packet) => {
      const hop = hopsOf(packet).at(-1)!;
      return isIn(hop, client.ns) && hop.after.dport === client.sport;
    }),
  };
}

function linksOn(
  lab: Lab,
  links: readonly Link[],
  interfaces: ReadonlySet<string>,
): Pick<BackendPath, "bitsPerSecond" | "ports" | "devices" | "links"> {
  const traced = new Set(lab.devices().filter((dev) => interfaces.has(interfaceLabel(placeOf(dev)!))));
  // A packet's path omits tagged frames, but the link belongs to the device below the VLAN.
  for (const dev of traced) if (dev.ops.kind === "vlan") traced.add(dev.link!);
  const devices = [...traced];
  const used = linksAt(links, traced);
  return {
    devices,
    links: used,
    ports: [...lab.segments.values()].flatMap((one) => one.ports).filter(({ dev }) => devices.includes(dev)),
    bitsPerSecond: slowestRate(used.filter(({ kind }) => kind === "segment")),
  };
}

/** Returns the rate of the slowest link in bit/s; Infinity if none has a limit. */
export const slowestRate = (links: readonly LinkCondition[]): number =>
  Math.min(...links.map(({ bitsPerSecond }) => bitsPerSecond ?? Infinity));

/** Returns null if the capture lacks a packet because it was lost. */
function analyse(
  lab: Lab,
  links: readonly Link[],
  connection: Connection,
  recorder: Recorder,
  requestNs: number,
  resources: readonly Resource[],
): BackendPath | null {
  const { sent, received } = packetsOf(connection, recorder);
  const [first, ...rest] = connection.isReversed ? received : sent;
  // A tunnel can turn a packet into an ICMP error, which arrives elsewhere.
  const later = rest.filter(({ arrived, trace }) => arrived && eventsOf(trace.records, "pmtud").length === 0);
  if (first?.arrived !== true || later.length === 0) return null;
  const isFragmented = ({ trace }: PacketPath): boolean => eventsOf(trace.records, "fragment").length > 0;
  const interfaces = new Set(first.stops.map(({ at }) => interfaceLabel(at)));
  const translations = first.trace.records
    .map((record) => translationOf(readEvent(record)))
    .filter((change) => change !== null && String(change.from) !== String(change.to));
  // A few packets differ, such as a retransmission, for which a tunnel chooses a new source port.
  const rules = later.map(({ trace }) => trace.rulesEvaluated).sort((a, b) => a - b);
  const passed = linksOn(lab, links, interfaces);
  const figures = {
    namespaces: new Set(first.stops.map(({ at }) => `${at.machine}/${at.netns}`)).size,
    interfaces: passed.devices.length,
    translations: translations.length,
    conntrackEntries: [...sent.slice(0, 1), ...received.slice(0, 1)].flatMap(({ trace }) =>
      eventsOf(trace.records, "conntrack"),
    ).length,
    rulesFirst: first.trace.rulesEvaluated,
    rulesEstablished: rules[rules.length >> 1],
    overheadBytes: Math.min(
      ...[first, ...later]
        .filter((packet) => !isFragmented(packet))
        .map((packet) => overheadOf(packet, recorder)),
    ),
    mssBytes: connection.client.protocol === IPPROTO_TCP ? connection.packetBytes : null,
    fragmented: isFragmented(later.at(-1)!),
  };
  const congestionControl =
    connection instanceof TcpConnection
      ? { client: connection.client.congestionControl, server: connection.server!.congestionControl }
      : null;
  return {
    backend: connection.backend!,
    figures,
    payloadRate: payloadRate(resources, connection, later.at(-1)!, recorder),
    requestNs,
    congestionControl,
    ...passed,
  };
}

/** Opens a connection, and returns its path if `isWanted` accepts its backend. `links` still have their losses. */
function trace(
  lab: Lab,
  links: readonly Link[],
  connect: () => Connection,
  isWanted: (backend: Sock) => boolean,
  isReversed = false,
): BackendPath | null {
  const capture = new NetworkCapture(lab, "bench", { promiscuous: false, traces: true });
  const startNs = lab.sim.now;
  const connection = connect();
  try {
    if (!deliver(lab, connection, REQUEST_BYTES) || !isWanted(connection.backend!)) return null;
    connection.reply(REQUEST_BYTES);
    // A UDP target need not have a way back.
    const isAnswered = pollUntil(lab, connection, () => connection.clientBytes > 0, REPLY_TIMEOUT_NS);
    const requestNs = isAnswered ? lab.sim.now - startNs : Infinity;
    connection.isReversed = isReversed;
    for (let i = 0; i < PROBE_SIZES; i++) deliver(lab, connection, REQUEST_BYTES + i);
    const resources = sendFullPackets(lab, connection);
    capture.stop();
    return analyse(lab, links, connection, capture.recorder, requestNs, resources);
  } finally {
    capture.stop();
    connection.close();
  }
}

/** Returns the path to each backend that answers. */
export function tracePaths(lab: Lab, connect: () => Connection, pace: Pace = new Pace(lab)): BackendPath[] {
  const links = linksOf(lab);
  const seen = new Set<Sock>();
  const paths = new Map<Sock, BackendPath>();
  // The first connection to a backend also waits for ARP and for the handshakes of tunnels.
  const isWanted = (backend: Sock): boolean => seen.size === seen.add(backend).size && !paths.has(backend);
  for (let quiet = 0; quiet < QUIET_CONNECTIONS + 2 * seen.size; quiet++) {
    const known = seen.size + paths.size;
    pace.awaitTurn();
    const path = withLinks(lab, steadyLink, () => trace(lab, links, connect, isWanted));
    if (path !== null) paths.set(path.backend, path);
    if (seen.size + paths.size > known) quiet = 0;
  }
  return [...paths.values()];
}

/** Returns the path back from each backend of `paths` that has one. */
export function traceResponses(
  lab: Lab,
  connect: () => Connection,
  paths: readonly BackendPath[],
  pace: Pace = new Pace(lab),
): BackendPath[] {
  const wanted = new Set(paths.filter(({ requestNs }) => requestNs < Infinity).map(({ backend }) => backend));
  const links = linksOf(lab);
  const found: BackendPath[] = [];
  for (let left = TRIES_PER_BACKEND * paths.length; left > 0 && wanted.size > 0; left--) {
    pace.awaitTurn();
    const path = withLinks(lab, steadyLink, () =>
      trace(lab, links, connect, (backend) => wanted.has(backend), true),
    );
    if (path === null || !wanted.delete(path.backend)) continue;
    // A rule can drop a SYN at random. The wait for its repetition is no part of the round trip.
    const { requestNs } = paths.find(({ backend }) => backend === path.backend)!;
    found.push(path.requestNs - requestNs > LOST_SYN_NS ? { ...path, requestNs } : path);
  }
  return found;
}

/** Returns the worst value of each figure. There must be at least one path. */
export function worstFigures(paths: readonly BackendPath[]): PathFigures {
  const all = paths.map(({ figures }) => figures);
  const most = (key: Exclude<keyof PathFigures, "mssBytes" | "fragmented">): number =>
    Math.max(...all.map((figures) => figures[key]));
  return {
    namespaces: most("namespaces"),
    interfaces: most("interfaces"),
    translations: most("translations"),
    conntrackEntries: most("conntrackEntries"),
    rulesFirst: most("rulesFirst"),
    rulesEstablished: most("rulesEstablished"),
    overheadBytes: most("overheadBytes"),
    mssBytes: all[0].mssBytes === null ? null : Math.min(...all.map(({ mssBytes }) => mssBytes!)),
    fragmented: all.some(({ fragmented }) => fragmented),
  };
}

/** Among equally distant backends, the slowest link decides, so that their order does not. */
export function mostDistant<Path extends Pick<BackendPath, "requestNs" | "links">>(
  paths: readonly Path[],
): Path {
  const lossOf = ({ links }: Path): number => sum(links, ({ loss }) => loss);
  return paths.toSorted(
    (a, b) =>
      b.requestNs - a.requestNs || slowestRate(a.links) - slowestRate(b.links) || lossOf(b) - lossOf(a),
  )[0];
}
