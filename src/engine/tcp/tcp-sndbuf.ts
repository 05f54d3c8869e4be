/** Send buffer autotuning (tcp_sndbuf_expand and tcp_check_space in net/ipv4/tcp_input.c). */
import { CHRONO_SNDBUF_LIMITED, tcpChronoStop } from "./tcp-chrono.ts";
import { tcpOf } from "./tcp-net.ts";
import { TCP_INIT_CWND, type TcpSock } from "./tcp-sock.ts";
import { MAX_TCP_HEADER } from "./tcp-window.ts";

const SHARED_INFO = 320;
const SK_BUFF = 256;

/** Grows the send buffer to two congestion windows, or three for an algorithm that keeps its rate in a recovery. */
export function tcpSndbufExpand(sk: TcpSock): void {
  const minSize = Math.max(sk.mssClamp, sk.mssCache) + MAX_TCP_HEADER + SHARED_INFO;
  const perMss = (1 << (32 - Math.clz32(minSize - 1))) + SK_BUFF;
  const segments = Math.max(TCP_INIT_CWND, sk.sndCwnd, sk.reordering + 1);
  const memory = (sk.ca.sampler === null ? 2 : 3) * segments * perMss;
  if (sk.sndBuf < memory) sk.sndBuf = Math.min(memory, tcpOf(sk.ns).wmem[2]);
}

/** Wakes a blocked writer if enough send buffer is free (sk_stream_write_space). */
export function tcpCheckSpace(sk: TcpSock): void {
  if (!sk.noSpace) return;
  if (!sk.sndBufLocked && sk.packetsInFlight() < sk.sndCwnd) tcpSndbufExpand(sk);
  const used = sk.queue.memory(sk.sndUna, sk.writeSeq, tcpOf(sk.ns).sndbufOverhead);
  if (sk.sndBuf - used < used >> 1) return;
  sk.noSpace = false;
  tcpChronoStop(sk, CHRONO_SNDBUF_LIMITED);
  sk.wq.wake();
}
