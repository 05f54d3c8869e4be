/** The congestion state machine (tcp_fastretrans_alert and tcp_enter_loss in net/ipv4/tcp_input.c). */

import { MIB, snmpInc } from "../core/snmp.ts";
import { MS } from "../sim/sim.ts";
import {
  ackEvent,
  FLAG_DATA_SACKED,
  FLAG_DSACK,
  FLAG_DSACK_TLP,
  FLAG_ECE,
  FLAG_NOT_DUP,
  FLAG_ORIGINAL_ARRIVED,
  FLAG_SET_TIMER,
  FLAG_UNA_ADVANCED,
} from "./tcp-ack-event.ts";
import {
  currentSsthresh,
  inCwndReduction,
  tcpEndCwndReduction,
  tcpEnterCwr,
  tcpInitCwndReduction,
  tcpSetCaState,
} from "./tcp-cong.ts";
import { tcpEcnQueueCwr } from "./tcp-ecn.ts";
import { tcpMtupLost } from "./tcp-mtu-probe.ts";
import { tcpOf } from "./tcp-net.ts";
import { TCPCB_LOST, TCPCB_SACKED_ACKED } from "./tcp-queue.ts";
import { RACK_PERSIST, tcpAgeUs, tcpMarkLost, tcpRackMarkLost } from "./tcp-rack.ts";
import { tcpResetXmitTimer } from "./tcp-rto.ts";
import { tcpAddRenoSack, tcpNoteReordering } from "./tcp-sack.ts";
import {
  after,
  before,
  TCP_CA_CWR,
  TCP_CA_DISORDER,
  TCP_CA_LOSS,
  TCP_CA_OPEN,
  TCP_CA_RECOVERY,
  type TcpSock,
  TIME_RETRANS,
} from "./tcp-sock.ts";
import {
  tcpAllWereDuplicates,
  tcpExpireRetransStamp,
  tcpHasRetransmitted,
  tcpInitUndo,
  tcpMayUndo,
  tcpUndo,
  tcpUnmarkLost,
  tcpWasOnlyDelayed,
} from "./tcp-undo.ts";

/** What to send after an ACK: nothing special, the lost segments, new data to test a timeout, or a lost MTU probe's data. */
export const REXMIT_NONE = 0;
const REXMIT_LOST = 1;
export const REXMIT_NEW = 2;
export const REXMIT_MTU_PROBE = 3;

/** The shortest wait for an ACK that disproves reneging. */
const RENEGING_WAIT_NS = 10 * MS;

export function tcpEnterRecovery(sk: TcpSock, isEcnEcho: boolean): void {
  snmpInc(sk.ns, sk.sackOk ? MIB.TcpExtTCPSackRecovery : MIB.TcpExtTCPRenoRecovery);
  tcpExpireRetransStamp(sk);
  tcpInitUndo(sk);
  sk.priorSsthresh = isEcnEcho || inCwndReduction(sk) ? 0 : currentSsthresh(sk);
  if (!inCwndReduction(sk)) tcpInitCwndReduction(sk);
  tcpSetCaState(sk, TCP_CA_RECOVERY);
}

/** Reports whether the peer asks for data that it has SACKed, and so has discarded it. */
function isReneging({ queue }: TcpSock): boolean {
  return queue.inFlight > 0 && (queue.state[queue.head & queue.mask] & TCPCB_SACKED_ACKED) !== 0;
}

/** Marks the first segment as lost, and all that are older than a round trip (tcp_timeout_mark_lost). */
function markTimedOut(sk: TcpSock): void {
  const { queue } = sk;
  const reneges = isReneging(sk);
  if (reneges) snmpInc(sk.ns, MIB.TcpExtTCPSACKReneging);
  if (reneges || !sk.sackOk) sk.sackedOut = 0;
  for (let index = queue.head; index < queue.sent; index++) {
    const i = index & queue.mask;
    if (reneges) queue.state[i] &= ~TCPCB_SACKED_ACKED;
    if (reneges || index === queue.head || tcpAgeUs(sk, i) >= sk.rackRttUs) tcpMarkLost(sk, index);
  }
}

/** Restarts from one segment after a retransmission timeout (tcp_enter_loss). */
export function tcpEnterLoss(sk: TcpSock): void {
  const net = tcpOf(sk.ns);
  const wasOpen = sk.caState <= TCP_CA_DISORDER;
  markTimedOut(sk);
  if (wasOpen || !before(sk.sndUna, sk.highSeq) || (sk.caState === TCP_CA_LOSS && sk.retransmits === 0)) {
    sk.priorSsthresh = currentSsthresh(sk);
    sk.priorCwnd = sk.sndCwnd;
    sk.sndSsthresh = sk.ca.ssthresh(sk);
    tcpInitUndo(sk);
  }
  sk.sndCwnd = sk.packetsInFlight() + 1;
  sk.sndCwndCnt = 0;
  sk.sndCwndStampNs = sk.ns.kernel.sim.now;
  if (wasOpen && sk.sackedOut >= net.reordering) sk.reordering = Math.min(sk.reordering, net.reordering);
  const isProbingMtu = sk.mtuProbe !== null && sk.mtuProbe.size !== 0;
  sk.frto = net.frto !== 0 && (sk.caState < TCP_CA_RECOVERY || sk.retransmits > 0) && !isProbingMtu;
  tcpSetCaState(sk, TCP_CA_LOSS);
  sk.highSeq = sk.sndNxt;
  sk.tlpHighSeq = 0;
  tcpEcnQueueCwr(sk);
}

