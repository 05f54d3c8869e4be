/**
 * Sender-side ACK processing (tcp_ack, tcp_clean_rtx_queue and tcp_sacktag_write_queue in
 * net/ipv4/tcp_input.c).
 */

import { MIB, snmpAdd, snmpInc } from "../core/snmp.ts";
import { neighConfirm } from "../inet/neighbour.ts";
import { TCP_SYN } from "../wire/tcp.ts";
import type { TcpOptions } from "../wire/tcp-options.ts";
import { CHRONO_BUSY, tcpChronoStop } from "./tcp-chrono.ts";
import { inCwndReduction, tcpCongAvoid, tcpCwndReduction, tcpLossSsthresh } from "./tcp-cong.ts";
import { tcpEcnAcceptCwr, tcpEcnEchoed } from "./tcp-ecn.ts";
import { hystartAcked } from "./tcp-hystart.ts";
import { tcpMtupAcked } from "./tcp-mtu-probe.ts";
import { tcpSimpleRetransmit } from "./tcp-pmtu.ts";
import { TCPCB_EVER_RETRANS, TCPCB_LOST, TCPCB_SACKED_ACKED, TCPCB_SACKED_RETRANS } from "./tcp-queue.ts";
import { tcpFastretransAlert, tcpRackAdvance } from "./tcp-recovery.ts";
import {
  tcpProbe0WhenNs,
  tcpRearmRto,
  tcpResetXmitTimer,
  tcpRttEstimator,
  tcpScheduleLossProbe,
  tcpSetRto,
  tcpUpdatePacing,
} from "./tcp-rto.ts";
import {
  ACK_NOW,
  after,
  before,
  TCP_CA_OPEN,
  TCP_CA_RECOVERY,
  type TcpSock,
  TIME_NONE,
  TIME_PROBE0,
  TIME_REO_TIMEOUT,
} from "./tcp-sock.ts";
import { tcpCurrentMss } from "./tcp-window.ts";
import { tcpXmitRetransmitQueue } from "./tcp-xmit.ts";

const MIN_RTT_WINDOW_NS = 300_000_000_000;

/** Result for an ACK that is too old to be valid for this connection (RFC 5961 section 5). */
export const TCP_ACK_TOO_OLD = -2;

/** Scratch state of the ACK being processed, reused to avoid an allocation per packet. */
const result = {
  rttNs: -1,
  caRttNs: -1,
  acked: 0,
  delivered: 0,
  dsack: false,
  sackedNew: false,
  synAcked: false,
};

/** Reports whether a segment is recent enough to update the send window (tcp_may_update_window). */
function mayUpdateWindow(sk: TcpSock, ack: number, seq: number, window: number): boolean {
  return after(ack, sk.sndUna) || after(seq, sk.sndWl1) || (seq === sk.sndWl1 && window > sk.sndWnd);
}

/** Updates the send window and reports whether the segment was allowed to (tcp_ack_update_window). */
function updateWindow(sk: TcpSock, ack: number, seq: number, window: number): boolean {
  if (!mayUpdateWindow(sk, ack, seq, window)) return false;
  sk.sndWl1 = seq;
  if (sk.sndWnd !== window) {
    sk.sndWnd = window;
    if (window > sk.maxWindow) sk.maxWindow = window;
  }
  return true;
}

/** Marks the queued segments that one SACK block covers. */
function sackBlock(sk: TcpSock, left: number, right: number): void {
  const { queue } = sk;
  for (let index = queue.head; index < queue.sent; index++) {
    const i = index & queue.mask;
    if (!before(queue.seq[i], right)) break;
    const state = queue.state[i];
    if ((state & TCPCB_SACKED_ACKED) !== 0) continue;
    if (before(queue.seq[i], left) || after(queue.end[i], right)) continue;
    if ((state & TCPCB_LOST) !== 0) sk.lostOut--;
    if ((state & TCPCB_SACKED_RETRANS) !== 0) sk.retransOut--;
    else if ((state & TCPCB_EVER_RETRANS) === 0 && hasSackedAbove(sk, index)) sk.reordSeen = true;
    queue.state[i] = (state | TCPCB_SACKED_ACKED) & ~(TCPCB_LOST | TCPCB_SACKED_RETRANS);
    sk.sackedOut++;
    result.delivered++;
    result.sackedNew = true;
    tcpRackAdvance(sk, state, queue.end[i], queue.sentNs[i]);
    if ((state & TCPCB_EVER_RETRANS) === 0) sampleRtt(sk, i);
  }
}

