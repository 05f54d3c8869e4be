/**
 * Handles received data: the receive queue, out-of-order segments, SACK generation, delayed ACKs and window
 * growth (tcp_data_queue and related functions in net/ipv4/tcp_input.c).
 */

import { DROP } from "../core/drop-reason.ts";
import type { Skb } from "../core/skb.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import { skbTruesize } from "../socket/sock.ts";
import { TCP_FIN } from "../wire/tcp.ts";
import { tcpEcnCheckCe } from "./tcp-ecn.ts";
import { tcpOf } from "./tcp-net.ts";
import { TCP_ATO_MIN_NS, tcpSendAck, tcpSendCompressedAck, tcpSendDelayedAck } from "./tcp-output.ts";
import { tcpMeasureRcvMss, tcpRcvRttMeasure } from "./tcp-rcv-measure.ts";
import type { TcpSegment } from "./tcp-segment.ts";
import { ACK_NOMEM, ACK_NOW, ACK_SCHED, ACK_TIMER, after, before, type TcpSock } from "./tcp-sock.ts";
import { tcpNewWindow, tcpSpace, tcpWinFromSpace } from "./tcp-window.ts";

const TCP_MAX_QUICKACKS = 16;
/** Number of quick ACKs after a congestion mark. */
const ECN_QUICKACKS = 2;
const COMP_SACK_NR = 44;
const COMP_SACK_DELAY_NS = 1_000_000;

/** Handles an in-order FIN. The caller supplies it because it changes the connection state. */
export type FinHandler = (sk: TcpSock) => void;

function incrQuickack(sk: TcpSock, maxAcks = TCP_MAX_QUICKACKS): void {
  let acks = Math.floor(sk.rcvWnd / (2 * sk.rcvMss));
  if (acks === 0) acks = 2;
  acks = Math.min(acks, maxAcks);
  if (acks > sk.quick) sk.quick = acks;
}

/** Makes the next ACKs immediate (tcp_enter_quickack_mode). */
export function tcpEnterQuickack(sk: TcpSock, maxAcks = TCP_MAX_QUICKACKS): void {
  incrQuickack(sk, maxAcks);
  sk.pingpong = false;
  sk.atoNs = TCP_ATO_MIN_NS;
}

/** Raises the receive window threshold after a segment with little memory overhead (tcp_grow_window). */
function growWindow(sk: TcpSock, len: number, truesize: number): void {
  const room = Math.min(sk.windowClamp, tcpSpace(sk)) - sk.rcvSsthresh;
  if (room <= 0) return;
  let incr = 0;
  if (tcpWinFromSpace(sk, truesize) <= len) incr = 2 * sk.advmss;
  else {
    let size = tcpWinFromSpace(sk, truesize) >> 1;
    let window = tcpWinFromSpace(sk, tcpOf(sk.ns).rmem[2]) >> 1;
    while (sk.rcvSsthresh <= window) {
      if (size <= len) {
        incr = 2 * sk.rcvMss;
        break;
      }
      size >>= 1;
      window >>= 1;
    }
  }
  if (incr === 0) return;
  sk.rcvSsthresh += Math.min(room, Math.max(incr, 2 * len));
  sk.quick |= 1;
}

/** Enters quick ACK mode if the segment's ECN codepoint calls for it. */
function ecnCheckCe(sk: TcpSock, skb: Skb): void {
  if (sk.ecnFlags !== 0 && tcpEcnCheckCe(sk, skb)) tcpEnterQuickack(sk, ECN_QUICKACKS);
}

/** Schedules an ACK for new data and adapts the delayed ACK timeout (tcp_event_data_recv). */
function eventDataRecv(sk: TcpSock, skb: Skb, seg: TcpSegment, truesize: number): void {
  sk.ackPending |= ACK_SCHED;
  tcpMeasureRcvMss(sk, seg, truesize);
  tcpRcvRttMeasure(sk);
  const { now } = sk.ns.kernel.sim;
  if (sk.atoNs === 0) {
    incrQuickack(sk);
    sk.atoNs = TCP_ATO_MIN_NS;
  } else {
    const gap = now - sk.lrcvTimeNs;
    if (gap <= TCP_ATO_MIN_NS / 2) sk.atoNs = sk.atoNs / 2 + TCP_ATO_MIN_NS / 2;
    else if (gap < sk.atoNs) sk.atoNs = Math.min(sk.atoNs / 2 + gap, sk.rtoNs);
    else if (gap > sk.rtoNs) incrQuickack(sk);
  }
  sk.lrcvTimeNs = now;
  ecnCheckCe(sk, skb);
  if (seg.len >= 128) growWindow(sk, seg.len, truesize);
}

