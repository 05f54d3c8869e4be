/** Imports the addresses, neighbours and FDB entries of a dump. */

import { addressAdd, addresses6Of, addressesOf } from "../../engine/ctl/address.ts";
import { FDB_FLAGS, fdbAdd, fdbAppend } from "../../engine/ctl/fdb.ts";
import { linkGet } from "../../engine/ctl/link.ts";
import { neighbourReplace } from "../../engine/ctl/neighbour.ts";
import { opaqueOf } from "../../engine/drivers/opaque.ts";
import { NUD_NOARP, NUD_PERMANENT } from "../../engine/inet/neighbour.ts";
import { IFA_F_NOPREFIXROUTE } from "../../engine/ipv4/in-device.ts";
import { IFA_F_NODAD } from "../../engine/ipv6/inet6-device.ts";
import { registerOpaqueFilter } from "../../engine/netfilter/nft/nft-device-chain.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { parseIp4, parseMac } from "../../engine/wire/address.ts";
import { type IpFamily, parseIp6 } from "../../engine/wire/ip-address.ts";
import { SCOPES } from "../../userland/net/ip/args.ts";
import { NotModelledError } from "../../util/errors.ts";
import type { DumpNetns } from "./dump.ts";
import { type ImportedNs, lineOf } from "./imported-ns.ts";
import {
  type AddressJson,
  ip4Addresses,
  ip6Addresses,
  isJson,
  jsonList,
  type Values,
  values,
} from "./link-json.ts";
import { type Problems, succeeds } from "./problems.ts";
import { entriesOf } from "./shared-links.ts";

/** Parses an address of a family. Throws NotModelledError for anything else. */
function ip(text: string, family: IpFamily = 4): number {
  const addr = (family === 6 ? parseIp6 : parseIp4)(String(text));
  if (addr === null) throw new NotModelledError(`the address ${text}`);
  return addr;
}

export function importAddresses(at: ImportedNs, problems: Problems, family: IpFamily): void {
  const line = lineOf(at, "addr");
  for (const link of at.links) {
    if (at.skipped.has(link.ifname)) continue;
    // IPv6 lists the newest address first.
    for (const entry of family === 4
      ? ip4Addresses(link)
      : ip6Addresses(link)
          .filter(({ dadfailed }) => !dadfailed)
          .reverse())
      problems.attempt(line, `${at.ns.name} ${link.ifname} ${entry.local}`, () =>
        addAddress(at, link.ifname, entry),
      );
  }
}

/** Adds an address unless it exists. The loopback interface gets its address when it comes up. */
function addAddress(at: ImportedNs, name: string, entry: AddressJson): void {
  const family = entry.family === "inet6" ? 6 : 4;
  const peer = entry.address ?? entry.peer;
  const { scope = "global" } = entry;
  const dev = linkGet(at.ns, name);
  const local = ip(entry.local, family);
  const existing = family === 4 ? addressesOf(dev) : addresses6Of(dev);
  if (existing.some((ifa) => ifa.local === local && ifa.prefixLen === entry.prefixlen)) return;
  addressAdd(dev, {
    local,
    prefixLen: entry.prefixlen,
    scope: SCOPES.parse(SCOPES.has(scope) || /^\d+$/.test(scope) ? scope : "global"),
    label: entry.label ?? name,
    ...(peer === undefined ? {} : { peer: ip(peer, family) }),
    ...(entry.broadcast === undefined ? {} : { broadcast: ip(entry.broadcast) }),
    ...(entry.metric === undefined ? {} : { metric: entry.metric }),
    ...(family === 6 && entry.deprecated === true && { preferredSec: 0 }),
    flags: (entry.noprefixroute === true ? IFA_F_NOPREFIXROUTE : 0) | (family === 6 ? IFA_F_NODAD : 0),
  });
}

/** Runs `add` for each entry of a section. If one is not modelled, what its device sends is opaque. */
function importEntries(
  at: ImportedNs,
  name: "neigh" | "neigh6" | "fdb",
  problems: Problems,
  add: (entry: Values) => void,
): void {
  const section = at.dump.sections.get(name);
  if (section === undefined || !isJson(section)) return;
  for (const entry of jsonList(section, values, problems)) {
    const dev = at.ns.device(String(entry.ifname ?? entry.dev));
    if (dev === undefined || opaqueOf(dev) !== null || succeeds(() => add(entry))) continue;
    const kind = name === "fdb" ? "FDB entry" : "neighbour entry";
    if (name === "neigh6") problems.error(section.line, `the ${kind} for ${entry.dst} is invalid`);
    else
      registerOpaqueFilter(
        dev,
        "egressHook",
        problems.opaque(section.line, kind, `the ${kind} for ${entry.mac ?? entry.dst} on ${dev.name}`),
      );
  }
}

