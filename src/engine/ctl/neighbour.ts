/** Edits the neighbour table, like RTM_NEWNEIGH, RTM_DELNEIGH and RTM_GETNEIGH (net/core/neighbour.c). */

import { SysError } from "../../util/errors.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { inetDevOf, inetOf, inetOfAddr } from "../inet/inet-net.ts";
import {
  NEIGH_UPDATE_F_ADMIN,
  NEIGH_UPDATE_F_OVERRIDE,
  type Neighbour,
  NUD_FAILED,
  NUD_PERMANENT,
  NUD_VALID,
  neighCreate,
  neighDestroy,
  neighLookup,
  neighUpdate,
} from "../inet/neighbour.ts";
import type { ProxyEntry } from "../inet/pneigh.ts";
import { type IpFamily, ipFamily } from "../wire/ip-address.ts";

const ADMIN = NEIGH_UPDATE_F_ADMIN | NEIGH_UPDATE_F_OVERRIDE;

/**
 * Adds or overwrites an entry. `state` is NUD_* and `flags` is NTF_*. Throws EINVAL if the family is disabled on
 * the device and ENOBUFS if the table is full.
 */
export function neighbourReplace(
  dev: NetDevice,
  ip: number,
  macHi: number,
  macLo: number,
  state = NUD_PERMANENT,
  flags = 0,
): void {
  if (inetDevOf(dev, ipFamily(ip)) === null) throw new SysError("EINVAL", dev.name);
  const n = neighCreate(dev.ns, dev, ip, (state & NUD_PERMANENT) !== 0);
  if (n === null) throw new SysError("ENOBUFS");
  n.flags = flags;
  neighUpdate(n, macHi, macLo, state, ADMIN);
}

/** Adds a proxy entry, on all devices if `dev` is null. Adding a duplicate is not an error. */
export function proxyAdd(ns: NetNs, ip: number, dev: NetDevice | null): void {
  inetOfAddr(ns, ip).proxies.add({ ip, dev });
}

/** Deletes a proxy entry. Throws ENOENT if there is none. */
export function proxyDel(ns: NetNs, ip: number, dev: NetDevice | null): void {
  const { proxies } = inetOfAddr(ns, ip);
  const found = proxies.find(ip, dev);
  if (found === undefined) throw new SysError("ENOENT");
  proxies.remove((entry) => entry === found);
}

export function proxyDump(ns: NetNs, family: IpFamily = 4): readonly ProxyEntry[] {
  return inetOf(ns, family).proxies.entries;
}

/** Adds an entry. Throws EEXIST if there is one. */
export function neighbourAdd(
  dev: NetDevice,
  ip: number,
  macHi: number,
  macLo: number,
  state = NUD_PERMANENT,
  flags = 0,
): void {
  if (neighLookup(dev.ns, dev, ip) !== null) throw new SysError("EEXIST");
  neighbourReplace(dev, ip, macHi, macLo, state, flags);
}

/** Overwrites an entry. Throws ENOENT if there is none. */
export function neighbourChange(
  dev: NetDevice,
  ip: number,
  macHi: number,
  macLo: number,
  state = NUD_PERMANENT,
  flags = 0,
): void {
  if (neighLookup(dev.ns, dev, ip) === null) throw new SysError("ENOENT");
  neighbourReplace(dev, ip, macHi, macLo, state, flags);
}

/** Deletes an entry and drops its queued packets (neigh_delete). Throws ENOENT if there is none. */
export function neighbourDel(dev: NetDevice, ip: number): void {
  const n = neighLookup(dev.ns, dev, ip);
  if (n === null) throw new SysError("ENOENT");
  remove(n);
}

function remove(n: Neighbour): void {
  const kernel = n.dev.ns.kernel;
  kernel.enter();
  neighUpdate(n, 0, 0, NUD_FAILED, ADMIN);
  n.table.remove(n);
  neighDestroy(n);
  kernel.leave();
}

/** Deletes the entries that `shouldDelete` selects and returns their number. */
export function neighbourFlush(
  ns: NetNs,
  shouldDelete: (n: Neighbour) => boolean,
  family: IpFamily = 4,
): number {
  const list = neighbourDump(ns, family).filter(shouldDelete);
  for (const n of list) remove(n);
  return list.length;
}

/** Returns all entries in dump order. */
export function neighbourDump(ns: NetNs, family: IpFamily = 4): Neighbour[] {
  return inetOf(ns, family).neighbours.entries();
}

/** Reports whether the entry has a valid MAC address. */
export function neighbourHasAddress(n: Neighbour): boolean {
  return (n.nudState & NUD_VALID) !== 0;
}