/**
 * Takes RTT samples: the oldest acknowledged segment feeds the RTO and the newest feeds congestion control.
 */
function sampleRtt(sk: TcpSock, i: number): void {
  result.caRttNs = sk.ns.kernel.sim.now - sk.queue.sentNs[i];
  if (result.rttNs < 0) result.rttNs = result.caRttNs;
}

function hasSackedAbove(sk: TcpSock, index: number): boolean {
  const { queue } = sk;
  for (let at = index + 1; at < queue.sent; at++)
    if ((queue.state[at & queue.mask] & TCPCB_SACKED_ACKED) !== 0)
      return sk.sackHigh !== 0 && before(queue.seq[at & queue.mask], sk.sackHigh);
  return false;
}

/** Processes the SACK option of an ACK. The first block may report a duplicate (D-SACK, RFC 2883). */
function sackTag(sk: TcpSock, options: TcpOptions, ack: number): void {
  const { sackLeft, sackRight, sackCount } = options;
  let first = 0;
  const duplicate =
    before(sackLeft[0], ack) ||
    (sackCount > 1 && !before(sackLeft[0], sackLeft[1]) && !after(sackRight[0], sackRight[1]));
  if (duplicate) {
    first = 1;
    result.dsack = true;
    snmpInc(sk.ns, before(sackLeft[0], ack) ? MIB.TcpExtTCPDSACKRecv : MIB.TcpExtTCPDSACKOfoRecv);
    if (sk.undoMarker !== 0 && sk.undoRetrans > 0 && after(sackRight[0], sk.undoMarker)) sk.undoRetrans--;
  }
  let high = sk.sackHigh;
  for (let b = first; b < sackCount; b++) {
    if (
      !after(sackRight[b], sk.sndUna) ||
      after(sackRight[b], sk.sndNxt) ||
      !before(sackLeft[b], sackRight[b])
    )
      continue;
    sackBlock(sk, sackLeft[b], sackRight[b]);
    if (high === 0 || after(sackRight[b], high)) high = sackRight[b];
  }
  sk.sackHigh = high;
}

/** Removes a fully acknowledged segment from the in-flight counters. */
function recordAcked(sk: TcpSock, i: number): void {
  const { queue } = sk;
  const state = queue.state[i];
  if ((state & TCPCB_SACKED_RETRANS) !== 0) sk.retransOut--;
  if ((state & TCPCB_SACKED_ACKED) !== 0) sk.sackedOut--;
  else {
    result.delivered++;
    tcpRackAdvance(sk, state, queue.end[i], queue.sentNs[i]);
    if ((state & TCPCB_EVER_RETRANS) === 0) sampleRtt(sk, i);
  }
  if ((state & TCPCB_LOST) !== 0) sk.lostOut--;
  if ((queue.flags[i] & TCP_SYN) !== 0) {
    result.synAcked = true;
    sk.retransStampMs = 0;
  } else result.acked++;
}

/** Removes acknowledged segments from the retransmit queue. */
function cleanRtxQueue(sk: TcpSock, ack: number): void {
  const { queue } = sk;
  while (queue.head < queue.sent) {
    const i = queue.head & queue.mask;
    if (after(queue.end[i], ack)) {
      if (before(queue.seq[i], ack)) queue.seq[i] = ack;
      break;
    }
    recordAcked(sk, i);
    queue.shift();
  }
  if (queue.inFlight === 0) tcpChronoStop(sk, CHRONO_BUSY);
  if (sk.sackHigh !== 0 && !after(sk.sackHigh, ack)) sk.sackHigh = 0;
}

