/**
 * Creates, configures and deletes network devices, like RTM_NEWLINK and RTM_DELLINK (net/core/rtnetlink.c).
 * Rejected requests throw SysError. If the kernel has an extack message, the error's detail is `Error:
 * MESSAGE.`
 */

import { NotModelledError, SysError } from "../../util/errors.ts";
import { brNewlink } from "../bridge/br-device.ts";
import { brAddIf, brDelIf } from "../bridge/br-if.ts";
import { bridgeOf, bridgePortOf } from "../bridge/br-private.ts";
import { brStpChangeBridgeId } from "../bridge/br-stp.ts";
import { devSetAllmulti, devSetPromiscuity } from "../core/dev-rx-flags.ts";
import { netifCarrierOff, netifCarrierOn, rtmsgIfinfo } from "../core/link-watch.ts";
import { IFF_ALLMULTI, IFF_NOARP, IFF_PROMISC, IFF_UP, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { noteMade } from "../core/provenance.ts";
import { rtnlNotify } from "../core/rtnl-notify.ts";
import { dummyNewlink } from "../drivers/dummy.ts";
import { type GreKind, greModuleInit, greNewlink } from "../drivers/ip-gre.ts";
import {
  IP_TUNNEL_ANY,
  IP_TUNNEL_MIN_MTU,
  type IpTunnelParms,
  ipTunnelChange,
  ipTunnelOf,
  isFallbackTunnel,
} from "../drivers/ip-tunnel.ts";
import { ipipModuleInit, ipipNewlink } from "../drivers/ipip.ts";
import { macvlanNewlink } from "../drivers/macvlan.ts";
import { vethNewlink } from "../drivers/veth.ts";
import { type VlanParms, vlanNewlink, vlanSetAddress } from "../drivers/vlan-dev.ts";
import { wgNewlink } from "../drivers/wireguard/device.ts";
import { xfrmiNewlink } from "../drivers/xfrm-interface.ts";
import { in6DevOf } from "../ipv6/inet6-device.ts";
import { vxlanChangelink, vxlanMaxMtu, vxlanNewlink } from "../vxlan/vxlan.ts";
import { VXLAN_DEFAULTS, type VxlanConfig, vxlanOf } from "../vxlan/vxlan-private.ts";
import { IPPROTO_GRE } from "../wire/ipv4.ts";

/** A MAC address: upper 16 and lower 32 bits. */
export interface MacSpec {
  readonly hi: number;
  readonly lo: number;
}

/**
 * Settings common to all device kinds. `address` defaults to a random one. An `mtu` of 0 selects the kind's
 * default.
 */
interface LinkCommon {
  readonly name: string;
  readonly address?: MacSpec;
  readonly mtu?: number;
  /** Requested ifindex. If 0 or omitted, the next free one is used. */
  readonly ifindex?: number;
  /** Defaults to 1000. It is also the default for a veth peer. */
  readonly txQueueLen?: number;
}

/** A device to create. Omitted VXLAN settings get the kernel's defaults. */
export type LinkSpec =
  | (LinkCommon & { readonly kind: "bridge" })
  | (LinkCommon & { readonly kind: "dummy" })
  | (LinkCommon & {
      readonly kind: "veth";
      /** Name of the peer device. */
      readonly peer: string;
      /** Namespace of the peer. Defaults to the device's own. */
      readonly peerNs?: NetNs;
      readonly peerAddress?: MacSpec;
      readonly peerIfindex?: number;
      readonly peerMtu?: number;
      readonly peerTxQueueLen?: number;
      readonly peerGroup?: number;
    })
  | (LinkCommon & { readonly kind: "vxlan"; readonly vni: number } & Partial<VxlanConfig>)
  /** Loads the 8021q module. `lower` is null if the request names no parent device. */
  | (LinkCommon & { readonly kind: "vlan"; readonly lower: NetDevice | null } & VlanParms)
  /** A macvlan in bridge mode on the parent device `lower`. */
  | (LinkCommon & { readonly kind: "macvlan"; readonly lower: NetDevice | null })
  /** Loads the tunnel module. `link` is an ifindex in this namespace. */
  | (LinkCommon & { readonly kind: "ipip" | GreKind } & Partial<IpTunnelParms>)
  | (LinkCommon & { readonly kind: "wireguard" })
  | (LinkCommon & { readonly kind: "xfrm"; readonly ifId: number; readonly lower: NetDevice | null });

const NET_ADDR_RANDOM = 1;
export const NET_ADDR_SET = 3;
export const IFNAMSIZ = 16;
const MAX_VNI = 0xffffff;
/** Kinds whose newlink function sets the MTU itself. */
const SETS_OWN_MTU: ReadonlySet<string> = new Set(["ipip", "gre", "gretap", "vlan", "macvlan", "vxlan"]);

/**
 * Creates a device in the down state and returns it. For a veth pair, returns the end called `name`. Throws
 * EEXIST or EINVAL.
 */
export function linkAdd(ns: NetNs, spec: LinkSpec): NetDevice {
  checkName(spec.name);
  ns.kernel.enter();
  try {
    const dev = newlink(ns, spec);
    noteMade(dev, "tunnel");
    try {
      if (spec.address !== undefined) linkSetAddress(dev, spec.address.hi, spec.address.lo);
      if (spec.mtu !== undefined && spec.mtu !== 0 && !SETS_OWN_MTU.has(spec.kind)) linkSetMtu(dev, spec.mtu);
      if (spec.kind === "veth" && spec.peerMtu) linkSetMtu(dev.link!, spec.peerMtu);
    } catch (error) {
      linkDel(dev);
      throw error;
    }
    if (spec.txQueueLen !== undefined) linkSetTxQueueLen(dev, spec.txQueueLen);
    rtmsgIfinfo(dev);
    return dev;
  } finally {
    ns.kernel.leave();
  }
}

function newlink(ns: NetNs, spec: LinkSpec): NetDevice {
  const ifindex = spec.ifindex ?? 0;
  if (spec.kind === "bridge") {
    const mac = randomMac(ns, spec.name);
    return brNewlink(ns, spec.name, mac.hi, mac.lo, ifindex);
  }
  if (spec.kind === "veth") return vethAdd(ns, spec);
  if (spec.kind === "ipip") {
    ipipModuleInit(ns.kernel);
    return ipipNewlink(ns, spec.name, parmsOf(spec), spec.mtu ?? 0, ifindex);
  }
  if (spec.kind === "gre" || spec.kind === "gretap") return greAdd(ns, spec.kind, spec);
  if (spec.kind === "wireguard") return wgNewlink(ns, spec.name, ifindex);
  if (spec.kind === "xfrm") return xfrmiNewlink(ns, spec.name, spec.ifId, spec.lower, ifindex);
  if (spec.kind === "vlan") return vlanNewlink(ns, spec.name, spec.lower, spec, spec.mtu ?? 0, ifindex);
  if (spec.kind === "macvlan") {
    const dev = macvlanNewlink(ns, spec.name, spec.lower, spec.mtu ?? 0, ifindex);
    setRandomAddress(dev);
    return dev;
  }
  if (spec.kind === "vxlan" && (spec.vni < 0 || spec.vni > MAX_VNI)) throw new SysError("ERANGE", "vni");
  const dev =
    spec.kind === "dummy"
      ? dummyNewlink(ns, spec.name, ifindex)
      : vxlanNewlink(ns, spec.name, { ...VXLAN_DEFAULTS, ...spec }, spec.mtu ?? 0, ifindex);
  setRandomAddress(dev);
  return dev;
}

/** Extracts the tunnel parameters from a link spec. */
function parmsOf(from: Partial<IpTunnelParms>): IpTunnelParms {
  const all = { ...IP_TUNNEL_ANY, ...from };
  const { local, remote, link, ttl, tos, pmtudisc, protocol, iFlags, oFlags, iKey, oKey, ignoreDf } = all;
  return { local, remote, link, ttl, tos, pmtudisc, protocol, iFlags, oFlags, iKey, oKey, ignoreDf };
}

function greAdd(ns: NetNs, kind: GreKind, spec: LinkCommon & Partial<IpTunnelParms>): NetDevice {
  greModuleInit(ns.kernel);
  const parms = { ...parmsOf(spec), protocol: IPPROTO_GRE };
  checkDf(parms, spec.name);
  const dev = greNewlink(ns, kind, spec.name, parms, spec.mtu ?? 0, spec.ifindex ?? 0);
  if (kind === "gretap") setRandomAddress(dev);
  return dev;
}

/** Rejects ignore-df together with path MTU discovery (ipgre_netlink_parms). */
function checkDf({ ignoreDf, pmtudisc }: IpTunnelParms, name: string): void {
  if (ignoreDf && pmtudisc) throw new SysError("EINVAL", name);
}

function vethAdd(ns: NetNs, spec: LinkSpec & { kind: "veth" }): NetDevice {
  checkName(spec.peer);
  const peerNs = spec.peerNs ?? ns;
  const taken = ns.device(spec.name) ?? peerNs.device(spec.peer);
  if (taken !== undefined || (peerNs === ns && spec.peer === spec.name))
    throw new SysError("EEXIST", spec.name);
  const dev = vethNewlink(ns, spec.name, peerNs, spec.peer, spec.ifindex, spec.peerIfindex, (other) => {
    setRandomAddress(other);
    rtnlNotify(peerNs, "link", false, other);
  });
  const peer = dev.link!;
  setRandomAddress(dev);
  if (spec.peerAddress !== undefined) linkSetAddress(peer, spec.peerAddress.hi, spec.peerAddress.lo);
  linkSetTxQueueLen(peer, spec.peerTxQueueLen ?? spec.txQueueLen ?? peer.txQueueLen);
  peer.group = spec.peerGroup ?? 0;
  return dev;
}

/**
 * Deletes a device, or both ends of a veth pair. Ignores fallback tunnels such as `tunl0`. Throws EOPNOTSUPP
 * for loopback and physical NICs.
 */
export function linkDel(dev: NetDevice): void {
  const { ns } = dev;
  if (dev.ops.kind === "loopback" || dev.ops.kind === "nic") throw new SysError("EOPNOTSUPP", dev.name);
  if (isFallbackTunnel(dev)) return;
  ns.kernel.enter();
  const br = bridgeOf(dev);
  while (br !== null && br.ports.length > 0) brDelIf(br, br.ports[0].dev);
  ns.removeDevice(dev);
  ns.kernel.leave();
}

/** Returns the device with that name. Throws ENODEV if there is none. */
export function linkGet(ns: NetNs, name: string): NetDevice {
  const dev = ns.device(name);
  if (dev === undefined) throw new SysError("ENODEV", name);
  return dev;
}

/** Rejects devices that can be created and listed but whose data path is not modelled. */
function checkModelled(dev: NetDevice): void {
  const { kind } = dev.ops;
  if (kind === "erspan") throw new NotModelledError("ERSPAN");
  if (kind === "gre" && !isFallbackTunnel(dev) && ipTunnelOf(dev)?.parms.remote === 0)
    throw new NotModelledError(`${dev.name}: a GRE tunnel without remote (multipoint GRE)`);
}

/** Brings a device up. If a VXLAN device's port is in use, throws EADDRINUSE and leaves the device down. */
export function linkSetUp(dev: NetDevice): void {
  checkModelled(dev);
  inKernel(dev, () => {
    try {
      dev.ns.setUp(dev);
    } catch (error) {
      dev.flags &= ~IFF_UP;
      throw error;
    }
  });
}

export function linkSetDown(dev: NetDevice): void {
  inKernel(dev, () => dev.ns.setDown(dev));
}

/**
 * Attaches a device to `bridge`, or detaches it if `bridge` is null. Throws EINVAL or ELOOP for an invalid
 * port, and EOPNOTSUPP if `bridge` is not a bridge.
 */
export function linkSetMaster(dev: NetDevice, bridge: NetDevice | null): void {
  noteMade(dev, "master");
  changeAndNotify(dev, () => {
    const port = bridgePortOf(dev);
    if (port !== null && port.br.dev === bridge) return;
    if (port !== null) brDelIf(port.br, dev);
    if (bridge === null) return;
    const br = bridgeOf(bridge);
    if (br === null) throw new SysError("EOPNOTSUPP", bridge.name);
    if (bridge.ns !== dev.ns) throw new SysError("EINVAL", dev.name);
    brAddIf(br, dev);
  });
}

/**
 * Sets the MAC address. Throws EADDRNOTAVAIL for a multicast or all-zeros address and EOPNOTSUPP for
 * loopback.
 */
export function linkSetAddress(dev: NetDevice, hi: number, lo: number): void {
  if (dev.ops.kind === "loopback") throw new SysError("EOPNOTSUPP", dev.name);
  if ((hi & 0x100) !== 0 || (hi === 0 && lo === 0)) throw new SysError("EADDRNOTAVAIL", dev.name);
  changeAndNotify(dev, () => {
    dev.addrAssign = NET_ADDR_SET;
    const br = bridgeOf(dev);
    if (br !== null) {
      brStpChangeBridgeId(br, hi, lo | 0);
      return;
    }
    vlanSetAddress(dev, hi, lo | 0);
    dev.addrHi = hi;
    dev.addrLo = lo | 0;
    dev.ns.notify("addressChanged", dev);
  });
}

/** Sets the MTU. Throws EINVAL if it is outside the device's range. */
export function linkSetMtu(dev: NetDevice, mtu: number): void {
  noteMade(dev, "mtu");
  const vxlan = vxlanOf(dev);
  if (vxlan !== null && mtu !== dev.mtu && mtu > vxlanMaxMtu(vxlan.cfg) && mtu <= dev.maxMtu)
    throw new SysError("EINVAL", dev.name);
  linkRestoreMtu(dev, mtu);
}

/** Sets an MTU that a real device had. That of a VXLAN device may date from before its lower device's was reduced. */
export function linkRestoreMtu(dev: NetDevice, mtu: number): void {
  if (mtu < 0 || mtu < dev.minMtu) throw new SysError("EINVAL", "Error: mtu less than device minimum.");
  if (dev.maxMtu > 0 && mtu > dev.maxMtu)
    throw new SysError("EINVAL", "Error: mtu greater than device maximum.");
  const tunnel = ipTunnelOf(dev);
  if (tunnel !== null && (mtu < IP_TUNNEL_MIN_MTU || mtu > tunnel.maxMtu))
    throw new SysError("EINVAL", dev.name);
  const { exceedsLowerMtu } = dev.ops;
  if (exceedsLowerMtu !== undefined && mtu > dev.link!.mtu) throw new SysError(exceedsLowerMtu, dev.name);
  const br = bridgeOf(dev);
  if (br !== null) br.mtuSetByUser = true;
  if (dev.mtu === mtu) return;
  changeAndNotify(dev, () => dev.ns.setMtu(dev, mtu));
}

/**
 * Renames a device. Throws EBUSY if it is up in Linux 6.1, EEXIST if the name is in use and EINVAL if the name is invalid.
 */
export function linkSetName(dev: NetDevice, name: string): void {
  if (name === dev.name) return;
  checkName(name);
  if (dev.isUp && !dev.ns.kernel.renamesLiveDevices) throw new SysError("EBUSY", dev.name);
  changeAndNotify(dev, () => {
    const old = dev.name;
    dev.ns.renameDevice(dev, name);
    dev.ns.kernel.printk(`${name}: renamed from ${old}${dev.isUp ? " (while UP)" : ""}`);
  });
}

/**
 * Moves a device to another namespace, which brings it down. Throws EINVAL for loopback, bridges and fallback
 * tunnels, and EEXIST if the name is in use there.
 */
export function linkSetNetns(dev: NetDevice, ns: NetNs, newName?: string): void {
  if (dev.ns === ns) return;
  if (dev.ops.kind === "loopback" || dev.ops.kind === "bridge" || isFallbackTunnel(dev))
    throw new SysError("EINVAL", dev.name);
  const name = newName ?? dev.name;
  checkName(name);
  const old = dev.ns;
  changeAndNotify(dev, () => old.moveDevice(dev, ns, name));
}

/** Sets or clears a flag that needs no driver action: IFF_NOARP, IFF_MULTICAST or IFF_DYNAMIC. */
export function linkSetFlag(dev: NetDevice, flag: number, on: boolean): void {
  changeAndNotify(dev, () => {
    const old = dev.flags;
    dev.flags = on ? old | flag : old & ~flag;
    if (dev.isUp && ((old ^ dev.flags) & IFF_NOARP) !== 0)
      for (const listener of dev.ns.listeners) listener.arpChanged?.(dev);
  });
}

/** Sets or clears IFF_PROMISC, which holds one reference on the promiscuity count. */
export function linkSetPromisc(dev: NetDevice, on: boolean): void {
  if (((dev.flags & IFF_PROMISC) !== 0) === on) return;
  dev.flags = on ? dev.flags | IFF_PROMISC : dev.flags & ~IFF_PROMISC;
  devSetPromiscuity(dev, on ? 1 : -1);
}

export function linkSetAllmulti(dev: NetDevice, on: boolean): void {
  if (((dev.flags & IFF_ALLMULTI) !== 0) === on) return;
  dev.flags = on ? dev.flags | IFF_ALLMULTI : dev.flags & ~IFF_ALLMULTI;
  devSetAllmulti(dev, on ? 1 : -1);
}

/** Sets the carrier of a dummy device (dev_change_carrier). Throws EOPNOTSUPP for other kinds. */
export function linkSetCarrier(dev: NetDevice, on: boolean): void {
  if (dev.ops.kind !== "dummy") throw new SysError("EOPNOTSUPP", dev.name);
  if (on) netifCarrierOn(dev);
  else netifCarrierOff(dev);
}

/** Sets the queue length. The kernel's field is unsigned, so a negative value wraps around. */
export function linkSetTxQueueLen(dev: NetDevice, length: number): void {
  dev.txQueueLen = length >>> 0;
}

/** Sets the device group (dev_set_group). */
export function linkSetGroup(dev: NetDevice, group: number): void {
  changeAndNotify(dev, () => {
    dev.group = group;
  });
}

/** Sets the device alias, or removes it if `alias` is empty (dev_set_alias). */
export function linkSetAlias(dev: NetDevice, alias: string): void {
  changeAndNotify(dev, () => {
    dev.alias = alias;
  });
}

/** Changes a VXLAN device's settings. Throws EOPNOTSUPP for an immutable setting or another device kind. */
export function linkSetVxlan(dev: NetDevice, changes: Partial<VxlanConfig>): void {
  noteMade(dev, "tunnel");
  const vxlan = vxlanOf(dev);
  if (vxlan === null) throw new SysError("EOPNOTSUPP", dev.name);
  const { lower } = vxlan.cfg;
  changeAndNotify(dev, () => vxlanChangelink(dev, changes));
  if (vxlan.cfg.lower !== lower) linkSetMtu(dev, Math.min(dev.mtu, vxlanMaxMtu(vxlan.cfg)));
}

/**
 * Changes an IP tunnel's parameters. Throws EINVAL or EEXIST, and EOPNOTSUPP if the device is not of that
 * kind.
 */
export function linkSetIpTunnel(dev: NetDevice, kind: string, changes: Partial<IpTunnelParms>): void {
  noteMade(dev, "tunnel");
  const tunnel = ipTunnelOf(dev);
  if (tunnel === null || dev.ops.kind !== kind) throw new SysError("EOPNOTSUPP", dev.name);
  const parms = { ...tunnel.parms, ...changes };
  checkDf(parms, dev.name);
  changeAndNotify(dev, () => ipTunnelChange(dev, parms));
}

/** Runs a request inside the kernel and sends an RTM_NEWLINK notification. */
function changeAndNotify(dev: NetDevice, request: () => void): void {
  inKernel(dev, () => {
    request();
    rtmsgIfinfo(dev);
  });
}

/** Runs a request inside the kernel. The request sends its own notifications. */
function inKernel(dev: NetDevice, request: () => void): void {
  const { kernel } = dev.ns;
  kernel.enter();
  kernel.invalidateFlows();
  try {
    request();
  } finally {
    kernel.leave();
  }
}

function checkName(name: string): void {
  if (name === "" || name.length >= IFNAMSIZ || name === "." || name === ".." || /[/:\s]/.test(name))
    throw new SysError("EINVAL", name);
}

/** Returns a random, locally administered address (eth_random_addr). Each device has its own PRNG stream. */
export function randomMac(ns: NetNs, name: string): MacSpec {
  const prng = ns.kernel.prng.stream(`mac/${ns.id}/${name}/${ns.kernel.sim.now}`);
  return { hi: ((prng.u32() >>> 16) & 0xfeff) | 0x0200, lo: prng.i32() };
}

function setRandomAddress(dev: NetDevice): void {
  const mac = randomMac(dev.ns, dev.name);
  dev.addrHi = mac.hi;
  dev.addrLo = mac.lo;
  dev.addrAssign = NET_ADDR_RANDOM;
}

/** Adds a tunnel as the SIOCADDTUNNEL ioctl does, which also sets the device's MTU limits (ip_tunnel_create). */
export function linkAddTunnel(ns: NetNs, spec: LinkSpec): void {
  const dev = linkAdd(ns, spec);
  dev.minMtu = IP_TUNNEL_MIN_MTU;
  dev.maxMtu = ipTunnelOf(dev)!.maxMtu;
}

/** Sets how the next link-local address is generated. Unlike the sysctl, it adds none now (inet6_set_link_af). */
export function linkSetAddrGenMode(dev: NetDevice, mode: number): void {
  const in6 = in6DevOf(dev);
  if (in6 === null) throw new SysError("EAFNOSUPPORT");
  in6.conf.addrGenMode = mode;
}
