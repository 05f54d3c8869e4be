/** The IPVS files in /proc/net (ip_vs_ctl.c, ip_vs_conn.c and ip_vs_app.c in net/netfilter/ipvs). */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  type ConnInfo,
  connList,
  type DestInfo,
  type ServiceInfo,
  type StatsSnapshot,
  serviceList,
  totals,
} from "../../../engine/ctl/ipvs.ts";
import { fullIp6Text } from "../../../engine/netfilter/nf-log.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import { HZ } from "../../../engine/sim/timer-wheel.ts";
import { type IpAddr, isIp6 } from "../../../engine/wire/ip-address.ts";
import { IPPROTO_TCP } from "../../../engine/wire/ipv4.ts";
import { joinLines } from "../../text/utility.ts";

const FILES: Readonly<Record<string, (ns: NetNs) => string>> = {
  ip_vs: services,
  ip_vs_stats: stats,
  ip_vs_stats_percpu: statsPercpu,
  ip_vs_conn: (ns) => conns(ns, "Expires PEName PEData", (conn) => seconds(conn).padStart(7)),
  ip_vs_conn_sync: (ns) =>
    conns(
      ns,
      "Origin Expires",
      (conn) => `${conn.isSynced ? "SYNC " : "LOCAL"}  ${seconds(conn).padStart(7)}`,
    ),
  ip_vs_app: () => "prot port    usecnt name\n",
};

/** Returns the contents of `/proc/net/NAME`, or undefined if it is not an IPVS file. */
export function procNetIpvs(ns: NetNs, name: string): string | undefined {
  return name in FILES && ns.kernel.modules.obstacle("ip_vs") === null ? FILES[name](ns) : undefined;
}

function services(ns: NetNs): string {
  const list = serviceList(ns);
  return joinLines([
    "IP Virtual Server version 1.2.1 (size=4096)",
    "Prot LocalAddress:Port Scheduler Flags",
    "  -> RemoteAddress:Port Forward Weight ActiveConn InActConn",
    ...[...list.filter(({ key }) => key.fwmark === 0), ...list.filter(({ key }) => key.fwmark !== 0)].flatMap(
      (service) => [serviceLine(service), ...service.dests.map(destLine)],
    ),
  ]);
}

function serviceLine({ key, options }: ServiceInfo): string {
  const ops = options.onePacket ? "ops " : "";
  const { persistentSec, netmask, scheduler } = options;
  // The kernel swaps the bytes of a prefix length as if it were a mask.
  const mask = key.family === 6 ? (netmask === -1 ? 128 : netmask) << 24 : netmask;
  const persistent = persistentSec === 0 ? "" : `persistent ${persistentSec * HZ} ${hex(mask, 8)}`;
  if (key.fwmark !== 0) return `FWM  ${hex(key.fwmark, 8)} ${scheduler} ${ops}${persistent}`;
  const name = `${key.protocol === IPPROTO_TCP ? "TCP" : "UDP"}  ${endpoint(key.addr, key.port)}`;
  return `${name} ${scheduler} ${key.family === 6 ? "" : `${ops} `}${persistent}`;
}

function destLine({ addr, port, forward, weight, activeConns, inactConns }: DestInfo): string {
  const numbers = `${String(weight).padEnd(6)} ${String(activeConns).padEnd(10)} ${String(inactConns).padEnd(10)}`;
  return `  -> ${endpoint(addr, port)}      ${forward.padEnd(7)} ${numbers}`;
}

function stats(ns: NetNs): string {
  const { stats: counters, rates } = totals(ns);
  return joinLines([
    "   Total Incoming Outgoing         Incoming         Outgoing",
    "   Conns  Packets  Packets            Bytes            Bytes",
    numbers(counters),
    "",
    " Conns/s   Pkts/s   Pkts/s          Bytes/s          Bytes/s",
    numbers(rates),
  ]);
}

function statsPercpu(ns: NetNs): string {
  const { stats: counters, rates, live } = totals(ns);
  return joinLines([
    "       Total Incoming Outgoing         Incoming         Outgoing",
    "CPU    Conns  Packets  Packets            Bytes            Bytes",
    `  0 ${numbers(live)}`,
    `  ~ ${numbers(counters)}`,
    "",
    "     Conns/s   Pkts/s   Pkts/s          Bytes/s          Bytes/s",
    `    ${numbers(rates)}`,
  ]);
}

function conns(ns: NetNs, title: string, tail: (conn: ConnInfo) => string): string {
  return joinLines([
    `Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       ${title}`,
    ...connList(ns).map((conn) => `${connLine(conn)} ${tail(conn)}`),
  ]);
}

function connLine(conn: ConnInfo): string {
  const protocol = conn.protocol === 0 ? "IP" : conn.protocol === IPPROTO_TCP ? "TCP" : "UDP";
  const ends = [
    `${address(conn.caddr)} ${hex(conn.cport, 4)}`,
    `${address(conn.vaddr)} ${hex(conn.vport, 4)}`,
    `${address(conn.daddr)} ${hex(conn.dport, 4)}`,
  ];
  return `${protocol.padEnd(3)} ${ends.join(" ")} ${conn.state.padEnd(11)}`;
}

function seconds({ expiresNs }: ConnInfo): string {
  return String(Math.floor(expiresNs / SEC));
}

function numbers(counters: StatsSnapshot): string {
  const { conns: connCount, inPackets, outPackets, inBytes, outBytes } = counters;
  const packets = [connCount, inPackets, outPackets].map((value) => upper(value).padStart(8));
  return [...packets, ...[inBytes, outBytes].map((value) => upper(value).padStart(16))].join(" ");
}

function address(addr: IpAddr): string {
  return isIp6(addr) ? fullIp6Text(addr) : hex(addr, 8);
}

function endpoint(addr: IpAddr, port: number): string {
  return `${isIp6(addr) ? `[${address(addr)}]` : address(addr)}:${hex(port, 4)}`;
}

function hex(value: number, digits: number): string {
  return upper(value >>> 0).padStart(digits, "0");
}

function upper(value: number): string {
  return value.toString(16).toUpperCase();
}