function isDuplicateAck(): boolean {
  return !ackEvent.has(FLAG_UNA_ADVANCED | FLAG_NOT_DUP | FLAG_DSACK);
}

/** Selects Open, or Disorder while segments are missing (tcp_try_keep_open). */
function reopen(sk: TcpSock): void {
  const state = sk.sackedOut + sk.lostOut > 0 || tcpHasRetransmitted(sk) ? TCP_CA_DISORDER : TCP_CA_OPEN;
  if (state === sk.caState) return;
  tcpSetCaState(sk, state);
  sk.highSeq = sk.sndNxt;
}

/** Selects the state if nothing is lost (tcp_try_to_open). */
function settleWithoutLoss(sk: TcpSock): void {
  tcpExpireRetransStamp(sk);
  if (ackEvent.has(FLAG_ECE)) tcpEnterCwr(sk);
  if (sk.caState !== TCP_CA_CWR) reopen(sk);
}

/** Ends a loss probe's episode, and reduces the window if the probe repaired a loss (tcp_process_tlp_ack). */
export function tcpProcessTlpAck(sk: TcpSock): void {
  if (before(sk.sndUna, sk.tlpHighSeq)) return;
  if (!sk.tlpRetrans || ackEvent.has(FLAG_DSACK_TLP)) sk.tlpHighSeq = 0;
  else if (after(sk.sndUna, sk.tlpHighSeq)) {
    tcpInitCwndReduction(sk);
    tcpSetCaState(sk, TCP_CA_CWR);
    tcpEndCwndReduction(sk);
    reopen(sk);
    snmpInc(sk.ns, MIB.TcpExtTCPLossProbeRecovery);
  } else if (!ackEvent.has(FLAG_UNA_ADVANCED | FLAG_NOT_DUP | FLAG_DATA_SACKED)) sk.tlpHighSeq = 0;
}

/**
 * Returns to Open, and reports whether it did. Without SACK, that needs an ACK for new data, because the duplicate
 * ACKs for needless retransmissions would start another recovery (RFC 6582).
 */
function leaveEpisode(sk: TcpSock): boolean {
  if (!sk.sackOk && sk.sndUna === sk.highSeq) {
    tcpExpireRetransStamp(sk);
    return false;
  }
  tcpSetCaState(sk, TCP_CA_OPEN);
  return true;
}

/** Ends Recovery or Loss once all its data is acknowledged, and reports whether it did (tcp_try_undo_recovery). */
function completeEpisode(sk: TcpSock): boolean {
  if (tcpMayUndo(sk)) tcpUndo(sk, sk.caState === TCP_CA_LOSS ? MIB.TcpExtTCPLossUndo : MIB.TcpExtTCPFullUndo);
  else if (sk.rackPersist > 0) sk.rackPersist--;
  return leaveEpisode(sk);
}

function undoByDsack(sk: TcpSock): boolean {
  if (!tcpAllWereDuplicates(sk)) return false;
  sk.rackPersist = Math.min(sk.rackPersist + 1, RACK_PERSIST);
  tcpUndo(sk, MIB.TcpExtTCPDSACKUndo);
  return true;
}

/** Reverts a timeout that the ACK proves spurious, and reports whether it did (tcp_try_undo_loss). */
function undoTimeout(sk: TcpSock): boolean {
  const byEcho = ackEvent.has(FLAG_UNA_ADVANCED) && tcpMayUndo(sk);
  if (!byEcho && !(sk.frto && ackEvent.has(FLAG_ORIGINAL_ARRIVED))) return false;
  tcpUnmarkLost(sk);
  tcpUndo(sk, MIB.TcpExtTCPLossUndo);
  if (!byEcho) snmpInc(sk.ns, MIB.TcpExtTCPSpuriousRTOs);
  sk.retransmits = 0;
  if (!byEcho || sk.sackOk) leaveEpisode(sk);
  return true;
}

