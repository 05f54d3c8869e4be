/** Configures IPVS for `ipvsadm` and Docker's load balancer, like the IPVS generic netlink family. */

import { SysError } from "../../util/errors.ts";
import type { NetNs } from "../core/net-ns.ts";
import { ipvsOf } from "../ipvs/ip-vs.ts";
import * as ctl from "../ipvs/ip-vs-ctl.ts";
import { stateName } from "../ipvs/ip-vs-proto.ts";
import type { ForwardMethod, ServiceKey, ServiceOptions } from "../ipvs/service.ts";
import type { StatsSnapshot } from "../ipvs/stats.ts";
import { ipvsWheel } from "../ipvs/wheel.ts";
import { JIFFY_NS } from "../sim/timer-wheel.ts";

export { SCHEDULERS, type SchedulerName, UNMODELLED_SCHEDULERS } from "../core/ipvs-schedulers.ts";
export type { ServiceKey, ServiceOptions } from "../ipvs/service.ts";
export type { StatsSnapshot } from "../ipvs/stats.ts";

/** The forwarding method, as `ipvsadm -Ln` prints it. */
export type Forward = "Masq" | "Local" | "Tunnel" | "Route";

/** Indexed by IP_VS_CONN_F_*. */
const FORWARDS = ["Masq", "Local", "Tunnel", "Route"] as const;

/** The settings of a destination (real server). */
export interface DestSpec {
  /** Address, int32. */
  readonly addr: number;
  /** 0 keeps the packet's port. */
  readonly port: number;
  readonly weight: number;
  readonly forward: Forward;
  readonly upperThreshold?: number;
  readonly lowerThreshold?: number;
}

export interface DestInfo extends Required<DestSpec> {
  readonly activeConns: number;
  readonly inactConns: number;
  readonly persistConns: number;
  readonly stats: StatsSnapshot;
  /** Per-second rates. */
  readonly rates: StatsSnapshot;
}

export interface ServiceInfo {
  readonly key: ServiceKey;
  readonly options: Readonly<ServiceOptions>;
  /** In kernel order, newest first. */
  readonly dests: readonly DestInfo[];
  readonly stats: StatsSnapshot;
  readonly rates: StatsSnapshot;
}

/** Totals over all services. `live` holds the current counters, which are never zeroed. */
export interface TotalsInfo {
  readonly stats: StatsSnapshot;
  readonly rates: StatsSnapshot;
  readonly live: StatsSnapshot;
}

export interface ConnInfo {
  readonly protocol: number;
  readonly expiresNs: number;
  readonly state: string;
  readonly caddr: number;
  readonly cport: number;
  readonly vaddr: number;
  readonly vport: number;
  readonly daddr: number;
  readonly dport: number;
  readonly template: boolean;
  /** Whether it came from another director. */
  readonly isSynced: boolean;
}

/** Returns the key of a firewall mark service. */
export function fwmarkService(fwmark: number): ServiceKey {
  return { fwmark, protocol: 0, addr: 0, port: 0 };
}

/** Returns default service options for a scheduler. */
export function defaultServiceOptions(scheduler: ServiceOptions["scheduler"]): ServiceOptions {
  return { scheduler, persistentSec: 0, netmask: -1, onePacket: false, shPort: false, shFallback: false };
}

function requestScheduler({ kernel }: NetNs, { scheduler }: ServiceOptions): void {
  if (!kernel.modules.request(`ip_vs_${scheduler}`)) throw new SysError("ENOENT");
}

/** Adds a service. Throws EEXIST if it exists, and ENOENT if the module of its scheduler is unavailable. */
export function serviceAdd(ns: NetNs, key: ServiceKey, options: ServiceOptions): void {
  requestScheduler(ns, options);
  ctl.addService(ipvsOf(ns), key, options);
}

/** Changes a service's options. Throws ESRCH for an unknown service. */
export function serviceEdit(ns: NetNs, key: ServiceKey, options: ServiceOptions): void {
  requestScheduler(ns, options);
  ctl.editService(ipvsOf(ns), key, options);
}

/** Deletes a service. Throws ESRCH for an unknown service. */
export function serviceDel(ns: NetNs, key: ServiceKey): void {
  ctl.deleteService(ipvsOf(ns), key);
}

export function flush(ns: NetNs): void {
  ctl.flushServices(ipvsOf(ns));
}

/** Adds a destination. Throws ESRCH for an unknown service and EEXIST if the destination exists. */
export function destAdd(ns: NetNs, key: ServiceKey, dest: DestSpec): void {
  ctl.addDest(ipvsOf(ns), key, dest.addr, dest.port, destOptions(dest));
}

