/** Parses the sections of a dump that hold numbers. Each is optional, and an unreadable number counts as absent. */

import type { DumpNetns } from "../dump.ts";

export type Numbers = ReadonlyMap<string, number>;

/** Returns the words of each line of a section. */
export function rowsOf({ sections }: DumpNetns, name: string): string[][] {
  const lines = sections.get(name)?.text.split("\n") ?? [];
  return lines.filter((line) => line.trim() !== "").map((line) => line.trim().split(/\s+/));
}

function sumsOf(cells: readonly (readonly [name: string, value: number])[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const [name, value] of cells)
    if (Number.isFinite(value)) sums.set(name, (sums.get(name) ?? 0) + value);
  return sums;
}

const hex = (word: string): number => Number(`0x${word}`);

/** Reads a file of /proc/net/stat, which has a hexadecimal row for each CPU. Every row repeats `entries`. */
export function statFile(netns: DumpNetns, section: string): Numbers {
  const [names, ...rows] = rowsOf(netns, section);
  const sums = sumsOf(rows.flatMap((row) => row.map((word, i) => [names[i], hex(word)] as const)));
  const entries = sums.get("entries");
  if (entries !== undefined) sums.set("entries", Math.round(entries / rows.length));
  return sums;
}

/** Reads conntrack's counters from /proc or, if the kernel has no such file, from `conntrack -S`. */
export function conntrackCounters(netns: DumpNetns): Numbers {
  if (netns.sections.has("conntrack-stat")) return statFile(netns, "conntrack-stat");
  const pairs = rowsOf(netns, "conntrack-counters").flatMap((row) => row.map((word) => word.split("=")));
  return sumsOf(pairs.map(([name, value]) => [name, Number(value)]));
}

/** Reads /proc/net/snmp and /proc/net/netstat, whose rows alternate between names and values. The keys are nstat's. */
export function snmpCounters(netns: DumpNetns): Numbers {
  const rows = rowsOf(netns, "snmp");
  const cells = rows.slice(1).flatMap((values, above) => {
    const group = values[0].replace(":", "");
    return values.map((word, i) => [group + rows[above][i], Number(word)] as const);
  });
  return sumsOf(cells);
}

/** Reads the second column of /proc/net/softnet_stat. */
export const softnetCounters = (netns: DumpNetns): Numbers =>
  sumsOf(rowsOf(netns, "softnet-stat").map((row) => ["dropped", hex(row[1])]));

/** Returns the dumped value of a kernel parameter. */
export function parameterOf({ sections }: DumpNetns, name: string): string | undefined {
  const lines = sections.get("sysctl")?.text.split("\n");
  return lines
    ?.find((line) => line.startsWith(`${name} =`))
    ?.split("=")[1]
    .trim();
}
