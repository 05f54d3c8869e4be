/** Reads the sequence numbers of a TCP connection: which segments an offload split or merged, and which were repeated. */
import { MS } from "../../engine/sim/sim.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { TCP_ACK, TCP_FIN, TCP_RST, TCP_SYN } from "../../engine/wire/tcp.ts";
import { type Connection, Packet } from "./connections.ts";
import { type Frames, SEGMENT } from "./frames.ts";
import type { HopOrder } from "./hop-order.ts";
import { MAX_TRANSIT_NS } from "./join.ts";

/** A segment is compared with at most this many others, which is more than an offload makes of it. */
const MAX_OVERLAPS = 512;
/** Linux does not repeat a segment sooner because of a timeout. */
export const MIN_RTO_NS = 200 * MS;

/** Joins the offloaded segments, and sets the sequence numbers, `isRepeat`, `isRepeated` and `isConfirmed`. */
export function readSegments(frames: Frames, connection: Connection, order: HopOrder): void {
  numberSegments(frames, connection.packets);
  joinOffloads(frames, connection, order);
  const { packets } = connection;
  const needless = new Set<Packet>();
  eachOverlap(packets, (a, b) => {
    const [original, repeat] = frames.timeNs[a.first] <= frames.timeNs[b.first] ? [a, b] : [b, a];
    original.isRepeated = true;
    repeat.isRepeat = true;
    // The acknowledgement may be for the original, if that got farther.
    if (original.path.length > repeat.path.length) needless.add(repeat);
  });
  const acks = packets.filter(({ first }) => (frames.flags[first] & TCP_RST) === 0);
  const acked = [false, true].map((isReply) => acknowledged(frames, acks, isReply));
  for (const packet of packets) {
    const isAcked = packet.end > packet.start && packet.end <= acked[Number(packet.isReply)];
    packet.isConfirmed = isAcked && !packet.isRepeated && !needless.has(packet);
  }
}

/** Returns the sequence number up to which `packets` acknowledge the replies, or the requests. */
export function acknowledged(frames: Frames, packets: readonly Packet[], ofReplies: boolean): number {
  let highest = Number.NEGATIVE_INFINITY;
  for (const { isReply, first, ack } of packets)
    if (isReply !== ofReplies && (frames.flags[first] & TCP_ACK) !== 0) highest = Math.max(highest, ack);
  return highest;
}

/** Returns a function that makes the sequence numbers of one direction relative to the first, without wrap-around. */
function unwrapper(): (seq: number) => number {
  let previous: number | null = null;
  let position = 0;
  return (seq) => {
    position += (seq - (previous ?? seq)) | 0;
    previous = seq;
    return position;
  };
}

function numberSegments(frames: Frames, packets: readonly Packet[]): void {
  const unwrap = [unwrapper(), unwrapper()];
  for (const packet of packets) {
    const { first, isReply } = packet;
    const flags = frames.flags[first];
    if ((flags & TCP_ACK) !== 0) packet.ack = unwrap[Number(!isReply)](frames.ackOf(first));
    if (frames.kind[first] !== SEGMENT || (flags & TCP_RST) !== 0) continue;
    packet.start = unwrap[Number(isReply)](frames.seqOf(first));
    packet.end = packet.start + frames.detail[first] + Number((flags & (TCP_SYN | TCP_FIN)) !== 0);
  }
}

/** Calls `action` for each two packets of one direction that share a sequence number. `a` does not start after `b`. */
function eachOverlap(packets: readonly Packet[], action: (a: Packet, b: Packet) => void): void {
  for (const side of [false, true]) {
    const sorted = packets.filter(({ isReply, start, end }) => isReply === side && end > start);
    sorted.sort((a, b) => a.start - b.start);
    for (let i = 0; i < sorted.length; i++) {
      const limit = Math.min(sorted.length, i + MAX_OVERLAPS);
      for (let j = i + 1; j < limit && sorted[j].start < sorted[i].end; j++) action(sorted[i], sorted[j]);
    }
  }
}

/** GSO and GRO keep the acknowledgement and the timestamp, and count the ID up by one for each segment, or keep it. */
function isSameTransmission(frames: Frames, a: Packet, b: Packet): boolean {
  if (a.ack !== b.ack || (a.start === b.start && a.end === b.end)) return false;
  if (a.path.some((x) => b.path.some((y) => frames.spotOf(x) === frames.spotOf(y)))) return false;
  const hasStamps = frames.stampOf(a.first) !== 0 && frames.stampOf(b.first) !== 0;
  if (hasStamps && frames.stampOf(a.first) !== frames.stampOf(b.first)) return false;
  const apartNs = Math.abs(frames.timeNs[a.first] - frames.timeNs[b.first]);
  if (isIp6(frames.formOf(a.first).saddr)) return apartNs < (hasStamps ? MAX_TRANSIT_NS : MIN_RTO_NS);
  const segments = (frames.id[b.first] - frames.id[a.first]) & 0xffff;
  const offset = b.start - a.start;
  return apartNs < MAX_TRANSIT_NS && (segments === 0 || (offset > 0 && offset % segments === 0));
}

function joinOffloads(frames: Frames, connection: Connection, order: HopOrder): void {
  const families = new Map<Packet, Packet[]>();
  eachOverlap(connection.packets, (a, b) => {
    if (!isSameTransmission(frames, a, b)) return;
    const [small, large] = [a, b]
      .map((one) => families.get(one) ?? [one])
      .sort((x, y) => x.length - y.length);
    if (small === large) return;
    families.set(large[0], large);
    for (const member of small) {
      large.push(member);
      families.set(member, large);
    }
  });
  if (families.size === 0) return;
  connection.packets = connection.packets.flatMap((packet) => {
    const family = families.get(packet);
    if (family === undefined) return packet;
    return family[0] === packet ? partsOf(family, order) : [];
  });
  connection.packets.sort((a, b) => frames.timeNs[a.first] - frames.timeNs[b.first]);
}

/** Cuts one transmission at every boundary that a file shows, because each part can be lost alone. */
function partsOf(family: readonly Packet[], order: HopOrder): Packet[] {
  const cuts = [...new Set(family.flatMap(({ start, end }) => [start, end]))].sort((a, b) => a - b);
  const indexes = new Map(cuts.map((cut, i) => [cut, i]));
  const paths = cuts.slice(1).map((): number[] => []);
  for (const { start, end, path } of family)
    for (let i = indexes.get(start)!; cuts[i] < end; i++) paths[i].push(...path);
  const { id, isReply, ack } = family[0];
  return paths.map((path, i) =>
    Object.assign(new Packet(id, order.sort(path), isReply), { start: cuts[i], end: cuts[i + 1], ack }),
  );
}
