/**
 * Loss detection with RACK (RFC 8985; net/ipv4/tcp_recovery.c) and the congestion state machine
 * (tcp_fastretrans_alert).
 */

import { MIB, snmpInc } from "../core/snmp.ts";
import { JIFFY_NS } from "../sim/timer-wheel.ts";
import {
  tcpEndCwndReduction,
  tcpInitCwndReduction,
  tcpLossSsthresh,
  tcpSetCaState,
  tcpUndoCwndReduction,
} from "./tcp-cong.ts";
import { tcpEcnQueueCwr } from "./tcp-ecn.ts";
import { hystartReset } from "./tcp-hystart.ts";
import { tcpMtupLost } from "./tcp-mtu-probe.ts";
import { TCPCB_EVER_RETRANS, TCPCB_LOST, TCPCB_SACKED_ACKED, TCPCB_SACKED_RETRANS } from "./tcp-queue.ts";
import { TCP_TIMEOUT_MIN_NS, tcpResetXmitTimer } from "./tcp-rto.ts";
import {
  after,
  before,
  TCP_CA_CWR,
  TCP_CA_DISORDER,
  TCP_CA_LOSS,
  TCP_CA_OPEN,
  TCP_CA_RECOVERY,
  type TcpSock,
  TIME_REO_TIMEOUT,
} from "./tcp-sock.ts";

/** Marks a record as lost, including any retransmission of it. */
export function tcpMarkLost(sk: TcpSock, index: number): void {
  const { queue } = sk;
  const i = index & queue.mask;
  const state = queue.state[i];
  if ((state & TCPCB_SACKED_ACKED) !== 0) return;
  if ((state & TCPCB_LOST) === 0) {
    queue.state[i] |= TCPCB_LOST;
    sk.lostOut++;
  } else if ((state & TCPCB_SACKED_RETRANS) !== 0) snmpInc(sk.ns, MIB.TcpExtTCPLostRetransmit);
  if ((state & TCPCB_SACKED_RETRANS) !== 0) {
    queue.state[i] &= ~TCPCB_SACKED_RETRANS;
    sk.retransOut--;
  }
}

/**
 * Updates RACK's most recently delivered segment, against which others are judged late (tcp_rack_advance).
 */
export function tcpRackAdvance(sk: TcpSock, state: number, end: number, sentNs: number): void {
  const rttUs = Math.floor((sk.ns.kernel.sim.now - sentNs) / 1000);
  if (rttUs < sk.minRttUs && (state & TCPCB_EVER_RETRANS) !== 0) return;
  sk.rackRttUs = rttUs;
  if (sentNs > sk.rackMstampNs || (sentNs === sk.rackMstampNs && before(sk.rackEndSeq, end))) {
    sk.rackMstampNs = sentNs;
    sk.rackEndSeq = end;
  }
}

/** Returns the reordering window: how late a segment may be before it counts as lost (tcp_rack_reo_wnd). */
function reoWindowUs(sk: TcpSock): number {
  if (!sk.reordSeen) {
    if (sk.caState >= TCP_CA_RECOVERY) return 0;
    if (sk.sackedOut >= sk.reordering) return 0;
  }
  return Math.min(sk.minRttUs >> 2, sk.srttUs >> 3);
}

/**
 * Marks the segments that RACK considers lost. Returns the microseconds to wait for the remaining ones, or 0.
 */
function detectLoss(sk: TcpSock): number {
  const { queue } = sk;
  const { now } = sk.ns.kernel.sim;
  const reo = reoWindowUs(sk);
  let timeout = 0;
  for (let index = queue.head; index < queue.sent; index++) {
    const i = index & queue.mask;
    const state = queue.state[i];
    if ((state & TCPCB_SACKED_ACKED) !== 0) continue;
    if ((state & TCPCB_LOST) !== 0 && (state & TCPCB_SACKED_RETRANS) === 0) continue;
    const sentNs = queue.sentNs[i];
    const earlier =
      sentNs < sk.rackMstampNs || (sentNs === sk.rackMstampNs && before(queue.end[i], sk.rackEndSeq));
    if (!earlier) continue;
    const remaining = sk.rackRttUs + reo - Math.floor((now - sentNs) / 1000);
    if (remaining <= 0) tcpMarkLost(sk, index);
    else if (remaining > timeout) timeout = remaining;
  }
  return timeout;
}

