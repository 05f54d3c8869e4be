/** The state of VXLAN devices and of a namespace's VXLAN sockets (include/net/vxlan.h, RFC 7348). */

import type { CloudMulticast } from "../core/cloud-multicast.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { UdpSock } from "../socket/udp-sock.ts";
import type { IpFamily } from "../wire/ip-address.ts";
import { VxlanFdb } from "./vxlan-fdb.ts";

/** Returns the overhead in bytes: the IP header, 8 of UDP, 8 of VXLAN and 14 of Ethernet. */
export function vxlanHeadroom(family: IpFamily): number {
  return family === 6 ? 70 : 50;
}

/** The configuration of a VXLAN device. {@link VXLAN_DEFAULTS} has the kernel's defaults. */
export interface VxlanConfig {
  readonly vni: number;
  /** The outer UDP destination port. The kernel's default is 8472, but most users set 4789. */
  readonly dstPort: number;
  /** The family of the underlay, and so of `local` and of every remote VTEP. */
  readonly family: IpFamily;
  /** The outer source address as int32, or 0 to use the route's. */
  readonly local: number;
  /** The default remote VTEP or multicast group as int32, or 0 for none. */
  readonly remote: number;
  /** The range of outer source ports. If both are 0, the namespace's local port range is used. */
  readonly portMin: number;
  readonly portMax: number;
  readonly learning: boolean;
  readonly proxy: boolean;
  readonly l2miss: boolean;
  readonly l3miss: boolean;
  /** The outer TTL, or 0 for the default. */
  readonly ttl: number;
  /** Whether the outer TTL is that of the inner packet. */
  readonly ttlInherit: boolean;
  /** The limit on FDB entries, or 0 for none. */
  readonly maxAddresses: number;
  readonly tos: number;
  /** The outer DF bit: VXLAN_DF_UNSET (0), VXLAN_DF_SET (1) or VXLAN_DF_INHERIT (2). */
  readonly df: number;
  readonly ageingSec: number;
  /** Whether datagrams over IPv4 have a checksum. */
  readonly udpCsum: boolean;
  /** Whether datagrams over IPv6 are sent, and accepted, without a checksum (RFC 6935). */
  readonly zeroCsum6Tx: boolean;
  readonly zeroCsum6Rx: boolean;
  /** The lower device, which determines the MTU. */
  readonly lower: NetDevice | null;
}

export const VXLAN_DEFAULTS: VxlanConfig = {
  vni: 0,
  dstPort: 8472,
  family: 4,
  local: 0,
  remote: 0,
  portMin: 0,
  portMax: 0,
  learning: true,
  proxy: false,
  l2miss: false,
  l3miss: false,
  ttl: 0,
  ttlInherit: false,
  maxAddresses: 0,
  tos: 0,
  df: 0,
  ageingSec: 300,
  udpCsum: true,
  zeroCsum6Tx: false,
  zeroCsum6Rx: false,
  lower: null,
};

export class VxlanDev {
  readonly dev: NetDevice;
  cfg: VxlanConfig;
  /**
   * The underlay: the namespace in which the device was created. Its socket stays there if the device moves.
   */
  readonly net: NetNs;
  readonly fdb: VxlanFdb;
  /** The multicast group that it has joined while it is up, with the list of its lower device. */
  membership: { readonly groups: number[]; readonly group: number } | null = null;
  /** Set while it finds its peers only through a multicast group in a cloud. */
  cloudGroup: CloudMulticast | null = null;
  /** The numbers of L2MISS (unknown MAC address) and L3MISS (unknown ARP target) notifications. */
  l2Misses = 0;
  l3Misses = 0;
  txErrors = 0;
  txCarrierErrors = 0;
  rxErrors = 0;
  rxFrameErrors = 0;

  constructor(dev: NetDevice, cfg: VxlanConfig) {
    this.dev = dev;
    this.cfg = cfg;
    this.net = dev.ns;
    this.fdb = new VxlanFdb(cfg.ageingSec);
  }

  get isFdbFull(): boolean {
    const { maxAddresses } = this.cfg;
    return maxAddresses !== 0 && this.fdb.liveCount(this.net.kernel.sim.now) >= maxAddresses;
  }
}

/** Identifies the settings in which devices must agree to share a socket (vxlan_find_sock). */
export function vxlanSockKey({ dstPort, family, zeroCsum6Rx }: VxlanConfig): number {
  return dstPort | (family << 16) | (zeroCsum6Rx ? 1 << 20 : 0);
}

/** A UDP socket, shared by all VXLAN devices of the namespace that have its key. */
export class VxlanSock {
  readonly sock: UdpSock;
  /** The devices that are up, by VNI. */
  readonly devs = new Map<number, VxlanDev>();

  constructor(sock: UdpSock) {
    this.sock = sock;
  }
}

/** The VXLAN state of an underlay namespace. */
class VxlanNet {
  /** Sockets by {@link vxlanSockKey}. */
  readonly socks = new Map<number, VxlanSock>();
  /** All devices created in this namespace, whether up or down. */
  readonly devs: VxlanDev[] = [];
}

/** Returns a namespace's VXLAN state, creating it on first use. */
export function vxlanNetOf(ns: NetNs): VxlanNet {
  if (ns.vxlan === null) {
    ns.vxlan = new VxlanNet();
    ns.exits.push(vxlanDestroyTunnels.bind(null, ns));
  }
  return ns.vxlan as VxlanNet;
}

/** Deletes the devices of an underlay, also those that have moved to another namespace. */
function vxlanDestroyTunnels(ns: NetNs): void {
  for (const { dev } of [...vxlanNetOf(ns).devs]) if (dev.ns !== ns) dev.ns.removeDevice(dev);
}

/** Returns a device's VXLAN state, or null for another device type. */
export function vxlanOf(dev: NetDevice): VxlanDev | null {
  return dev.ops.kind === "vxlan" ? (dev.priv as VxlanDev) : null;
}
