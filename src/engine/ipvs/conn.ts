/**
 * The IPVS connection table (net/netfilter/ipvs/ip_vs_conn.c). Entries are hashed by protocol, client address
 * and client port, so one index serves both requests and replies.
 */

import { hashPort } from "../../util/hash.ts";
import { HashIndex } from "../../util/hash-index.ts";
import type { PendingCounters } from "../core/flow-cache/actions.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import type { OwnerTable } from "../core/flow-cache/table.ts";
import { NO_BUCKET, type TimedTable, TimerBuckets } from "../sim/timer-buckets.ts";
import { HZ, JIFFY_NS } from "../sim/timer-wheel.ts";
import { endOf, recordEnd } from "./conn-history.ts";
import { ConnRecords, type IpvsConn } from "./conn-record.ts";
import { dropConntrackOf } from "./conntrack.ts";
import type { IpvsNet } from "./ip-vs.ts";
import { IP_VS_CONN_F_MASQ, type IpvsDest } from "./service.ts";
import { ipvsWheel } from "./wheel.ts";

/** Timeout until the first packet sets a state. */
const INITIAL_TIMEOUT = 3 * HZ;
/** Extra lifetime of an expired template that still controls connections. */
const CONTROLLED_TIMEOUT = 60 * HZ;

/** Port value that marks an invalidated template. */
const INVALID_PORT = 0xffff;

/** The identity and flags of a new connection. */
export interface ConnParams {
  protocol: number;
  caddr: number;
  cport: number;
  vaddr: number;
  vport: number;
  dport: number;
  mark: number;
  template: boolean;
  onePacket: boolean;
}

export class ConnTable implements OwnerTable, TimedTable<IpvsConn> {
  private readonly net: IpvsNet;
  private readonly index = new HashIndex(64);
  /** Has the bit `port % 32` for each port that a reply may come from. Every request is first looked up as a reply. */
  private replyPorts = 0;
  private readonly records: ConnRecords;
  private readonly timers: TimerBuckets<IpvsConn>;
  private readonly key: number;
  private serial = 0;

  constructor(net: IpvsNet) {
    this.net = net;
    const { kernel } = net.ns;
    this.key = kernel.hashKey;
    this.records = new ConnRecords(net, this);
    this.timers = new TimerBuckets<IpvsConn>(kernel.sim, ipvsWheel, this);
  }

  get size(): number {
    return this.index.size;
  }

  owner(id: number): IpvsConn {
    return this.records.conn(id);
  }

  refresh(conn: IpvsConn): void {
    this.net.ns.kernel.flowCache.refresh(conn);
  }

  onTimeout(conn: IpvsConn): void {
    this.expire(conn, conn.delay !== 0);
  }

  /** Returns all connections and templates in record order, with up-to-date timers. */
  list(): IpvsConn[] {
    const list = this.records.list();
    for (const conn of list) if (conn.flows > 0) this.refresh(conn);
    return list;
  }

  /**
   * Returns the newest connection that matches a request (ip_vs_conn_in_get). Client port 0 is reserved for
   * templates and never matches.
   */
  findIn(protocol: number, caddr: number, cport: number, vaddr: number, vport: number): IpvsConn | null {
    if (cport === 0) return null;
    const hash = this.hashOf(protocol, caddr, cport);
    let found: IpvsConn | null = null;
    for (let slot = this.index.first(hash); slot >= 0; slot = this.index.next(slot, hash)) {
      const conn = this.records.conn(this.index.id(slot));
      if (conn.cport !== cport || conn.vport !== vport || conn.caddr !== caddr || conn.vaddr !== vaddr)
        continue;
      if (conn.protocol === protocol && (found === null || conn.serial > found.serial)) found = conn;
    }
    return found;
  }

  /**
   * Returns the newest connection that matches a reply from `saddr:sport` to the client (ip_vs_conn_out_get).
   */
  findOut(protocol: number, saddr: number, sport: number, caddr: number, cport: number): IpvsConn | null {
    if ((this.replyPorts & (1 << sport)) === 0) return null;
    const hash = this.hashOf(protocol, caddr, cport);
    let found: IpvsConn | null = null;
    for (let slot = this.index.first(hash); slot >= 0; slot = this.index.next(slot, hash)) {
      const conn = this.records.conn(this.index.id(slot));
      if (conn.protocol !== protocol || conn.cport !== cport || conn.caddr !== caddr || conn.template)
        continue;
      const masq = conn.masquerades;
      if ((masq ? conn.daddr : conn.vaddr) !== saddr || (masq ? conn.dport : conn.vport) !== sport) continue;
      if (found === null || conn.serial > found.serial) found = conn;
    }
    return found;
  }

  /** Returns the matching persistence template, or null (ip_vs_ct_in_get). */
  findTemplate(protocol: number, caddr: number, vaddr: number, vport: number): IpvsConn | null {
    const hash = this.hashOf(protocol, caddr, 0);
    for (let slot = this.index.first(hash); slot >= 0; slot = this.index.next(slot, hash)) {
      const conn = this.records.conn(this.index.id(slot));
      if (
        conn.template &&
        conn.protocol === protocol &&
        conn.caddr === caddr &&
        conn.vaddr === vaddr &&
        conn.vport === vport
      )
        return conn;
    }
    return null;
  }

  /**
   * Creates a connection bound to `dest` (ip_vs_conn_new). One-packet connections are not hashed. The timer
   * starts with the first call to {@link touch}.
   */
  create(params: ConnParams, dest: IpvsDest): IpvsConn {
    const conn = this.createUnbound(params, dest.addr);
    this.bind(conn, dest);
    return conn;
  }

