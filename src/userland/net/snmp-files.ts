/** /proc/net/snmp and /proc/net/netstat (net/ipv4/proc.c). Counters that are not modelled are omitted. */
import type { NetNs } from "../../engine/core/net-ns.ts";
import {
  MIB,
  MIB_ICMP_IN,
  MIB_ICMP_OUT,
  MIB_IN_TOO_BIG,
  SNMP_TABLES,
  type SnmpTable,
} from "../../engine/core/snmp.ts";
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { ipv6Of } from "../../engine/ipv6/ipv6-net.ts";
import { TCP_CLOSE_WAIT, TCP_ESTABLISHED } from "../../engine/socket/sock.ts";
import { tcpSockets } from "./socket-table.ts";

/** A counter's name in the file and its value. */
export type SnmpEntry = readonly [name: string, value: number];

/** One table, printed as a line of names and a line of values. */
export interface SnmpRow {
  readonly table: string;
  readonly entries: readonly SnmpEntry[];
}

/** The ICMP types that have their own column (icmpmibmap). */
const ICMP_TYPES = [
  ["DestUnreachs", 3],
  ["TimeExcds", 11],
  ["ParmProbs", 12],
  ["SrcQuenchs", 4],
  ["Redirects", 5],
  ["Echos", 8],
  ["EchoReps", 0],
  ["Timestamps", 13],
  ["TimestampReps", 14],
  ["AddrMasks", 17],
  ["AddrMaskReps", 18],
] as const;
const ICMP_PER_LINE = 16;
const RTO_MIN_MS = 200;
const RTO_MAX_MS = 120_000;

function tableCounters({ mib }: Pick<NetNs, "mib">, table: SnmpTable): SnmpEntry[] {
  const first = MIB[`${table}${SNMP_TABLES[table][0]}` as keyof typeof MIB];
  return SNMP_TABLES[table].map((name, i) => [name, mib[first + i]]);
}

function icmpRow(ns: NetNs): SnmpRow {
  const all = tableCounters(ns, "Icmp");
  const sent = all.findIndex(([name]) => name.startsWith("Out"));
  const byType = (direction: "In" | "Out", from: number): SnmpEntry[] =>
    ICMP_TYPES.map(([name, type]) => [direction + name, ns.mib[from + type]]);
  const received = [...all.slice(0, sent), ...byType("In", MIB_ICMP_IN)];
  return { table: "Icmp", entries: [...received, ...all.slice(sent), ...byType("Out", MIB_ICMP_OUT)] };
}

/** Returns the IcmpMsg rows, which list only the types that occurred, ICMP_PER_LINE to a row. */
function icmpMsgRows({ mib }: Pick<NetNs, "mib">): SnmpRow[] {
  const seen: SnmpEntry[] = [];
  for (let type = 0; type < 256; type++)
    if (mib[MIB_ICMP_IN + type] > 0) seen.push([`InType${type}`, mib[MIB_ICMP_IN + type]]);
  for (let type = 0; type < 256; type++)
    if (mib[MIB_ICMP_OUT + type] > 0) seen.push([`OutType${type}`, mib[MIB_ICMP_OUT + type]]);
  const rows: SnmpRow[] = [];
  for (let at = 0; at < seen.length; at += ICMP_PER_LINE)
    rows.push({ table: "IcmpMsg", entries: seen.slice(at, at + ICMP_PER_LINE) });
  return rows;
}

function tcpRow(ns: NetNs): SnmpRow {
  const open = tcpSockets(ns).filter(({ state }) => state === TCP_ESTABLISHED || state === TCP_CLOSE_WAIT);
  const fixed: SnmpEntry[] = [
    ["RtoAlgorithm", 1],
    ["RtoMin", RTO_MIN_MS],
    ["RtoMax", RTO_MAX_MS],
    ["MaxConn", -1],
  ];
  const all = tableCounters(ns, "Tcp");
  const at = all.findIndex(([name]) => name === "InSegs");
  return {
    table: "Tcp",
    entries: [...fixed, ...all.slice(0, at), ["CurrEstab", open.length], ...all.slice(at)],
  };
}

