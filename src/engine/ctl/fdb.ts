/**
 * Edits forwarding databases, like RTM_NEWNEIGH with family PF_BRIDGE (rtnl_fdb_add in net/core/rtnetlink.c,
 * br_fdb_add, vxlan_fdb_add). `self` selects the device's own FDB and `master` selects its bridge's.
 */

import { SysError } from "../../util/errors.ts";
import { brFdbFind } from "../bridge/br-fdb-local.ts";
import {
  BR_STATE_FORWARDING,
  type Bridge,
  type BridgePort,
  bridgeOf,
  bridgePortOf,
} from "../bridge/br-private.ts";
import { BRIDGE_OPTIONS } from "../bridge/bridge-options.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { noteMade } from "../core/provenance.ts";
import { rtnlNotify } from "../core/rtnl-notify.ts";
import { NUD_NOARP, NUD_PERMANENT, NUD_REACHABLE } from "../inet/neighbour.ts";
import { inDevOf } from "../ipv4/in-device.ts";
import { in6DevOf } from "../ipv6/inet6-device.ts";
import { NTF_EXT_LEARNED, type VxlanFdbEntry, VxlanRdst } from "../vxlan/vxlan-fdb.ts";
import { type VxlanDev, vxlanOf } from "../vxlan/vxlan-private.ts";
import { IP6_ALL_ROUTERS, ip6Word, ipFamily } from "../wire/ip-address.ts";

/** Only dynamic entries age. On a bridge, a permanent entry (NUD_PERMANENT) is a local address. */
export type FdbState = "permanent" | "static" | "dynamic";

/** The NTF_* flags of an entry, in the order of listings. `router` only matters to a VXLAN device with `rsc`. */
export const FDB_FLAGS = { router: 0x80, extern_learn: NTF_EXT_LEARNED, sticky: 0x40 } as const;

export interface FdbSpec {
  /** Upper 16 and lower 32 bits of the MAC address. All zeros selects a VXLAN device's default entry. */
  readonly macHi: number;
  readonly macLo: number;
  /** Remote VTEP of a VXLAN device, int32. */
  readonly dst?: number;
  readonly port?: number;
  readonly vni?: number;
  /** The output device for the remote VTEP. */
  readonly via?: NetDevice;
  /** A sum of {@link FDB_FLAGS}. */
  readonly flags?: number;
  /** Whether to use the FDB of the device's bridge instead of the device's own. */
  readonly master?: boolean;
  /** Defaults to "permanent". */
  readonly state?: FdbState;
  readonly vlan?: number;
}

/** An entry as `bridge fdb` shows it. */
export interface FdbDumpEntry {
  readonly dev: NetDevice;
  readonly macHi: number;
  readonly macLo: number;
  readonly vlan: number;
  /** The bridge whose FDB holds the entry, or null for the device's own FDB. */
  readonly master: NetDevice | null;
  /** Remote VTEP, or null. */
  readonly dst: number | null;
  /** UDP port and VNI. Each is null if it equals the device's setting. */
  readonly port: number | null;
  readonly vni: number | null;
  /** The output device for the remote VTEP. */
  readonly via: NetDevice | null;
  /** ID of the underlay namespace, or -1 if it is the device's own namespace. */
  readonly linkNetnsid: number;
  /** Empty for a dynamic entry. */
  readonly state: "permanent" | "static" | "";
  readonly flags: number;
  readonly usedNs: number;
  readonly updatedNs: number;
}

type Mode = "add" | "append" | "replace";

/** Adds an entry. Throws EEXIST if the MAC address has one, and EOPNOTSUPP if the device has no such FDB. */
export function fdbAdd(dev: NetDevice, spec: FdbSpec): void {
  noteMade(dev, "fdb");
  fdbChange(dev, spec, "add");
}

/** Adds another remote to the all-zeros entry or to a multicast entry. */
export function fdbAppend(dev: NetDevice, spec: FdbSpec): void {
  noteMade(dev, "fdb");
  fdbChange(dev, spec, "append");
}

/** Adds an entry, or replaces the existing one. */
export function fdbReplace(dev: NetDevice, spec: FdbSpec): void {
  noteMade(dev, "fdb");
  fdbChange(dev, spec, "replace");
}

/** Deletes an entry. Throws ENOENT if there is none. */
export function fdbDel(dev: NetDevice, spec: FdbSpec): void {
  const { kernel } = dev.ns;
  const vxlan = vxlanOf(dev);
  kernel.invalidateFlows();
  rtnlNotify(dev.ns, "other", true, dev);
  if (spec.master !== true && vxlan !== null) {
    vxlanFdbDelete(vxlan, spec, kernel.sim.now);
    return;
  }
  const { br, port } = bridgeTable(dev, spec);
  let found = false;
  for (const vlan of vlansOf(port ?? br, spec)) {
    const entry = brFdbFind(br, spec.macHi, spec.macLo, vlan);
    if (entry === null || entry.port !== port) continue;
    br.fdb.delete(entry);
    found = true;
  }
  if (!found) throw new SysError("ENOENT", dev.name);
}