/** Appends a segment to the receive queue. `tcpSeq` holds its sequence number and `truesize` its truesize. */
function queueRcv(sk: TcpSock, skb: Skb, end: number): void {
  sk.rcvNxt = end;
  sk.rmemAlloc += skb.truesize;
  sk.receiveQueue.push(skb);
  if (skb.trace !== null) skb.trace.isAtTcp = false;
}

/**
 * Frees memory by dropping out-of-order segments, although they were already SACKed (tcp_prune_ofo_queue).
 */
function tcpPruneOfo(sk: TcpSock): void {
  snmpInc(sk.ns, MIB.TcpExtOfoPruned);
  emptyOfo(sk, (skb) => {
    skb.drop(DROP.SOCKET_RCVBUFF);
  });
}

/** Frees the out-of-order segments after a FIN (tcp_fin) or when the socket closes. */
export function tcpPurgeOfo(sk: TcpSock): void {
  emptyOfo(sk, (skb) => {
    skb.consume();
  });
}

function emptyOfo(sk: TcpSock, free: (skb: Skb) => void): void {
  let skb = sk.ofoHead;
  while (skb !== null) {
    const next: Skb | null = skb.next;
    sk.rmemAlloc -= skb.truesize;
    skb.next = null;
    free(skb);
    skb = next;
  }
  sk.ofoHead = null;
  sk.sackNum = 0;
}

/**
 * Moves segments that are now in order to the receive queue, and processes any FIN among them
 * (tcp_ofo_queue).
 */
function ofoQueue(sk: TcpSock, fin: FinHandler): void {
  const filled = sk.rcvNxt;
  for (let skb = sk.ofoHead; skb !== null && !after(skb.tcpSeq, sk.rcvNxt); skb = sk.ofoHead) {
    dsackOverlap(sk, skb, filled);
    sk.ofoHead = skb.next;
    skb.next = null;
    sk.rmemAlloc -= skb.truesize;
    if (!after(skb.tcpEndSeq, sk.rcvNxt)) {
      skb.consume();
      continue;
    }
    const isFin = (skb.tcpFlags & TCP_FIN) !== 0;
    queueRcv(sk, skb, skb.tcpEndSeq);
    if (isFin) {
      fin(sk);
      return;
    }
  }
}

/** Removes SACK blocks that RCV.NXT has passed (tcp_sack_remove). */
function sackRemove(sk: TcpSock): void {
  if (sk.ofoHead === null) {
    sk.sackNum = 0;
    return;
  }
  let kept = 0;
  for (let i = 0; i < sk.sackNum; i++) {
    if (!before(sk.rcvNxt, sk.sackRight[i])) continue;
    sk.sackLeft[kept] = sk.sackLeft[i];
    sk.sackRight[kept++] = sk.sackRight[i];
  }
  sk.sackNum = kept;
}

/**
 * Puts a new range at the front of the SACK list, merging the blocks that it touches (tcp_sack_new_ofo_skb).
 */
function sackNew(sk: TcpSock, seq: number, end: number): void {
  let left = seq;
  let right = end;
  let kept = 0;
  for (let i = 0; i < sk.sackNum; i++) {
    const l = sk.sackLeft[i];
    const r = sk.sackRight[i];
    if (!after(left, r) && !before(right, l)) {
      if (before(l, left)) left = l;
      if (after(r, right)) right = r;
      continue;
    }
    sk.sackLeft[kept] = l;
    sk.sackRight[kept++] = r;
  }
  kept = Math.min(kept, 3);
  for (let i = kept; i > 0; i--) {
    sk.sackLeft[i] = sk.sackLeft[i - 1];
    sk.sackRight[i] = sk.sackRight[i - 1];
  }
  sk.sackLeft[0] = left;
  sk.sackRight[0] = right;
  sk.sackNum = kept + 1;
}

/** Reports whether a segment pushes one of the two newest SACK blocks back, which the peer might then never see. */
function displacesSack(sk: TcpSock, { seq, endSeq }: TcpSegment): boolean {
  if (sk.sackNum < 2) return false;
  for (let i = 0; i < 2; i++)
    if (!after(seq, sk.sackRight[i]) && !before(endSeq, sk.sackLeft[i])) return false;
  return true;
}

/** Schedules a D-SACK for duplicate data (tcp_dsack_set). */
export function tcpDsackSet(sk: TcpSock, left: number, right: number): void {
  if (!sk.sackOk || tcpOf(sk.ns).dsack === 0) return;
  snmpInc(sk.ns, before(left, sk.rcvNxt) ? MIB.TcpExtTCPDSACKOldSent : MIB.TcpExtTCPDSACKOfoSent);
  sk.dsack = true;
  sk.dsackLeft = left;
  sk.dsackRight = right;
}

