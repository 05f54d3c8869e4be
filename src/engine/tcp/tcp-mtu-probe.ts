/**
 * Path MTU discovery without ICMP (RFC 4821; tcp_mtu_probing in net/ipv4/tcp_timer.c, tcp_mtu_probe in
 * tcp_output.c). The connection falls back to small segments and searches upwards with single larger ones.
 */

import { MIB, snmpInc } from "../core/snmp.ts";
import { SEC } from "../sim/sim.ts";
import { ipBaseHeaderLen } from "../wire/inet.ts";
import { TCP_ACK, TCP_FIN, TCP_HLEN, TCP_PSH } from "../wire/tcp.ts";
import { currentSsthresh } from "./tcp-cong.ts";
import { tcpOf } from "./tcp-net.ts";
import { tcpEventBurst, tcpEventNewDataSent, tcpTransmit } from "./tcp-output.ts";
import { after, type MtuProbe, TCP_CA_CWR, TCP_CA_OPEN, type TcpSock } from "./tcp-sock.ts";
import { tcpMtuToMss, tcpSyncMss } from "./tcp-window.ts";

/** The smallest congestion window that can afford to lose a probe, in segments. */
const MIN_PROBE_CWND = 11;

/** Results of {@link tcpMtuProbe}. After PROBE_WAITS, nothing may be sent until more is acknowledged. */
const PROBE_NONE = 0;
export const PROBE_WAITS = 1;
export const PROBE_SENT = 2;

function mssToMtu(sk: TcpSock, mss: number): number {
  return mss + sk.headerLen + ipBaseHeaderLen(sk.daddr) + (sk.opt === null ? 0 : sk.opt.optlen);
}

/** Starts a search between `mss` and the peer's MSS. */
function startSearch(sk: TcpSock, mss: number): void {
  sk.mtuProbe = {
    searchLow: mssToMtu(sk, mss),
    searchHigh: sk.mssClamp + TCP_HLEN + ipBaseHeaderLen(sk.daddr),
    size: 0,
    seqStart: 0,
    seqEnd: 0,
    startedNs: sk.ns.kernel.sim.now,
  };
  tcpSyncMss(sk, sk.pmtuCookie);
}

/** Starts probing on a new connection if tcp_mtu_probing is 2 (tcp_mtup_init). */
export function tcpMtupInit(sk: TcpSock): void {
  const net = tcpOf(sk.ns);
  if (net.mtuProbing > 1) startSearch(sk, net.baseMss);
}

/**
 * Handles a retransmission timeout after tcp_retries1. The first one lowers the MSS to tcp_base_mss and each
 * further one halves it.
 */
export function tcpDetectBlackHole(sk: TcpSock): void {
  const net = tcpOf(sk.ns);
  if (net.mtuProbing === 0) return;
  const probe = sk.mtuProbe;
  if (probe === null) {
    startSearch(sk, net.baseMss);
    return;
  }
  const mss = Math.min(tcpMtuToMss(sk, probe.searchLow) >> 1, net.baseMss);
  probe.searchLow = mssToMtu(sk, Math.max(mss, net.mtuProbeFloor));
  tcpSyncMss(sk, sk.pmtuCookie);
}

/** Sends a probe if one is due and enough data follows it to reveal its loss. Returns PROBE_*. */
export function tcpMtuProbe(sk: TcpSock, probe: MtuProbe): number {
  const isQuiet = sk.caState === TCP_CA_OPEN && sk.sackNum === 0 && !sk.dsack;
  if (probe.size !== 0 || !isQuiet || sk.sndCwnd < MIN_PROBE_CWND) return PROBE_NONE;
  const net = tcpOf(sk.ns);
  if (probe.searchHigh - probe.searchLow < net.probeThreshold) {
    if (sk.ns.kernel.sim.now - probe.startedNs >= net.probeIntervalSec * SEC) startSearch(sk, sk.mssCache);
    return PROBE_NONE;
  }
  const len = tcpMtuToMss(sk, (probe.searchHigh + probe.searchLow) >> 1);
  const needed = len + (sk.reordering + 1) * sk.mssCache;
  if (((sk.writeSeq - sk.sndNxt) | 0) < needed || sk.sndWnd < needed) return PROBE_NONE;
  if (after((sk.sndNxt + needed) | 0, sk.wndEnd())) return PROBE_WAITS;
  if (sk.packetsInFlight() + 2 > sk.sndCwnd) return PROBE_WAITS;
  sendProbe(sk, probe, len);
  return PROBE_SENT;
}

function sendProbe(sk: TcpSock, probe: MtuProbe, len: number): void {
  const { queue } = sk;
  while (queue.lengthOf(queue.sent) < len) queue.joinBuffers(queue.sent);
  if (queue.lengthOf(queue.sent) > len) queue.split(queue.sent, len, TCP_PSH | TCP_FIN);
  const flags = queue.flags[queue.sent & queue.mask] | TCP_ACK;
  probe.size = mssToMtu(sk, len);
  probe.seqStart = sk.sndNxt;
  probe.seqEnd = (sk.sndNxt + len) | 0;
  // The probe counts as one segment but takes the room of two.
  sk.sndCwnd--;
  tcpEventBurst(sk, queue.sent, 1, len);
  tcpEventNewDataSent(sk);
  tcpTransmit(sk, probe.seqStart, len, flags, true);
}

/** Raises the MSS if the probe has been acknowledged, keeping the window's size in bytes (tcp_mtup_probe_success). */
export function tcpMtupAcked(sk: TcpSock, probe: MtuProbe): void {
  if (probe.size === 0 || after(probe.seqEnd, sk.sndUna)) return;
  sk.priorSsthresh = currentSsthresh(sk);
  sk.sndCwnd = Math.max(Math.floor((sk.sndCwnd * mssToMtu(sk, sk.mssCache)) / probe.size), 1);
  sk.sndCwndCnt = 0;
  sk.sndCwndStampNs = sk.ns.kernel.sim.now;
  sk.sndSsthresh = currentSsthresh(sk);
  probe.searchLow = probe.size;
  probe.size = 0;
  tcpSyncMss(sk, sk.pmtuCookie);
  snmpInc(sk.ns, MIB.TcpExtTCPMTUPSuccess);
}

/**
 * Reports whether a loss is that of the probe, and narrows the search if so (tcp_mtup_probe_failed). Such a
 * loss is not a sign of congestion.
 */
export function tcpMtupLost(sk: TcpSock): boolean {
  const probe = sk.mtuProbe;
  if (probe === null || probe.size === 0) return false;
  if (sk.caState >= TCP_CA_CWR || sk.sndUna !== probe.seqStart) return false;
  probe.searchHigh = probe.size - 1;
  probe.size = 0;
  sk.sndCwnd++;
  snmpInc(sk.ns, MIB.TcpExtTCPMTUPFail);
  return true;
}
