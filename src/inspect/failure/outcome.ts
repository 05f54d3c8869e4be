/** Classifies the outcome of a conversation and finds the packet that explains it. */

import type { Recorder } from "../../engine/pcap/recorder.ts";
import { eventsOf } from "../../engine/trace/events.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import type { PacketSummary } from "../../engine/trace/journey.ts";
import { ICMP_REDIRECT } from "../../engine/wire/icmp.ts";
import { isBalancer } from "../../lab/inventory.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Outcome, PacketMark } from "../types.ts";
import {
  type Connection,
  type ConnectionPacket,
  expectsReply,
  hasFlag,
  isIcmpError,
  isProxiedArp,
} from "./connections.ts";

export interface MarkedPacket extends ConnectionPacket {
  readonly mark: PacketMark;
}

export interface Verdict {
  readonly outcome: Outcome;
  /** Index of the packet that explains a failure; -1 if there was none. */
  readonly keyPacket: number;
}

const dataBytes = ({ summary }: ConnectionPacket) => summary.tcp?.dataBytes ?? 0;

/** Tracks one direction of a TCP connection to detect retransmissions and gaps. */
class Stream {
  private readonly sent = new Set<string>();
  /** The sequence number after the last byte that arrived; null before the first segment. */
  private next: number | null = null;

  markOf(summary: PacketSummary, arrived: boolean): PacketMark {
    if (summary.tcp === undefined) return "";
    const { seq, dataBytes: length } = summary.tcp;
    const control = hasFlag(summary, "S") ? "S" : hasFlag(summary, "F") ? "F" : "";
    if (length === 0 && control === "") return "";
    const key = `${seq} ${length > 0} ${control}`;
    const isRetransmission = this.sent.has(key);
    this.sent.add(key);
    const isAfterGap = this.next !== null && ((seq - this.next) | 0) > 0;
    const end = (seq + length + control.length) | 0;
    if (arrived && (this.next === null || ((end - this.next) | 0) > 0)) this.next = end;
    return isRetransmission ? "retransmission" : isAfterGap && arrived ? "gap" : "";
  }
}

/** Returns the packets of a conversation with their marks. */
export function markPackets({ packets }: Connection): MarkedPacket[] {
  const [forward, reverse] = [new Stream(), new Stream()];
  return packets.map((packet) => {
    const { summary, isReply, path } = packet;
    if (summary.icmp?.type === ICMP_REDIRECT) return { ...packet, mark: "" };
    if (isIcmpError(summary)) return { ...packet, mark: "icmp error" };
    if (hasFlag(summary, "R")) return { ...packet, mark: "reset" };
    return { ...packet, mark: (isReply ? reverse : forward).markOf(summary, path.end === null) };
  });
}

/** Reports whether the packet was dropped before it reached its destination. */
export const wasLost = ({ path: { end } }: MarkedPacket): boolean => end !== null && !end.byReceiver;

/** Reports whether a reply reached the client's namespace from another address or port than the client called. */
export function hasUnexpectedSource({ packets: [request] }: Connection, reply: MarkedPacket): boolean {
  const { path, isReply, summary } = reply;
  if (!isReply || request.isReply || path.end === null || summary.icmp !== undefined) return false;
  const [sent, received] = [hopsOf(request.path)[0], hopsOf(path).at(-1)!];
  if (sent.machine !== received.machine || sent.netns !== received.netns) return false;
  return received.after.saddr !== sent.before.daddr || received.after.sport !== sent.before.dport;
}

