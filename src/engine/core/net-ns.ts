/**
 * A network namespace (include/net/net_namespace.h). Upper layers keep their state in its untyped slots, and
 * each has a typed accessor such as `ipv4Of(ns)`, so that the core does not import them.
 */

import { SysError } from "../../util/errors.ts";
import type { Effect } from "../../util/setting-table.ts";
import { HookTable } from "./hooks.ts";
import { interfaceMatches } from "./interface-pattern.ts";
import type { Ipv6Ops } from "./ipv6-ops.ts";
import type { Kernel } from "./kernel.ts";
import { rtmsgIfinfo, rtmsgOpened } from "./link-watch.ts";
import { type DeviceOps, IFF_UP, type LowerEvent, NetDevice } from "./net-device.ts";
import { type RtnlListener, rtnlNotify } from "./rtnl-notify.ts";
import type { Skb } from "./skb.ts";
import { MIB, MIB_COUNT } from "./snmp.ts";
import { StateHistory } from "./state-history.ts";
import { SysctlTable } from "./sysctl.ts";

/** Consumes a packet of one EtherType. `data` is after the Ethernet header. */
export type PacketHandler = (skb: Skb, dev: NetDevice) => void;

/** Callbacks for device events (the netdevice notifier). */
export interface DeviceListener {
  registered?(dev: NetDevice): void;
  /** Called before the device is removed from the namespace, including when it moves to another one. */
  unregistering?(dev: NetDevice): void;
  renamed?(dev: NetDevice): void;
  up?(dev: NetDevice): void;
  down?(dev: NetDevice): void;
  addressChanged?(dev: NetDevice): void;
  /** Called after IFF_NOARP has changed on a device that is up (NETDEV_CHANGE). */
  arpChanged?(dev: NetDevice): void;
  mtuChanged?(dev: NetDevice, oldMtu: number): void;
  /** Called after an address is removed from the device (inetaddr notifier, NETDEV_DOWN). */
  inetAddrRemoved?(dev: NetDevice, addr: number): void;
  /** Called when the carrier or operational state changes. */
  carrierChanged?(dev: NetDevice): void;
}

/** The sockets of a real program in a namespace. */
export interface OutsideSockets {
  /** Offers a TCP or UDP packet that has found no socket. Returns true if it was consumed. */
  take(skb: Skb): boolean;
  /** Passes on a copy of an ICMP error. */
  copyError(skb: Skb): void;
}

export class NetNs {
  readonly kernel: Kernel;
  /** The name in the lab, such as `host`, `ingress_sbox`, `ovl-mynet` or `ctr-web.1`. */
  name: string;
  /** The names of its pod, task or workload. Replicas share the last. */
  aliases: readonly string[] = [];
  /** The path for `nsenter --net=`, or "" for the host namespace. */
  path: string;
  /** An ID that is unique within the machine. The host namespace is 0. */
  readonly id: number;
  /** The netfilter hooks of IPv4 and of IPv6. An entry for both families is registered in both. */
  readonly hooks: HookTable;
  readonly hooks6: HookTable;
  readonly sysctl: SysctlTable;
  readonly history: StateHistory = new StateHistory(this);
  readonly listeners: DeviceListener[] = [];
  readonly rtnlListeners: RtnlListener[] = [];
  /** Called after a change to iptables, nftables, an IP set or the IPVS table. It must not change them itself. */
  onRulesChanged: (() => void) | null = null;
  /** The array of {@link mib}, for adding to it. */
  readonly mibCells = new Float64Array(MIB_COUNT);
  /** Handlers by EtherType. */
  ipPacket: PacketHandler | null = null;
  arpPacket: PacketHandler | null = null;
  /** Null in a network without IPv6. */
  ipv6: Ipv6Ops | null = null;
  outside: OutsideSockets | null = null;
  /** The state of the upper layers. */
  ipv4: unknown = null;
  ipv6Net: unknown = null;
  netfilter: unknown = null;
  nft: unknown = null;
  conntrack: unknown = null;
  nat: unknown = null;
  natGateway: unknown = null;
  ipvs: unknown = null;
  xfrm: unknown = null;
  bridgeNf: unknown = null;
  vxlan: unknown = null;
  /** The interface names and patterns in the user's rules and commands, and whether each has ever matched a device. */
  mentionedDevices: Map<string, boolean> | null = null;
  /** If set, it is told of each lookup of a device by its name. */
  lookupWatcher: { lookedUp(name: string): void } | null = null;
  /** Cleanup functions that run when the namespace is deleted (pernet_operations.exit). */
  readonly exits: (() => void)[] = [];
  /** The IP tunnel tables, by device type. */
  readonly ipTunnels = new Map<string, unknown>();
  /** Other namespaces, indexed by their nsid in this one (`link-netnsid`). A null marks a released ID. */
  readonly peerNetns: (NetNs | null)[] = [];
  private readonly byIndex = new Map<number, NetDevice>();
  private readonly byName = new Map<string, NetDevice>();
  /** Where the search for a free ifindex starts. */
  nextIfindex = 1;
  /** Inode number of the namespace's file, or 0 until it is first read. */
  inode = 0;

