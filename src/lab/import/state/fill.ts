/** How full the kernel's tables were when a dump was collected. The lab itself starts with empty tables. */

import type { DumpNetns, NodeDump } from "../dump.ts";
import { parameterOf, rowsOf, statFile } from "./sections.ts";

export type Table = "conntrack" | "arp" | "ndisc" | "ports";

export interface Fill {
  readonly table: Table;
  readonly entries: number;
  /** The kernel parameter that limits the table, and its dumped value. */
  readonly setting: string;
  readonly value: string;
}

const SETTINGS: Readonly<Record<Table, string>> = {
  conntrack: "net.netfilter.nf_conntrack_max",
  arp: "net.ipv4.neigh.default.gc_thresh3",
  ndisc: "net.ipv6.neigh.default.gc_thresh3",
  ports: "net.ipv4.ip_local_port_range",
};

/** The words of `ip neigh`, as JSON or as text, for the entries that count against the limit and for the others. */
const LEARNT = /\b(?:INCOMPLETE|REACHABLE|STALE|DELAY|PROBE|FAILED)\b/g;
const EXEMPT = /\b(?:PERMANENT|extern_learn)\b/g;

/** All namespaces share one neighbour table. Without its statistics, their listings give a lower bound. */
function neighbourCount({ namespaces }: NodeDump, statistics: string, listing: string): number {
  const text = namespaces.map(({ sections }) => sections.get(listing)?.text).join("\n");
  const count = (words: RegExp): number => text.match(words)?.length ?? 0;
  const entries = statFile(namespaces[0], statistics).get("entries");
  return entries === undefined ? count(LEARNT) : entries - count(EXEMPT);
}

/** The section has the most connections to one destination, with and without those in TIME-WAIT. */
function portCount(netns: DumpNetns): number {
  const [all, open] = rowsOf(netns, "ports").flat();
  return Number(parameterOf(netns, "net.ipv4.tcp_tw_reuse") === "1" ? open : all);
}

/** Returns the tables of a namespace for which the dump has entries and a limit. */
export function fillsOf(dump: NodeDump, netns: DumpNetns): Fill[] {
  const counts = new Map<Table, number>();
  counts.set("conntrack", Number(parameterOf(netns, "net.netfilter.nf_conntrack_count")));
  counts.set("ports", portCount(netns));
  if (netns === dump.namespaces[0]) {
    counts.set("arp", neighbourCount(dump, "arp-stat", "neigh"));
    counts.set("ndisc", neighbourCount(dump, "ndisc-stat", "neigh6"));
  }
  return [...counts].flatMap(([table, entries]) => {
    const setting = SETTINGS[table];
    const value = parameterOf(netns, setting);
    return value !== undefined && entries > 0 ? { table, entries, setting, value } : [];
  });
}
