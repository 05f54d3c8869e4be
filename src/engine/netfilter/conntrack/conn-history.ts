/** Writes to the namespace's history why conntrack entries ended, and tells the traced packets that miss them. */
import type { Skb } from "../../core/skb.ts";
import { type StateReason, wasTranslating } from "../../core/state-history.ts";
import type { PacketTrace } from "../../core/trace.ts";
import { ipHeaderLen } from "../../wire/inet.ts";
import { IPPROTO_GRE, IPPROTO_TCP, IPPROTO_UDP, IPPROTO_UDPLITE } from "../../wire/ipv4.ts";
import { TCP_ACK, TCP_HLEN, tcpFlags } from "../../wire/tcp.ts";
import {
  type Conn,
  IPS_ASSURED,
  IPS_NAT_CLASH,
  TCP_CONNTRACK_CLOSE,
  TCP_CONNTRACK_TIME_WAIT,
} from "./conn.ts";
import type { Conntrack } from "./conntrack-net.ts";
import { TIMEOUTS } from "./conntrack-sysctl.ts";
import { GRE_TIMEOUT_SEC, GRE_TIMEOUT_STREAM_SEC } from "./proto-udp.ts";
import { protoIsIcmp } from "./tuple.ts";

const reason = (kind: StateReason["kind"], setting: string): StateReason => ({
  table: "conntrack",
  kind,
  setting,
});

export const CT_FULL = reason("refused", "net.netfilter.nf_conntrack_max");
export const CT_EVICTED = reason("evicted", CT_FULL.setting);
export const CT_FLUSHED = reason("flushed", "conntrack -F");
export const CT_DELETED = reason("flushed", "conntrack -D");
export const CT_UNMASQUERADED = reason("flushed", "the interface or address of MASQUERADE changed");
export const CT_OWN_TIMEOUT = reason("expired", "a timeout that was set for this entry");
export const NAT_NO_PORT: StateReason = {
  table: "nat-ports",
  kind: "refused",
  setting: "the NAT rule's port range",
};

interface Timeout {
  readonly reason: StateReason;
  seconds(ct: Conntrack): number;
}

function timeout(name: string, seconds: Timeout["seconds"]): Timeout {
  return { reason: reason("expired", `net.netfilter.${name}`), seconds };
}

const UDP = timeout("nf_conntrack_udp_timeout", (ct) => ct.udpTimeout);
const UDP_STREAM = timeout("nf_conntrack_udp_timeout_stream", (ct) => ct.udpTimeoutStream);
const ICMP = timeout("nf_conntrack_icmp_timeout", (ct) => ct.icmpTimeout);
const GRE = timeout("nf_conntrack_gre_timeout", () => GRE_TIMEOUT_SEC);
const GRE_STREAM = timeout("nf_conntrack_gre_timeout_stream", () => GRE_TIMEOUT_STREAM_SEC);
const GENERIC = timeout("nf_conntrack_generic_timeout", (ct) => ct.genericTimeout);

const BY_STATE: Record<string, Timeout[]> = { tcpTimeouts: [], sctpTimeouts: [], dccpTimeouts: [] };
for (const [name, { table, index }] of TIMEOUTS)
  BY_STATE[table][index] = timeout(name, (ct) => ct[table][index]);

/** Returns the timeout that an entry's last packet started; undefined if its state has no sysctl. */
function timeoutOf(conn: Conn): Timeout | undefined {
  const { proto } = conn;
  const isStream = (conn.status & IPS_ASSURED) !== 0;
  if (proto === IPPROTO_UDP || proto === IPPROTO_UDPLITE) return isStream ? UDP_STREAM : UDP;
  if (conn.tcp !== null) return BY_STATE.tcpTimeouts[conn.tcp.timeoutIndex];
  if (conn.sctp !== null) return BY_STATE.sctpTimeouts[conn.sctp.state];
  if (conn.dccp !== null) return BY_STATE.dccpTimeouts[conn.dccp.state];
  if (proto === IPPROTO_GRE) return isStream ? GRE_STREAM : GRE;
  return protoIsIcmp(proto) ? ICMP : GENERIC;
}

/** Records the end of an entry, unless its connection had closed. */
export function recordEnd(ct: Conntrack, conn: Conn, why: StateReason, value: number): void {
  const { tcpState } = conn;
  if (tcpState === TCP_CONNTRACK_TIME_WAIT || tcpState === TCP_CONNTRACK_CLOSE) return;
  const slot = ct.ns.history.add(why, value, conn.proto);
  slot.atNs = Math.min(slot.atNs, conn.timeoutNs);
  slot.original.set(conn.origSrc, conn.origSport, conn.origDst, conn.origDport);
  slot.reply.set(conn.replSrc, conn.replSport, conn.replDst, conn.replDport);
}

export function recordExpiry(ct: Conntrack, conn: Conn): void {
  if ((conn.status & IPS_NAT_CLASH) !== 0) return;
  const kept = conn.extended?.keptTimeout;
  const current = timeoutOf(conn);
  if (kept?.expiresNs === conn.timeoutNs) recordEnd(ct, conn, kept.reason, kept.seconds);
  else if (current !== undefined) recordEnd(ct, conn, current.reason, current.seconds(ct));
}

/** Notes the value with which an entry's timer runs. A new value of the sysctl applies only from its next packet. */
export function keepTimeout(ct: Conntrack, conn: Conn, setting: string): void {
  const current = timeoutOf(conn);
  const expiresNs = conn.timeoutNs;
  if (current?.reason.setting !== setting || conn.extended?.keptTimeout?.expiresNs === expiresNs) return;
  conn.extend().keptTimeout = { reason: current.reason, seconds: current.seconds(ct), expiresNs };
}

/** Traces how the entry for `ct.tuple` ended, unless the packet starts a new flow. */
export function traceMiss({ ns, tuple }: Conntrack, { view, netOff, tail }: Skb, trace: PacketTrace): void {
  const { proto, src, sport, dst, dport } = tuple;
  const off = netOff + ipHeaderLen(view, netOff);
  const isTcp = proto === IPPROTO_TCP;
  if (isTcp && (off + TCP_HLEN > tail || (tcpFlags(view, off) & TCP_ACK) === 0)) return;
  const ended = ns.history.findEnded(proto, src, sport, dst, dport);
  if (ended === null || ended.reason.table === "gateway") return;
  if (isTcp || wasTranslating(ended) || ended.reply.is(src, sport, dst, dport))
    ns.history.traceEnd(trace, ended);
}
