/**
 * The sender's record of what arrived out of order: SACK (RFC 2018), D-SACK (RFC 2883), or a count of duplicate ACKs
 * (tcp_sacktag_write_queue in net/ipv4/tcp_input.c).
 */

import { MIB, snmpAdd, snmpInc } from "../core/snmp.ts";
import type { TcpOptions } from "../wire/tcp-options.ts";
import {
  ackEvent,
  FLAG_DATA_SACKED,
  FLAG_DSACK,
  FLAG_DSACK_TLP,
  FLAG_ORIGINAL_ARRIVED,
} from "./tcp-ack-event.ts";
import { tcpOf } from "./tcp-net.ts";
import { TCPCB_EVER_RETRANS, TCPCB_LOST, TCPCB_SACKED_ACKED, TCPCB_SACKED_RETRANS } from "./tcp-queue.ts";
import { tcpAgeUs, tcpRackAdvance } from "./tcp-rack.ts";
import { after, before, TCP_CA_LOSS, type TcpSock } from "./tcp-sock.ts";

/** The lowest sequence number that the current option shows to have arrived late. */
const late = { seq: 0 };

/**
 * Notes that the segment at `seq` arrived after higher ones, and raises `reordering` to that distance
 * (tcp_check_sack_reordering).
 */
export function tcpNoteReordering(sk: TcpSock, seq: number, mib: number): void {
  const bytes = (sk.highestSack() - seq) | 0;
  if (bytes <= 0) return;
  const segments = Math.ceil(bytes / sk.mssCache);
  if (segments > sk.reordering) sk.reordering = Math.min(segments, tcpOf(sk.ns).maxReordering);
  sk.reordSeen++;
  snmpInc(sk.ns, mib);
}

/** Marks the record in slot `i` as SACKed. */
function tagRecord(sk: TcpSock, i: number): void {
  const { queue } = sk;
  const state = queue.state[i];
  tcpRackAdvance(sk, i);
  if ((state & TCPCB_EVER_RETRANS) === 0) {
    if (before(queue.seq[i], ackEvent.priorSackHigh) && before(queue.seq[i], late.seq))
      late.seq = queue.seq[i];
    if (!after(queue.end[i], sk.highSeq)) ackEvent.flags |= FLAG_ORIGINAL_ARRIVED;
    const rttUs = tcpAgeUs(sk, i);
    if (rttUs > ackEvent.oldestRttUs) ackEvent.oldestRttUs = rttUs;
    if (ackEvent.rttUs < 0 || rttUs < ackEvent.rttUs) ackEvent.rttUs = rttUs;
  }
  // If an undo has cleared the loss, this is the original, and its retransmission is still in the network.
  if ((state & TCPCB_LOST) !== 0) {
    sk.lostOut--;
    if ((state & TCPCB_SACKED_RETRANS) !== 0) sk.retransOut--;
    queue.state[i] &= ~(TCPCB_LOST | TCPCB_SACKED_RETRANS);
  }
  queue.markSacked(i);
  if (after(queue.end[i], sk.highestSack())) sk.sackHigh = queue.end[i];
  sk.sackedOut++;
  ackEvent.delivered++;
  ackEvent.flags |= FLAG_DATA_SACKED;
}

function tagBlock(sk: TcpSock, left: number, right: number): void {
  const { queue } = sk;
  let index = queue.skipSacked(queue.firstFrom(left));
  for (
    ;
    index < queue.sent && !after(queue.end[index & queue.mask], right);
    index = queue.skipSacked(index + 1)
  )
    tagRecord(sk, index & queue.mask);
}

/** Counts needless retransmissions up to `end`. If all those of a recovery were needless, it can be undone. */
function countNeedless(sk: TcpSock, end: number, segments: number): void {
  if (sk.undoMarker !== 0 && sk.undoRetrans > 0 && after(end, sk.undoMarker))
    sk.undoRetrans = Math.max(sk.undoRetrans - segments, 0);
}