/** Reports whether a reply was dropped or rejected on its way, so that the client never saw it. */
function missedClient(connection: Connection, reply: MarkedPacket): boolean {
  const { end, stops, arrived, isInFlight } = reply.path;
  if (isInFlight) return true;
  const { at, outgoing } = stops.at(-1)!;
  const isElsewhere = at.machine !== connection.at.machine || at.netns !== connection.at.netns;
  const [{ path: request, isReply: isOlder }] = connection.packets;
  // A reply that left an interface and was seen no more is lost, unless its client is outside the lab.
  if (end === null) return !arrived && outgoing && isElsewhere && !isOlder && request.stops[0].outgoing;
  const isInTunnel = eventsOf(reply.path.trace.records, "tunnel").at(-1)?.isEncap === true;
  return !end.byReceiver || isInTunnel || (isElsewhere && !isOlder) || hasUnexpectedSource(connection, reply);
}

/** Reports whether a connection was established, and then stopped working. */
export const isBroken = (outcome: Outcome): boolean => outcome === "stalled" || outcome === "reset";

const isRejection = ({ mark }: MarkedPacket) => mark === "reset" || mark === "icmp error";

/** Reports whether a namespace that forwarded the `first` packet of a connection had no socket for a later one. */
const isRejectedOnTheWay = (first: ConnectionPacket, { path: { end } }: MarkedPacket) =>
  end?.cause === "NO_SOCKET" &&
  hopsOf(first.path)
    .slice(1, -1)
    .some(({ machine, netns }) => machine === end.place?.machine && netns === end.place.netns);

/** Reports whether data was rejected because a namespace that forwarded the connection has forgotten it. */
function hitExpiredConnection(lab: Lab, connection: Connection, packet: MarkedPacket): boolean {
  const { end } = packet.path;
  if (connection.protocol === "tcp" && dataBytes(packet) === 0) return false;
  if (end?.byReceiver && end.state !== undefined && end.state.kind !== "refused") return true;
  if (end?.cause !== "NO_SOCKET") return end?.cause === "NAT_EXPIRED";
  return (
    hasUnexpectedSource(connection, packet) ||
    isBalancer(lab.orchestrators.roleOf(end.place?.netns ?? "")) ||
    isRejectedOnTheWay(connection.packets[0], packet)
  );
}

/** Reports whether `reply` acknowledges all of `segment`. Its sender then has the segment, even if `reply` is lost. */
function acknowledges(reply: MarkedPacket, segment: MarkedPacket): boolean {
  const { summary } = segment;
  if (reply.isReply === segment.isReply || !hasFlag(reply.summary, "A")) return false;
  const end = summary.tcp!.seq + dataBytes(segment) + Number(hasFlag(summary, "S"));
  return ((reply.summary.tcp!.ack - end) | 0) >= 0;
}

/** Reports whether a packet repeats data or a SYN that its receiver had acknowledged before. */
export function isDuplicate(packets: readonly MarkedPacket[], packet: MarkedPacket): boolean {
  if (dataBytes(packet) === 0 && !hasFlag(packet.summary, "S")) return false;
  return packets.slice(0, packets.indexOf(packet)).some((one) => acknowledges(one, packet));
}

const firstLoss = (packets: readonly MarkedPacket[]): number =>
  packets.findIndex((one) => wasLost(one) && !isIcmpError(one.summary));

/**
 * Reports whether all data arrived, and the losses from index `lost` on hit only the close. A FIN that follows further
 * data does not show that, because a client also closes when it gives up on a transfer whose ACKs are lost.
 */
function lostOnlyClose(packets: readonly MarkedPacket[], lost: number): boolean {
  const data = packets.filter((one) => dataBytes(one) > 0);
  const next = packets.findIndex((one, i) => i >= lost && dataBytes(one) > 0);
  const isFinal = (fin: MarkedPacket) =>
    hasFlag(fin.summary, "F") && data.every((one) => one.isReply === fin.isReply || acknowledges(fin, one));
  return (
    packets.slice(0, next < 0 ? undefined : next).some(isFinal) &&
    !packets.slice(lost).some(({ summary }) => hasFlag(summary, "S")) &&
    data.every((one) => one.path.end === null || isDuplicate(packets, one))
  );
}

/**
 * Returns the first of the lost segments without data that end one direction, or -1. They count only if a socket was left
 * waiting: it has timed out, or it never sent its remaining data.
 */