/**
 * Emulates SACK by counting each duplicate ACK as one delivered segment (tcp_add_reno_sack,
 * tcp_remove_reno_sacks).
 */
function renoSacks(sk: TcpSock, acked: number, duplicate: boolean): void {
  if (duplicate) {
    sk.sackedOut = Math.min(sk.sackedOut + 1, Math.max(sk.queue.inFlight - 1, 0));
    result.delivered++;
  } else if (acked > 0) sk.sackedOut = acked - 1 >= sk.sackedOut ? 0 : sk.sackedOut - (acked - 1);
  if (sk.sackedOut + sk.lostOut > sk.queue.inFlight)
    sk.sackedOut = Math.max(sk.queue.inFlight - sk.lostOut, 0);
}

/**
 * Updates the RTT from a segment that was never retransmitted, or from the echoed timestamp
 * (tcp_ack_update_rtt).
 */
function updateRtt(sk: TcpSock, advanced: boolean): void {
  let us = result.rttNs >= 0 ? Math.floor(result.rttNs / 1000) : -1;
  let caUs = Math.floor(result.caRttNs / 1000);
  if (us < 0 && advanced && sk.sawTstamp && sk.rcvTsEcr !== 0) {
    const ms = (sk.timestamp() - sk.rcvTsEcr) | 0;
    if (ms >= 0 && ms < 2_000_000) us = Math.max(ms, 1) * 1000;
    caUs = us;
  }
  if (us < 0) return;
  const { now } = sk.ns.kernel.sim;
  if (caUs <= sk.minRttUs || now - sk.minRttStampNs > MIN_RTT_WINDOW_NS) {
    sk.minRttUs = caUs;
    sk.minRttStampNs = now;
  }
  hystartAcked(sk, caUs);
  tcpRttEstimator(sk, us);
  tcpSetRto(sk);
  sk.backoff = 0;
}

/**
 * Ends a tail loss probe episode, reducing the congestion window if the probe repaired a loss
 * (tcp_process_tlp_ack).
 */
function processTlpAck(sk: TcpSock, ack: number): void {
  if (before(ack, sk.tlpHighSeq)) return;
  if (!sk.tlpRetrans || result.dsack) sk.tlpHighSeq = 0;
  else if (after(ack, sk.tlpHighSeq)) {
    sk.tlpHighSeq = 0;
    sk.sndSsthresh = tcpLossSsthresh(sk);
    sk.sndCwnd = sk.sndSsthresh;
    snmpInc(sk.ns, MIB.TcpExtTCPLossProbeRecovery);
  } else if (!result.sackedNew && result.delivered === 0) sk.tlpHighSeq = 0;
}

/** Stops zero-window probing if the next segment now fits, and otherwise restarts it (tcp_ack_probe). */
function ackProbe(sk: TcpSock): void {
  const { queue } = sk;
  if (!queue.hasUnsent) return;
  const i = queue.sent & queue.mask;
  if (!after(queue.end[i], sk.wndEnd())) {
    sk.backoff = 0;
    if (sk.timePending === TIME_PROBE0) {
      sk.timePending = TIME_NONE;
      sk.writeTimer.cancel();
    }
  } else if (queue.inFlight === 0) tcpResetXmitTimer(sk, TIME_PROBE0, tcpProbe0WhenNs(sk));
}

/** Grows or reduces the congestion window after an ACK (tcp_cong_control). */
function congControl(sk: TcpSock, advanced: boolean, lost: number): void {
  if (inCwndReduction(sk)) tcpCwndReduction(sk, result.delivered, lost, advanced);
  else if (sk.caState === TCP_CA_OPEN ? advanced : result.delivered > 0) tcpCongAvoid(sk, result.delivered);
  tcpUpdatePacing(sk);
}

