/**
 * Reverts a window reduction once timestamps (RFC 3522) or D-SACKs (RFC 3708) show that nothing was lost
 * (tcp_undo_cwnd_reduction in net/ipv4/tcp_input.c).
 */

import { snmpInc } from "../core/snmp.ts";
import { tcpEcnWithdrawCwr } from "./tcp-ecn.ts";
import { TCPCB_EVER_RETRANS, TCPCB_LOST } from "./tcp-queue.ts";
import { before, type TcpSock } from "./tcp-sock.ts";

/** Starts counting the retransmissions that D-SACKs must disprove (tcp_init_undo). */
export function tcpInitUndo(sk: TcpSock): void {
  sk.undoMarker = sk.sndUna || 1;
  sk.undoRetrans = sk.retransOut + (sk.tlpHighSeq !== 0 && sk.tlpRetrans ? 1 : 0) || -1;
}

/** Reports whether a retransmission may still be acknowledged (tcp_any_retrans_done). */
export function tcpHasRetransmitted({ queue, retransOut }: TcpSock): boolean {
  return (
    retransOut > 0 ||
    (queue.inFlight > 0 && (queue.state[queue.head & queue.mask] & TCPCB_EVER_RETRANS) !== 0)
  );
}

/** Forgets the time of the first retransmission, unless an ACK may still refer to one. */
export function tcpExpireRetransStamp(sk: TcpSock): void {
  if (!tcpHasRetransmitted(sk)) sk.retransStampMs = 0;
}

/** Reports whether the original segment filled the hole, and not its retransmission (tcp_packet_delayed). */
export function tcpWasOnlyDelayed(sk: TcpSock): boolean {
  if (sk.undoMarker === 0) return false;
  if (sk.retransStampMs !== 0) return sk.echoesBefore(sk.retransStampMs);
  // Nothing was retransmitted. Without SACK, the stamp can also have expired at the end of the recovery.
  return sk.sackOk || before(sk.sndUna, sk.highSeq);
}

/** Reports whether the peer has reported every retransmission as a duplicate. */
export function tcpAllWereDuplicates(sk: TcpSock): boolean {
  return sk.undoMarker !== 0 && sk.undoRetrans === 0;
}

export function tcpMayUndo(sk: TcpSock): boolean {
  return tcpAllWereDuplicates(sk) || tcpWasOnlyDelayed(sk);
}

export function tcpUnmarkLost(sk: TcpSock): void {
  const { queue } = sk;
  for (let index = queue.head; index < queue.sent; index++) queue.state[index & queue.mask] &= ~TCPCB_LOST;
  sk.lostOut = 0;
}

/** Restores the window and its threshold, and increments `mib`. */
export function tcpUndo(sk: TcpSock, mib: number): void {
  snmpInc(sk.ns, mib);
  if (sk.priorSsthresh !== 0) sk.sndCwnd = sk.ca.undoCwnd(sk);
  if (sk.priorSsthresh > sk.sndSsthresh) {
    sk.sndSsthresh = sk.priorSsthresh;
    tcpEcnWithdrawCwr(sk);
  }
  sk.sndCwndStampNs = sk.ns.kernel.sim.now;
  sk.undoMarker = 0;
  sk.rackAdvanced = true;
}
