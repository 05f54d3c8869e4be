/** Writes to the namespace's history why IPVS connections ended, and tells the traced packets that miss them. */
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import type { StateReason } from "../core/state-history.ts";
import { HZ } from "../sim/timer-wheel.ts";
import { ipDaddr, ipProtocol, ipSaddr } from "../wire/inet.ts";
import { udpDport, udpSport } from "../wire/udp.ts";
import type { IpvsConn } from "./conn-record.ts";
import { stateName } from "./ip-vs-proto.ts";
import type { IpvsService } from "./service.ts";

const reason = (kind: StateReason["kind"], setting: string): StateReason => ({
  table: "ipvs",
  kind,
  setting,
});

/** The settings of the timeouts, in the order of the command's arguments. */
export const IPVS_TIMEOUTS: readonly string[] = ["tcp", "tcpfin", "udp"].map(
  (name) => `ipvsadm --set ${name}`,
);

/** By state. The states of a connection that has closed have no entry. */
const EXPIRIES: ReadonlyMap<string, StateReason> = new Map([
  ["ESTABLISHED", reason("expired", IPVS_TIMEOUTS[0])],
  ["FIN_WAIT", reason("expired", IPVS_TIMEOUTS[1])],
  ["UDP", reason("expired", IPVS_TIMEOUTS[2])],
  ["CLOSE_WAIT", reason("expired", "the fixed timeout after the client's FIN")],
  ["SYN_RECV", reason("expired", "the fixed timeout of the handshake")],
]);
const NO_DEST = reason("flushed", "net.ipv4.vs.expire_nodest_conn");
const OVERLOADED = reason("refused", "ipvsadm --u-threshold");

/** Returns why a connection ends now, or null if it had closed or is being replaced. */
export function endOf(conn: IpvsConn, isDue: boolean): StateReason | null {
  const expiry = conn.template ? undefined : EXPIRIES.get(stateName(conn));
  if (expiry === undefined) return null;
  if (isDue) return expiry;
  return conn.dest?.available === false ? NO_DEST : null;
}

/** Records the end of a connection, and returns the event's value. */
export function recordEnd(conn: IpvsConn, why: StateReason): number {
  const slot = conn.net.ns.history.add(why, why.kind === "expired" ? conn.timeout / HZ : 0, conn.protocol);
  slot.original.set(conn.caddr, conn.cport, conn.vaddr, conn.vport);
  slot.reply.set(conn.daddr, conn.dport, conn.caddr, conn.cport);
  return slot.value;
}

/** Records that a request found no real server, if the limit of one of them is the reason. */
export function recordOverload({ history }: NetNs, skb: Skb, { dests }: IpvsService, dport: number): void {
  const { view, netOff } = skb;
  for (const dest of dests) {
    if (!dest.overloaded || dest.weight === 0) continue;
    const slot = history.add(OVERLOADED, dest.upperThreshold, ipProtocol(view, netOff));
    slot.original.set(ipSaddr(view, netOff), 0, ipDaddr(view, netOff), dport);
    history.traceRefusal(skb.trace);
    return;
  }
}

/** Traces how the connection of a packet ended. The packet must have a trace, and its ports are at `l4Off`. */
export function traceMiss(
  { history }: NetNs,
  skb: Skb,
  l4Off: number,
  direction: "original" | "reply",
): void {
  const { view, netOff } = skb;
  const src = ipSaddr(view, netOff);
  const dst = ipDaddr(view, netOff);
  const sport = udpSport(view, l4Off);
  const dport = udpDport(view, l4Off);
  const ended = history.findEnded(ipProtocol(view, netOff), src, sport, dst, dport);
  if (ended?.reason.table === "ipvs" && ended[direction].is(src, sport, dst, dport))
    history.traceEnd(skb.trace!, ended);
}