/** Marks lost segments after an ACK and arms the reordering timer for the rest (tcp_rack_mark_lost). */
export function tcpRackMarkLost(sk: TcpSock): void {
  const timeout = detectLoss(sk);
  if (timeout === 0) return;
  const waitNs = Math.ceil((timeout * 1000) / JIFFY_NS) * JIFFY_NS;
  tcpResetXmitTimer(sk, TIME_REO_TIMEOUT, waitNs + TCP_TIMEOUT_MIN_NS);
}

/**
 * Without SACK, marks the first segment as lost on the third duplicate ACK or a partial ACK
 * (tcp_newreno_mark_lost).
 */
function tcpNewrenoMarkLost(sk: TcpSock, advanced: boolean): void {
  const { queue } = sk;
  if (queue.inFlight === 0) return;
  if (
    (sk.caState < TCP_CA_RECOVERY && sk.sackedOut >= sk.reordering) ||
    (sk.caState === TCP_CA_RECOVERY && advanced)
  )
    if ((queue.state[queue.head & queue.mask] & TCPCB_LOST) === 0) tcpMarkLost(sk, queue.head);
}

function initUndo(sk: TcpSock): void {
  sk.undoMarker = sk.sndUna === 0 ? 1 : sk.sndUna;
  sk.undoRetrans = sk.retransOut > 0 ? sk.retransOut : 0;
}

export function tcpEnterRecovery(sk: TcpSock): void {
  snmpInc(sk.ns, sk.sackOk ? MIB.TcpExtTCPSackRecovery : MIB.TcpExtTCPRenoRecovery);
  sk.priorSsthresh = 0;
  initUndo(sk);
  if (sk.caState < TCP_CA_CWR) {
    sk.priorSsthresh = Math.max(
      sk.sndSsthresh === 0x7fffffff ? sk.sndCwnd : sk.sndSsthresh,
      (sk.sndCwnd * 3) >> 2,
    );
    tcpInitCwndReduction(sk);
  }
  tcpSetCaState(sk, TCP_CA_RECOVERY);
}

/** Marks everything in flight as lost after a retransmission timeout (tcp_enter_loss). */
export function tcpEnterLoss(sk: TcpSock): void {
  const { queue } = sk;
  for (let index = queue.head; index < queue.sent; index++) {
    const i = index & queue.mask;
    if (!sk.sackOk) queue.state[i] &= ~TCPCB_SACKED_ACKED;
    tcpMarkLost(sk, index);
  }
  if (!sk.sackOk) sk.sackedOut = 0;
  if (
    sk.caState <= TCP_CA_DISORDER ||
    !before(sk.sndUna, sk.highSeq) ||
    (sk.caState === TCP_CA_LOSS && sk.retransmits === 0)
  ) {
    sk.priorSsthresh = Math.max(
      sk.sndSsthresh === 0x7fffffff ? sk.sndCwnd : sk.sndSsthresh,
      (sk.sndCwnd * 3) >> 2,
    );
    sk.priorCwnd = sk.sndCwnd;
    sk.sndSsthresh = tcpLossSsthresh(sk);
    initUndo(sk);
  }
  sk.sndCwnd = sk.packetsInFlight() + 1;
  sk.sndCwndCnt = 0;
  sk.sndCwndStampNs = sk.ns.kernel.sim.now;
  tcpSetCaState(sk, TCP_CA_LOSS);
  sk.cubic.reset();
  hystartReset(sk);
  sk.highSeq = sk.sndNxt;
  sk.tlpHighSeq = 0;
  tcpEcnQueueCwr(sk);
}

/**
 * Reports whether the retransmission was spurious because the original was acknowledged (tcp_packet_delayed,
 * tcp_may_undo).
 */
function mayUndo(sk: TcpSock): boolean {
  if (sk.undoMarker === 0) return false;
  if (sk.undoRetrans <= 0) return true;
  return (
    sk.retransStampMs !== 0 && sk.sawTstamp && sk.rcvTsEcr !== 0 && before(sk.rcvTsEcr, sk.retransStampMs)
  );
}