const NEIGH_STATES: Readonly<Record<string, number>> = { PERMANENT: NUD_PERMANENT, NOARP: NUD_NOARP };

/** Imports static neighbour entries. Dynamic ones are learnt again. */
export function importNeighbours(at: ImportedNs, problems: Problems, family: IpFamily): void {
  importEntries(at, family === 6 ? "neigh6" : "neigh", problems, (entry) => {
    const state = NEIGH_STATES[String([entry.state].flat()[0])];
    const [dst, mac] = [
      (family === 6 ? parseIp6 : parseIp4)(String(entry.dst)),
      parseMac(String(entry.lladdr)),
    ];
    if ("proxy" in entry) throw new NotModelledError("a proxy entry");
    if (state !== undefined && dst !== null && mac !== null)
      neighbourReplace(linkGet(at.ns, String(entry.dev)), dst, mac.hi, mac.lo, state);
  });
}

const dumpedNeighbour = (dump: DumpNetns, dev: string, address: string): Values | undefined =>
  entriesOf(dump).find((one) => one.dev === dev && one.dst === address);

/** Reports whether the real node had asked for an IPv4 address by ARP, and got no reply. */
export const isUnresolved = (dump: DumpNetns, dev: string, address: string): boolean =>
  ["FAILED", "INCOMPLETE"].includes(String([dumpedNeighbour(dump, dev, address)?.state].flat()[0]));

/** Returns the MAC address that the real node had learned for an IPv4 address. The lab does not import such entries. */
export function learnedMacOf(dump: DumpNetns, dev: string, address: string): string | undefined {
  const entry = dumpedNeighbour(dump, dev, address);
  const isLearned = !(String([entry?.state].flat()[0]) in NEIGH_STATES);
  return isLearned && typeof entry?.lladdr === "string" ? entry.lladdr : undefined;
}

/** Imports permanent and static FDB entries, except those that were created with the interfaces. */
export function importFdb(at: ImportedNs, problems: Problems): void {
  importEntries(at, "fdb", problems, (entry) => {
    const { state } = entry;
    if (state === "permanent" || state === "static")
      addFdbEntry(at, String(entry.ifname ?? entry.dev), state, entry);
  });
}

/** Returns the MAC addresses for which a VXLAN device has only learned a VTEP. The import omits those entries. */
export function learnedRemotes(dump: DumpNetns): string[] {
  return entriesOf(dump, "fdb").flatMap(({ mac, dst, state }) =>
    dst !== undefined && state !== "permanent" && state !== "static" ? String(mac) : [],
  );
}

function addFdbEntry(at: ImportedNs, name: string, state: "permanent" | "static", entry: Values): void {
  const mac = parseMac(String(entry.mac));
  if (mac === null) return;
  const dev = linkGet(at.ns, name);
  const vlan = entry.vlan === undefined ? 0 : Number(entry.vlan);
  const base = {
    macHi: mac.hi,
    macLo: mac.lo,
    state,
    flags: [entry.flags].flat().includes("sticky") ? FDB_FLAGS.sticky : 0,
  };
  if (entry.master !== undefined) {
    // The bridge has its own addresses already, and no entries for blocked ports.
    if (state === "static" || mac.hi !== dev.addrHi || mac.lo !== dev.addrLo)
      succeeds(() => fdbAdd(dev, { ...base, vlan, master: dev.name !== entry.master }));
    return;
  }
  const vxlan = vxlanOf(dev);
  if (vxlan === null) return;
  // The device has created this entry itself, from its `remote` and its `dev`.
  const { remote, lower, family } = vxlan.cfg;
  const isDefault = mac.hi === 0 && mac.lo === 0 && !("port" in entry || "vni" in entry);
  if (isDefault && lower && entry.viaIf === lower.name && ip(String(entry.dst), family) === remote) return;
  for (const key of ["nhid", "src_vni"])
    if (key in entry) throw new NotModelledError(`${at.ns.name} ${name}: an FDB entry with ${key}`);
  fdbAppend(dev, {
    ...base,
    ...(entry.dst === undefined ? {} : { dst: ip(String(entry.dst), vxlan.cfg.family) }),
    ...(entry.port === undefined ? {} : { port: Number(entry.port) }),
    ...(entry.viaIf === undefined ? {} : { via: linkGet(vxlan.net, String(entry.viaIf)) }),
    ...(entry.vni === undefined ? {} : { vni: Number(entry.vni) }),
  });
}
