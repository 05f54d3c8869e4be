/** Finds what a streamed capture has omitted of a TCP connection. It holds every drop, so any other gap is an omission. */

import { type ConnectionPacket, hasFlag } from "./connections.ts";

/** Returns, for each packet, the bytes of both directions that were sent just before it, and that the capture lacks. */
export function omittedBytes(packets: readonly ConnectionPacket[]): number[] {
  /** By `isReply`, the sequence number after the last byte that was sent. */
  const ends = new Map<boolean, number>();
  const advance = (isReply: boolean, to: number): number => {
    const bytes = (to - (ends.get(isReply) ?? to)) | 0;
    if (bytes >= 0) ends.set(isReply, to);
    return Math.max(0, bytes);
  };
  return packets.map(({ isReply, summary }) => {
    if (summary.tcp === undefined || hasFlag(summary, "R")) return 0;
    const { seq, ack, dataBytes } = summary.tcp;
    const omitted = advance(isReply, seq) + (hasFlag(summary, "A") ? advance(!isReply, ack) : 0);
    advance(isReply, seq + dataBytes + Number(hasFlag(summary, "S") || hasFlag(summary, "F")));
    return omitted;
  });
}

/** Linux acknowledges every second segment. */
const PACKETS_PER_SEGMENT = 1.5;

/** Estimates the number of omitted packets. */
export function omittedPackets(packets: readonly ConnectionPacket[]): number {
  const segmentBytes = packets.reduce((most, { summary }) => Math.max(most, summary.tcp?.dataBytes ?? 0), 0);
  const bytes = omittedBytes(packets).reduce((sum, one) => sum + one, 0);
  return segmentBytes === 0 ? 0 : Math.floor(bytes / segmentBytes) * PACKETS_PER_SEGMENT;
}
