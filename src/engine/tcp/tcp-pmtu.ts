/**
 * Resegments and retransmits in-flight data after the path MTU shrinks (tcp_simple_retransmit in
 * net/ipv4/tcp_input.c).
 */

import { TCP_FIN, TCP_PSH } from "../wire/tcp.ts";
import { currentSsthresh, tcpSetCaState } from "./tcp-cong.ts";
import { TCPCB_LOST, TCPCB_SACKED_ACKED, TCPCB_SACKED_RETRANS, TCPCB_SKB_END } from "./tcp-queue.ts";
import { tcpMarkLost } from "./tcp-rack.ts";
import { TCP_CA_LOSS, type TcpSock } from "./tcp-sock.ts";
import { tcpXmitRetransmitQueue } from "./tcp-xmit.ts";

/** Merges the records of one buffer from `index` on, as long as their state is the same. */
function joinBuffer(sk: TcpSock, index: number): void {
  const { queue } = sk;
  const { mask, state } = queue;
  while ((state[index & mask] & TCPCB_SKB_END) === 0 && index + 1 < queue.sent) {
    const here = state[index & mask];
    if (((here ^ state[(index + 1) & mask]) & ~TCPCB_SKB_END) !== 0) return;
    if ((here & TCPCB_LOST) !== 0) sk.lostOut--;
    if ((here & TCPCB_SACKED_RETRANS) !== 0) sk.retransOut--;
    queue.join(index);
  }
}

/**
 * Marks the buffer at `index` as lost and splits it into `mss`-sized segments. Returns the index after it.
 */
function resegmentLostBuffer(sk: TcpSock, index: number, mss: number): number {
  const { queue } = sk;
  if ((queue.state[index & queue.mask] & TCPCB_SACKED_ACKED) !== 0) return index + 1;
  joinBuffer(sk, index);
  tcpMarkLost(sk, index);
  let at = index;
  for (let left = queue.lengthOf(index); left > mss; left -= mss) {
    queue.splitSegment(at++, mss, TCP_PSH | TCP_FIN);
    sk.lostOut++;
  }
  return at + 1;
}

/**
 * Retransmits every in-flight segment that is longer than `mss`. This is not a congestion signal, so the
 * congestion window keeps its size in segments.
 */
export function tcpSimpleRetransmit(sk: TcpSock, mss: number): void {
  const { queue } = sk;
  for (let index = queue.head; index < queue.sent;)
    index = queue.lengthOf(index) > mss ? resegmentLostBuffer(sk, index, mss) : index + 1;
  if (sk.lostOut === 0) return;
  if (sk.caState !== TCP_CA_LOSS) {
    sk.highSeq = sk.sndNxt;
    sk.sndSsthresh = currentSsthresh(sk);
    sk.priorSsthresh = 0;
    sk.undoMarker = 0;
    tcpSetCaState(sk, TCP_CA_LOSS);
    sk.frto = false;
  }
  tcpXmitRetransmitQueue(sk);
}
