/** RTT estimation and the retransmission timer (RFC 6298; tcp_rtt_estimator, tcp_rearm_rto). */
import { MS } from "../sim/sim.ts";
import { JIFFY_NS } from "../sim/timer-wheel.ts";
import {
  type TcpSock,
  TIME_LOSS_PROBE,
  TIME_NONE,
  TIME_PROBE0,
  TIME_REO_TIMEOUT,
  TIME_RETRANS,
} from "./tcp-sock.ts";

/** What the loss probe and the reordering timer add to their delay, before it is rounded up to a tick. */
export const TCP_TIMER_SLACK_NS = 2_000_000;
export const TCP_RTO_MIN_NS = 200_000_000;
export const TCP_RTO_MAX_NS = 120_000_000_000;
export const TCP_TIMEOUT_INIT_NS = 1_000_000_000;
const TIMEOUT_FALLBACK_US = 3_000_000;

/** Returns the least that the RTO adds to the RTT, which the route can set (tcp_rto_min_us). */
function rtoMinUs({ dst }: TcpSock): number {
  if (dst === null || !dst.metrics.rtoMinLocked) return TCP_RTO_MIN_NS / 1000;
  return Math.min(Math.ceil((dst.metrics.rtoMin * 1e6) / JIFFY_NS) * JIFFY_NS, TCP_RTO_MAX_NS) / 1000;
}

/** Updates the smoothed RTT, its variance and the RTO from a sample of `us` microseconds. */
export function tcpRttEstimator(sk: TcpSock, us: number): void {
  let m = us;
  let srtt = sk.srttUs;
  if (srtt === 0) {
    srtt = m << 3;
    sk.mdevUs = m << 1;
    sk.rttvarUs = Math.max(sk.mdevUs, rtoMinUs(sk));
    sk.mdevMaxUs = sk.rttvarUs;
    sk.rttSeq = sk.sndNxt;
  } else {
    m -= srtt >> 3;
    srtt += m;
    if (m < 0) {
      m = -m - (sk.mdevUs >> 2);
      if (m > 0) m >>= 3;
    } else m -= sk.mdevUs >> 2;
    sk.mdevUs += m;
    if (sk.mdevUs > sk.mdevMaxUs) {
      sk.mdevMaxUs = sk.mdevUs;
      if (sk.mdevMaxUs > sk.rttvarUs) sk.rttvarUs = sk.mdevMaxUs;
    }
    if (((sk.sndUna - sk.rttSeq) | 0) > 0) {
      if (sk.mdevMaxUs < sk.rttvarUs) sk.rttvarUs -= (sk.rttvarUs - sk.mdevMaxUs) >> 2;
      sk.rttSeq = sk.sndNxt;
      sk.mdevMaxUs = rtoMinUs(sk);
    }
  }
  sk.srttUs = Math.max(1, srtt);
  tcpSetRto(sk);
}

function tcpSetRto(sk: TcpSock): void {
  sk.rtoNs = Math.min(((sk.srttUs >> 3) + sk.rttvarUs) * 1000, TCP_RTO_MAX_NS);
}

/** Sets the RTO after a handshake that gave no RTT sample (tcp_init_metrics; RFC 6298 section 5.7). */
export function tcpFallBackRto(sk: TcpSock): void {
  sk.rttvarUs = TIMEOUT_FALLBACK_US;
  sk.mdevUs = TIMEOUT_FALLBACK_US;
  sk.mdevMaxUs = TIMEOUT_FALLBACK_US;
  tcpSetRto(sk);
}

/** Returns the RTT by the timestamp that the current segment echoes, or -1. */
export function tcpEchoedRttUs(sk: TcpSock): number {
  if (!sk.sawTstamp || sk.rcvTsEcr === 0) return -1;
  const ms = (sk.timestamp() - sk.rcvTsEcr) | 0;
  return ms >= 0 && ms < 2_000_000 ? Math.max(ms, 1) * 1000 : -1;
}

export function tcpResetXmitTimer(sk: TcpSock, event: number, delayNs: number): void {
  sk.timePending = event;
  const { kernel } = sk.ns;
  // The peer may delay its ACK until the next burst, so whole ticks of a pacing pause do not count.
  const pauseNs = sk.wstampNs - kernel.sim.now;
  const totalNs = pauseNs < JIFFY_NS ? delayNs : delayNs + ((pauseNs / JIFFY_NS) | 0) * JIFFY_NS;
  sk.writeTimer.armAt(kernel.timerNs(Math.min(totalNs, TCP_RTO_MAX_NS)));
}