/** Applies a D-SACK to the retransmitted records that it covers. */
function tagDuplicates(sk: TcpSock, left: number, right: number): void {
  const { queue } = sk;
  for (let index = queue.firstFrom(left); index < queue.sent; index++) {
    const i = index & queue.mask;
    const state = queue.state[i];
    if (after(queue.end[i], right)) return;
    if ((state & TCPCB_EVER_RETRANS) === 0) continue;
    countNeedless(sk, queue.end[i], 1);
    if ((state & TCPCB_SACKED_ACKED) !== 0 && before(queue.seq[i], late.seq)) late.seq = queue.seq[i];
    if ((state & TCPCB_SACKED_RETRANS) !== 0) sk.retransOut--;
    queue.state[i] &= ~TCPCB_SACKED_RETRANS;
  }
}

/** Processes a block that reports duplicate data (tcp_check_dsack, tcp_dsack_seen). */
function processDsack(sk: TcpSock, left: number, right: number): void {
  const bytes = (right - left) | 0;
  const segments = bytes > 0 && bytes <= sk.maxWindow ? Math.ceil(bytes / sk.mssCache) : 0;
  if (segments === 1 && right === sk.tlpHighSeq) ackEvent.flags |= FLAG_DSACK_TLP;
  sk.dsackDups += segments;
  // More duplicates than retransmissions come from the network.
  if (segments === 0 || sk.dsackDups > sk.totalRetrans) {
    snmpInc(sk.ns, MIB.TcpExtTCPDSACKIgnoredDubious);
    return;
  }
  snmpAdd(sk.ns, MIB.TcpExtTCPDSACKRecvSegs, segments);
  if (sk.reordSeen > 0 && !ackEvent.has(FLAG_DSACK_TLP)) sk.rackDsackSeen = true;
  ackEvent.flags |= FLAG_DSACK;
  ackEvent.delivered += segments;
  if (after(right, ackEvent.priorUna)) tagDuplicates(sk, left, right);
  else countNeedless(sk, right, segments);
}

/** Processes the SACK option of a segment that acknowledges `ack`. */
export function tcpSackTag(sk: TcpSock, options: TcpOptions, ack: number): void {
  const { sackLeft, sackRight, sackCount } = options;
  late.seq = sk.sndNxt;
  const isOld = before(sackLeft[0], ack);
  if (isOld || (sackCount > 1 && !before(sackLeft[0], sackLeft[1]) && !after(sackRight[0], sackRight[1]))) {
    snmpInc(sk.ns, isOld ? MIB.TcpExtTCPDSACKRecv : MIB.TcpExtTCPDSACKOfoRecv);
    processDsack(sk, sackLeft[0], sackRight[0]);
  }
  // The newest block comes first in the option, and must be the last to set RACK's RTT.
  for (let b = sackCount - 1; b >= 0; b--)
    if (after(sackLeft[b], sk.sndUna) && before(sackLeft[b], sackRight[b]) && !after(sackRight[b], sk.sndNxt))
      tagBlock(sk, sackLeft[b], sackRight[b]);
  if (sk.caState !== TCP_CA_LOSS || sk.undoMarker !== 0)
    tcpNoteReordering(sk, late.seq, MIB.TcpExtTCPSACKReorder);
}

/** More duplicate ACKs than segments after a hole prove reordering (tcp_check_reno_reordering). */
function limitRenoSacks(sk: TcpSock, acked: number): void {
  const { inFlight } = sk.queue;
  const most = Math.max(inFlight - Math.max(sk.lostOut, 1), 0);
  if (sk.sackedOut <= most) return;
  sk.sackedOut = most;
  sk.reordering = Math.min(inFlight + acked, tcpOf(sk.ns).maxReordering);
  sk.reordSeen++;
  snmpInc(sk.ns, MIB.TcpExtTCPRenoReorder);
}

/** Without SACK, counts a duplicate ACK as one delivered segment (tcp_add_reno_sack). */
export function tcpAddRenoSack(sk: TcpSock): void {
  const prior = sk.sackedOut++;
  limitRenoSacks(sk, 0);
  if (sk.sackedOut > prior) ackEvent.delivered++;
}

/** Without SACK, one of `acked` segments filled the hole, and duplicate ACKs announced the rest (tcp_remove_reno_sacks). */
export function tcpRemoveRenoSacks(sk: TcpSock, acked: number): void {
  ackEvent.delivered += Math.max(acked - sk.sackedOut, 1);
  sk.sackedOut = Math.max(sk.sackedOut - (acked - 1), 0);
  limitRenoSacks(sk, acked);
}
