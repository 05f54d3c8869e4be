/** Loss detection by time, and its adaptation to reordering (RACK, RFC 8985; net/ipv4/tcp_recovery.c). */

import { MIB, snmpInc } from "../core/snmp.ts";
import { ackEvent } from "./tcp-ack-event.ts";
import {
  TCPCB_EVER_RETRANS,
  TCPCB_LOST,
  TCPCB_RACK_JUDGED,
  TCPCB_SACKED_ACKED,
  TCPCB_SACKED_RETRANS,
  waitsForRetransmit,
} from "./tcp-queue.ts";
import { TCP_TIMER_SLACK_NS, tcpResetXmitTimer } from "./tcp-rto.ts";
import { before, TCP_CA_RECOVERY, type TcpSock, TIME_REO_TIMEOUT } from "./tcp-sock.ts";

/** The number of recoveries for which a widened reordering window lasts. */
export const RACK_PERSIST = 16;
const MAX_STEPS = 255;

/** Marks a record as lost, including any retransmission of it. */
export function tcpMarkLost(sk: TcpSock, index: number): void {
  const { queue } = sk;
  const i = index & queue.mask;
  const state = queue.state[i];
  if ((state & TCPCB_SACKED_ACKED) !== 0 || waitsForRetransmit(state)) return;
  if ((state & TCPCB_LOST) === 0) sk.lostOut++;
  else snmpInc(sk.ns, MIB.TcpExtTCPLostRetransmit);
  if ((state & TCPCB_SACKED_RETRANS) !== 0) sk.retransOut--;
  queue.state[i] = (state | TCPCB_LOST) & ~TCPCB_SACKED_RETRANS;
  sk.lost++;
}

/** Returns the time since the record in slot `i` was last sent. */
export function tcpAgeUs(sk: TcpSock, i: number): number {
  return ((sk.ns.kernel.sim.now - sk.queue.sentNs[i]) / 1000) | 0;
}

/**
 * Notes the delivery of the record in slot `i`. Other segments are judged late against the one that was sent last
 * (tcp_rack_advance).
 */
export function tcpRackAdvance(sk: TcpSock, i: number): void {
  const { queue } = sk;
  const sentNs = queue.sentNs[i];
  if (sentNs >= ackEvent.newestSentNs) {
    ackEvent.newestSentNs = sentNs;
    ackEvent.newestSlot = i;
  }
  const rttUs = tcpAgeUs(sk, i);
  // An ACK that comes this soon, or echoes an older timestamp, is for an earlier transmission.
  if ((queue.state[i] & TCPCB_EVER_RETRANS) !== 0 && (rttUs < sk.minRttUs || echoesOlder(sk, i))) return;
  sk.rackAdvanced = true;
  sk.rackRttUs = rttUs;
  if (isOvertaken(sk, i)) return;
  sk.rackMstampNs = sentNs;
  sk.rackEndSeq = queue.end[i];
}

/** Reports whether a cumulative ACK echoes a time before the record's last transmission (tcp_skb_spurious_retrans). */
function echoesOlder(sk: TcpSock, i: number): boolean {
  if (before(sk.sndUna, sk.queue.end[i])) return false;
  return sk.echoesBefore((Math.floor(sk.queue.sentNs[i] / 1_000_000) + sk.tsOffset) | 0);
}

/** Reports whether a segment that was sent after the record in slot `i` has been delivered. */
function isOvertaken(sk: TcpSock, i: number): boolean {
  const sentNs = sk.queue.sentNs[i];
  return sentNs < sk.rackMstampNs || (sentNs === sk.rackMstampNs && before(sk.queue.end[i], sk.rackEndSeq));
}

/** Returns the reordering window: how late a segment may be before it counts as lost (tcp_rack_reo_wnd). */
function reoWindowUs(sk: TcpSock): number {
  if (sk.reordSeen === 0 && (sk.caState >= TCP_CA_RECOVERY || sk.sackedOut >= sk.reordering)) return 0;
  return Math.min((sk.minRttUs >> 2) * sk.rackSteps, sk.srttUs >> 3);
}

/** Widens the reordering window by one step for each round trip with a D-SACK (tcp_rack_update_reo_wnd). */
export function tcpRackAdaptWindow(sk: TcpSock): void {
  if (ackEvent.newestSentNs < 0) return;
  if (sk.rackDsackSeen && ackEvent.newestSentNs >= sk.rackStepNs) {
    sk.rackSteps = Math.min(sk.rackSteps + 1, MAX_STEPS);
    sk.rackStepNs = sk.ns.kernel.sim.now;
    sk.rackPersist = RACK_PERSIST;
  } else if (sk.rackPersist === 0) sk.rackSteps = 1;
  sk.rackDsackSeen = false;
}

/** Marks the overdue segments as lost. Returns the microseconds to wait for the other overtaken ones, or 0. */
export function tcpRackDetectLoss(sk: TcpSock): number {
  const { queue } = sk;
  const allowedUs = sk.rackRttUs + reoWindowUs(sk);
  let waitUs = 0;
  for (let index = queue.skipSacked(queue.head); index < queue.sent; index = queue.skipSacked(index + 1)) {
    const i = index & queue.mask;
    const state = queue.state[i];
    if ((state & TCPCB_RACK_JUDGED) !== 0 || waitsForRetransmit(state)) continue;
    if (!isOvertaken(sk, i)) {
      // All records after a first transmission were sent later still.
      if ((state & TCPCB_EVER_RETRANS) === 0) break;
      continue;
    }
    const remainingUs = allowedUs - tcpAgeUs(sk, i);
    if (remainingUs <= 0) {
      tcpMarkLost(sk, index);
      queue.state[i] |= TCPCB_RACK_JUDGED;
    } else if (remainingUs > waitUs) waitUs = remainingUs;
  }
  return waitUs;
}

/** Marks lost segments after an ACK. Reports whether it armed the reordering timer for others (tcp_rack_mark_lost). */
export function tcpRackMarkLost(sk: TcpSock): boolean {
  if (!sk.rackAdvanced) return false;
  sk.rackAdvanced = false;
  const waitUs = tcpRackDetectLoss(sk);
  if (waitUs > 0) tcpResetXmitTimer(sk, TIME_REO_TIMEOUT, waitUs * 1000 + TCP_TIMER_SLACK_NS);
  return waitUs > 0;
}