/** Returns the rows of /proc/net/snmp. */
export function snmpRows(ns: NetNs): SnmpRow[] {
  const { confAll, defaultTtl } = ipv4Of(ns);
  const settings: SnmpEntry[] = [
    ["Forwarding", confAll.forwarding !== 0 ? 1 : 2],
    ["DefaultTTL", defaultTtl],
  ];
  return [
    { table: "Ip", entries: [...settings, ...tableCounters(ns, "Ip")] },
    icmpRow(ns),
    ...icmpMsgRows(ns),
    tcpRow(ns),
    { table: "Udp", entries: tableCounters(ns, "Udp") },
    { table: "UdpLite", entries: tableCounters(ns, "UdpLite") },
  ];
}

/** Returns the rows of /proc/net/netstat. */
export function netstatRows(ns: NetNs): SnmpRow[] {
  return [
    { table: "TcpExt", entries: tableCounters(ns, "TcpExt") },
    { table: "IpExt", entries: tableCounters(ns, "IpExt") },
  ];
}

export function snmpFileText(rows: readonly SnmpRow[]): string {
  return rows
    .map(({ table, entries }) => {
      const names = entries.map(([name]) => ` ${name}`).join("");
      const values = entries.map(([, value]) => ` ${value}`).join("");
      return `${table}:${names}\n${table}:${values}\n`;
    })
    .join("");
}

/** Returns the contents of /proc/net/xfrm_stat, the IPsec drop counters. */
export function xfrmStatText(ns: NetNs): string {
  return tableCounters(ns, "Xfrm")
    .map(([name, value]) => `${`Xfrm${name}`.padEnd(24)}\t${value}\n`)
    .join("");
}

/** The order of net/ipv6/proc.c. */
const IP6_COUNTERS =
  `InReceives InHdrErrors InTooBigErrors InNoRoutes InAddrErrors InUnknownProtos InTruncatedPkts
  InDiscards InDelivers OutForwDatagrams OutRequests OutDiscards OutNoRoutes ReasmTimeout ReasmReqds ReasmOKs ReasmFails
  FragOKs FragFails FragCreates InMcastPkts OutMcastPkts InOctets OutOctets InMcastOctets OutMcastOctets InBcastOctets
  OutBcastOctets InNoECTPkts InECT1Pkts InECT0Pkts InCEPkts`.split(/\s+/);
const ICMP6_COUNTERS = ["InMsgs", "InErrors", "OutMsgs", "OutErrors", "InCsumErrors", "OutRateLimitHost"];
const ICMP6_TYPES = {
  DestUnreachs: 1,
  PktTooBigs: 2,
  TimeExcds: 3,
  ParmProblems: 4,
  Echos: 128,
  EchoReplies: 129,
  GroupMembQueries: 130,
  GroupMembResponses: 131,
  GroupMembReductions: 132,
  RouterSolicits: 133,
  RouterAdvertisements: 134,
  NeighborSolicits: 135,
  NeighborAdvertisements: 136,
  Redirects: 137,
  MLDv2Reports: 143,
};

/** Returns the counters of /proc/net/snmp6. A network without IPv6 has none. */
export function snmp6Rows(ns: NetNs): SnmpRow[] {
  if (ns.ipv6 === null) return [];
  const net = ipv6Of(ns);
  const values = new Map([
    ...(["Ip", "IpExt", "Icmp"] as const).flatMap((table) => tableCounters(net, table)),
    ["InTooBigErrors", net.mib[MIB_IN_TOO_BIG]],
    ["OutForwDatagrams", net.mib[MIB.IpForwDatagrams]],
  ]);
  const named = (names: string[]): SnmpEntry[] => names.map((name) => [name, values.get(name)!]);
  const byType = (direction: string, from: number): SnmpEntry[] =>
    Object.entries(ICMP6_TYPES).map(([name, type]) => [direction + name, net.mib[from + type]]);
  const seen = icmpMsgRows(net).flatMap(({ entries }) => entries);
  return [
    { table: "Ip6", entries: named(IP6_COUNTERS) },
    {
      table: "Icmp6",
      entries: [
        ...named(ICMP6_COUNTERS),
        ...byType("In", MIB_ICMP_IN),
        ...byType("Out", MIB_ICMP_OUT),
        ...seen,
      ],
    },
    { table: "Udp6", entries: tableCounters(net, "Udp") },
  ];
}

export function snmp6FileText(ns: NetNs): string {
  return snmp6Rows(ns)
    .flatMap(({ table, entries }) =>
      entries.map(([name, value]) => `${(table + name).padEnd(32)}\t${value}\n`),
    )
    .join("");
}