/**
 * Returns a namespace's entries in kernel order: for each device, the bridge's entries for that port and then
 * the device's own. `filter.dev` selects one device, and `filter.br` selects a bridge and its ports.
 */
export function fdbDump(ns: NetNs, filter: { dev?: NetDevice; br?: NetDevice } = {}): FdbDumpEntry[] {
  const entries: FdbDumpEntry[] = [];
  for (const dev of ns.devices()) {
    if (filter.dev !== undefined && dev !== filter.dev) continue;
    if (filter.br !== undefined && dev !== filter.br && dev.master !== filter.br) continue;
    const port = bridgePortOf(dev);
    if (port !== null) dumpBridge(entries, port.br, port);
    const vxlan = vxlanOf(dev);
    if (vxlan !== null) dumpVxlan(entries, vxlan);
    else dumpMulticast(entries, dev);
    const br = bridgeOf(dev);
    if (br !== null) dumpBridge(entries, br, null);
  }
  return entries;
}

function fdbChange(dev: NetDevice, spec: FdbSpec, mode: Mode): void {
  dev.ns.kernel.invalidateFlows();
  rtnlNotify(dev.ns, "other", false, dev);
  const vxlan = vxlanOf(dev);
  if (spec.master !== true && vxlan !== null) vxlanFdbUpdate(vxlan, spec, mode);
  else bridgeFdbUpdate(dev, spec, mode);
}

function vxlanFdbUpdate(vxlan: VxlanDev, spec: FdbSpec, mode: Mode): void {
  const { fdb, dev } = vxlan;
  const { macHi, macLo } = spec;
  const now = dev.ns.kernel.sim.now;
  const group = (macHi & 0x100) !== 0 || (macHi === 0 && macLo === 0);
  const state =
    spec.state === "dynamic"
      ? NUD_REACHABLE
      : NUD_NOARP | (spec.state === "static" ? NUD_REACHABLE : NUD_PERMANENT);
  if (spec.dst && ipFamily(spec.dst) !== vxlan.cfg.family) throw new SysError("EAFNOSUPPORT", dev.name);
  const rdst = remoteOf(vxlan, spec);
  const entry = fdb.peek(macHi, macLo, now);
  const flags = spec.flags ?? 0;
  if (entry === null) {
    if (mode === "replace" && group) throw new SysError("EOPNOTSUPP", dev.name);
    if (vxlan.isFdbFull) throw new SysError("ENOSPC", dev.name);
    Object.assign(fdb.create(macHi, macLo, rdst, state, now), { flags, addedByUser: true });
    return;
  }
  if (mode === "add") throw new SysError("EEXIST", dev.name);
  // A controller cannot take over a user's entry.
  if ((flags & NTF_EXT_LEARNED) === 0 || !entry.addedByUser) {
    if (entry.state !== state || entry.flags !== flags) entry.updatedNs = now;
    Object.assign(entry, { state, flags, addedByUser: true });
  }
  if (mode === "replace" && group) throw new SysError("EOPNOTSUPP", dev.name);
  const known = findRdst(entry, rdst) >= 0;
  if (mode === "replace" && !known) {
    entry.remotes.splice(0, entry.remotes.length, rdst);
    entry.updatedNs = now;
  } else if (mode === "append" && group && !known) {
    entry.remotes.push(rdst);
    entry.updatedNs = now;
  }
}

function vxlanFdbDelete(vxlan: VxlanDev, spec: FdbSpec, now: number): void {
  const entry = vxlan.fdb.peek(spec.macHi, spec.macLo, now);
  if (entry === null) throw new SysError("ENOENT", vxlan.dev.name);
  if (spec.dst !== undefined) {
    const i = findRdst(entry, remoteOf(vxlan, spec));
    if (i < 0) return;
    if (entry.remotes.length > 1) {
      entry.remotes.splice(i, 1);
      return;
    }
  }
  vxlan.fdb.delete(entry);
}

function remoteOf(vxlan: VxlanDev, spec: FdbSpec): VxlanRdst {
  const rdst = new VxlanRdst(spec.dst ?? 0, spec.port || vxlan.cfg.dstPort, spec.vni ?? vxlan.cfg.vni);
  rdst.via = spec.via ?? null;
  return rdst;
}

function findRdst(entry: VxlanFdbEntry, rdst: VxlanRdst): number {
  return entry.remotes.findIndex(
    ({ ip, port, vni, via }) => ip === rdst.ip && port === rdst.port && vni === rdst.vni && via === rdst.via,
  );
}

/** Returns the bridge and port that a request refers to. */
function bridgeTable(dev: NetDevice, spec: FdbSpec): { br: Bridge; port: BridgePort | null } {
  const own = bridgeOf(dev);
  if (own !== null) return { br: own, port: null };
  const port = bridgePortOf(dev);
  if (spec.master !== true || port === null) throw new SysError("EOPNOTSUPP", dev.name);
  return { br: port.br, port };
}

/** Returns the VLANs that a request applies to. Throws EINVAL if it names one that the port lacks. */
function vlansOf({ vlans, dev }: Bridge | BridgePort, { vlan }: FdbSpec): number[] {
  if (vlan === undefined) return [0, ...vlans.ids()];
  if (vlan !== 0 && !vlans.has(vlan)) throw new SysError("EINVAL", dev.name);
  return [vlan];
}