function undo(sk: TcpSock): void {
  const { queue } = sk;
  for (let index = queue.head; index < queue.sent; index++) queue.state[index & queue.mask] &= ~TCPCB_LOST;
  sk.lostOut = 0;
  tcpUndoCwndReduction(sk);
}

/** Returns to the Open state once all data of the recovery episode is acknowledged. */
function leaveEpisode(sk: TcpSock): void {
  if (mayUndo(sk)) {
    snmpInc(sk.ns, sk.caState === TCP_CA_LOSS ? MIB.TcpExtTCPLossUndo : MIB.TcpExtTCPFullUndo);
    tcpUndoCwndReduction(sk);
  } else if (sk.caState === TCP_CA_RECOVERY) tcpEndCwndReduction(sk);
  tcpSetCaState(sk, TCP_CA_OPEN);
  sk.undoMarker = 0;
  sk.retransStampMs = 0;
}

/** Reduces the window after an ECN mark, without retransmitting (tcp_enter_cwr). */
function enterCwr(sk: TcpSock): void {
  sk.priorSsthresh = 0;
  if (sk.caState >= TCP_CA_CWR) return;
  sk.undoMarker = 0;
  tcpInitCwndReduction(sk);
  tcpSetCaState(sk, TCP_CA_CWR);
}

/**
 * Updates the congestion state after a dubious ACK (tcp_fastretrans_alert). `advanced` is true if the ACK
 * moved SND.UNA, and `ece` if it echoes a congestion mark. Returns true if an MTU probe was lost, which the
 * caller must retransmit.
 */
export function tcpFastretransAlert(sk: TcpSock, advanced: boolean, ece: boolean): boolean {
  if (ece) sk.priorSsthresh = 0;
  if (sk.caState === TCP_CA_CWR) {
    // Stay in CWR until data above `highSeq` is acknowledged, which proves that the peer received the CWR
    // flag.
    if (after(sk.sndUna, sk.highSeq)) {
      tcpEndCwndReduction(sk);
      tcpSetCaState(sk, TCP_CA_OPEN);
    }
  } else if (sk.caState === TCP_CA_OPEN) {
    sk.retransStampMs = 0;
  } else if (!before(sk.sndUna, sk.highSeq) && sk.caState !== TCP_CA_DISORDER) {
    const keep = !sk.sackOk && sk.sndUna === sk.highSeq;
    if (!keep) {
      if (!sk.sackOk) sk.sackedOut = 0;
      leaveEpisode(sk);
    }
  }
  if (sk.caState === TCP_CA_LOSS) {
    if (advanced && mayUndo(sk)) {
      snmpInc(sk.ns, MIB.TcpExtTCPLossUndo);
      undo(sk);
      tcpSetCaState(sk, TCP_CA_OPEN);
      sk.retransmits = 0;
      sk.undoMarker = 0;
      return false;
    }
    identifyLoss(sk, advanced);
    return false;
  }
  identifyLoss(sk, advanced);
  if (sk.caState === TCP_CA_RECOVERY) {
    if (advanced && mayUndo(sk) && sk.retransOut === 0) {
      snmpInc(sk.ns, sk.undoRetrans <= 0 ? MIB.TcpExtTCPDSACKUndo : MIB.TcpExtTCPPartialUndo);
      undo(sk);
      tcpSetCaState(sk, TCP_CA_DISORDER);
    }
    return false;
  }
  if (sk.lostOut > 0) {
    if (tcpMtupLost(sk)) return true;
    tcpEnterRecovery(sk);
    return false;
  }
  if (ece) enterCwr(sk);
  if (sk.caState <= TCP_CA_DISORDER) tcpSetCaState(sk, sk.sackedOut > 0 ? TCP_CA_DISORDER : TCP_CA_OPEN);
  return false;
}

function identifyLoss(sk: TcpSock, advanced: boolean): void {
  if (sk.sackOk) tcpRackMarkLost(sk);
  else tcpNewrenoMarkLost(sk, advanced);
}
