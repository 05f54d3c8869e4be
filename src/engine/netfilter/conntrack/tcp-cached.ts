/**
 * TCP tracking for packets that hit the flow cache (core/flow-cache). It has the same effect as `tcpPacket`,
 * but handles only in-window segments of an established connection. They include retransmissions and SACKs.
 */

import type { SegmentTracker } from "../../core/flow-cache/actions.ts";
import { TCP_HLEN } from "../../wire/tcp.ts";
import { type Conn, type CtDir, IP_CT_DIR_ORIGINAL, TCP_CONNTRACK_ESTABLISHED } from "./conn.ts";
import type { Conntrack } from "./conntrack-net.ts";
import {
  highestSack,
  IP_CT_TCP_FLAG_SACK_PERM,
  MAX_ACK_WINDOW,
  TCP_ACK_SET,
  TcpSegment,
  tcpAdvance,
  tcpCountRetransmission,
  tcpLifetime,
} from "./tcp-window.ts";
import type { TcpPeer } from "./track.ts";

const segment = new TcpSegment();
/** The highest edge of the segment's ACK and SACK blocks, which are parsed once for all connections on its path. */
const highest = { sack: 0 };

/** Returns the highest acknowledged sequence number. SACK blocks count only if the receiver has permitted them. */
function ackFor(receiver: TcpPeer): number {
  return (receiver.flags & IP_CT_TCP_FLAG_SACK_PERM) !== 0 ? highest.sack : segment.ack;
}

export const tcpFollower: SegmentTracker = {
  read({ view, tail }, off) {
    segment.read(view, off, tail);
    const { win, headerLen } = segment;
    if (win === 0 || headerLen < TCP_HLEN || off + headerLen > tail) return false;
    highest.sack = headerLen === TCP_HLEN ? segment.ack : highestSack(segment);
    return true;
  },

  expects(context, owner, dir) {
    const conn = owner as Conn;
    const tcp = conn.tcp!;
    const sender = dir === IP_CT_DIR_ORIGINAL ? tcp.orig : tcp.repl;
    const receiver = dir === IP_CT_DIR_ORIGINAL ? tcp.repl : tcp.orig;
    const ackWindow = sender.maxWin > MAX_ACK_WINDOW ? sender.maxWin : MAX_ACK_WINDOW;
    const sack = ackFor(receiver);
    return (
      ((segment.end - (sender.end - receiver.maxWin - 1)) | 0) > 0 &&
      ((segment.end - sender.maxEnd) | 0) <= 0 &&
      ((sack - receiver.end) | 0) <= 0 &&
      ((sack - (receiver.end - ackWindow - 1)) | 0) > 0 &&
      conn.timeoutNs > (context as Conntrack).now
    );
  },

  follow(context, owner, dir) {
    const conn = owner as Conn;
    const ct = context as Conntrack;
    const tcp = conn.tcp!;
    const { seq, ack, end, win } = segment;
    const sender = dir === IP_CT_DIR_ORIGINAL ? tcp.orig : tcp.repl;
    const receiver = dir === IP_CT_DIR_ORIGINAL ? tcp.repl : tcp.orig;
    tcpAdvance(sender, receiver, segment, end, ack, ackFor(receiver));
    tcpCountRetransmission(tcp, dir as CtDir, seq, ack, end, win);
    tcp.lastIndex = TCP_ACK_SET;
    tcp.lastDir = dir as CtDir;
    ct.refresh(conn, tcpLifetime(ct, tcp, TCP_CONNTRACK_ESTABLISHED, TCP_ACK_SET));
  },
};