function bridgeFdbUpdate(dev: NetDevice, spec: FdbSpec, mode: Mode): void {
  const { br, port } = bridgeTable(dev, spec);
  const { macHi, macLo, state = "permanent", flags = 0 } = spec;
  const isExternal = (flags & NTF_EXT_LEARNED) !== 0;
  const isSticky = (flags & FDB_FLAGS.sticky) !== 0 && !isExternal;
  if ((macHi === 0 && macLo === 0) || (state === "permanent" ? isSticky : port === null))
    throw new SysError("EINVAL", dev.name);
  const isDynamic = state === "dynamic" && !isExternal;
  if (isDynamic && port!.state !== BR_STATE_FORWARDING) throw new SysError("EPERM", dev.name);
  const now = dev.ns.kernel.sim.now;
  for (const vlan of vlansOf(port ?? br, spec)) {
    const old = brFdbFind(br, macHi, macLo, vlan);
    if (old !== null && mode === "add" && !isExternal) throw new SysError("EEXIST", dev.name);
    const entry = old ?? br.fdb.create(macHi, macLo, vlan, port, now);
    const isRepeated = isDynamic && !entry.isStatic && entry.port === port && entry.isSticky === isSticky;
    if (!isRepeated) entry.updatedNs = now;
    if (!isExternal || entry.isExternal) entry.usedNs = now;
    entry.port = port;
    if (isExternal) {
      entry.isExternal = true;
      entry.local ||= port === null;
    } else {
      entry.local = state === "permanent";
      entry.isStatic = state !== "dynamic";
      entry.isSticky = isSticky;
    }
    entry.addedByUser = true;
  }
}

function dumpBridge(out: FdbDumpEntry[], br: Bridge, port: BridgePort | null): void {
  for (const entry of br.fdb.list(br.dev.ns.kernel.sim.now, br.ageingNs)) {
    if (entry.port !== port) continue;
    out.push({
      ...ENTRY_DEFAULTS,
      dev: port === null ? br.dev : port.dev,
      macHi: entry.addrHi,
      macLo: entry.addrLo,
      vlan: entry.vlan,
      master: br.dev,
      flags: (entry.isExternal ? NTF_EXT_LEARNED : 0) | (entry.isSticky ? FDB_FLAGS.sticky : 0),
      state: entry.local ? "permanent" : entry.isStatic ? "static" : "",
      usedNs: entry.usedNs,
      updatedNs: entry.updatedNs,
    });
  }
}

const ENTRY_DEFAULTS = {
  vlan: 0,
  master: null,
  dst: null,
  port: null,
  vni: null,
  via: null,
  linkNetnsid: -1,
  flags: 0,
  usedNs: 0,
  updatedNs: 0,
};

function dumpVxlan(out: FdbDumpEntry[], vxlan: VxlanDev): void {
  const { dev, cfg, net } = vxlan;
  const linkNetnsid = net === dev.ns ? -1 : dev.ns.netnsId(net);
  for (const entry of vxlan.fdb.list(dev.ns.kernel.sim.now))
    for (const rdst of entry.remotes)
      out.push({
        dev,
        macHi: entry.addrHi,
        macLo: entry.addrLo,
        vlan: 0,
        master: null,
        dst: rdst.ip === 0 ? null : rdst.ip,
        port: rdst.port === cfg.dstPort ? null : rdst.port,
        vni: rdst.vni === cfg.vni ? null : rdst.vni,
        via: rdst.via,
        flags: entry.flags,
        linkNetnsid,
        state:
          (entry.state & NUD_PERMANENT) !== 0 ? "permanent" : (entry.state & NUD_NOARP) !== 0 ? "static" : "",
        usedNs: entry.usedNs,
        updatedNs: entry.updatedNs,
      });
}

/** Appends a device's multicast addresses in the usual order of joining. A bridge also has All-Snoopers (106). */
function dumpMulticast(out: FdbDumpEntry[], dev: NetDevice): void {
  if (!dev.isUp || dev.ops.kind === "loopback") return;
  const add = (macHi: number, macLo: number) =>
    out.push({ ...ENTRY_DEFAULTS, dev, macHi, macLo, state: "permanent" });
  const in6 = dev.hardHeaderLen === 0 ? null : in6DevOf(dev);
  const [allNodes, ...joined] = new Set(in6?.groups.map((group) => ip6Word(group, 3)));
  if (in6 !== null) add(0x3333, allNodes);
  if (in6?.isMember(IP6_ALL_ROUTERS)) add(0x3333, 2);
  const br = bridgeOf(dev);
  if (br !== null && BRIDGE_OPTIONS.get(br, "mcast_snooping") !== 0) {
    add(0x0100, 0x5e00006a);
    if (in6 !== null) add(0x3333, 0x6a);
  }
  add(0x0100, 0x5e000001);
  for (const macLo of joined) add(0x3333, macLo);
  for (const group of new Set(inDevOf(dev)?.groups)) add(0x0100, 0x5e000000 | (group & 0x7fffff));
}
