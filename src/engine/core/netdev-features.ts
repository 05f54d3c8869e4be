/**
 * The offload features of devices (include/linux/netdev_features.h, netdev_fix_features in net/core/dev.c).
 * Linux turns them on by default. Here they are off unless a machine asks for them, so that captures show
 * the frames on the wire.
 */
import type { Kernel } from "./kernel.ts";
import type { NetDevice } from "./net-device.ts";

/** The device accepts packets whose TCP or UDP checksum is unfinished. */
export const NETIF_F_HW_CSUM = 1;
/** Scatter-gather. It only matters as a condition of TSO and GSO. */
export const NETIF_F_SG = 2;
/** The device accepts GSO packets of TCP. */
export const NETIF_F_TSO = 4;
/** TCP builds GSO packets even if the kernel must segment them for the device. */
export const NETIF_F_GSO = 8;
/** A NIC merges the segments that it receives. */
export const NETIF_F_GRO = 16;
/** TSO also applies inside VXLAN, without and with an outer UDP checksum. */
export const NETIF_F_GSO_UDP_TUNNEL = 32;
export const NETIF_F_GSO_UDP_TUNNEL_CSUM = 64;
/** These are stored for ethtool, and have no effect. */
export const NETIF_F_RXCSUM = 128;
export const NETIF_F_LRO = 256;
export const NETIF_F_HW_VLAN_RX = 512;
export const NETIF_F_HW_VLAN_TX = 1024;

export const NETIF_F_GSO_TUNNELS = NETIF_F_GSO_UDP_TUNNEL | NETIF_F_GSO_UDP_TUNNEL_CSUM;
/** The features of every device, with or without offloads. */
const BASE_FEATURES = NETIF_F_SG | NETIF_F_RXCSUM | NETIF_F_HW_VLAN_RX | NETIF_F_HW_VLAN_TX;

/** The drivers that pass on a packet as it is, so that it may already be in a tunnel. */
const TRANSPARENT_KINDS: ReadonlySet<string> = new Set(["nic", "veth", "bridge", "vlan", "macvlan", "dummy"]);

/** Reports whether a driver handles offloaded packets. The others encrypt or encapsulate single frames. */
export function passesOffloads({ ops }: NetDevice): boolean {
  return (
    TRANSPARENT_KINDS.has(ops.kind) ||
    ops.kind === "vxlan" ||
    ops.kind === "loopback" ||
    ops.kind === "wireguard"
  );
}

/** Returns the features that Linux gives a device by default. */
function defaultOffloads({ ops }: NetDevice): number {
  const gro = ops.kind === "veth" || ops.kind === "macvlan" ? 0 : NETIF_F_GRO;
  return NETIF_F_HW_CSUM | NETIF_F_TSO | NETIF_F_GSO | NETIF_F_GSO_TUNNELS | gro;
}

/** Returns the features that are in effect if `wanted` are requested. */
function netdevFixFeatures(dev: NetDevice, wanted: number): number {
  let features = wanted;
  if ((features & NETIF_F_SG) === 0) features &= ~(NETIF_F_TSO | NETIF_F_GSO);
  if ((features & NETIF_F_HW_CSUM) === 0) features &= ~NETIF_F_TSO;
  if (!TRANSPARENT_KINDS.has(dev.ops.kind)) features &= ~NETIF_F_GSO_TUNNELS;
  return features;
}

/** Computes a device's features from its machine's default and the requests of `ethtool -K`. The caller invalidates flows. */
export function netdevUpdateFeatures(dev: NetDevice): void {
  let wanted = BASE_FEATURES | dev.requestedOn | (dev.ns.kernel.offloads ? defaultOffloads(dev) : 0);
  // In Linux the checksum is already on when someone asks for TSO.
  if ((wanted & NETIF_F_TSO) !== 0) wanted |= NETIF_F_HW_CSUM;
  dev.features = netdevFixFeatures(dev, wanted & ~dev.requestedOff);
}

/** Gives all devices of a machine that has not sent packets yet, and all future ones, the offloads of Linux. */
export function enableOffloads(kernel: Kernel): void {
  kernel.offloads = true;
  for (const ns of kernel.namespaces) for (const dev of ns.devices()) netdevUpdateFeatures(dev);
}