  /** Like {@link create}, for a real server that no service here may have. */
  createUnbound(params: ConnParams, daddr: number): IpvsConn {
    if (rec !== null) rec.abort("a new connection");
    const conn = this.records.allocate(params, daddr);
    this.replyPorts |= (1 << params.vport) | (1 << params.dport);
    conn.timeout = INITIAL_TIMEOUT;
    conn.nfct = this.net.sysctl.conntrack !== 0;
    conn.serial = ++this.serial;
    conn.syncEnd = ipvsWheel.jiffiesNow(this.net.ns.kernel.sim) & ~3;
    if (!conn.onePacket) this.index.add(this.hashOf(conn.protocol, conn.caddr, conn.cport), conn.id);
    return conn;
  }

  /** Gives a connection the forwarding method of its real server, which counts it (ip_vs_bind_dest). */
  bind(conn: IpvsConn, dest: IpvsDest): void {
    conn.dest = dest;
    conn.method = dest.method;
    conn.noOutput = dest.method !== IP_VS_CONN_F_MASQ;
    if (conn.template) dest.persistConns++;
    else if (conn.inactive) dest.inactConns++;
    else dest.activeConns++;
    const { upperThreshold } = dest;
    if (upperThreshold !== 0 && dest.activeConns + dest.inactConns >= upperThreshold) dest.overloaded = true;
  }

  /** Restarts the idle timer, or ends a one-packet connection (ip_vs_conn_put). It also counts and synchronises a request. */
  touch(conn: IpvsConn, isRequest = false): void {
    if (isRequest) {
      conn.inPackets++;
      this.net.master?.syncRequest(conn);
    }
    if (conn.onePacket) {
      this.expire(conn);
      return;
    }
    this.timers.arm(conn, conn.timeout);
    if (rec === null) return;
    rec.countPerFlow(isRequest ? flushRequests : flushTouch, conn);
    rec.idleTimeout(conn.timeout * JIFFY_NS);
  }

  /** Restarts the idle timer for a packet that the flow cache handled at `atNs`. */
  touchAt(conn: IpvsConn, atNs: number): void {
    if (ipvsWheel.jiffiesOf(atNs) >= conn.setAt) this.timers.armFrom(conn, atNs, conn.timeout);
  }

  /** Expires a connection at the next tick (ip_vs_conn_expire_now). */
  expireNow(conn: IpvsConn): void {
    const { flowCache, sim } = this.net.ns.kernel;
    flowCache.forget(conn);
    if (conn.bucket !== NO_BUCKET && conn.expires > ipvsWheel.jiffiesNow(sim)) this.timers.arm(conn, 0);
  }

  /** Makes `template` the controlling template of `conn`. */
  attach(conn: IpvsConn, template: IpvsConn): void {
    conn.control = template;
    template.controlled++;
  }

  /** Removes a connection, unless it still controls others (ip_vs_conn_expire). `isDue` means that it timed out. */
  expire(conn: IpvsConn, isDue = false): void {
    if (conn.controlled > 0) {
      conn.timeout = CONTROLLED_TIMEOUT;
      this.net.master?.syncIfDue(conn, this.net.sysctl.syncThreshold);
      this.timers.arm(conn, conn.timeout);
      return;
    }
    this.timers.cancel(conn);
    if (conn.flows !== 0) this.net.ns.kernel.flowCache.forget(conn);
    if (conn.control !== null) {
      conn.control.controlled--;
      conn.control = null;
    }
    if (!conn.onePacket) {
      this.index.remove(this.hashOf(conn.protocol, conn.caddr, conn.cport), conn.id);
      const why = endOf(conn, isDue);
      const value = why === null ? 0 : recordEnd(conn, why);
      if (conn.nfct && !conn.template) dropConntrackOf(conn, why, value);
    }
    this.unbind(conn);
    this.records.release(conn);
  }

  /**
   * Hides a template from lookups but keeps it for the connections that it controls (ip_vs_check_template).
   */
  invalidate(template: IpvsConn): void {
    template.vport = INVALID_PORT;
    template.dport = INVALID_PORT;
  }

  /**
   * Removes the connections of deleted destinations, and templates left without connections
   * (ip_vs_expire_nodest_conn_flush).
   */
  expireNodest(): void {
    for (const conn of this.list()) {
      if (conn.dest === null || conn.dest.available || conn.controlled > 0) continue;
      const template = conn.control;
      this.expire(conn);
      if (template !== null && template.controlled === 0) this.expire(template);
    }
  }

  private unbind(conn: IpvsConn): void {
    const dest = conn.dest;
    conn.dest = null;
    if (dest === null) return;
    if (conn.template) dest.persistConns--;
    else if (conn.inactive) dest.inactConns--;
    else dest.activeConns--;
    if (dest.overloaded) dest.overloaded = staysOverloaded(dest);
  }

  private hashOf(protocol: number, caddr: number, cport: number): number {
    return hashPort(caddr, cport, protocol, this.key);
  }
}

function flushTouch(conn: IpvsConn, { lastNs }: PendingCounters): void {
  conn.net.conns.touchAt(conn, lastNs);
}

function flushRequests(conn: IpvsConn, pending: PendingCounters): void {
  conn.inPackets += pending.packets;
  flushTouch(conn, pending);
}

/** Reports whether an overloaded destination remains so after a connection ends (ip_vs_unbind_dest). */
function staysOverloaded({ activeConns, inactConns, upperThreshold, lowerThreshold }: IpvsDest): boolean {
  const total = activeConns + inactConns;
  if (lowerThreshold !== 0) return total >= lowerThreshold;
  return upperThreshold !== 0 && total * 4 >= upperThreshold * 3;
}