  constructor(kernel: Kernel, name: string, path: string, id: number) {
    this.kernel = kernel;
    this.hooks = new HookTable(kernel);
    this.hooks6 = new HookTable(kernel);
    this.sysctl = new SysctlTable(this);
    this.name = name;
    this.path = path;
    this.id = id;
  }

  /** Notes a setting that is not modelled, and that only the packets of this namespace meet. */
  noteNotModelled(setting: string, instead: string, effect: Effect): void {
    const meetings = this.kernel.noteIfMet(setting, instead, effect);
    if (effect !== "none") meetings.meetIn(this);
  }

  /** SNMP counters, indexed by `MIB` (netns_mib). */
  get mib(): Float64Array {
    this.kernel.flowCache.flushUnread();
    return this.mibCells;
  }

  /** Returns the number of IP packets received so far. */
  receivedPackets(): number {
    this.kernel.sim.flushCounters();
    return this.mib[MIB.IpInReceives] + (this.ipv6?.mibOf(this)[MIB.IpInReceives] ?? 0);
  }

  /** Reports whether this is the namespace's name in the lab, the path of its file, or the name of that file. */
  isCalled(name: string): boolean {
    return name === this.name || name === this.path || this.path.endsWith(`/${name}`);
  }

  /** Returns the devices in ifindex order. */
  devices(): NetDevice[] {
    return [...this.byIndex.values()].sort((a, b) => a.ifindex - b.ifindex);
  }

  device(name: string): NetDevice | undefined {
    this.lookupWatcher?.lookedUp(name);
    return this.byName.get(name);
  }

  /** Records that a rule or a command names an interface. A trailing `+` is a wildcard, and "" names none. */
  mentionDevice(pattern: string): void {
    if (pattern === "" || this.mentionedDevices?.has(pattern)) return;
    const exists =
      this.byName.has(pattern) || this.devices().some(({ name }) => interfaceMatches(pattern, name));
    this.mentionedDevices ??= new Map();
    this.mentionedDevices.set(pattern, exists);
  }

  /** Records that a command tries to create a device. If that fails, its own error explains the absence. */
  expectDevice(name: string): void {
    this.mentionedDevices ??= new Map();
    this.mentionedDevices.set(name, true);
  }

  deviceByIndex(ifindex: number): NetDevice | undefined {
    return this.byIndex.get(ifindex);
  }

  /**
   * Returns the nsid of `other`, allocating the lowest free one if needed (peernet2id_alloc). Returns -1 for
   * this namespace.
   */
  netnsId(other: NetNs): number {
    if (other === this) return -1;
    const known = this.peerNetns.indexOf(other);
    if (known >= 0) return known;
    const free = this.peerNetns.indexOf(null);
    const id = free < 0 ? this.peerNetns.length : free;
    this.peerNetns[id] = other;
    rtnlNotify(this, "nsid", false, id);
    return id;
  }

  /** Releases the nsid of a deleted namespace. */
  forgetNetns(other: NetNs): void {
    const known = this.peerNetns.indexOf(other);
    if (known < 0) return;
    rtnlNotify(this, "nsid", true, known);
    this.peerNetns[known] = null;
  }

  /** Creates a device in the down state (register_netdevice). Throws EEXIST if the name is in use. */
  addDevice(name: string, ops: DeviceOps, flags: number, mtu: number, ifindex = 0): NetDevice {
    if (this.byName.has(name)) throw new SysError("EEXIST", name);
    this.kernel.invalidateFlows();
    const dev = new NetDevice(this, name, this.takeIfindex(ifindex), ops, flags, mtu);
    this.insert(dev);
    for (const listener of this.listeners) listener.registered?.(dev);
    return dev;
  }

