/** The backup daemon, which stores the connections of another director (sync_thread_backup in ip_vs_sync.c). */

import { type MulticastUse, noteFlooded } from "../core/cloud-multicast.ts";
import { DROP } from "../core/drop-reason.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { Skb } from "../core/skb.ts";
import { TRACE_LOCAL } from "../core/trace.ts";
import { inDevOf } from "../ipv4/in-device.ts";
import { HZ } from "../sim/timer-wheel.ts";
import { UdpSock } from "../socket/udp-sock.ts";
import { isIp6 } from "../wire/ip-address.ts";
import { IPPROTO_SCTP, IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { UDP_HLEN } from "../wire/udp.ts";
import type { IpvsConn } from "./conn-record.ts";
import type { IpvsNet } from "./ip-vs.ts";
import { setInactive, stateCount, tcpTimeoutSec } from "./ip-vs-proto.ts";
import { type ForwardMethod, IP_VS_CONN_F_DROUTE, IP_VS_CONN_F_TUNNEL, type IpvsDest } from "./service.ts";
import type { SyncConfig } from "./sync-master.ts";
import { readMessage, type SyncEntry } from "./sync-message.ts";

const SYNC: MulticastUse = {
  what: "IPVS's multicast",
  effect: "failover",
  remedy: "synchronise through a tunnel",
};

const TEMPLATE_TIMEOUT_SEC = 180;
/** A record holds jiffies in 32 bits. This is more than ipvsadm can set. */
const MAX_TIMEOUT = 1 << 29;

export class SyncBackup {
  readonly config: SyncConfig;
  private readonly net: IpvsNet;
  private readonly sk: UdpSock;
  private readonly groups: number[];

  /** Throws EADDRINUSE if a program has the port. */
  constructor(net: IpvsNet, dev: NetDevice, config: SyncConfig) {
    this.net = net;
    this.config = config;
    this.sk = new UdpSock(net.ns);
    this.sk.reuseAddr = true;
    this.sk.boundDev = dev;
    this.sk.encapRcv = (_, skb) => this.receive(skb);
    this.sk.bind(config.group, config.port);
    this.groups = inDevOf(dev)?.groups ?? [];
    this.groups.push(config.group);
  }

  stop(): void {
    this.groups.splice(this.groups.indexOf(this.config.group), 1);
    this.sk.close();
  }

  private receive(skb: Skb): true {
    if (rec !== null) rec.abort("IPVS synchronisation");
    const net = this.net;
    const { syncId, maxLength } = this.config;
    const start = skb.transOff + UDP_HLEN;
    const message = readMessage(new DataView(skb.buffer, start, Math.min(skb.tail - start, maxLength)));
    if (message === null || (syncId !== 0 && syncId !== message.syncId)) {
      skb.drop(DROP.IPVS_SYNC_IGNORED);
      return true;
    }
    noteFlooded(skb, SYNC);
    if (skb.trace !== null) skb.trace.add(TRACE_LOCAL, 0, 0, this.sk);
    skb.consume();
    // A cached flow may have passed by IPVS, because its connection was unknown.
    net.ns.kernel.invalidateFlows();
    if (!message.isVersion1) noteIgnored(net, "version 0 of IPVS synchronisation");
    for (const entry of message.entries) {
      if (!isModelled(net, entry)) noteIgnored(net, "a kind of IPVS connection that another director sent");
      else if (isValid(entry)) store(net, entry);
    }
    return true;
  }
}

function noteIgnored({ ns }: IpvsNet, what: string): void {
  ns.kernel.noteMet(what, "the backup daemon ignores it", "any");
}

function isModelled({ ns }: IpvsNet, { is6, protocol, method, hasHelper, daddr }: SyncEntry): boolean {
  if (hasHelper || protocol === IPPROTO_SCTP || method > IP_VS_CONN_F_DROUTE || is6 !== isIp6(daddr))
    return false;
  return !is6 || (ns.ipv6 !== null && method !== IP_VS_CONN_F_TUNNEL);
}

function isValid({ protocol, template, state, cport }: SyncEntry): boolean {
  if (!template && protocol !== IPPROTO_TCP && protocol !== IPPROTO_UDP) return false;
  return template === (cport === 0) && state < stateCount(protocol, template);
}

/** Creates or updates the connection of an entry (ip_vs_proc_conn). */
function store(net: IpvsNet, entry: SyncEntry): void {
  const { conns } = net;
  const { template, protocol, caddr, cport, vaddr, vport, daddr, dport } = entry;
  let conn = template
    ? conns.findTemplate(protocol, caddr, vaddr, vport)
    : conns.findIn(protocol, caddr, cport, vaddr, vport);
  if (conn !== null && !template && (conn.daddr !== daddr || conn.dport !== dport)) {
    // The client has reused its port. Only the new connection is active.
    if (entry.inactive) return;
    conns.expireNow(conn);
    conn = null;
  }
  if (conn === null) {
    conn = conns.createUnbound(entry, daddr);
    conn.isSynced = true;
    conn.method = entry.method as ForwardMethod;
    conn.noOutput = entry.noOutput;
  } else net.ns.kernel.flowCache.forget(conn);
  setInactive(conn, entry.inactive);
  const dest = conn.dest === null ? destOf(net, conn) : undefined;
  if (dest !== undefined) conns.bind(conn, dest);
  conn.inPackets = net.sysctl.syncThreshold;
  conn.state = entry.state;
  conn.syncState = entry.state;
  conn.timeout = Math.min((entry.timeoutSec || ownTimeoutSec(conn)) * HZ, MAX_TIMEOUT);
  conns.touch(conn);
}

function ownTimeoutSec(conn: IpvsConn): number {
  if (conn.template) return TEMPLATE_TIMEOUT_SEC;
  return conn.protocol === IPPROTO_TCP ? tcpTimeoutSec(conn, conn.state) : conn.net.timeoutsSec.udp;
}

/** Finds the real server of a connection, with its port or with port 0 (ip_vs_find_dest). */
function destOf(
  net: IpvsNet,
  { mark, protocol, vaddr, vport, daddr, dport, masquerades }: IpvsConn,
): IpvsDest | undefined {
  const dests = net.match(mark, protocol, vaddr, vport)?.dests ?? [];
  const withPort = (wanted: number): IpvsDest | undefined =>
    dests.find(({ addr, port }) => addr === daddr && port === wanted);
  return mark !== 0 && !masquerades ? (withPort(0) ?? withPort(dport)) : (withPort(dport) ?? withPort(0));
}
