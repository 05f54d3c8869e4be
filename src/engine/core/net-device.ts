/**
 * A network device (include/linux/netdevice.h). All device types share this class and differ in `ops` and
 * `priv`.
 */
import { DOUBLE } from "../../util/double.ts";
import type { CaptureTemplate } from "./flow-cache/capture-template.ts";
import type { NetNs } from "./net-ns.ts";
import { netdevUpdateFeatures } from "./netdev-features.ts";
import type { Skb } from "./skb.ts";

/** Interface flags (include/uapi/linux/if.h). */
export const IFF_UP = 1 << 0;
export const IFF_BROADCAST = 1 << 1;
export const IFF_LOOPBACK = 1 << 3;
export const IFF_POINTOPOINT = 1 << 4;
export const IFF_NOARP = 1 << 7;
export const IFF_PROMISC = 1 << 8;
export const IFF_ALLMULTI = 1 << 9;
export const IFF_MULTICAST = 1 << 12;
/** Stored, but has no effect. */
export const IFF_DYNAMIC = 1 << 15;
export const IFF_LOWER_UP = 1 << 16;

/** IFLA_OPERSTATE, as `ip link` prints it. */
export type OperState = "UNKNOWN" | "DOWN" | "LOWERLAYERDOWN" | "UP";

/** An event that the devices above a device also learn of. After "moving", it is in another namespace. */
export type LowerEvent = "up" | "down" | "carrierChanged" | "addressChanged" | "moving";

/** A device driver. `xmit` consumes the packet, whose `data` is at the Ethernet header. */
export interface DeviceOps {
  /** The driver name (rtnl_link_ops->kind), such as "nic", "veth", "bridge" or "vxlan". */
  readonly kind: string;
  /**
   * Declares that only routes, neighbours, IPsec policies and WireGuard's allowed IPs decide where a packet goes (see
   * reads.ts). Otherwise `reach` calls the connections through the device approximate.
   */
  readonly reads?: "path";
  xmit(skb: Skb, dev: NetDevice): void;
  /** Returns the ns until the device can send again. Its qdisc is stopped for that long (netif_stop_queue). */
  busyNs?(dev: NetDevice): number;
  /** Returns the preset of the cloud whose network the device is plugged into, or null. */
  cloud?(dev: NetDevice): string | null;
  /** Called when the device goes up or down (ndo_open, ndo_stop). */
  open?(dev: NetDevice): void;
  stop?(dev: NetDevice): void;
  /** Whether packets keep their route until `xmit` (netif_keep_dst, no IFF_XMIT_DST_RELEASE). */
  readonly keepsDst?: boolean;
  /** Whether the driver accepts VLAN tags as packet metadata (NETIF_F_HW_VLAN_CTAG_TX, _STAG_TX). */
  readonly vlanTx?: boolean;
  /** Called when promiscuous or all-multicast mode is turned on (1) or off (-1) (ndo_change_rx_flags). */
  promiscuityChanged?(dev: NetDevice, change: 1 | -1): void;
  allmultiChanged?(dev: NetDevice, change: 1 | -1): void;
  lowerChanged?(dev: NetDevice, lower: NetDevice, event: LowerEvent): void;
  /** Set if the MTU follows the lower device's down. It is the error of a request for a larger one. */
  readonly exceedsLowerMtu?: "ERANGE" | "EINVAL";
  /** Called when the device is deleted (ndo_uninit). */
  uninit?(dev: NetDevice): void;
}

/**
 * A capture hook that sees a device's frames in both directions. It must not rely on the position of
 * `skb.data`.
 */
export interface Tap {
  /** Receives the frame from `frameOff`, the start of the Ethernet header, to `skb.tail`. */
  frame(dev: NetDevice, skb: Skb, frameOff: number, outgoing: boolean): void;
  /**
   * A receiver that can store a replayed packet once for all its taps. Without one, frames arrive
   * individually.
   */
  readonly batchTap?: BatchTap | undefined;
}

