/** Accounts for a sender's time by what limited it (tcp_chrono_start and tcp_chrono_stop in net/ipv4/tcp_output.c). */
import { TCP_CA_RECOVERY, type TcpSock } from "./tcp-sock.ts";

/** What a sender waits for. If several apply, the highest counts. */
const CHRONO_IDLE = 0;
export const CHRONO_BUSY = 1;
export const CHRONO_RWND_LIMITED = 2;
export const CHRONO_SNDBUF_LIMITED = 3;

/** A sender's times since its connection opened, in ns. */
export interface TcpTimes {
  /** With unsent or unacknowledged data. As in `ss -i`, it includes the next two, which do not overlap. */
  readonly busyNs: number;
  readonly rwndLimitedNs: number;
  readonly sndbufLimitedNs: number;
  /** In the states Recovery and Loss, without `timeoutNs`. It can overlap the two limits. */
  readonly recoveryNs: number;
  /** Silences that a retransmission timeout or a loss probe ended, including those after a SYN. */
  readonly timeoutNs: number;
}

function switchTo(sk: TcpSock, chrono: number): void {
  const { now } = sk.ns.kernel.sim;
  const elapsedNs = now - sk.chronoStartNs;
  if (sk.chrono !== CHRONO_IDLE) sk.busyNs += elapsedNs;
  if (sk.chrono === CHRONO_RWND_LIMITED) sk.rwndLimitedNs += elapsedNs;
  else if (sk.chrono === CHRONO_SNDBUF_LIMITED) sk.sndbufLimitedNs += elapsedNs;
  sk.chronoStartNs = now;
  sk.chrono = chrono;
}

export function tcpChronoStart(sk: TcpSock, chrono: number): void {
  if (chrono > sk.chrono) switchTo(sk, chrono);
}

/** Ends one kind of wait, or all of them if the write queue is empty. */
export function tcpChronoStop(sk: TcpSock, chrono: number): void {
  if (sk.queue.head === sk.queue.tail) switchTo(sk, CHRONO_IDLE);
  else if (chrono === sk.chrono) switchTo(sk, CHRONO_BUSY);
}

/** Brings the time in recovery up to date. Call it before the congestion state changes. */
export function tcpChronoRecovery(sk: TcpSock): void {
  const { now } = sk.ns.kernel.sim;
  if (sk.caState >= TCP_CA_RECOVERY) sk.recoveryNs += now - sk.recoveryStampNs;
  sk.recoveryStampNs = now;
}

/** Counts the silence that a timer is about to end with a transmission. */
export function tcpChronoTimeout(sk: TcpSock): void {
  const { queue } = sk;
  const headSentNs = queue.sentNs[queue.head & queue.mask];
  const lastActiveNs = Math.max(sk.rcvTstampNs, sk.lsndTimeNs, sk.recoveryStampNs, headSentNs);
  const silentNs = Math.max(sk.ns.kernel.sim.now - lastActiveNs, 0);
  sk.timeoutNs += silentNs;
  sk.recoveryStampNs += silentNs;
  tcpChronoRecovery(sk);
}

/** Returns the times up to now. They stay readable after the socket has closed. */
export function tcpTimes(sk: TcpSock): TcpTimes {
  const { now } = sk.ns.kernel.sim;
  const runningNs = now - sk.chronoStartNs;
  return {
    busyNs: sk.busyNs + (sk.chrono === CHRONO_IDLE ? 0 : runningNs),
    rwndLimitedNs: sk.rwndLimitedNs + (sk.chrono === CHRONO_RWND_LIMITED ? runningNs : 0),
    sndbufLimitedNs: sk.sndbufLimitedNs + (sk.chrono === CHRONO_SNDBUF_LIMITED ? runningNs : 0),
    recoveryNs: sk.recoveryNs + (sk.caState >= TCP_CA_RECOVERY ? now - sk.recoveryStampNs : 0),
    timeoutNs: sk.timeoutNs,
  };
}
