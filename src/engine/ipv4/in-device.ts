/** Per-device IPv4 state (struct in_device, include/linux/inetdevice.h): addresses and parameters. */

import type { Dst } from "../core/dst.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NeighParms } from "../inet/neigh-parms.ts";
import type { Timer } from "../sim/timer.ts";
import type { Ipv4Devconf } from "./ipv4-conf.ts";

/** Bits of `IfAddr.flags` (include/uapi/linux/if_addr.h). */
export const IFA_F_SECONDARY = 0x01;
export const IFA_F_PERMANENT = 0x80;
export const IFA_F_NOPREFIXROUTE = 0x200;

/** An IPv4 address assigned to a device (struct in_ifaddr). */
export interface IfAddr {
  readonly local: number;
  /** Peer of a point-to-point address; otherwise equal to `local`. */
  readonly address: number;
  readonly mask: number;
  readonly prefixLen: number;
  /** Broadcast address, or 0. */
  readonly broadcast: number;
  /** RT_SCOPE_* */
  readonly scope: number;
  label: string;
  /** IFA_F_* */
  flags: number;
  /** Metric of the prefix route, or 0. */
  metric: number;
  /** Lifetimes, or null for a permanent address. */
  lifetime: AddrLifetime | null;
}

/**
 * Lifetimes of an address in seconds from `stampNs` (ifa_valid_lft, ifa_preferred_lft). Infinity means
 * forever.
 */
export interface AddrLifetime {
  readonly validSec: number;
  readonly preferredSec: number;
  readonly stampNs: number;
  /** Removes the address when the valid lifetime ends. */
  readonly timer: Timer;
}

export class InDevice {
  readonly dev: NetDevice;
  /** Addresses in kernel order: primaries sorted by scope, then secondaries. */
  readonly addresses: IfAddr[] = [];
  /** net.ipv4.conf.DEV.* */
  readonly conf: Ipv4Devconf;
  /** net.ipv4.neigh.DEV.* */
  readonly neighParms: NeighParms;
  /** Fields of `conf` that were set explicitly for this device. Writes to `conf.default` skip them. */
  readonly overridden = new Set<string>();
  hadAddress = false;
  /** The multicast groups that sockets have joined, as int32, once for each socket. */
  readonly groups: number[] = [];
  /** Fallback route for packets bound to this device. It treats the destination as on-link. */
  onlinkDst: Dst | null = null;
  /** Cached input route for broadcasts. The multicast and output routes below are cached in the same way. */
  broadcastDst: Dst | null = null;
  /** Cached route for directed broadcasts that are forwarded out of this device. */
  forwardedBroadcastDst: Dst | null = null;
  multicastDst: Dst | null = null;
  broadcastOutDst: Dst | null = null;
  multicastOutDst: Dst | null = null;

  constructor(dev: NetDevice, conf: Ipv4Devconf, neighParms: NeighParms) {
    this.dev = dev;
    this.conf = conf;
    this.neighParms = neighParms;
  }
}

/** Returns the IPv4 state of a device, or null if IPv4 is not enabled on it. */
export function inDevOf(dev: NetDevice): InDevice | null {
  return dev.in4 as InDevice | null;
}

/** Reports whether `addr` is in the subnet of `ifa` (inet_ifa_match). */
export function inetIfaMatch(addr: number, ifa: IfAddr): boolean {
  return ((addr ^ ifa.address) & ifa.mask) === 0;
}

/** Reports whether a subnet of the device contains `a` and, unless it is 0, `b` (inet_addr_onlink). */
export function inetAddrOnlink(inDev: InDevice, a: number, b: number): boolean {
  for (let i = 0; i < inDev.addresses.length; i++) {
    const ifa = inDev.addresses[i];
    if (inetIfaMatch(a, ifa) && (b === 0 || inetIfaMatch(b, ifa))) return true;
  }
  return false;
}
