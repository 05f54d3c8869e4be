/** Finds the lost packet that made TCP send a segment again: an earlier copy of the segment, or its acknowledgment. */

import { DROP } from "../core/drop-reason.ts";
import { TRACE_PMTUD, TRACE_RETRANSMIT, type TraceRecord } from "../core/trace.ts";
import { viewOf } from "../packet/decode.ts";
import { LINKTYPE_RAW } from "../pcap/link-type.ts";
import { type IndexedFrame, type IndexedPacket, recordsOf } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import type { UnseenPacket } from "../pcap/recording.ts";
import { ipHeaderLen } from "../wire/inet.ts";
import { TCP_ACK, TCP_FIN, TCP_SYN, tcpAckSeq, tcpSeq } from "../wire/tcp.ts";
import { traceLines } from "./comment.ts";
import { lossOf } from "./comment-summary.ts";
import { isHarmless } from "./drop-text.ts";
import { eventOf, eventsOf, kindOf } from "./events.ts";
import { tcpDataBytesAt, tcpFlagsAt } from "./frame-fate.ts";
import { isMisaddressed } from "./frame-path.ts";
import { type Endpoints, endpointsAt, innermostIp } from "./inner-packet.ts";
import type { Place } from "./packet-fate.ts";

/** Beyond these numbers, the oldest are forgotten. */
const MAX_SENDERS = 1 << 14;
const MAX_LOSSES_OF_SENDER = 1 << 13;

/** A TCP segment. Its sequence numbers are [seq, end), and `ack` is null without the ACK flag. */
interface Segment {
  readonly ends: Endpoints;
  readonly seq: number;
  readonly end: number;
  readonly ack: number | null;
}

interface LostSegment extends Segment {
  /** Null if no interface captured it. */
  readonly packetId: number | null;
  readonly records: readonly TraceRecord[];
  readonly lastSeen: Place | null;
}

/** The losses of one direction of a connection. */
interface Sender {
  /** The segments that have not been sent again, oldest first. */
  readonly missing: LostSegment[];
  latest: LostSegment;
}

/** Why a segment was sent again. */
export interface Repeat {
  readonly text: string;
  /** The lost packet, if it was captured. */
  readonly packetId: number | null;
}

export interface LossSource {
  readonly interfaces: readonly RecordedInterface[];
  /** The packets that were dropped before their first interface, in time order. */
  readonly unseen?: readonly UnseenPacket[];
  readonly hasAllInterfaces?: () => boolean;
}

export class Retransmissions {
  private readonly source: LossSource;
  /** By the endpoints that the packets have at their first interface. */
  private readonly senders = new Map<string, Sender>();
  private readonly repeats = new WeakMap<IndexedPacket, Repeat>();
  private unseenCount = 0;

  constructor(source: LossSource) {
    this.source = source;
  }

  /** Must get each packet at its first frame, in order. */
  add(packet: IndexedPacket): void {
    const { frames } = packet;
    if (isRetransmission(packet)) this.repeats.set(packet, this.causeOf(frames));
    for (let i = 0; i < frames.length; i++) {
      const copy = frames[i].copy!;
      if (copy.lastFrame === frames[i] && isLost(recordsOf(frames[i]))) this.addLoss(packet, frames[i]);
    }
    const last = frames[frames.length - 1];
    if (isMisaddressed(last) && this.source.hasAllInterfaces?.() === true) this.addLoss(packet, last);
  }

  /** Returns null unless the packet is a retransmission that has been added. */
  of(packet: IndexedPacket): Repeat | null {
    return isRetransmission(packet) ? (this.repeats.get(packet) ?? null) : null;
  }

  private addLoss({ id, frames }: IndexedPacket, last: IndexedFrame): void {
    const sent = this.segmentOf(frames[0]);
    if (sent === null) return;
    // Only one segment of a GSO packet may be lost. A tunnel's ICMP error keeps no TCP header of its own.
    const { seq, end } = this.segmentOf(last) ?? sent;
    const lastSeen = this.source.interfaces[last.sighting.interfaceId];
    this.remember({ ...sent, seq, end, packetId: id, records: recordsOf(last), lastSeen });
  }

  private addUnseen(untilNs: number): void {
    const { unseen = [] } = this.source;
    while (this.unseenCount < unseen.length && unseen[this.unseenCount].timeNs < untilNs) {
      const { bytes, trace } = unseen[this.unseenCount++];
      const sent = segmentIn(bytes, LINKTYPE_RAW);
      if (sent !== null && isLost(trace.records))
        this.remember({ ...sent, packetId: null, records: trace.records, lastSeen: null });
    }
  }

