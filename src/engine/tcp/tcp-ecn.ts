/** Explicit congestion notification (RFC 3168; tcp_ecn_* in net/ipv4/tcp_input.c and tcp_output.c). */

import type { Skb } from "../core/skb.ts";
import { ipTos } from "../wire/inet.ts";
import { TCP_ACK, TCP_CWR, TCP_ECE, TCP_SYN } from "../wire/tcp.ts";
import { tcpOf } from "./tcp-net.ts";
import type { TcpSock } from "./tcp-sock.ts";

/**
 * Bits of `TcpSock.ecnFlags`: ECN was negotiated; set CWR on the next new data; set ECE until the peer sends
 * CWR; an ECN-capable packet was received.
 */
const TCP_ECN_OK = 1;
const TCP_ECN_QUEUE_CWR = 2;
const TCP_ECN_DEMAND_CWR = 4;
const TCP_ECN_SEEN = 8;

/** Values of net.ipv4.tcp_ecn: 0 disables ECN, 1 requests it and 2 only accepts requests. */
const ECN_NEVER = 0;
const ECN_REQUEST = 1;

/** ECN codepoints in the TOS byte: not ECN-capable, ECN-capable and congestion experienced. */
const INET_ECN_MASK = 3;
const INET_ECN_NOT_ECT = 0;
const INET_ECN_ECT_0 = 2;
const INET_ECN_CE = 3;

const ECN_SETUP = TCP_ECE | TCP_CWR;

/** Returns the ECN flags for a SYN (tcp_ecn_send_syn). */
export function tcpEcnSendSyn(sk: TcpSock): number {
  sk.ecnFlags = tcpOf(sk.ns).ecn === ECN_REQUEST ? TCP_ECN_OK : 0;
  return sk.ecnFlags !== 0 ? ECN_SETUP : 0;
}

/**
 * Returns the ECN flags for a retransmitted SYN. With tcp_ecn_fallback there are none, in case a middlebox
 * drops ECN-setup SYNs (tcp_ecn_clear_syn).
 */
export function tcpEcnRetransmitSyn(sk: TcpSock): number {
  return sk.ecnFlags !== 0 && tcpOf(sk.ns).ecnFallback === 0 ? ECN_SETUP : 0;
}

/** Disables ECN unless the SYN-ACK accepts it (tcp_ecn_rcv_synack). */
export function tcpEcnRcvSynack(sk: TcpSock, flags: number): void {
  if ((flags & ECN_SETUP) !== TCP_ECE) sk.ecnFlags &= ~TCP_ECN_OK;
}

/** Disables ECN unless the SYN of a simultaneous open requests it (tcp_ecn_rcv_syn). */
export function tcpEcnRcvSyn(sk: TcpSock, flags: number): void {
  if ((flags & ECN_SETUP) !== ECN_SETUP) sk.ecnFlags &= ~TCP_ECN_OK;
}

/**
 * Reports whether to accept a SYN's ECN request. The SYN itself must not be ECN-capable
 * (tcp_ecn_create_request).
 */
export function tcpEcnAccepts(ecn: number, flags: number, skb: Skb): boolean {
  return (flags & ECN_SETUP) === ECN_SETUP && ecn !== ECN_NEVER && ecnOf(skb) === INET_ECN_NOT_ECT;
}

/** Initialises ECN for an accepted connection (tcp_ecn_openreq_child). */
export function tcpEcnChild(sk: TcpSock, granted: boolean): void {
  sk.ecnFlags = granted ? TCP_ECN_OK : 0;
}

/**
 * Returns the ECN flags for a segment of an established connection (tcp_ecn_send). `isNew` is true for the
 * first transmission of data, which alone is ECN-capable; see {@link tcpEcnTos}.
 */
export function tcpEcnSend(sk: TcpSock, flags: number, isNew: boolean): number {
  if ((sk.ecnFlags & TCP_ECN_OK) === 0 || (flags & TCP_SYN) !== 0) return 0;
  let cwr = 0;
  if (isNew && (sk.ecnFlags & TCP_ECN_QUEUE_CWR) !== 0) {
    sk.ecnFlags &= ~TCP_ECN_QUEUE_CWR;
    cwr = TCP_CWR;
  }
  return (sk.ecnFlags & TCP_ECN_DEMAND_CWR) !== 0 ? cwr | TCP_ECE : cwr;
}

/** Returns the ECN codepoint for a segment's IP header. */
export function tcpEcnTos(sk: TcpSock, isNew: boolean): number {
  return isNew && (sk.ecnFlags & TCP_ECN_OK) !== 0 ? INET_ECN_ECT_0 : INET_ECN_NOT_ECT;
}

/** Schedules CWR after a window reduction (tcp_ecn_queue_cwr). */
export function tcpEcnQueueCwr(sk: TcpSock): void {
  if ((sk.ecnFlags & TCP_ECN_OK) !== 0) sk.ecnFlags |= TCP_ECN_QUEUE_CWR;
}

/** Cancels that CWR after an undo (tcp_ecn_withdraw_cwr). */
export function tcpEcnWithdrawCwr(sk: TcpSock): void {
  sk.ecnFlags &= ~TCP_ECN_QUEUE_CWR;
}

/**
 * Stops echoing congestion if the segment has CWR (tcp_ecn_accept_cwr). Returns true in that case: the peer's
 * window may now be tiny, so its data must be acknowledged immediately.
 */
export function tcpEcnAcceptCwr(sk: TcpSock, flags: number): boolean {
  if ((flags & TCP_CWR) === 0) return false;
  sk.ecnFlags &= ~TCP_ECN_DEMAND_CWR;
  return true;
}

/**
 * Checks the ECN codepoint of received data (tcp_ecn_check_ce). Returns true if quick ACKs are needed: on the
 * first CE mark, or on a non-ECT segment in an ECT stream, which is probably a retransmission.
 */
export function tcpEcnCheckCe(sk: TcpSock, skb: Skb): boolean {
  if ((sk.ecnFlags & TCP_ECN_OK) === 0) return false;
  const ecn = ecnOf(skb);
  if (ecn === INET_ECN_NOT_ECT) return (sk.ecnFlags & TCP_ECN_SEEN) !== 0;
  const first = ecn === INET_ECN_CE && (sk.ecnFlags & TCP_ECN_DEMAND_CWR) === 0;
  if (first) sk.ecnFlags |= TCP_ECN_DEMAND_CWR;
  sk.ecnFlags |= TCP_ECN_SEEN;
  return first;
}

/** Reports whether an ACK echoes a congestion mark (tcp_ecn_rcv_ecn_echo). */
export function tcpEcnEchoed(sk: TcpSock, flags: number): boolean {
  return (sk.ecnFlags & TCP_ECN_OK) !== 0 && (flags & (TCP_ECE | TCP_SYN | TCP_ACK)) === (TCP_ECE | TCP_ACK);
}

function ecnOf(skb: Skb): number {
  return ipTos(skb.view, skb.netOff) & INET_ECN_MASK;
}
