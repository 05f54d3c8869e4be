/** Minimal sockets for connection requests and TIME-WAIT (net/ipv4/tcp_minisocks.c). */

import type { NetNs } from "../core/net-ns.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import { SEC } from "../sim/sim.ts";
import { Timer } from "../sim/timer.ts";
import {
  Sock,
  sockOf,
  TCP_FIN_WAIT2,
  TCP_NEW_SYN_RECV,
  TCP_TIME_WAIT,
  type TcpState,
} from "../socket/sock.ts";
import { IP6_LOOPBACK, isIp6 } from "../wire/ip-address.ts";
import { IPPROTO_TCP } from "../wire/ipv4.ts";
import { TCP_ACK, TCP_FIN, TCP_RST, TCP_SYN } from "../wire/tcp.ts";
import { tcpOf } from "./tcp-net.ts";
import type { TcpSegment } from "./tcp-segment.ts";
import { after, before, type TcpSock } from "./tcp-sock.ts";

export const TCP_TIMEWAIT_NS = 60_000_000_000;
const INVALID_RATE_NS = 500_000_000;
/** Timeouts up to this length are counted as TWKilled. */
const TW_SHORT_NS = 4_000_000_000;

/** A socket that limits the rate of its replies to invalid segments. */
interface AckLimit {
  readonly ns: NetNs;
  lastOowAckNs: number;
}

/** A connection request: the listener's state between the SYN and the final ACK (tcp_request_sock). */
export class TcpReqSock extends Sock {
  readonly listener: TcpSock;
  rcvIsn = 0;
  sntIsn = 0;
  /** The peer's MSS option. */
  mss = 536;
  advmss = 0;
  tstampOk = false;
  tsRecent = 0;
  tsOffset = 0;
  sackOk = false;
  wscaleOk = false;
  /** True if the SYN requested ECN and the SYN-ACK accepts it. */
  ecnOk = false;
  sndWscale = 0;
  rcvWscale = 0;
  rcvWnd = 0;
  windowClamp = 0;
  /** Number of expiries of the timer (num_timeout). */
  timeouts = 0;
  /** Number of SYN-ACK retransmissions, including the replies to repeated SYNs (num_retrans). */
  retransmits = 0;
  /** The time of the first SYN-ACK, or -1 for a SYN cookie. */
  sentAtNs = -1;
  lastOowAckNs = -1e18;
  reflectedMark = 0;
  readonly timer: Timer;

  constructor(listener: TcpSock, onTimer: (req: TcpReqSock) => void) {
    super(listener.ns, IPPROTO_TCP);
    this.listener = listener;
    this.state = TCP_NEW_SYN_RECV;
    this.timer = new Timer(listener.ns.kernel.sim, () => onTimer(this));
  }

  /** Returns the current value of the timestamp clock. */
  timestamp(): number {
    return (Math.floor(this.ns.kernel.sim.now / 1_000_000) + this.tsOffset) | 0;
  }
}

/** The remains of a connection during the 60 s of TIME-WAIT. Also used for FIN_WAIT2 of a closed socket. */
export class TcpTimewaitSock extends Sock {
  substate: TcpState = TCP_TIME_WAIT;
  rcvNxt = 0;
  sndNxt = 0;
  rcvWnd = 0;
  rcvWscale = 0;
  tsRecent = 0;
  tsRecentStampNs = -1;
  tsOffset = 0;
  lastOowAckNs = -1e18;
  reflectedMark = 0;
  /** Nominal expiry time. The timer wheel may fire up to an eighth of the timeout later. */
  dueNs = 0;
  readonly timer: Timer;

  constructor(ns: NetNs) {
    super(ns, IPPROTO_TCP);
    this.state = TCP_TIME_WAIT;
    this.timer = new Timer(ns.kernel.sim, () => this.kill());
  }

  timestamp(): number {
    return (Math.floor(this.ns.kernel.sim.now / 1_000_000) + this.tsOffset) | 0;
  }