/**
 * Reports the part of a queued segment before `end` as a duplicate. A scheduled D-SACK grows by it only if the two
 * touch (tcp_dsack_extend).
 */
function dsackOverlap(sk: TcpSock, { tcpSeq: left, tcpEndSeq }: Skb, end: number): void {
  if (!before(left, end)) return;
  const right = before(tcpEndSeq, end) ? tcpEndSeq : end;
  if (!sk.dsack) tcpDsackSet(sk, left, right);
  else if (!after(left, sk.dsackRight) && !after(sk.dsackLeft, right)) {
    if (before(left, sk.dsackLeft)) sk.dsackLeft = left;
    if (after(right, sk.dsackRight)) sk.dsackRight = right;
  }
}

/** Reports an out-of-order segment in the first SACK block. */
function sackOfo(sk: TcpSock, seg: TcpSegment): void {
  if (sk.compressedAck > 0 && displacesSack(sk, seg)) tcpSendCompressedAck(sk);
  sackNew(sk, seg.seq, seg.endSeq);
}

/** Queues an out-of-order segment (tcp_data_queue_ofo). Consumes the packet. */
function dataQueueOfo(sk: TcpSock, skb: Skb, seg: TcpSegment): void {
  ecnCheckCe(sk, skb);
  if (sk.rmemAlloc + skb.truesize > sk.rcvBuf) {
    snmpInc(sk.ns, MIB.TcpExtTCPOFODrop);
    skb.drop(DROP.SOCKET_RCVBUFF);
    return;
  }
  if (tcpOf(sk.ns).measuredWindows) tcpMeasureRcvMss(sk, seg, skb.truesize);
  sk.ackPending |= ACK_SCHED;
  snmpInc(sk.ns, MIB.TcpExtTCPOFOQueue);
  // After a loss, most segments follow the last one (ooo_last_skb).
  const last = sk.ofoHead === null ? null : sk.ofoLast;
  let prev = last !== null && !after(last.tcpEndSeq, seg.seq) ? last : null;
  let at = prev === null ? sk.ofoHead : null;
  while (at !== null && !after(at.tcpSeq, seg.seq)) {
    if (!after(seg.endSeq, at.tcpEndSeq)) {
      snmpInc(sk.ns, MIB.TcpExtTCPOFOMerge);
      tcpDsackSet(sk, seg.seq, seg.endSeq);
      skb.drop(DROP.TCP_OLD_DATA);
      if (sk.sackOk) sackOfo(sk, seg);
      return;
    }
    if (at.tcpSeq === seg.seq) break;
    if (before(seg.seq, at.tcpEndSeq)) tcpDsackSet(sk, seg.seq, at.tcpEndSeq);
    prev = at;
    at = at.next;
  }
  while (at !== null && !after(at.tcpEndSeq, seg.endSeq)) {
    const next: Skb | null = at.next;
    dsackOverlap(sk, at, seg.endSeq);
    sk.rmemAlloc -= at.truesize;
    at.next = null;
    snmpInc(sk.ns, MIB.TcpExtTCPOFOMerge);
    at.drop(DROP.TCP_OLD_DATA);
    at = next;
  }
  skb.next = at;
  if (at === null) sk.ofoLast = skb;
  else dsackOverlap(sk, at, seg.endSeq);
  if (prev === null) sk.ofoHead = skb;
  else prev.next = skb;
  sk.rmemAlloc += skb.truesize;
  // Without SACK, a larger window would keep the sender from counting the ACK as a duplicate.
  if (!sk.sackOk) return;
  sackOfo(sk, seg);
  growWindow(sk, seg.len, skb.truesize);
}

/** Reports whether a segment is a FIN without data that needs neither window nor memory. */
function isFreeFin(sk: TcpSock, seg: TcpSegment): boolean {
  return seg.len === 0 && seg.seq === sk.rcvNxt && tcpOf(sk.ns).alwaysAcceptsBareFin;
}

/** Tries to make room in a full buffer, and reports whether the segment may be queued (tcp_try_rmem_schedule). */
function fitsFullBuffer(sk: TcpSock, seg: TcpSegment): boolean {
  if (sk.receiveQueue.length > 0) snmpInc(sk.ns, MIB.TcpExtPruneCalled);
  if (sk.ofoHead !== null) tcpPruneOfo(sk);
  if (sk.rmemAlloc <= sk.rcvBuf || sk.receiveQueue.length === 0) return true;
  snmpInc(sk.ns, MIB.TcpExtRcvPruned);
  if (tcpOf(sk.ns).acksZeroWindowOnDrop) sk.ackPending |= ACK_SCHED | ACK_NOW | ACK_NOMEM;
  return isFreeFin(sk, seg);
}

