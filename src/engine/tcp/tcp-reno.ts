/** Reno (RFC 5681; net/ipv4/tcp_cong.c), and the base of algorithms that grow their window until a loss. */
import { type AckEvent, FLAG_DATA_ACKED, FLAG_PROGRESS, FLAG_UNA_ADVANCED } from "./tcp-ack-event.ts";
import { inCwndReduction, inSlowStart, tcpCwndReduction, tcpIsCwndLimited } from "./tcp-cong.ts";
import type { CongestionControl } from "./tcp-cong-names.ts";
import type { CongestionOps } from "./tcp-cong-ops.ts";
import { tcpOf } from "./tcp-net.ts";
import { tcpUpdatePacing } from "./tcp-pacing.ts";
import type { TcpSock } from "./tcp-sock.ts";

/** A SACK may announce a loss, so it grows the window only on a path that is known to reorder (tcp_may_raise_cwnd). */
function mayRaiseCwnd(sk: TcpSock, ack: AckEvent): boolean {
  return ack.has(FLAG_DATA_ACKED) || (ack.has(FLAG_PROGRESS) && sk.reordering > tcpOf(sk.ns).reordering);
}

export class Reno implements CongestionOps {
  readonly sampler = null;

  get name(): CongestionControl {
    return "reno";
  }

  init(sk: TcpSock): void {
    tcpUpdatePacing(sk);
  }

  onAck(sk: TcpSock, ack: AckEvent): void {
    if (inCwndReduction(sk)) tcpCwndReduction(sk, ack.delivered, ack.lost, ack.has(FLAG_UNA_ADVANCED));
    else if (mayRaiseCwnd(sk, ack)) {
      if (tcpIsCwndLimited(sk)) this.grow(sk, ack.delivered);
      sk.sndCwndStampNs = sk.ns.kernel.sim.now;
    }
    tcpUpdatePacing(sk);
  }

  ssthresh(sk: TcpSock): number {
    return Math.max(sk.sndCwnd >> 1, 2);
  }

  undoCwnd(sk: TcpSock): number {
    return Math.max(sk.sndCwnd, sk.priorCwnd);
  }

  minBurst(): number {
    return 2;
  }

  /** Returns the number of acknowledged segments that grow the window by one, after slow start. */
  protected acksPerStep(sk: TcpSock, _acked: number): number {
    return sk.sndCwnd;
  }

  /** Grows the window for `acked` segments (tcp_slow_start, tcp_cong_avoid_ai). */
  private grow(sk: TcpSock, acked: number): void {
    let rest = acked;
    if (inSlowStart(sk)) {
      const cwnd = Math.min(sk.sndCwnd + rest, sk.sndSsthresh);
      rest -= cwnd - sk.sndCwnd;
      sk.sndCwnd = Math.min(cwnd, sk.sndCwndClamp);
      if (rest === 0) return;
    }
    const step = this.acksPerStep(sk, rest);
    if (sk.sndCwndCnt >= step) {
      sk.sndCwndCnt = 0;
      sk.sndCwnd++;
    }
    sk.sndCwndCnt += rest;
    if (sk.sndCwndCnt >= step) {
      const delta = Math.floor(sk.sndCwndCnt / step);
      sk.sndCwndCnt -= delta * step;
      sk.sndCwnd += delta;
    }
    sk.sndCwnd = Math.min(sk.sndCwnd, sk.sndCwndClamp);
  }
}