function finalSilence(packets: readonly MarkedPacket[]): number {
  const timeout = packets.findIndex(({ path }) => path.trace.origin.isTimeout);
  // The FIN of a client that gives up can be in flight when the run ends.
  const segments = (timeout < 0 ? packets : packets.slice(0, timeout)).filter(
    ({ summary, path }) => summary.tcp && !(path.isInFlight && hasFlag(summary, "F")),
  );
  const isWaiting = timeout >= 0 || segments.findLast(dataBytes)?.path.trace.origin.hasUnsentData;
  for (const isReply of isWaiting ? [false, true] : []) {
    const own = segments.filter((one) => one.isReply === isReply);
    const lost = own[own.findLastIndex((one) => !wasLost(one)) + 1];
    if (lost !== undefined && dataBytes(lost) === 0) return packets.indexOf(lost);
  }
  return timeout;
}

/** Decides the outcome of a connection. Only the client's socket can tell whether a RST or an ICMP error has ended it. */
export function verdictOf(
  lab: Lab,
  recorder: Recorder,
  connection: Connection,
  packets: readonly MarkedPacket[],
): Verdict {
  const abort = packets.findIndex(
    ({ isReply, path }) => isReply && !path.isInFlight && path.trace.origin.aborted !== null,
  );
  const aborted = packets[abort]?.path.trace.origin.aborted;
  if (aborted === "connection")
    return verdictOfReset(packets, abort, verdictOfData(lab, connection, packets));
  const hasReply = packets.some(
    (one) =>
      (one.isReply && !isRejection(one) && !isIcmpError(one.summary) && !missedClient(connection, one)) ||
      isProxiedArp(recorder, one),
  );
  if (hasReply && abort < 0) return verdictOfData(lab, connection, packets);
  return verdictWithoutReply(connection, packets, abort < 0 && packets[0].path.trace.origin.isFromTcp);
}

/**
 * Revises the verdict on the data for the RST at `index`. A loss that TCP has recovered from does not explain it, but that of
 * the client's last segment does. A RST without a cause counts only if the program has read its error: iperf3 ends with one.
 */
function verdictOfReset(packets: readonly MarkedPacket[], index: number, verdict: Verdict): Verdict {
  if (verdict.outcome === "stalled") return { ...verdict, outcome: "reset" };
  const last = packets.findLastIndex(({ isReply }, i) => i < index && !isReply);
  if (verdict.outcome === "lossy" && last >= 0 && wasLost(packets[last]))
    return { outcome: "reset", keyPacket: last };
  const isUnread = eventsOf(packets[index].path.trace.records, "deliver").some(({ sock }) => sock?.err);
  return isUnread ? verdict : { outcome: "reset", keyPacket: -1 };
}

function verdictOfData(lab: Lab, connection: Connection, packets: readonly MarkedPacket[]): Verdict {
  const lost = firstLoss(packets);
  const silence = finalSilence(packets);
  if (lost >= 0 && silence < 0 && lostOnlyClose(packets, lost)) return { outcome: "answered", keyPacket: -1 };
  const expired = packets.findIndex((one) => hitExpiredConnection(lab, connection, one));
  if (expired >= 0) return { outcome: "stalled", keyPacket: expired };
  const missing = packets.findLastIndex(
    (one, i) => wasLost(one) && dataBytes(one) > 0 && staysMissing(packets, i),
  );
  if (missing >= 0 || silence >= 0)
    return { outcome: "stalled", keyPacket: missing >= 0 ? missing : silence };
  return lost < 0 ? { outcome: "answered", keyPacket: -1 } : { outcome: "lossy", keyPacket: lost };
}