/**
 * Queues the payload and FIN of a validated segment, with `data` at the payload (tcp_data_queue). Consumes
 * the packet.
 */
export function tcpDataQueue(sk: TcpSock, skb: Skb, seg: TcpSegment, fin: FinHandler): void {
  if (seg.seq === seg.endSeq) {
    skb.consume();
    return;
  }
  skb.tcpSeq = seg.seq;
  skb.tcpEndSeq = seg.endSeq;
  skb.truesize = skbTruesize(seg.len);
  skb.tcpFlags = seg.flags;
  sk.dsack = false;
  const window = sk.receiveWindow();
  const old = !after(seg.endSeq, sk.rcvNxt);
  const beyond = !before(seg.seq, (sk.rcvNxt + window) | 0);
  if (before(seg.seq, sk.rcvNxt)) tcpDsackSet(sk, seg.seq, old ? seg.endSeq : sk.rcvNxt);
  if (old || ((beyond || window === 0) && !isFreeFin(sk, seg))) {
    if (old) snmpInc(sk.ns, MIB.TcpExtDelayedACKLost);
    else if (window === 0 && !after(seg.seq, sk.rcvNxt)) snmpInc(sk.ns, MIB.TcpExtTCPZeroWindowDrop);
    tcpEnterQuickack(sk);
    sk.ackPending |= ACK_SCHED;
    skb.drop(DROP.TCP_OLD_DATA);
    return;
  }
  if (after(seg.seq, sk.rcvNxt)) {
    dataQueueOfo(sk, skb, seg);
    return;
  }
  if (sk.rmemAlloc > sk.rcvBuf && !fitsFullBuffer(sk, seg)) {
    snmpInc(sk.ns, MIB.TcpExtTCPRcvQDrop);
    skb.drop(DROP.SOCKET_RCVBUFF);
    sk.wq.wake();
    return;
  }
  const truesize = skb.truesize;
  queueRcv(sk, skb, seg.endSeq);
  if (seg.len > 0) eventDataRecv(sk, skb, seg, truesize);
  if ((seg.flags & TCP_FIN) !== 0) fin(sk);
  if (sk.ofoHead !== null) {
    ofoQueue(sk, fin);
    if (sk.ofoHead === null) sk.ackPending |= ACK_NOW;
  }
  if (sk.sackNum > 0) sackRemove(sk);
  sk.wq.wake();
}

/** Sends, delays or compresses a scheduled ACK (__tcp_ack_snd_check). */
export function tcpAckSndCheck(sk: TcpSock): void {
  if ((sk.ackPending & ACK_SCHED) === 0) return;
  const unacked = (sk.rcvNxt - sk.rcvWup) | 0;
  if (
    (unacked > sk.rcvMss && (sk.rcvNxt === sk.copiedSeq || tcpNewWindow(sk) >= sk.rcvWnd)) ||
    (sk.quick > 0 && !sk.pingpong) ||
    (sk.ackPending & ACK_NOW) !== 0
  ) {
    tcpSendAck(sk);
    return;
  }
  if (sk.ofoHead === null) {
    tcpSendDelayedAck(sk);
    return;
  }
  compressAck(sk);
}

/** Briefly holds back duplicate ACKs after the third to combine them (tcp_comp_sack_*). */
function compressAck(sk: TcpSock): void {
  if (!sk.sackOk || sk.compressedAck >= COMP_SACK_NR) {
    tcpSendAck(sk);
    return;
  }
  if (sk.compressedAckRcvNxt !== sk.rcvNxt) {
    sk.compressedAckRcvNxt = sk.rcvNxt;
    sk.dupAckCounter = 0;
  }
  if (sk.dupAckCounter < 3) {
    sk.dupAckCounter++;
    tcpSendAck(sk);
    return;
  }
  sk.compressedAck++;
  if (sk.compressedAck > 1) return;
  let rttUs = sk.rcvRttUs;
  if (sk.srttUs !== 0 && sk.srttUs < rttUs) rttUs = sk.srttUs;
  const delay = Math.max(1000, Math.min(COMP_SACK_DELAY_NS, Math.floor((rttUs * 125) / 20)));
  sk.ackPending |= ACK_TIMER;
  sk.ackTimeoutNs = sk.ns.kernel.sim.now + delay;
  sk.delackTimer.armAt(sk.ackTimeoutNs);
}

/** Frees all unread data. */
export function tcpPurgeReceive(sk: TcpSock): void {
  sk.receiveQueue.purge();
  tcpPurgeOfo(sk);
  sk.rmemAlloc = 0;
}