  /** Takes a device down and deletes it with those above it, unless it is gone already (unregister_netdevice). */
  removeDevice(dev: NetDevice): void {
    if (this.byIndex.get(dev.ifindex) !== dev) return;
    this.kernel.invalidateFlows();
    this.setDown(dev);
    dev.setLower(null);
    for (const upper of dev.uppers) upper.ns.removeDevice(upper);
    for (const listener of this.listeners) listener.unregistering?.(dev);
    this.byIndex.delete(dev.ifindex);
    this.byName.delete(dev.name);
    dev.ops.uninit?.(dev);
    dev.qdiscAttached = false;
    rtnlNotify(this, "link", true, dev);
  }

  /**
   * Takes a device down and moves it to another namespace as `name` (dev_change_net_namespace). It keeps its
   * ifindex if that is free. Throws EEXIST if the name is in use there.
   */
  moveDevice(dev: NetDevice, to: NetNs, name: string): void {
    if (to.byName.has(name)) throw new SysError("EEXIST", name);
    this.kernel.invalidateFlows();
    this.setDown(dev);
    for (const upper of dev.uppers) upper.ops.lowerChanged?.(upper, dev, "moving");
    for (const listener of this.listeners) listener.unregistering?.(dev);
    this.netnsId(to);
    this.byIndex.delete(dev.ifindex);
    this.byName.delete(dev.name);
    dev.in4 = null;
    dev.in6 = null;
    dev.qdiscAttached = false;
    dev.egress = null;
    const ifindex = to.takeIfindex(to.byIndex.has(dev.ifindex) ? 0 : dev.ifindex);
    rtnlNotify(this, "moved", true, { dev, to, ifindex });
    dev.ns = to;
    dev.name = name;
    dev.ifindex = ifindex;
    to.insert(dev);
    for (const listener of to.listeners) listener.registered?.(dev);
  }

  renameDevice(dev: NetDevice, name: string): void {
    if (this.byName.has(name)) throw new SysError("EEXIST", name);
    this.kernel.invalidateFlows();
    this.byName.delete(dev.name);
    dev.name = name;
    this.listName(dev);
    for (const listener of this.listeners) listener.renamed?.(dev);
  }

  setUp(dev: NetDevice): void {
    if (dev.isUp) return;
    this.kernel.invalidateFlows();
    dev.flags |= IFF_UP;
    dev.qdiscAttached = true;
    const { operState } = dev;
    dev.opening = true;
    try {
      dev.ops.open?.(dev);
    } finally {
      dev.opening = false;
    }
    rtmsgOpened(dev, operState);
    this.notify("up", dev);
    if (dev.operState !== operState) rtmsgIfinfo(dev);
  }

  setDown(dev: NetDevice): void {
    if (!dev.isUp) return;
    this.kernel.invalidateFlows();
    dev.flags &= ~IFF_UP;
    dev.egress?.reset();
    dev.ops.stop?.(dev);
    rtmsgIfinfo(dev);
    this.notify("down", dev);
  }

  /** Sets a valid MTU, and lowers that of the devices above which follow it (dev_set_mtu). */
  setMtu(dev: NetDevice, mtu: number): void {
    const oldMtu = dev.mtu;
    if (mtu === oldMtu) return;
    dev.mtu = mtu;
    for (const listener of this.listeners) listener.mtuChanged?.(dev, oldMtu);
    for (const upper of dev.uppers)
      if (upper.ops.exceedsLowerMtu !== undefined && upper.mtu > mtu) upper.ns.setMtu(upper, mtu);
  }

  /** Reports an event to the listeners, and then to the devices above (call_netdevice_notifiers). */
  notify(event: Exclude<LowerEvent, "moving">, dev: NetDevice): void {
    for (const listener of this.listeners) listener[event]?.(dev);
    for (const upper of dev.uppers) upper.ops.lowerChanged?.(upper, dev, event);
  }

  private takeIfindex(wanted: number): number {
    if (wanted > 0 && !this.byIndex.has(wanted)) return wanted;
    while (this.byIndex.has(this.nextIfindex)) this.nextIfindex++;
    return this.nextIfindex++;
  }

  private insert(dev: NetDevice): void {
    this.byIndex.set(dev.ifindex, dev);
    this.listName(dev);
  }

  private listName(dev: NetDevice): void {
    this.byName.set(dev.name, dev);
    if (this.mentionedDevices === null) return;
    for (const pattern of this.mentionedDevices.keys())
      if (interfaceMatches(pattern, dev.name)) this.mentionedDevices.set(pattern, true);
  }
}
