/** The TCP write path (tcp_sendmsg in net/ipv4/tcp.c). */

import { SysError } from "../../util/errors.ts";
import { TCP_CLOSE, TCP_CLOSE_WAIT, TCP_ESTABLISHED, TCP_SYN_RECV, TCP_SYN_SENT } from "../socket/sock.ts";
import { TCP_PSH } from "../wire/tcp.ts";
import type { RepeatedBytes } from "./repeated-bytes.ts";
import { CHRONO_BUSY, tcpChronoStart } from "./tcp-chrono.ts";
import { tcpSlowStartAfterIdle } from "./tcp-cong.ts";
import { tcpLock, tcpRelease } from "./tcp-lock.ts";
import { tcpOf } from "./tcp-net.ts";
import { tcpMarkPush } from "./tcp-output.ts";
import { after, SEND_SHUTDOWN, TCP_NAGLE_PUSH, type TcpSock } from "./tcp-sock.ts";
import { tcpCurrentMss, tcpXmitSizeGoal } from "./tcp-window.ts";
import { nonagleOf, tcpPushOne, tcpPushPendingFrames } from "./tcp-xmit.ts";

/** Appends data to the last unsent record or starts a new one. Returns the number of bytes queued. */
function appendData(
  sk: TcpSock,
  data: Uint8Array | RepeatedBytes,
  from: number,
  goal: number,
  isFirstChunk: boolean,
): number {
  const { queue } = sk;
  let room = 0;
  if (queue.hasUnsent) room = goal - queue.lengthOf(queue.tail - 1);
  if (room <= 0) {
    if (queue.memory(sk.sndUna, sk.writeSeq, tcpOf(sk.ns).sndbufOverhead) >= sk.sndBuf) return 0;
    queue.push(sk.writeSeq, sk.writeSeq, 0);
    tcpChronoStart(sk, CHRONO_BUSY);
    room = goal;
  }
  const count = Math.min(room, data.length - from);
  const i = (queue.tail - 1) & queue.mask;
  queue.store(sk.writeSeq, data, from, count, sk.sndUna);
  if (isFirstChunk) queue.flags[i] &= ~TCP_PSH;
  sk.writeSeq = (sk.writeSeq + count) | 0;
  queue.end[i] = sk.writeSeq;
  return count;
}

/**
 * Copies `data` from offset `from` into the send buffer and sends as much as allowed (tcp_sendmsg). A
 * non-zero `from` resumes a blocked call. Returns the number of bytes queued. If the buffer fills up, sets
 * `noSpace` and wakes `wq` when there is room. Throws EPIPE or the pending error.
 */
export function tcpSendmsg(sk: TcpSock, data: Uint8Array | RepeatedBytes, from: number): number {
  sk.throwError();
  if ((sk.shutdown & SEND_SHUTDOWN) !== 0 || (sk.state === TCP_CLOSE && sk.daddr !== 0))
    throw new SysError("EPIPE");
  if (sk.state === TCP_SYN_SENT || sk.state === TCP_SYN_RECV) return 0;
  if (sk.state !== TCP_ESTABLISHED && sk.state !== TCP_CLOSE_WAIT) throw new SysError("EPIPE");
  tcpLock(sk);
  sk.ca.sampler?.onWrite(sk);
  tcpSlowStartAfterIdle(sk);
  let queued = 0;
  let mss = tcpCurrentMss(sk);
  let goal = tcpXmitSizeGoal(sk, mss);
  let full = false;
  while (from + queued < data.length) {
    const count = appendData(sk, data, from + queued, goal, from + queued === 0);
    if (count === 0) {
      full = true;
      break;
    }
    queued += count;
    const { queue } = sk;
    if (from + queued >= data.length || queue.lengthOf(queue.tail - 1) < goal) continue;
    if (after(sk.writeSeq, (sk.pushedSeq + (sk.maxWindow >>> 1)) | 0)) {
      tcpMarkPush(sk);
      tcpPushPendingFrames(sk, mss, TCP_NAGLE_PUSH);
    } else if (queue.sent === queue.tail - 1) tcpPushOne(sk, mss);
    mss = tcpCurrentMss(sk);
    goal = tcpXmitSizeGoal(sk, mss);
  }
  if (full) sk.noSpace = true;
  if (queued > 0 && sk.queue.hasUnsent) {
    tcpMarkPush(sk);
    tcpPushPendingFrames(sk, mss, full ? TCP_NAGLE_PUSH : nonagleOf(sk));
  }
  tcpRelease(sk);
  return queued;
}
