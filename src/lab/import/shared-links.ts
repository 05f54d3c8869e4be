/**
 * Decides which dumped NICs of one subnet share a link. Separate sites often use the same private addresses, and only
 * the MAC addresses that the hosts have learnt tell them apart. Addresses are int32 values.
 */

import { formatMac, parseIp4 } from "../../engine/wire/address.ts";
import { ipInPrefix, parseIp } from "../../engine/wire/ip-address.ts";
import type { DumpNetns, NodeDump } from "./dump.ts";
import type { DumpedNic } from "./import-machine.ts";
import { isJson, jsonList, linksOf, macOf, type Values, values } from "./link-json.ts";
import { hopsOf } from "./node-links.ts";
import { Problems } from "./problems.ts";

export interface DumpedNeighbour {
  readonly address: number;
  readonly mac: string;
  /** An administrator configured it, so it shows nothing about the link. */
  readonly isStatic: boolean;
  /** Nothing has confirmed it lately. */
  readonly isStale: boolean;
}

/** The importer reports a malformed section. */
export function entriesOf({ sections }: DumpNetns, name: string = "neigh"): Values[] {
  const section = sections.get(name);
  return section === undefined || !isJson(section) ? [] : jsonList(section, values, new Problems(""));
}

/** Returns the resolved IPv4 neighbours of a namespace. */
export const neighboursOf = (netns: DumpNetns): DumpedNeighbour[] =>
  entriesOf(netns).flatMap(({ dst, lladdr, state }) => {
    const address = parseIp4(String(dst));
    if (address === null || typeof lladdr !== "string") return [];
    const isStatic = /PERMANENT|NOARP/.test(String(state));
    return { address, mac: lladdr, isStatic, isStale: /STALE/.test(String(state)) };
  });

/** Returns the addresses from which a namespace got no ARP reply or neighbour advertisement. */
export const unansweredOf = (netns: DumpNetns): number[] =>
  [...entriesOf(netns), ...entriesOf(netns, "neigh6")].flatMap(({ dst, state }) =>
    /FAILED|INCOMPLETE/.test(String(state)) ? (parseIp(String(dst)) ?? []) : [],
  );

/** Returns those from which it has got one. */
export const answeredOf = (netns: DumpNetns): number[] =>
  [...entriesOf(netns), ...entriesOf(netns, "neigh6")].flatMap(({ dst, lladdr }) =>
    typeof lladdr === "string" ? (parseIp(String(dst)) ?? []) : [],
  );

/** Returns the MAC addresses of a namespace. Linux can answer ARP for one interface with that of another. */
export const macsOf = (netns: DumpNetns): string[] =>
  linksOf(netns).flatMap((link) => {
    const mac = macOf(link);
    return mac === null || (mac.hi === 0 && mac.lo === 0) ? [] : formatMac(mac.hi, mac.lo);
  });

/** A NIC with an IPv4 address. */
export interface Member {
  readonly dump: NodeDump;
  readonly nic: DumpedNic;
}

/** What a host knows of the link of one NIC. */
interface View {
  readonly dump: NodeDump;
  readonly address: number;
  readonly gateways: readonly number[];
  /** The MAC addresses that can answer for each IP address. */
  readonly macs: ReadonlyMap<number, readonly string[]>;
}

/** VRRP, HSRP and Docker derive these from a group number or an IP address, so they repeat at other sites. */
const DERIVED_MAC = /^(?:00:00:5e:00:01|00:00:0c:(?:07:ac|9f)|02:42):/;

function viewOf({ dump, nic: { addresses } }: Member): View {
  const [host] = dump.namespaces;
  const isNear = (address: number): boolean =>
    addresses.some(({ addr, prefixLen }) => ipInPrefix(address, addr, prefixLen));
  const macs = new Map<number, string[]>();
  for (const { address, mac, isStatic } of neighboursOf(host))
    if (!isStatic && isNear(address)) macs.set(address, [...(macs.get(address) ?? []), mac]);
  const own = macsOf(host);
  for (const { addr } of addresses) macs.set(addr, own);
  const gateways = hopsOf(dump).flatMap(({ gateway = "" }) => parseIp4(gateway) ?? []);
  return { dump, address: addresses[0].addr, gateways: [...new Set(gateways)], macs };
}

/** One agreement outweighs the rest: entries can be stale, and some clouds answer ARP for every host themselves. */
function compare(a: View, b: View): "same" | "apart" | "unknown" {
  if (a.dump === b.dump) return "same";
  const isTwice = a.address === b.address;
  const common = (isTwice ? [a.address] : [a.address, b.address, ...a.gateways, ...b.gateways])
    .filter((address) => a.macs.has(address) && b.macs.has(address))
    .map((address) => a.macs.get(address)!.filter((mac) => b.macs.get(address)!.includes(mac)));
  if (common.flat().some((mac) => !DERIVED_MAC.test(mac))) return "same";
  return common.some((macs) => macs.length === 0) ? "apart" : "unknown";
}

/**
 * Groups the NICs of one subnet by link. They share one unless their dumps contradict that. Then only evidence joins
 * them, because a NIC without any could be at either site.
 */
export function byLink<T extends Member>(members: readonly T[]): T[][] {
  if (members.length < 2) return [[...members]];
  const views = new Map(members.map((member) => [member, viewOf(member)]));
  const relation = (a: T, b: T): string => compare(views.get(a)!, views.get(b)!);
  const rest = new Set(members);
  const groups: T[][] = [];
  for (const first of rest) {
    const group = new Set([first]);
    for (const one of group) {
      rest.delete(one);
      for (const other of rest) if (relation(one, other) === "same") group.add(other);
    }
    groups.push([...group]);
  }
  const isContradicted = groups.some((group, i) =>
    groups
      .slice(0, i)
      .flat()
      .some((a) => group.some((b) => relation(a, b) === "apart")),
  );
  return isContradicted ? groups : [[...members]];
}
