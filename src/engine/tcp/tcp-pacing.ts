/**
 * Spaces the bursts of a connection at its pacing rate (tcp_pacing_check and tcp_update_skb_after_send in
 * net/ipv4/tcp_output.c). Linux lets an fq qdisc hold the early packets; here the socket's timer serves that case too.
 */
import { SEC } from "../sim/sim.ts";
import type { TcpSock } from "./tcp-sock.ts";

/** The first segments of a connection leave without pauses. */
const UNPACED_SEGMENTS = 10;

/**
 * Derives the pacing rate in bytes per second from the window, doubled in slow start (tcp_update_pacing_rate). It
 * also sizes the bursts of a connection that is not paced.
 */
export function tcpUpdatePacing(sk: TcpSock): void {
  const ratio = sk.sndCwnd < sk.sndSsthresh / 2 ? 2 : 1.2;
  const segments = Math.max(sk.sndCwnd, sk.queue.inFlight);
  sk.pacingRate = (sk.mssCache * segments * ratio * 8_000_000) / Math.max(sk.srttUs, 1);
}

export function tcpIsPaced(sk: TcpSock): boolean {
  return sk.isPacedByQdisc || sk.ca.sampler !== null;
}

/** Reports whether it is too early for the next burst, and arms the pacing timer if so. */
export function tcpPacingWaits(sk: TcpSock): boolean {
  if (sk.wstampNs <= sk.ns.kernel.sim.now) return false;
  sk.armPacingTimer();
  return true;
}

/** Sets the time of the burst after this one, which has `len` bytes in `segs` segments. */
export function tcpPaceBurst(sk: TcpSock, len: number, segs: number): void {
  if (sk.dataSegsOut < UNPACED_SEGMENTS) sk.dataSegsOut += segs;
  if (!tcpIsPaced(sk) || sk.dataSegsOut < UNPACED_SEGMENTS || sk.pacingRate === 0) return;
  const lateNs = Math.max(sk.ns.kernel.sim.now - sk.wstampNs, 0);
  const gapNs = (len * SEC) / sk.pacingRate;
  // A late burst makes up for its delay with at most half of the gap.
  sk.wstampNs += lateNs + Math.floor(gapNs - Math.min(gapNs / 2, lateNs));
}