/** Schedules a tail loss probe or restarts the retransmission timer after progress (tcp_set_xmit_timer). */
function setXmitTimer(sk: TcpSock): void {
  if (sk.timePending === TIME_REO_TIMEOUT && sk.queue.inFlight > 0) return;
  if (!tcpScheduleLossProbe(sk, true)) tcpRearmRto(sk);
}

/**
 * Processes the acknowledgment in a segment (tcp_ack). `window` is already scaled, and `sacks` holds any SACK
 * blocks.
 *
 * @returns 1 if accepted, 0 for an old ACK, -1 if it acknowledges unsent data, or TCP_ACK_TOO_OLD
 */
export function tcpAck(
  sk: TcpSock,
  ack: number,
  seq: number,
  window: number,
  hasData: boolean,
  sacks: TcpOptions | null,
  flags = 0,
): number {
  const priorUna = sk.sndUna;
  result.rttNs = -1;
  result.caRttNs = -1;
  result.acked = 0;
  result.delivered = 0;
  result.dsack = false;
  result.sackedNew = false;
  result.synAcked = false;
  if (before(ack, priorUna)) {
    if (before(ack, (priorUna - Math.min(sk.maxWindow, sk.bytesAcked)) | 0)) return TCP_ACK_TOO_OLD;
    if (sacks !== null && sacks.sackCount > 0 && sk.queue.inFlight > 0) {
      sackTag(sk, sacks, ack);
      finishAck(sk, false, false);
    }
    return 0;
  }
  if (after(ack, sk.sndNxt)) return -1;
  const advanced = after(ack, priorUna);
  const priorInFlight = sk.queue.inFlight;
  const windowUpdate = updateWindow(sk, ack, seq, window);
  if (advanced) {
    sk.retransmits = 0;
    sk.bytesAcked += (ack - priorUna) >>> 0;
    sk.sndUna = ack;
  }
  if (tcpEcnAcceptCwr(sk, flags) && hasData) sk.ackPending |= ACK_NOW;
  sk.probesOut = 0;
  sk.rcvTstampNs = sk.ns.kernel.sim.now;
  if (priorInFlight === 0) {
    ackProbe(sk);
    return 1;
  }
  if (sacks !== null && sacks.sackCount > 0 && sk.sackOk) sackTag(sk, sacks, ack);
  if (advanced) cleanRtxQueue(sk, ack);
  if (sk.mtuProbe !== null) tcpMtupAcked(sk, sk.mtuProbe);
  if (!sk.sackOk) renoSacks(sk, result.acked, !advanced && !hasData && !windowUpdate);
  updateRtt(sk, advanced);
  if (sk.tlpHighSeq !== 0) processTlpAck(sk, ack);
  if (advanced && sk.dst !== null) neighConfirm(sk.dst, sk.daddr);
  if (advanced) setXmitTimer(sk);
  finishAck(sk, advanced, tcpEcnEchoed(sk, flags));
  return 1;
}

/** Updates the congestion state and window, and retransmits lost segments. */
function finishAck(sk: TcpSock, advanced: boolean, ece: boolean): void {
  const priorLost = sk.lostOut;
  const dubious = !advanced || ece || result.sackedNew || sk.caState !== TCP_CA_OPEN || sk.sackedOut > 0;
  if (dubious && tcpFastretransAlert(sk, advanced, ece)) tcpSimpleRetransmit(sk, tcpCurrentMss(sk));
  snmpAdd(sk.ns, MIB.TcpExtTCPDelivered, result.delivered);
  if (ece) snmpAdd(sk.ns, MIB.TcpExtTCPDeliveredCE, result.delivered);
  congControl(sk, advanced, Math.max(sk.lostOut - priorLost, 0));
  if (sk.lostOut > sk.retransOut && sk.caState >= TCP_CA_RECOVERY) tcpXmitRetransmitQueue(sk);
}
