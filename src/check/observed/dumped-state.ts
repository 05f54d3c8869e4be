/** Judges the state in dumps. A full table is a fault. A counter or a kernel message is only evidence of the past. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Journey } from "../../engine/trace/journey.ts";
import { fault } from "../../inspect/failure/failure.ts";
import { hasDecision } from "../../inspect/failure/nat-rules.ts";
import { isIn, objectAt } from "../../inspect/failure/object.ts";
import { type Remedy, remedy, sysctl } from "../../inspect/fix/remedy.ts";
import type { CauseCode } from "../../inspect/types.ts";
import { dumpedNetns, dumpOf } from "../../lab/dumped-netns.ts";
import { type Fill, fillsOf, type Table } from "../../lab/import/state/fill.ts";
import { dropCountersOf, kernelMessagesOf } from "../../lab/import/state/past-drops.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespacesOf, placeOf } from "../../lab/network/underlay.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import type { Finding } from "../duties/finding.ts";
import { probeDoubts, serverDoubt } from "./observations.ts";

/** Entries expire all the time, so a table that overflows is seldom exactly at its limit. */
const FULL = 0.99;
const NEARLY_FULL = 0.9;
/** A fix multiplies a limit by this. */
const HEADROOM = 4;

const NEIGHBOUR_EFFECT = "the kernel drops packets for a new neighbour unless it can evict an entry";

const TABLES: Readonly<Record<Table, { code: CauseCode; noun: string; effect: string }>> = {
  conntrack: {
    code: "conntrack-full",
    noun: "conntrack table",
    effect: "the kernel drops a new connection unless it can evict an entry",
  },
  arp: { code: "no-neighbour", noun: "ARP table", effect: NEIGHBOUR_EFFECT },
  ndisc: { code: "no-neighbour", noun: "IPv6 neighbour table", effect: NEIGHBOUR_EFFECT },
  ports: {
    code: "ports-exhausted",
    noun: "local port range",
    effect: "new TCP connections to its busiest destination fail",
  },
};

interface Usage extends Fill {
  readonly ns: NetNs;
  readonly limit: number;
}

const dumpedNamespaces = (lab: Lab): NetNs[] => namespacesOf(lab).filter((ns) => dumpedNetns(lab, ns));

/** Returns the tables that are at least nearly full. The lab's limit counts, because a lab file may have raised it. */
function crowdedTables(lab: Lab, ns: NetNs): Usage[] {
  const parameters = ns.sysctl;
  return fillsOf(dumpOf(lab, ns.kernel.name)!, dumpedNetns(lab, ns)!).flatMap((fill) => {
    const value = parameters.has(fill.setting) ? parameters.get(fill.setting) : fill.value;
    const [first, last] = value.split(/\s+/).map(Number);
    const limit = fill.table === "ports" ? last - first + 1 : first;
    return limit > 0 && fill.entries >= NEARLY_FULL * limit ? { ...fill, ns, limit } : [];
  });
}

const isFull = ({ entries, limit }: Usage): boolean => entries >= FULL * limit;

/** Returns a clause without its article. */
function usageText(usage: Usage): string {
  const { table, ns, entries, limit, setting } = usage;
  const state = `was ${isFull(usage) ? "full" : "nearly full"} when the dump was collected`;
  return `${TABLES[table].noun} of ${placeOf(ns)} ${state}: ${entries} of ${limit} in use (${setting})`;
}

/** A wider port range could take the ports of servers, so that choice is left to the user. */
const remediesFor = ({ table, ns, setting, entries, limit }: Usage): Remedy[] =>
  table === "ports" ? [] : [remedy(sysctl(ns.kernel.name, setting, HEADROOM * Math.max(entries, limit)))];

function findingOf(usage: Usage): Finding {
  const { code, effect } = TABLES[usage.table];
  const message = `The ${usageText(usage)}`;
  return {
    ends: [usage.ns.kernel.name],
    label: placeOf(usage.ns),
    problem: effect,
    cause: fault(code, objectAt(usage.ns, "table", usage.table), message, remediesFor(usage)),
    ...(usage.table === "ports" && { advice: `reuse connections, or widen ${usage.setting}` }),
  };
}

function pastDrops(lab: Lab, ns: NetNs): string[] {
  const dump = dumpedNetns(lab, ns)!;
  const logged = kernelMessagesOf(dump).map(({ text, ageSec }) => {
    const when = ageSec === null ? "at an unknown time" : `most recently about ${ageSec} s`;
    return `the kernel of ${ns.kernel.name} logged "${text}", ${when} before the dump`;
  });
  const counters = dropCountersOf(dump).map(({ name, count, meaning }) => `${name} = ${count} (${meaning})`);
  if (counters.length === 0) return logged;
  const counted = `${placeOf(ns)} counted drops at some time before the dump: ${counters.join(", ")}`;
  return [...logged, `${counted}. A second dump shows whether they continue`];
}

const warningOf = (usage: Usage): string => `the ${usageText(usage)}`;

const warningsOf = (lab: Lab, places: readonly NetNs[], crowded: readonly Usage[]): string[] => [
  ...crowded.filter((one) => !isFull(one)).map(warningOf),
  ...places.flatMap((ns) => pastDrops(lab, ns)),
];

/** Returns the full tables of all dumps as findings, and the other signs of trouble as warnings. */
export function checkDumpedState(lab: Lab): { findings: Finding[]; warnings: string[] } {
  const places = dumpedNamespaces(lab);
  const crowded = places.flatMap((ns) => crowdedTables(lab, ns));
  return {
    findings: crowded.filter(isFull).map(findingOf),
    warnings: warningsOf(lab, places, crowded),
  };
}

/** Reports whether the first packet of a connection may need a new entry in a table. */
function needs({ hops, packet }: Journey, { table, ns }: Usage): boolean {
  if (table === "conntrack") return hops.some((hop) => isIn(hop, ns) && hasDecision(hop, "conntrack"));
  if (table === "ports") return packet.protocol === "tcp" && isIn(hops[0], ns);
  const own = packet.family === "ipv6" ? "ndisc" : "arp";
  return table === own && hops.length > 1 && hops.some(({ machine }) => machine === ns.kernel.name);
}

function doubtOf(usage: Usage): Doubt {
  const verb = usage.table === "ports" ? "widen" : "raise";
  return skipped(
    `${warningOf(usage)}, so ${TABLES[usage.table].effect}`,
    `${verb} ${usage.setting} on ${usage.ns.kernel.name}, and repeat the real request`,
  );
}

/** Returns the state that requests would meet. The lab's tables start empty, so each full one is a doubt. */
export function dumpedStateOn(
  lab: Lab,
  requests: readonly Journey[],
): { doubts: Doubt[]; warnings: string[] } {
  const hops = requests.flatMap((request) => request.hops);
  const places = dumpedNamespaces(lab).filter((ns) =>
    hops.some((hop) => hop.machine === ns.kernel.name && (ns.name === "host" || ns.name === hop.netns)),
  );
  const crowded = places
    .flatMap((ns) => crowdedTables(lab, ns))
    .filter((usage) => requests.some((one) => needs(one, usage)));
  return {
    doubts: [
      ...crowded.filter(isFull).map(doubtOf),
      ...requests.flatMap((one) => serverDoubt(lab, one)).slice(0, 1),
      ...probeDoubts(
        lab,
        places.map(({ kernel }) => kernel.name),
      ),
    ],
    warnings: warningsOf(lab, places, crowded),
  };
}