  /** Whether `tcp_tw_reuse` applies to it. The value 2 is for loopback only. */
  get mayBeReused(): boolean {
    const { twReuse } = tcpOf(this.ns);
    const isLoopback = isIp6(this.daddr) ? this.daddr === IP6_LOOPBACK : this.daddr >>> 24 === 127;
    return twReuse === 1 || (twReuse === 2 && isLoopback);
  }

  /** The time from which a new connection can take its port, or Infinity (tcp_twsk_unique). */
  get reusableNs(): number {
    if (!this.mayBeReused || this.substate !== TCP_TIME_WAIT || this.tsRecentStampNs < 0) return Infinity;
    return (Math.floor(this.tsRecentStampNs / SEC) + 1) * SEC;
  }

  /** Removes the socket (inet_twsk_kill). */
  kill(): void {
    if (this.closed) return;
    this.closed = true;
    this.timer.shutdown();
    tcpOf(this.ns).unhash(this);
    sockOf(this.ns).removeBound(this);
  }
}

/**
 * Replaces a connection with a TIME-WAIT or FIN_WAIT2 minisock (tcp_time_wait). The caller then closes the
 * connection.
 */
export function tcpTimeWait(sk: TcpSock, substate: TcpState, timeoutNs: number): void {
  const tw = new TcpTimewaitSock(sk.ns);
  tw.substate = substate;
  tw.saddr = sk.saddr;
  tw.daddr = sk.daddr;
  tw.sport = sk.sport;
  tw.dport = sk.dport;
  tw.rcvSaddr = sk.rcvSaddr;
  tw.inheritFamily(sk);
  // The flow label of IPv6 outlives the connection.
  if (isIp6(sk.daddr)) tw.txHash = sk.txHash;
  tw.boundDev = sk.boundDev;
  tw.mark = sk.mark;
  tw.reuseAddr = sk.reuseAddr;
  tw.portLocked = sk.portLocked;
  tw.rcvNxt = sk.rcvNxt;
  tw.sndNxt = sk.sndNxt;
  tw.rcvWnd = sk.receiveWindow();
  tw.rcvWscale = sk.rcvWscale;
  tw.tsRecent = sk.tsRecent;
  tw.tsRecentStampNs = sk.tsRecentStampNs;
  tw.tsOffset = sk.tsOffset;
  const net = tcpOf(sk.ns);
  if (sk.srttUs > 0) net.provenPeers.add(sk.daddr);
  net.unhash(sk);
  net.hash(tw);
  sockOf(sk.ns).addBound(tw);
  const minTimeoutNs = sk.rtoNs * 3.5;
  const delayNs = substate === TCP_TIME_WAIT ? TCP_TIMEWAIT_NS : Math.max(timeoutNs, minTimeoutNs);
  snmpInc(tw.ns, delayNs <= TW_SHORT_NS ? MIB.TcpExtTWKilled : MIB.TcpExtTW);
  armTimewait(tw, delayNs);
}

function armTimewait(tw: TcpTimewaitSock, delayNs: number): void {
  tw.dueNs = tw.ns.kernel.sim.now + delayNs;
  tw.timer.armAt(tw.ns.kernel.timerNs(delayNs));
}

/** Results of `tcpTimewaitProcess`: do nothing, send a RST, send an ACK, or open a new connection. */
const TCP_TW_SUCCESS = 0;
export const TCP_TW_RST = 1;
export const TCP_TW_ACK = 2;
export const TCP_TW_SYN = 3;

/**
 * Reports whether a response to an out-of-window segment is suppressed (tcp_oow_rate_limited). Segments
 * without data get at most one response every 500 ms. `skipped` is the MIB counter for suppressed responses.
 */
export function oowLimited(sk: AckLimit, seg: TcpSegment, skipped: number): boolean {
  return (seg.seq === seg.endSeq || (seg.flags & TCP_SYN) !== 0) && ackLimited(sk, skipped);
}

