/** The master daemon, which multicasts a director's connections (sync_thread_master in ip_vs_sync.c). */

import { ERRNO_NUMBER, SysError } from "../../util/errors.ts";
import type { NetDevice } from "../core/net-device.ts";
import { KERNEL } from "../core/skb.ts";
import { RT_SCOPE_UNIVERSE } from "../inet/fib.ts";
import { inetSelectAddr } from "../ipv4/inet-select-addr.ts";
import { MS, SEC } from "../sim/sim.ts";
import { Timer } from "../sim/timer.ts";
import { HZ } from "../sim/timer-wheel.ts";
import { IP_PMTUDISC_DONT } from "../socket/sock.ts";
import { UdpSock } from "../socket/udp-sock.ts";
import { isIp6 } from "../wire/ip-address.ts";
import { IPPROTO_TCP } from "../wire/ipv4.ts";
import type { IpvsConn } from "./conn-record.ts";
import type { IpvsNet } from "./ip-vs.ts";
import { IP_VS_TCP_S_CLOSE_WAIT, IP_VS_TCP_S_ESTABLISHED, IP_VS_TCP_S_FIN_WAIT } from "./ip-vs-proto.ts";
import { appendEntry, entryLength, messageLength, newMessage, SYNC_HLEN } from "./sync-message.ts";
import { ipvsWheel } from "./wheel.ts";

/** The settings of a master or backup daemon. */
export interface SyncConfig {
  readonly device: string;
  /** A backup with the ID 0 accepts all messages. */
  readonly syncId: number;
  /** The longest UDP payload, in bytes. */
  readonly maxLength: number;
  /** An IPv4 multicast address, as int32. */
  readonly group: number;
  readonly port: number;
  readonly ttl: number;
}

/** The thread wakes once in this period, and sends a message that is not full if it has the age below. */
const CHECK_PERIOD_NS = SEC;
const FLUSH_AGE_NS = 2 * SEC;
/** Full messages wait for this time, or until there are this many. */
const SEND_DELAY_NS = 20 * MS;
const BATCH = 8;
/** The bits of `IpvsConn.syncEnd` that count repeats. */
const REPEATS = 3;

export class SyncMaster {
  readonly config: SyncConfig;
  private readonly net: IpvsNet;
  private readonly sk: UdpSock;
  private readonly timer: Timer;
  private readonly full: DataView[] = [];
  private current: DataView | null = null;
  private flushNs = 0;
  /** The next time that the thread wakes by itself. It lags while there is nothing to send, so that an idle lab has no events. */
  private checkNs: number;

  /** Throws the routing error if the device is down. */
  constructor(net: IpvsNet, dev: NetDevice, config: SyncConfig) {
    const { sim } = net.ns.kernel;
    this.net = net;
    this.config = config;
    this.timer = new Timer(sim, () => this.wake());
    this.checkNs = sim.now;
    this.sk = new UdpSock(net.ns);
    this.sk.boundDev = dev;
    this.sk.daemon = KERNEL;
    this.sk.ttl = config.ttl;
    this.sk.pmtuDisc = IP_PMTUDISC_DONT;
    this.sk.saddr = inetSelectAddr(dev, 0, RT_SCOPE_UNIVERSE);
    this.sk.connect(config.group, config.port);
  }

  /** Discards the messages that were not sent yet. */
  stop(): void {
    this.timer.shutdown();
    this.sk.close();
  }

  /** Handles a request that `conn` has just counted (ip_vs_sync_conn). */
  syncRequest(conn: IpvsConn): void {
    // Requests from before the start of the daemon may have been replayed.
    this.net.ns.kernel.flowCache.refresh(conn);
    const { control } = conn;
    const hasOnlyTemplate = control !== null && this.net.sysctl.syncPersistMode !== 0;
    if (!conn.onePacket && !hasOnlyTemplate) this.syncIfDue(conn, conn.inPackets);
    if (control !== null) this.syncIfDue(control, ++control.inPackets);
  }

  /** Sends a connection or template if its state, its age or its number of packets calls for that (ip_vs_sync_conn_needed). */
  syncIfDue(conn: IpvsConn, packets: number): void {
    const { state } = conn;
    const isUnsteady = conn.protocol === IPPROTO_TCP && !conn.template && state !== IP_VS_TCP_S_ESTABLISHED;
    if (isUnsteady && (state < IP_VS_TCP_S_FIN_WAIT || state > IP_VS_TCP_S_CLOSE_WAIT)) return;
    const now = ipvsWheel.jiffiesNow(this.net.ns.kernel.sim);
    const end = (now + conn.timeout) & ~REPEATS;
    // Each step of a close is sent at once.
    const isUrgent = isUnsteady && state !== conn.syncState;
    const repeats = isUrgent ? 0 : this.repeatNumber(conn, now, end);
    if (repeats < 0 || (!isUrgent && !this.isAtThreshold(conn, packets))) return;
    conn.syncState = state;
    conn.syncEnd = end | repeats;
    this.append(conn);
  }

  private isAtThreshold(conn: IpvsConn, packets: number): boolean {
    const { syncThreshold, syncPeriod, syncRefreshSec } = this.net.sysctl;
    if (syncPeriod > 0) return conn.template || packets % syncPeriod === syncThreshold;
    return syncRefreshSec !== 0 || packets === syncThreshold;
  }

  /** Applies sync_refresh_period. Returns 0 if the expiry `end` is news, else the number of the repeat, or -1 if none is due. */
  private repeatNumber({ syncEnd, timeout }: IpvsConn, now: number, end: number): number {
    const { syncRefreshSec, syncRetries } = this.net.sysctl;
    const period = (syncRefreshSec * HZ) >>> 0;
    if (Math.abs(end - syncEnd) >= Math.min(period, Math.max(timeout >> 1, 10 * HZ))) return 0;
    const sent = syncEnd & REPEATS;
    return sent < syncRetries && now >= syncEnd - timeout + (period >>> 3) ? sent + 1 : -1;
  }

  private append(conn: IpvsConn): void {
    const length = entryLength(isIp6(conn.daddr));
    if (this.current === null || messageLength(this.current) + length > this.current.byteLength) {
      if (this.current !== null) this.full.push(this.current);
      this.current = newMessage(this.config.syncId, Math.max(this.config.maxLength, SYNC_HLEN + length));
      this.flushNs = this.net.ns.kernel.sim.now + FLUSH_AGE_NS;
      this.sleep();
    }
    appendEntry(this.current, conn);
  }

  /** Sets the timer for the next message, unless it expires earlier. */
  private sleep(): void {
    const { sim, wheel } = this.net.ns.kernel;
    while (this.checkNs <= sim.now) this.checkNs = wheel.expiryNs(this.checkNs, CHECK_PERIOD_NS);
    let dueNs = this.checkNs;
    if (this.full.length > 0)
      dueNs = this.full.length < BATCH ? wheel.expiryNs(sim.now, SEND_DELAY_NS) : sim.now;
    if (!this.timer.armed || dueNs < this.timer.expiresNs) this.timer.armAt(dueNs);
  }

  private wake(): void {
    const { now } = this.net.ns.kernel.sim;
    const messages = this.full.splice(0);
    this.checkNs = now;
    if (now < this.flushNs) this.sleep();
    else {
      messages.push(this.current!);
      this.current = null;
    }
    for (const message of messages) this.send(message);
  }

  private send(message: DataView): void {
    try {
      this.sk.send(new Uint8Array(message.buffer, 0, messageLength(message)));
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      this.net.ns.kernel.printk(`IPVS: ip_vs_send_async error -${ERRNO_NUMBER[error.code]}`);
    }
  }
}
