/**
 * Congestion window validation, reduction and restart after idle (net/ipv4/tcp_input.c,
 * tcp_output.c).
 */
import { CHRONO_SNDBUF_LIMITED, tcpChronoRecovery, tcpChronoStart } from "./tcp-chrono.ts";
import { tcpEcnQueueCwr } from "./tcp-ecn.ts";
import { tcpOf } from "./tcp-net.ts";
import {
  TCP_CA_CWR,
  TCP_CA_LOSS,
  TCP_CA_OPEN,
  TCP_CA_RECOVERY,
  TCP_INFINITE_SSTHRESH,
  TCP_INIT_CWND,
  type TcpSock,
} from "./tcp-sock.ts";

/**
 * Records that data was sent (tcp_event_data_sent). A prompt response enables ping-pong mode, which delays
 * ACKs.
 */
export function tcpEventDataSent(sk: TcpSock): void {
  const { now } = sk.ns.kernel.sim;
  sk.lsndTimeNs = now;
  if (now - sk.lrcvTimeNs < sk.atoNs) sk.pingpong = true;
}

/** Returns the initial window in segments, which the route can set (tcp_init_cwnd). */
export function tcpInitCwnd(sk: TcpSock): number {
  return Math.min(sk.dst?.metrics.initcwnd || TCP_INIT_CWND, sk.sndCwndClamp);
}

/** Shrinks the congestion window after an idle period (tcp_slow_start_after_idle_check, tcp_cwnd_restart). */
export function tcpSlowStartAfterIdle(sk: TcpSock): void {
  if (tcpOf(sk.ns).slowStartAfterIdle === 0 || sk.queue.inFlight > 0 || sk.ca.sampler !== null) return;
  const { now } = sk.ns.kernel.sim;
  let delta = now - sk.lsndTimeNs;
  if (delta <= sk.rtoNs) return;
  sk.sndSsthresh = currentSsthresh(sk);
  const restart = Math.min(tcpInitCwnd(sk), sk.sndCwnd);
  let cwnd = sk.sndCwnd;
  for (delta -= sk.rtoNs; delta > 0 && cwnd > restart; delta -= sk.rtoNs) cwnd >>= 1;
  sk.sndCwnd = Math.max(cwnd, restart);
  sk.sndCwndStampNs = now;
  sk.sndCwndUsed = 0;
}

export function currentSsthresh(sk: TcpSock): number {
  if (inCwndReduction(sk)) return sk.sndSsthresh;
  return Math.max(sk.sndSsthresh, (sk.sndCwnd >> 1) + (sk.sndCwnd >> 2));
}

export function inCwndReduction(sk: TcpSock): boolean {
  return sk.caState === TCP_CA_CWR || sk.caState === TCP_CA_RECOVERY;
}

export function inSlowStart(sk: TcpSock): boolean {
  return sk.sndCwnd < sk.sndSsthresh;
}

export function tcpIsCwndLimited(sk: TcpSock): boolean {
  if (sk.isCwndLimited) return true;
  return inSlowStart(sk) && sk.sndCwnd < 2 * sk.maxPacketsOut;
}

/** Records whether the congestion window limited the last burst (tcp_cwnd_validate). */
export function tcpCwndValidate(sk: TcpSock, limited: boolean): void {
  const out = sk.queue.inFlight;
  if (((sk.sndUna - sk.cwndUsageSeq) | 0) >= 0 || limited || (!sk.isCwndLimited && out > sk.maxPacketsOut)) {
    sk.isCwndLimited = limited;
    sk.maxPacketsOut = out;
    sk.cwndUsageSeq = sk.sndNxt;
  }
  const { now } = sk.ns.kernel.sim;
  if (tcpIsCwndLimited(sk)) {
    sk.sndCwndUsed = 0;
    sk.sndCwndStampNs = now;
    return;
  }
  if (out > sk.sndCwndUsed) sk.sndCwndUsed = out;
  if (tcpOf(sk.ns).slowStartAfterIdle !== 0 && now - sk.sndCwndStampNs >= sk.rtoNs && sk.ca.sampler === null)
    applicationLimited(sk, now);
  if (sk.noSpace && !sk.queue.hasUnsent) tcpChronoStart(sk, CHRONO_SNDBUF_LIMITED);
}

/** Shrinks an underused congestion window towards its actual use (tcp_cwnd_application_limited). */
function applicationLimited(sk: TcpSock, now: number): void {
  if (sk.caState === TCP_CA_OPEN && !sk.noSpace) {
    const used = Math.max(sk.sndCwndUsed, tcpInitCwnd(sk));
    if (used < sk.sndCwnd) {
      sk.sndSsthresh = currentSsthresh(sk);
      sk.sndCwnd = (sk.sndCwnd + used) >> 1;
    }
    sk.sndCwndUsed = 0;
  }
  sk.sndCwndStampNs = now;
}

/** Starts a proportional rate reduction (tcp_init_cwnd_reduction; RFC 6937). */
export function tcpInitCwndReduction(sk: TcpSock): void {
  sk.highSeq = sk.sndNxt;
  sk.tlpHighSeq = 0;
  sk.sndCwndCnt = 0;
  sk.priorCwnd = sk.sndCwnd;
  sk.prrDelivered = 0;
  sk.prrOut = 0;
  sk.sndSsthresh = sk.ca.ssthresh(sk);
  tcpEcnQueueCwr(sk);
}

/**
 * Applies proportional rate reduction for one ACK, given the newly delivered and lost segments
 * (tcp_cwnd_reduction).
 */
export function tcpCwndReduction(sk: TcpSock, delivered: number, lost: number, advanced: boolean): void {
  if (delivered <= 0 || sk.priorCwnd === 0) return;
  const inFlight = sk.packetsInFlight();
  const delta = sk.sndSsthresh - inFlight;
  sk.prrDelivered += delivered;
  let send: number;
  if (delta < 0) {
    const dividend = sk.sndSsthresh * sk.prrDelivered + sk.priorCwnd - 1;
    send = Math.floor(dividend / sk.priorCwnd) - sk.prrOut;
  } else {
    send = Math.max(sk.prrDelivered - sk.prrOut, delivered);
    if (advanced && lost === 0) send++;
    send = Math.min(delta, send);
  }
  send = Math.max(send, sk.prrOut !== 0 ? 0 : 1);
  sk.sndCwnd = inFlight + send;
}

export function tcpEndCwndReduction(sk: TcpSock): void {
  if (sk.ca.sampler !== null) return;
  if (sk.sndSsthresh < TCP_INFINITE_SSTHRESH && (sk.undoMarker !== 0 || sk.caState === TCP_CA_CWR)) {
    sk.sndCwnd = sk.sndSsthresh;
    sk.sndCwndStampNs = sk.ns.kernel.sim.now;
  }
}

/** Changes the congestion state (tcp_set_ca_state). */
export function tcpSetCaState(sk: TcpSock, state: number): void {
  tcpChronoRecovery(sk);
  if (state === TCP_CA_LOSS) sk.ca.onLoss?.(sk);
  sk.caState = state;
}

/** Reduces the window without a loss, after an ECN echo or at a full local queue (tcp_enter_cwr). */
export function tcpEnterCwr(sk: TcpSock): void {
  sk.priorSsthresh = 0;
  if (sk.caState >= TCP_CA_CWR) return;
  sk.undoMarker = 0;
  tcpInitCwndReduction(sk);
  tcpSetCaState(sk, TCP_CA_CWR);
}
