/** Gives a connection its congestion control algorithm (tcp_set_congestion_control, tcp_ca_dst_init). */
import { SysError } from "../../util/errors.ts";
import type { Dst } from "../core/dst.ts";
import { TCP_CLOSE, TCP_LISTEN } from "../socket/sock.ts";
import { Bbr } from "./tcp-bbr.ts";
import { type CongestionControl, tcpCaFind } from "./tcp-cong-names.ts";
import type { CongestionOps } from "./tcp-cong-ops.ts";
import { Cubic } from "./tcp-cubic.ts";
import { Reno } from "./tcp-reno.ts";
import type { TcpSock } from "./tcp-sock.ts";

const ALGORITHMS: Readonly<Record<CongestionControl, new () => CongestionOps>> = {
  reno: Reno,
  cubic: Cubic,
  bbr: Bbr,
};

export function tcpCaCreate(name: CongestionControl): CongestionOps {
  return new ALGORITHMS[name]();
}

/** Applies a route's `congctl` to a connection that is opening. */
export function tcpCaFromRoute(sk: TcpSock, { metrics }: Dst): void {
  if (metrics.congctl !== "") sk.ca = tcpCaCreate(tcpCaFind(metrics.congctl));
}

/** Changes the algorithm (TCP_CONGESTION). Throws EPERM if the connection's route locks it. */
export function tcpSetCongestionControl(sk: TcpSock, name: CongestionControl): void {
  if (sk.dst?.metrics.congctlLocked) throw new SysError("EPERM");
  if (name === sk.ca.name) return;
  sk.ca = tcpCaCreate(name);
  if (sk.state !== TCP_CLOSE && sk.state !== TCP_LISTEN) sk.ca.init(sk);
}
