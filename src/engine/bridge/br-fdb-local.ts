/**
 * Updates to the bridge's FDB (net/bridge/br_fdb.c): address learning, and the local addresses of the bridge
 * and its ports.
 */

import type { PendingCounters } from "../core/flow-cache/actions.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { SEC } from "../sim/sim.ts";
import { formatMac } from "../wire/address.ts";
import type { FdbEntry } from "./br-fdb.ts";
import type { Bridge, BridgePort } from "./br-private.ts";

type Entry = FdbEntry<BridgePort>;

const WARN_INTERVAL_NS = 5 * SEC;

export function brFdbFind(br: Bridge, addrHi: number, addrLo: number, vlan: number): Entry | null {
  // Compare the times here: passing them as arguments would make V8 box a double for every packet.
  const entry = br.fdb.lookup(addrHi, addrLo, vlan);
  if (entry === null || !entry.ages || entry.updatedNs + br.ageingNs > br.dev.ns.kernel.sim.now) return entry;
  br.fdb.delete(entry);
  return null;
}

/** Learns that a source address is reachable through `port` (br_fdb_update). */
export function brFdbUpdate(
  br: Bridge,
  port: BridgePort,
  addrHi: number,
  addrLo: number,
  vlan: number,
): void {
  if (br.ageingNs === 0) return;
  const { sim } = br.dev.ns.kernel;
  const entry = brFdbFind(br, addrHi, addrLo, vlan) ?? br.fdb.create(addrHi, addrLo, vlan, port, sim.now);
  if (entry.local) {
    warnOwnAddress(br, port, entry, sim.now);
    return;
  }
  entry.updatedNs = sim.now;
  if (rec !== null) {
    rec.countShared(touchUpdated, entry);
    rec.idleTimeout(br.ageingNs);
  }
  if (entry.port === port || entry.isSticky) return;
  br.dev.ns.kernel.invalidateFlows();
  entry.port = port;
  entry.isExternal = false;
}

function touchUpdated(entry: Entry, { lastNs }: PendingCounters): void {
  if (lastNs > entry.updatedNs) entry.updatedNs = lastNs;
}

function warnOwnAddress(br: Bridge, port: BridgePort, { addrHi, addrLo, vlan }: Entry, now: number): void {
  if (rec !== null) rec.abort("rate-limited warning");
  if (now < br.warnedNs + WARN_INTERVAL_NS) return;
  br.warnedNs = now;
  const addr = formatMac(addrHi, addrLo);
  br.dev.ns.kernel.printk(
    `${br.dev.name}: received packet on ${port.dev.name} with own address as source address (addr:${addr}, vlan:${vlan})`,
  );
}

/** Adds a local address of a port, or of the bridge if `port` is null (fdb_add_local). */
export function brFdbAddLocal(
  br: Bridge,
  port: BridgePort | null,
  addrHi: number,
  addrLo: number,
  vlan: number,
): void {
  if ((addrHi & 0x100) !== 0 || (addrHi === 0 && addrLo === 0)) return;
  const old = brFdbFind(br, addrHi, addrLo, vlan);
  if (old !== null) {
    if (old.local) return;
    br.fdb.delete(old);
  }
  const entry = br.fdb.create(addrHi, addrLo, vlan, port, br.dev.ns.kernel.sim.now);
  entry.local = true;
  entry.isStatic = true;
}

/** Deletes a local address, unless another port or the bridge also has it (fdb_delete_local). */
function brFdbDeleteLocal(br: Bridge, port: BridgePort | null, entry: Entry): void {
  for (const other of br.ports) {
    if (other === port || other.dev.addrHi !== entry.addrHi || other.dev.addrLo !== entry.addrLo) continue;
    if (entry.vlan !== 0 && !other.vlans.has(entry.vlan)) continue;
    entry.port = other;
    entry.addedByUser = false;
    return;
  }
  const own = br.dev.addrHi === entry.addrHi && br.dev.addrLo === entry.addrLo;
  if (port !== null && own && (entry.vlan === 0 || br.vlans.has(entry.vlan))) {
    entry.port = null;
    entry.addedByUser = false;
    return;
  }
  br.fdb.delete(entry);
}

/** Returns the local entries of `port`, or of the bridge if it is null, except those added by the user. */
function localEntries(br: Bridge, port: BridgePort | null): Entry[] {
  return br.fdb
    .list(br.dev.ns.kernel.sim.now, br.ageingNs)
    .filter((entry) => entry.local && entry.port === port && !entry.addedByUser);
}

/**
 * Updates the FDB for a new bridge address (br_fdb_change_mac_address). Call it before changing the address.
 */
export function brFdbChangeMacAddress(br: Bridge, addrHi: number, addrLo: number): void {
  const { dev } = br;
  for (const vlan of [0, ...br.vlans.ids()]) {
    const old = brFdbFind(br, dev.addrHi, dev.addrLo, vlan);
    if (old !== null && old.local && old.port === null && !old.addedByUser) brFdbDeleteLocal(br, null, old);
    brFdbAddLocal(br, null, addrHi, addrLo, vlan);
  }
}

/** Updates the FDB after a port's address has changed (br_fdb_changeaddr). */
export function brFdbChangeAddr(port: BridgePort): void {
  const { br, dev } = port;
  for (const entry of localEntries(br, port)) brFdbDeleteLocal(br, port, entry);
  for (const vlan of [0, ...port.vlans.ids()]) brFdbAddLocal(br, port, dev.addrHi, dev.addrLo, vlan);
}

/**
 * Deletes a port's learned entries, and its static and local ones too if `all` is set
 * (br_fdb_delete_by_port).
 */
export function brFdbDeleteByPort(br: Bridge, port: BridgePort, all: boolean): void {
  for (const entry of br.fdb.list(br.dev.ns.kernel.sim.now, br.ageingNs)) {
    if (entry.port !== port || (!all && !entry.ages)) continue;
    if (entry.local) brFdbDeleteLocal(br, port, entry);
    else br.fdb.delete(entry);
  }
}

/** Deletes all entries that are not static (br_fdb_flush). */
export function brFdbFlush(br: Bridge): void {
  for (const entry of br.fdb.list(br.dev.ns.kernel.sim.now, br.ageingNs))
    if (!entry.isStatic) br.fdb.delete(entry);
}

/** Deletes from some VLANs the own and the learned addresses of a port, or of the bridge if `port` is null. */
export function brFdbDeleteVlans(br: Bridge, port: BridgePort | null, vids: ReadonlySet<number>): void {
  for (const entry of br.fdb.list(br.dev.ns.kernel.sim.now, br.ageingNs)) {
    if (entry.port !== port || !vids.has(entry.vlan)) continue;
    if (entry.local && !entry.addedByUser) brFdbDeleteLocal(br, port, entry);
    else if (entry.ages) br.fdb.delete(entry);
  }
}
