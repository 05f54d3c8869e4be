/** Joins short segments for a retransmission (tcp_retrans_try_collapse in net/ipv4/tcp_output.c). */

import { TCP_SYN } from "../wire/tcp.ts";
import { tcpOf } from "./tcp-net.ts";
import {
  TCPCB_EVER_RETRANS,
  TCPCB_LOST,
  TCPCB_SACKED_ACKED,
  TCPCB_SACKED_RETRANS,
  TCPCB_SKB_END,
} from "./tcp-queue.ts";
import { after, type TcpSock } from "./tcp-sock.ts";

/** Reports whether a record ends its buffer, and neither the peer nor a local queue has it (tcp_can_collapse). */
function canCollapse(sk: TcpSock, index: number): boolean {
  const { state, flags, seq, end, mask } = sk.queue;
  const i = index & mask;
  return (
    (state[i] & (TCPCB_SKB_END | TCPCB_SACKED_ACKED)) === TCPCB_SKB_END &&
    (flags[i] & TCP_SYN) === 0 &&
    !after(end[i], sk.wndEnd()) &&
    !sk.stillInHostQueue(seq[i])
  );
}

/** Appends to record `index` the following ones in flight that fit into `mss` bytes. */
export function tcpRetransTryCollapse(sk: TcpSock, index: number, mss: number): void {
  const { queue } = sk;
  if (queue.lengthOf(index) >= mss || tcpOf(sk.ns).retransCollapse === 0 || !canCollapse(sk, index)) return;
  const next = index + 1;
  while (next < queue.sent && queue.lengthOf(index) + queue.lengthOf(next) <= mss && canCollapse(sk, next)) {
    const kept = queue.state[index & queue.mask];
    const gone = queue.state[next & queue.mask];
    if ((gone & TCPCB_LOST) !== 0) sk.lostOut--;
    if ((gone & TCPCB_SACKED_RETRANS) !== 0) sk.retransOut--;
    if (!sk.sackOk && sk.sackedOut > 0) sk.sackedOut--;
    queue.joinBuffers(index);
    queue.state[index & queue.mask] = kept | (gone & TCPCB_EVER_RETRANS);
  }
}