/** Processes an ACK after a timeout. F-RTO first sends new data, to see whether the old is lost (RFC 5682). */
function ackInLoss(sk: TcpSock): number {
  if (undoTimeout(sk)) return REXMIT_NONE;
  const advanced = ackEvent.has(FLAG_UNA_ADVANCED);
  const hasSentNew = after(sk.sndNxt, sk.highSeq);
  if (hasSentNew && (ackEvent.has(FLAG_DATA_SACKED) || isDuplicateAck())) sk.frto = false;
  if (!before(sk.sndUna, sk.highSeq)) {
    completeEpisode(sk);
    return REXMIT_NONE;
  }
  if (sk.frto && advanced && !hasSentNew) {
    if (sk.queue.hasUnsent && after(sk.wndEnd(), sk.sndNxt)) return REXMIT_NEW;
    sk.frto = false;
  }
  if (!sk.sackOk) {
    if (hasSentNew && isDuplicateAck()) tcpAddRenoSack(sk);
    else if (advanced) sk.sackedOut = 0;
  }
  return REXMIT_LOST;
}

function ackInRecovery(sk: TcpSock): number {
  if (!sk.sackOk && isDuplicateAck()) tcpAddRenoSack(sk);
  if (ackEvent.has(FLAG_UNA_ADVANCED) && tcpWasOnlyDelayed(sk)) {
    tcpNoteReordering(sk, ackEvent.priorUna, MIB.TcpExtTCPTSReorder);
    // The other holes may be late too, so only new data follows until the retransmissions are accounted for.
    if (sk.retransOut > 0) return REXMIT_NONE;
    tcpExpireRetransStamp(sk);
    tcpUnmarkLost(sk);
    tcpUndo(sk, MIB.TcpExtTCPPartialUndo);
    reopen(sk);
  }
  if (undoByDsack(sk)) settleWithoutLoss(sk);
  identifyLoss(sk);
  if (sk.caState === TCP_CA_RECOVERY) return REXMIT_LOST;
  if (sk.lostOut === 0) return REXMIT_NONE;
  tcpEnterRecovery(sk, ackEvent.has(FLAG_ECE));
  return REXMIT_LOST;
}

/** Starts a recovery if the ACK reveals a loss. */
function ackOutsideRecovery(sk: TcpSock): number {
  if (!sk.sackOk) {
    if (ackEvent.has(FLAG_UNA_ADVANCED)) sk.sackedOut = 0;
    else if (isDuplicateAck()) tcpAddRenoSack(sk);
  }
  if (sk.caState <= TCP_CA_DISORDER) undoByDsack(sk);
  identifyLoss(sk);
  if (sk.lostOut === 0) {
    settleWithoutLoss(sk);
    return REXMIT_NONE;
  }
  if (tcpMtupLost(sk)) return REXMIT_MTU_PROBE;
  tcpEnterRecovery(sk, ackEvent.has(FLAG_ECE));
  return REXMIT_LOST;
}

/** Marks lost segments. Without SACK, that is the first one, after enough duplicate ACKs or a partial ACK. */
function identifyLoss(sk: TcpSock): void {
  const { queue, caState } = sk;
  if (queue.inFlight === 0) return;
  if (sk.sackOk) {
    if (tcpRackMarkLost(sk)) ackEvent.flags &= ~FLAG_SET_TIMER;
    return;
  }
  const isLost =
    caState < TCP_CA_RECOVERY
      ? sk.sackedOut >= sk.reordering
      : caState === TCP_CA_RECOVERY && ackEvent.has(FLAG_UNA_ADVANCED);
  if (isLost && (queue.state[queue.head & queue.mask] & TCPCB_LOST) === 0) tcpMarkLost(sk, queue.head);
}

/** Updates the congestion state after an ACK that is not plain progress. Returns REXMIT_*. */
export function tcpFastretransAlert(sk: TcpSock): number {
  if (ackEvent.has(FLAG_ECE)) sk.priorSsthresh = 0;
  if (ackEvent.has(FLAG_UNA_ADVANCED) && isReneging(sk)) {
    tcpResetXmitTimer(sk, TIME_RETRANS, Math.max((sk.srttUs >> 4) * 1000, RENEGING_WAIT_NS));
    ackEvent.flags &= ~FLAG_SET_TIMER;
    return REXMIT_NONE;
  }
  if (sk.caState === TCP_CA_OPEN) sk.retransStampMs = 0;
  else if (sk.caState === TCP_CA_CWR && after(sk.sndUna, sk.highSeq)) {
    // Only an ACK above `highSeq` proves that the peer has received the CWR flag.
    tcpEndCwndReduction(sk);
    tcpSetCaState(sk, TCP_CA_OPEN);
  } else if (sk.caState === TCP_CA_RECOVERY) {
    if (before(sk.sndUna, sk.highSeq)) return ackInRecovery(sk);
    if (!sk.sackOk) sk.sackedOut = 0;
    if (!completeEpisode(sk)) return REXMIT_NONE;
    tcpEndCwndReduction(sk);
  } else if (sk.caState === TCP_CA_LOSS) {
    const rexmit = ackInLoss(sk);
    const { retransOut } = sk;
    identifyLoss(sk);
    // A lost retransmission is new congestion.
    if (sk.caState === TCP_CA_LOSS && sk.retransOut === retransOut) return rexmit;
  }
  return ackOutsideRecovery(sk);
}