/** A store for the frames of many devices. */
export interface BatchTap {
  /**
   * Stores the frames that a replayed packet produces at taps `from` (inclusive) to `to` (exclusive). The
   * packet's headers are unchanged since the lookup point, and `replayChecksums` and `replayIdent` are set.
   */
  packet(template: CaptureTemplate, from: number, to: number, skb: Skb): void;
}

/** The egress qdiscs of a device (net/sched). */
export interface EgressQueue {
  /** The number of frames for which {@link enqueue} would have returned NET_XMIT_DROP. */
  readonly refused: number;
  /** Consumes a frame with `data` at the Ethernet header. */
  enqueue(skb: Skb): void;
  /** Drops all queued frames. */
  reset(): void;
}

/** A socket that accounts for its packets while they wait in a qdisc, for ARP or for a link (sk_wmem_alloc). */
export interface WmemOwner {
  /** Charges a packet to the socket and sets `skb.wmem`. */
  wmemCharge(skb: Skb): void;
  /** Releases the charge and clears `skb.wmem`. */
  wmemFree(skb: Skb): void;
  /** Charges a frame to the socket for the `waitNs` until its link is free. */
  wmemChargeFor(skb: Skb, waitNs: number): void;
  /** Makes a TCP socket pace its packets from now on. */
  startPacing?(): void;
  /** Tells a TCP socket that the qdisc of `dev` had no room for its packet (NET_XMIT_DROP). */
  onQueueFull?(dev: NetDevice): void;
}

/** A device's ingress or egress filter (nf_hook_netdev). */
export interface DeviceHook {
  /**
   * Returns false if the filter consumed the packet. `headerLen` is the offset of the IP header from `data`.
   */
  passes(skb: Skb, headerLen: number): boolean;
}

/**
 * Diverts a received frame from the normal path, as a bridge port does. `data` is after the Ethernet header.
 */
export type RxHandler = (skb: Skb, dev: NetDevice) => void;

const NO_DEVICES: readonly NetDevice[] = [];

export class NetDevice {
  /** A snapshot of the kernel leaves out the capture. */
  static readonly unsaved = ["currentTap"];
  name: string;
  ifindex = 0;
  ns: NetNs;
  readonly ops: DeviceOps;
  /** The driver's private state. */
  priv: unknown = null;
  flags = 0;
  /**
   * The length of the link header: 14 for Ethernet, or 0 for raw IP (dev->hard_header_len, no header_ops).
   */
  hardHeaderLen = 14;
  minMtu = 68;
  maxMtu = 65535;
  /** The MAC address, as its upper 16 bits and its lower 32 bits (int32). */
  addrHi = 0;
  addrLo = 0;
  /** The origin of the address: NET_ADDR_PERM (0), NET_ADDR_RANDOM (1) or NET_ADDR_SET (3). */
  addrAssign = 0;
  operState: OperState = "DOWN";
  /** True while the driver's `open` runs. Link notifications are held back until it returns. */
  opening = false;
  carrier = true;
  /**
   * The name of the qdisc. It is attached when the device first goes up, and is shown as `noop` until then.
   */
  qdisc = "noqueue";
  qdiscAttached = false;
  /** The qdiscs, or null for noqueue and the default pfifo_fast, for which the queue of a NIC's segment stands. */
  egress: EgressQueue | null = null;
  txQueueLen = 1000;
  /** The device group, by which `ip link` can select devices. */
  group = 0;
  /** The administrator's description (ifalias). */
  alias = "";
  /** The related device, such as a veth's peer, or null. */
  link: NetDevice | null = null;
  /**
   * The ifindex to show as `@ifN` when there is no `link` object, as for a VXLAN created in another
   * namespace, or 0.
   */
  linkIndex = 0;
  linkNs: NetNs | null = null;
  ingressHook: DeviceHook | null = null;
  egressHook: DeviceHook | null = null;
  /** The bridge that this device is a port of. */
  master: NetDevice | null = null;
  rxHandler: RxHandler | null = null;
  /** The VLAN, macvlan and VXLAN devices on this one, in any namespace. They are deleted with it (adj_list.upper). */
  uppers: readonly NetDevice[] = NO_DEVICES;
  /** The device that has this one among its `uppers`. */
  lower: NetDevice | null = null;
  /** The receive path's index of the VLAN devices in `uppers` by `vlanKey`, or null if there are none (dev->vlan_info). */
  vlans: Map<number, NetDevice> | null = null;
  /** The `BridgePort`, or null if the device is not a port. */
  bridgePort: unknown = null;
  /** The `InDevice`, or null until IPv4 has initialised the device. */
  in4: unknown = null;
  /** The `Inet6Device`, or null if the device has no IPv6. */
  in6: unknown = null;
  promiscuity = 0;
  allmulti = 0;
  /** The number of secondary unicast addresses (dev->uc). */
  secondaryAddrs = 0;
  /** The cells of {@link rxPackets} and the three like it, for adding to them. */
  rxPacketCell = 0;
  rxByteCell = DOUBLE;
  txPacketCell = 0;
  txByteCell = DOUBLE;
  rxDropped = 0;
  rxMulticast = 0;
  /** The multicast and broadcast frames of a NIC or a veth device. Linux has no such counter. */
  rxFlooded = 0;
  txDropped = 0;
  /** IPv4 packets dropped because they were addressed to another host (rx_otherhost_dropped). */
  rxOtherhost = 0;
  /** The number of carrier transitions. */
  carrierChanges = 0;
  private currentMtu = 0;
  private currentTap: Tap | null = null;
  /** The NETIF_F_* bits that are in effect, and those that `ethtool -K` has turned on and off. */
  features = 0;
  requestedOn = 0;
  requestedOff = 0;

