/** The drop counters and kernel messages of a dump. They show what once happened, and not that it still does. */

import type { DumpNetns } from "../dump.ts";
import {
  conntrackCounters,
  type Numbers,
  rowsOf,
  snmpCounters,
  softnetCounters,
  statFile,
} from "./sections.ts";

export interface Counter {
  readonly name: string;
  readonly count: number;
  /** What it counts, as a noun phrase, with the setting that decides it. */
  readonly meaning: string;
}

interface Source {
  readonly prefix: string;
  readonly read: (netns: DumpNetns) => Numbers;
  readonly meanings: Readonly<Record<string, string>>;
}

/** Counters that also grow on healthy hosts, such as conntrack's `invalid`, are left out. */
const SOURCES: readonly Source[] = [
  {
    prefix: "conntrack ",
    read: conntrackCounters,
    meanings: {
      drop: "packets that got no entry, after a clash or at nf_conntrack_max",
      early_drop: "entries evicted at nf_conntrack_max",
      insert_failed: "entries that clashed with another, as when SNAT has no free port",
    },
  },
  {
    prefix: "arp_cache ",
    read: (netns) => statFile(netns, "arp-stat"),
    meanings: { table_fulls: "entries refused at net.ipv4.neigh.default.gc_thresh3" },
  },
  {
    prefix: "ndisc_cache ",
    read: (netns) => statFile(netns, "ndisc-stat"),
    meanings: { table_fulls: "entries refused at net.ipv6.neigh.default.gc_thresh3" },
  },
  {
    prefix: "softnet_stat ",
    read: softnetCounters,
    meanings: { dropped: "packets dropped at net.core.netdev_max_backlog" },
  },
  {
    prefix: "",
    read: snmpCounters,
    meanings: {
      TcpExtListenOverflows: "drops at a full accept queue; see the backlog and net.core.somaxconn",
      TcpExtTCPReqQFullDrop: "drops at a full SYN queue; see net.ipv4.tcp_syncookies",
      TcpExtTCPTimeWaitOverflow: "sockets closed early at net.ipv4.tcp_max_tw_buckets",
      TcpExtIPReversePathFilter: "packets dropped by rp_filter",
      UdpRcvbufErrors: "drops at a full receive buffer; see net.core.rmem_default",
      UdpInCsumErrors: "wrong UDP checksums, as with faulty offloading of VXLAN",
      IpReasmFails: "failures to reassemble fragments",
    },
  },
];

/** Returns the drop counters of a namespace that are not zero. */
export function dropCountersOf(netns: DumpNetns): Counter[] {
  return SOURCES.flatMap(({ prefix, read, meanings }) => {
    const counts = read(netns);
    return Object.entries(meanings)
      .map(([name, meaning]) => ({ name: prefix + name, count: counts.get(name) ?? 0, meaning }))
      .filter(({ count }) => count > 0);
  });
}

/** The parts of kernel messages that the collect script copies. The rest of a line can hold addresses. */
export const KERNEL_MESSAGES: readonly string[] = [
  "nf_conntrack: table full",
  "nf_conntrack: expectation table full",
  "arp_cache: neighbor table overflow",
  "ndisc_cache: neighbor table overflow",
  "Possible SYN flooding",
  "TCP: out of memory",
  "too many orphaned sockets",
  "no destination available",
];

export interface KernelMessage {
  readonly text: string;
  /** The seconds between its last occurrence and the dump; null if the log has no times. */
  readonly ageSec: number | null;
}

/** Returns the messages in the host's kernel log. Each row of the section has an uptime in seconds, or `-`, and a text. */
export function kernelMessagesOf(host: DumpNetns): KernelMessage[] {
  const uptimeSec = Number(rowsOf(host, "uptime")[0]?.[0]);
  const times = new Map(
    rowsOf(host, "kernel-log").map(([time, ...words]) => [words.join(" "), Number(time)]),
  );
  return KERNEL_MESSAGES.filter((text) => times.has(text)).map((text) => {
    const ageSec = Math.max(0, Math.round(uptimeSec - times.get(text)!));
    return { text, ageSec: Number.isFinite(ageSec) ? ageSec : null };
  });
}