/** With `isDeaf`, no rejection has ended the client's socket. */
function verdictWithoutReply(
  connection: Connection,
  packets: readonly MarkedPacket[],
  isDeaf: boolean,
): Verdict {
  const { protocol, dport } = connection;
  if (protocol === "ndp" && !packets.some(expectsReply)) return { outcome: "one-way", keyPacket: -1 };
  const rejection = packets.findIndex((one) => one.isReply && isRejection(one) && !wasLost(one));
  const lostRequest = packets.findIndex((one) => !one.isReply && wasLost(one));
  const lostReply = packets.findIndex(
    (one) => one.isReply && !isIcmpError(one.summary) && missedClient(connection, one),
  );
  const ended = packets.findIndex((one) => !one.isReply && one.path.end !== null);
  const rejected = ended >= 0 ? ended : rejection;
  // What follows a lost reply is its result, such as a repeated SYN, or the reset of a reply from another address.
  if (rejection >= 0 && (lostReply < 0 || rejected <= lostReply))
    return { outcome: isDeaf ? "unanswered" : "refused", keyPacket: rejected };
  if (lostReply >= 0) return { outcome: "unanswered", keyPacket: lostReply };
  if (lostRequest >= 0) return { outcome: "unanswered", keyPacket: lostRequest };
  const isDns = protocol === "udp" && dport === 53;
  return protocol === "tcp" || isDns || packets.some(expectsReply)
    ? { outcome: "unanswered", keyPacket: packets.length - 1 }
    : { outcome: "one-way", keyPacket: -1 };
}

/**
 * Revises the verdict for a command that failed. If its data arrived and none came back, the connection stalled: the
 * kernel acknowledges data even when no process reads it.
 */
export function verdictOfFailed(packets: readonly MarkedPacket[], verdict: Verdict): Verdict {
  if (verdict.keyPacket >= 0) return verdict;
  const rejected = packets.findIndex(({ path }) => path.end !== null);
  if (verdict.outcome === "one-way" && rejected >= 0) return { outcome: "unanswered", keyPacket: rejected };
  const outcomeOr = (other: Outcome): Outcome => (verdict.outcome === "reset" ? "reset" : other);
  // A namespace on the way that rejects a segment resets the connection, whether or not the segment has data.
  const reset = packets.findIndex(
    (one) => one.mark !== "reset" && !hasFlag(one.summary, "F") && isRejectedOnTheWay(packets[0], one),
  );
  if (reset >= 0) return { outcome: outcomeOr("stalled"), keyPacket: reset };
  // The command may have waited for a close that was lost.
  const lost = verdict.outcome === "one-way" ? -1 : firstLoss(packets);
  if (lost >= 0) return { outcome: outcomeOr("lossy"), keyPacket: lost };
  const lastData = (isReply: boolean) =>
    packets.findLastIndex((one) => one.isReply === isReply && dataBytes(one) > 0);
  const request = lastData(false);
  return request >= 0 && lastData(true) < 0 ? { outcome: outcomeOr("stalled"), keyPacket: request } : verdict;
}

/**
 * Reports whether the data of the lost segment at `index` never arrived. A receiver that sends RST before the
 * retransmission has closed its socket, so it does not miss the data. A RST from a firewall does not show that.
 */
function staysMissing(packets: readonly MarkedPacket[], index: number): boolean {
  const lost = packets[index];
  const { seq } = lost.summary.tcp!;
  const isRefused = packets.some(
    (one) => one.isReply === lost.isReply && one.mark !== "reset" && one.path.end?.byReceiver,
  );
  let isRetransmitted = false;
  for (let i = index + 1; i < packets.length; i++) {
    const packet = packets[i];
    const { tcp } = packet.summary;
    if (packet.isReply !== lost.isReply) {
      const isClosed = packet.mark === "reset" && (isRefused || packet.path.trace.origin.isFromTcp);
      if (isClosed && !wasLost(packet) && !isRetransmitted) return false;
    } else if (tcp !== undefined && tcp.dataBytes > 0 && ((tcp.seq + tcp.dataBytes - seq) | 0) > 0) {
      if (packet.path.end === null) return false;
      isRetransmitted ||= tcp.seq === seq;
    }
  }
  return true;
}