export function tcpClearXmitTimer(sk: TcpSock): void {
  sk.timePending = TIME_NONE;
  sk.writeTimer.cancel();
}

/** Restarts the retransmission timer, or stops it if nothing is in flight (tcp_rearm_rto). */
export function tcpRearmRto(sk: TcpSock): void {
  const { queue } = sk;
  if (queue.inFlight === 0) {
    tcpClearXmitTimer(sk);
    return;
  }
  let rto = sk.rtoNs;
  if (sk.timePending === TIME_REO_TIMEOUT || sk.timePending === TIME_LOSS_PROBE) {
    const due = queue.sentNs[queue.head & queue.mask] + sk.rtoNs - sk.ns.kernel.sim.now;
    rto = Math.max(due, 1_000_000);
  }
  tcpResetXmitTimer(sk, TIME_RETRANS, rto);
}

/**
 * Undoes the last RTO backoff after an ICMP unreachable from a router or local ARP, because the segment at
 * `seq` was not lost to congestion (tcp_ld_RTO_revert, RFC 6069).
 */
export function tcpLdRtoRevert(sk: TcpSock, seq: number): void {
  const { queue } = sk;
  if (sk.owned || seq !== sk.sndUna || sk.retransmits === 0 || sk.backoff === 0 || queue.inFlight === 0)
    return;
  sk.backoff--;
  if (sk.srttUs === 0) sk.rtoNs = TCP_TIMEOUT_INIT_NS;
  else tcpSetRto(sk);
  sk.rtoNs = Math.min(sk.rtoNs * 2 ** Math.min(sk.backoff, 30), TCP_RTO_MAX_NS);
  const due = queue.sentNs[queue.head & queue.mask] + sk.rtoNs - sk.ns.kernel.sim.now;
  tcpResetXmitTimer(sk, TIME_RETRANS, Math.max(due, 0));
}

/** Returns the time since the first retransmission of this loss, in ns. */
export function tcpRetransmittingNs(sk: TcpSock): number {
  return sk.retransStampMs === 0 ? 0 : ((sk.timestamp() - sk.retransStampMs) | 0) * MS;
}

/** Returns how long `count` retransmissions and the wait after them take, from an RTO of `baseNs` (tcp_model_timeout). */
export function tcpModelTimeoutNs(count: number, baseNs: number): number {
  let totalNs = 0;
  for (let i = 0; i <= count; i++) totalNs += Math.min(baseNs * 2 ** i, TCP_RTO_MAX_NS);
  return totalNs;
}

/** Reports whether retransmissions have lasted as long as `count` backoffs of the minimum RTO. */
export function retransmitsTimedOut(sk: TcpSock, count: number): boolean {
  return sk.retransmits > 0 && tcpRetransmittingNs(sk) >= tcpModelTimeoutNs(count, TCP_RTO_MIN_NS);
}

/** Returns the delay until the next zero-window probe (tcp_probe0_when). */
export function tcpProbe0WhenNs(sk: TcpSock): number {
  const base = Math.max(sk.rtoNs, TCP_RTO_MIN_NS);
  return Math.min(base * 2 ** Math.min(sk.backoff, 30), TCP_RTO_MAX_NS);
}

/**
 * Starts the zero-window probe timer if nothing is in flight and no timer is pending (tcp_check_probe_timer).
 */
export function tcpCheckProbeTimer(sk: TcpSock): void {
  if (sk.queue.inFlight === 0 && sk.timePending === TIME_NONE)
    tcpResetXmitTimer(sk, TIME_PROBE0, tcpProbe0WhenNs(sk));
}

/** Schedules a tail loss probe and reports whether it did (tcp_schedule_loss_probe). */
export function tcpScheduleLossProbe(sk: TcpSock, advancing: boolean): boolean {
  const { queue } = sk;
  if (!sk.sackOk || queue.inFlight === 0) return false;
  if (sk.caState !== 0 && sk.caState !== 2) return false;
  let timeout: number;
  if (sk.srttUs !== 0) {
    timeout = (sk.srttUs >> 2) * 1000;
    timeout += queue.inFlight === 1 ? rtoMinUs(sk) * 1000 : TCP_TIMER_SLACK_NS;
  } else timeout = TCP_TIMEOUT_INIT_NS;
  const { now } = sk.ns.kernel.sim;
  const rtoDelta = advancing ? sk.rtoNs : queue.sentNs[queue.head & queue.mask] + sk.rtoNs - now;
  if (rtoDelta > 0) timeout = Math.min(timeout, rtoDelta);
  tcpResetXmitTimer(sk, TIME_LOSS_PROBE, timeout);
  return true;
}