/** Changes a destination. Throws ESRCH for an unknown service and ENOENT for an unknown destination. */
export function destEdit(ns: NetNs, key: ServiceKey, dest: DestSpec): void {
  ctl.editDest(ipvsOf(ns), key, dest.addr, dest.port, destOptions(dest));
}

/** Deletes a destination. Throws ESRCH for an unknown service and ENOENT for an unknown destination. */
export function destDel(ns: NetNs, key: ServiceKey, addr: number, port: number): void {
  ctl.deleteDest(ipvsOf(ns), key, addr, port);
}

const NO_TRAFFIC: StatsSnapshot = Object.freeze({
  conns: 0,
  inPackets: 0,
  outPackets: 0,
  inBytes: 0,
  outBytes: 0,
});

/** Returns every service with its destinations. */
export function serviceList(ns: NetNs): ServiceInfo[] {
  return ipvsOf(ns).services.map((service) => ({
    key: service.key,
    options: service.options,
    stats: service.usedStats?.read() ?? NO_TRAFFIC,
    rates: service.usedStats?.readRates() ?? NO_TRAFFIC,
    dests: service.dests.map((dest) => ({
      addr: dest.addr,
      port: dest.port,
      weight: dest.weight,
      forward: FORWARDS[dest.method],
      upperThreshold: dest.upperThreshold,
      lowerThreshold: dest.lowerThreshold,
      activeConns: dest.activeConns,
      inactConns: dest.inactConns,
      persistConns: dest.persistConns,
      stats: dest.usedStats?.read() ?? NO_TRAFFIC,
      rates: dest.usedStats?.readRates() ?? NO_TRAFFIC,
    })),
  }));
}

export function totals(ns: NetNs): TotalsInfo {
  const stats = ipvsOf(ns).totals;
  return { stats: stats.read(), rates: stats.readRates(), live: stats.readLive() };
}

/** Returns the connection table. */
export function connList(ns: NetNs): ConnInfo[] {
  const net = ipvsOf(ns);
  const now = ipvsWheel.jiffiesNow(ns.kernel.sim);
  return net.conns.list().map((conn) => ({
    protocol: conn.protocol,
    expiresNs: Math.max(0, conn.expires - now) * JIFFY_NS,
    state: stateName(conn),
    caddr: conn.caddr,
    cport: conn.cport,
    vaddr: conn.vaddr,
    vport: conn.vport,
    daddr: conn.daddr,
    dport: conn.dport,
    template: conn.template,
    isSynced: conn.isSynced,
  }));
}

/**
 * Zeroes the counters of one service, or of all services if `key` is omitted. Throws ESRCH for an unknown
 * service.
 */
export function zero(ns: NetNs, key?: ServiceKey): void {
  const net = ipvsOf(ns);
  if (key !== undefined && net.find(key) === null) throw new SysError("ESRCH");
  for (const service of net.services) {
    if (key !== undefined && net.find(key) !== service) continue;
    service.usedStats?.reset();
    for (const dest of service.dests) dest.usedStats?.reset();
  }
  if (key === undefined) net.totals.reset();
}

/** Sets the timeouts in seconds, like `ipvsadm --set`. A value of 0 keeps the current timeout. */
export function setTimeouts(ns: NetNs, tcp: number, tcpFin: number, udp: number): void {
  ns.kernel.invalidateFlows();
  const timeouts = ipvsOf(ns).timeoutsSec;
  if (tcp !== 0) timeouts.tcp = tcp;
  if (tcpFin !== 0) timeouts.tcpFin = tcpFin;
  if (udp !== 0) timeouts.udp = udp;
}

export function getTimeouts(ns: NetNs): { tcp: number; tcpFin: number; udp: number } {
  return { ...ipvsOf(ns).timeoutsSec };
}

function destOptions(dest: DestSpec): ctl.DestOptions {
  return {
    weight: dest.weight,
    method: FORWARDS.indexOf(dest.forward) as ForwardMethod,
    upperThreshold: dest.upperThreshold ?? 0,
    lowerThreshold: dest.lowerThreshold ?? 0,
  };
}

export const hasService = (ns: NetNs, key: ServiceKey): boolean => ipvsOf(ns).find(key) !== null;

/** Reports whether a service exists, and has this real server. */
export function hasDest(ns: NetNs, key: ServiceKey, addr: number, port: number): boolean {
  const net = ipvsOf(ns);
  const service = net.find(key);
  return service !== null && net.findDest(service, addr, port) !== undefined;
}