  constructor(ns: NetNs, name: string, ifindex: number, ops: DeviceOps, flags: number, mtu: number) {
    this.ns = ns;
    this.name = name;
    this.ifindex = ifindex;
    this.ops = ops;
    this.flags = flags;
    this.rxByteCell = 0;
    this.txByteCell = 0;
    this.mtu = mtu;
    netdevUpdateFeatures(this);
  }

  get rxPackets(): number {
    this.ns.kernel.flowCache.flushUnread();
    return this.rxPacketCell;
  }

  get rxBytes(): number {
    this.ns.kernel.flowCache.flushUnread();
    return this.rxByteCell;
  }

  get txPackets(): number {
    this.ns.kernel.flowCache.flushUnread();
    return this.txPacketCell;
  }

  get txBytes(): number {
    this.ns.kernel.flowCache.flushUnread();
    return this.txByteCell;
  }

  get mtu(): number {
    return this.currentMtu;
  }

  set mtu(mtu: number) {
    this.currentMtu = mtu;
    this.ns.kernel.invalidateFlows();
  }

  /** The capture tap, or null. */
  get tap(): Tap | null {
    return this.currentTap;
  }

  set tap(tap: Tap | null) {
    this.currentTap = tap;
    this.ns.kernel.invalidateFlows();
  }

  /** Puts the device above another, or above none (netdev_upper_dev_link). A loop over `uppers` may call it. */
  setLower(lower: NetDevice | null): void {
    if (this.lower !== null) this.lower.uppers = this.lower.uppers.filter((dev) => dev !== this);
    if (lower !== null) lower.uppers = [...lower.uppers, this];
    this.lower = lower;
  }

  get isUp(): boolean {
    return (this.flags & IFF_UP) !== 0;
  }

  /** The name under which a holder of its ifindex lists it, such as `if7` after its deletion (ll_index_to_name). */
  get listedName(): string {
    return this.ns.deviceByIndex(this.ifindex)?.name ?? `if${this.ifindex}`;
  }

  /** Whether anything, such as the flag, a bridge or a capture, holds the device in promiscuous mode. */
  get isPromiscuous(): boolean {
    return this.promiscuity > 0;
  }
}
