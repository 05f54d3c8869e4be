/**
 * HyStart ends slow start before loss occurs: when a round's ACK train lasts longer than half the minimum
 * RTT, or when the RTT rises (hystart_update in net/ipv4/tcp_cubic.c; Ha and Rhee, PFLDNet 2008).
 */
import { MIB, snmpAdd, snmpInc } from "../core/snmp.ts";
import type { Cubic } from "./tcp-cubic.ts";
import { tcpIsPaced } from "./tcp-pacing.ts";
import { after, type TcpSock } from "./tcp-sock.ts";
import { tcpGsoMaxSize } from "./tcp-window.ts";

/** Minimum congestion window for HyStart, in segments (hystart_low_window). */
const LOW_WINDOW = 16;
/** Maximum gap between the ACKs of one train (hystart_ack_delta_us). */
const ACK_DELTA_NS = 2_000_000;
const ACK_DELAY_MAX_US = 1000;
const MIN_SAMPLES = 8;
const DELAY_MIN_US = 4_000;
const DELAY_MAX_US = 16_000;

/** Starts a new round (bictcp_hystart_reset). */
export function hystartReset(sk: TcpSock, cubic: Cubic): void {
  cubic.roundStartNs = sk.ns.kernel.sim.now;
  cubic.lastAckNs = cubic.roundStartNs;
  cubic.endSeq = sk.sndNxt;
  cubic.currRttUs = 0x7fffffff;
  cubic.sampleCnt = 0;
}

/**
 * Returns the allowance for ACK aggregation: the time to send four maximum GSO packets (hystart_ack_delay).
 */
function ackDelayUs(sk: TcpSock): number {
  if (sk.pacingRate === 0) return 0;
  return Math.min(ACK_DELAY_MAX_US, (tcpGsoMaxSize() * 4e6) / sk.pacingRate);
}

/** Processes the RTT of the newest segment that an ACK covers. */
export function hystartUpdate(sk: TcpSock, cubic: Cubic, delayUs: number): void {
  const { now } = sk.ns.kernel.sim;
  if (after(sk.sndUna, cubic.endSeq)) hystartReset(sk, cubic);
  if (sk.sndCwnd < LOW_WINDOW) return;
  if (now - cubic.lastAckNs <= ACK_DELTA_NS) {
    cubic.lastAckNs = now;
    // Pacing alone spreads a round over half the RTT.
    const thresholdUs = (cubic.delayMinUs + ackDelayUs(sk)) / (tcpIsPaced(sk) ? 1 : 2);
    if (now - cubic.roundStartNs > thresholdUs * 1000)
      endSlowStart(sk, cubic, MIB.TcpExtTCPHystartTrainDetect, MIB.TcpExtTCPHystartTrainCwnd);
  }
  if (cubic.currRttUs > delayUs) cubic.currRttUs = delayUs;
  if (cubic.sampleCnt < MIN_SAMPLES) cubic.sampleCnt++;
  else {
    const tolerance = Math.min(Math.max(cubic.delayMinUs >> 3, DELAY_MIN_US), DELAY_MAX_US);
    if (cubic.currRttUs > cubic.delayMinUs + tolerance)
      endSlowStart(sk, cubic, MIB.TcpExtTCPHystartDelayDetect, MIB.TcpExtTCPHystartDelayCwnd);
  }
}

function endSlowStart(sk: TcpSock, cubic: Cubic, detectMib: number, cwndMib: number): void {
  snmpInc(sk.ns, detectMib);
  snmpAdd(sk.ns, cwndMib, sk.sndCwnd);
  cubic.found = true;
  sk.sndSsthresh = sk.sndCwnd;
}