/** Reports whether a challenge ACK (RFC 5961) may be sent now, and counts it either way. */
export function mayChallenge(sk: AckLimit): boolean {
  if (ackLimited(sk, MIB.TcpExtTCPACKSkippedChallenge)) return false;
  snmpInc(sk.ns, MIB.TcpExtTCPChallengeACK);
  return true;
}

/** Allows one ACK every 500 ms, and counts the others as `skipped` (__tcp_oow_rate_limited). */
function ackLimited(sk: AckLimit, skipped: number): boolean {
  const { now } = sk.ns.kernel.sim;
  if (now - sk.lastOowAckNs < INVALID_RATE_NS) {
    snmpInc(sk.ns, skipped);
    return true;
  }
  sk.lastOowAckNs = now;
  return false;
}

export function inWindow(seq: number, end: number, left: number, right: number): boolean {
  if (seq === left) return true;
  if (after(end, left) && before(seq, right)) return true;
  return seq === right && seq === end;
}

/** Handles a segment for a closed socket that is waiting for the peer's FIN. */
function finWait2(tw: TcpTimewaitSock, seg: TcpSegment, pawsReject: boolean): number {
  if (pawsReject || !inWindow(seg.seq, seg.endSeq, tw.rcvNxt, (tw.rcvNxt + tw.rcvWnd) | 0))
    return oowLimited(tw, seg, MIB.TcpExtTCPACKSkippedFinWait2) ? TCP_TW_SUCCESS : TCP_TW_ACK;
  if ((seg.flags & TCP_RST) !== 0) {
    tw.kill();
    return TCP_TW_SUCCESS;
  }
  if ((seg.flags & TCP_SYN) !== 0 && !before(seg.seq, tw.rcvNxt)) return TCP_TW_RST;
  if ((seg.flags & TCP_ACK) === 0 || !after(seg.endSeq, tw.rcvNxt) || seg.endSeq === seg.seq)
    return TCP_TW_SUCCESS;
  if ((seg.flags & TCP_FIN) === 0 || seg.endSeq !== ((tw.rcvNxt + 1) | 0)) return TCP_TW_RST;
  tw.substate = TCP_TIME_WAIT;
  tw.rcvNxt = seg.endSeq;
  if (seg.options.timestamps) tw.tsRecent = seg.options.tsVal;
  armTimewait(tw, TCP_TIMEWAIT_NS);
  return TCP_TW_ACK;
}

/** Handles a segment for a TIME-WAIT socket and returns a TCP_TW_* action (tcp_timewait_state_process). */
export function tcpTimewaitProcess(tw: TcpTimewaitSock, seg: TcpSegment): number {
  const sawTimestamp = seg.options.timestamps && tw.tsRecentStampNs >= 0;
  const old = sawTimestamp && ((tw.tsRecent - seg.options.tsVal) | 0) > 1;
  const reset = (seg.flags & TCP_RST) !== 0;
  const pawsReject = old && !reset;
  if (tw.substate === TCP_FIN_WAIT2) return finWait2(tw, seg, pawsReject);
  if (!pawsReject && seg.seq === tw.rcvNxt && (seg.seq === seg.endSeq || reset)) {
    if (reset) tw.kill();
    else armTimewait(tw, TCP_TIMEWAIT_NS);
    return TCP_TW_SUCCESS;
  }
  const plainSyn = (seg.flags & (TCP_SYN | TCP_RST | TCP_ACK)) === TCP_SYN;
  const newer = after(seg.seq, tw.rcvNxt) || (sawTimestamp && ((tw.tsRecent - seg.options.tsVal) | 0) < 0);
  if (plainSyn && !pawsReject && newer) return TCP_TW_SYN;
  if (pawsReject) snmpInc(tw.ns, MIB.TcpExtPAWSEstab);
  if (reset) return TCP_TW_SUCCESS;
  if (pawsReject || (seg.flags & TCP_ACK) !== 0) armTimewait(tw, TCP_TIMEWAIT_NS);
  return oowLimited(tw, seg, MIB.TcpExtTCPACKSkippedTimeWait) ? TCP_TW_SUCCESS : TCP_TW_ACK;
}