  private remember(lost: LostSegment): void {
    const key = senderKey(lost.ends);
    const sender = this.senders.get(key) ?? { missing: [], latest: lost };
    this.senders.delete(key);
    this.senders.set(key, sender);
    if (this.senders.size > MAX_SENDERS) this.senders.delete(this.senders.keys().next().value!);
    sender.latest = lost;
    if (lost.seq !== lost.end && sender.missing.push(lost) > MAX_LOSSES_OF_SENDER) sender.missing.shift();
  }

  private causeOf(frames: readonly IndexedFrame[]): Repeat {
    const sent = this.segmentOf(frames[0]);
    if (sent === null) return { text: "Retransmission", packetId: null };
    this.addUnseen(frames[0].sighting.timeNs);
    const earlier = this.takeEarlierCopy(sent);
    if (earlier !== undefined) return described(earlier, (name) => `Retransmission of ${name},`);
    // NAT may have changed the endpoints, so those of the receiver identify its replies.
    for (let i = frames.length - 1; i >= 0; i--) {
      const ends = this.segmentOf(frames[i])?.ends;
      const reply = ends && this.senders.get(receiverKey(ends))?.latest;
      if (reply?.ack != null && isBefore(sent.seq, reply.ack))
        return described(reply, (name) => `Retransmission: its ACK, ${name}, was`);
    }
    return { text: "Retransmission; no loss of this segment or its ACK was captured", packetId: null };
  }

  /** Returns the lost segment that `sent` repeats, and forgets it if nothing of it remains to be repeated. */
  private takeEarlierCopy({ ends, seq, end }: Segment): LostSegment | undefined {
    const missing = this.senders.get(senderKey(ends))?.missing ?? [];
    const at = missing.findIndex((lost) => isBefore(lost.seq, end) && isBefore(seq, lost.end));
    if (at < 0) return undefined;
    const lost = missing[at];
    if (isBefore(end, lost.end)) missing[at] = { ...lost, seq: end };
    else missing.splice(at, 1);
    return lost;
  }

  private segmentOf({ sighting: { data, interfaceId } }: IndexedFrame): Segment | null {
    return segmentIn(data.bytes, this.source.interfaces[interfaceId].linkType);
  }
}

/** TCP marks a segment before its first interface. */
function isRetransmission({ frames }: IndexedPacket): boolean {
  const { copy, sighting } = frames[0];
  for (let i = 0; i < sighting.traceCount; i++) if (copy!.records[i].kind === TRACE_RETRANSMIT) return true;
  return false;
}

/** Reports whether this copy of a packet was meant for TCP, and did not reach it. */
function isLost(records: readonly TraceRecord[]): boolean {
  const last = records[records.length - 1];
  if (kindOf(last) !== "drop") return records.some(isTooBig);
  const { reason } = eventOf(last, "drop")!;
  // TCP has seen a RST or a duplicate, which is invalid if it is before the window. Fragments time out because a sibling was lost.
  return (
    !isHarmless(reason) &&
    reason !== DROP.TCP_OLD_DATA &&
    reason !== DROP.TCP_INVALID &&
    reason !== DROP.TCP_RESET &&
    reason !== DROP.FRAG_TIMEOUT
  );
}

const isTooBig = ({ kind }: TraceRecord): boolean => kind === TRACE_PMTUD;

function described({ packetId, records, lastSeen }: LostSegment, start: (name: string) => string): Repeat {
  const [tooBig] = eventsOf(records, "pmtud");
  const fate =
    tooBig === undefined
      ? `dropped ${lossOf(traceLines(records), lastSeen, false)!.text}`
      : `too big for the MTU ${tooBig.mtu} of a tunnel${lastSeen === null ? "" : ` on ${lastSeen.machine}`}`;
  const name = packetId === null ? "an uncaptured packet" : `packet ${packetId}`;
  return { text: `${start(name)} ${fate}`, packetId };
}

function segmentIn(bytes: Uint8Array, linkType: number): Segment | null {
  const view = viewOf(bytes);
  const ip = innermostIp(view, linkType);
  const flags = tcpFlagsAt(view, ip);
  if (flags === 0) return null;
  const tcp = ip + ipHeaderLen(view, ip);
  const seq = tcpSeq(view, tcp) | 0;
  return {
    ends: endpointsAt(view, ip),
    seq,
    end: (seq + tcpDataBytesAt(view, ip) + ((flags & (TCP_SYN | TCP_FIN)) === 0 ? 0 : 1)) | 0,
    ack: (flags & TCP_ACK) === 0 ? null : tcpAckSeq(view, tcp),
  };
}

/** Compares sequence numbers, which wrap around. */
const isBefore = (a: number, b: number): boolean => ((a - b) | 0) < 0;

const senderKey = ({ saddr, sport, daddr, dport }: Endpoints): string =>
  `${saddr} ${sport} ${daddr} ${dport}`;
const receiverKey = ({ saddr, sport, daddr, dport }: Endpoints): string =>
  `${daddr} ${dport} ${saddr} ${sport}`;
