/**
 * A NIC: one end of a link to a segment (segment.ts). Like a virtual machine's NIC, it has no address filter.
 * Flooded frames for other hosts are dropped in ip_rcv.
 */

import type { Pinned } from "../../util/pinned.ts";
import { countRx, countTx, ethTypeTrans, isSkbForwardable } from "../core/dev.ts";
import { DROP } from "../core/drop-reason.ts";
import { FLOW_NONE } from "../core/flow-cache/flow-id.ts";
import { applyLazyHeaders } from "../core/flow-cache/lazy-encap.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import type { Kernel } from "../core/kernel.ts";
import { linkwatchInitDev, netifCarrierOff, netifCarrierOn } from "../core/link-watch.ts";
import { type DeviceOps, IFF_BROADCAST, IFF_MULTICAST, IFF_UP, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { Pauses } from "../core/pauses.ts";
import { PACKET_HOST, type Skb } from "../core/skb.ts";
import { vmxnet3Offload } from "./vmxnet3.ts";

/** The segment port that a NIC is connected to. */
export interface NicPort {
  /**
   * Consumes a scrubbed frame with `data` at the Ethernet header. Code that reads it must call
   * `applyLazyEncap` first.
   */
  transmit(skb: Skb): void;
  /** The ns until the link is free. Default: 0. */
  readonly txWaitNs?: number;
  /** The preset of the cloud that the port belongs to. */
  readonly cloud?: string | null;
  /** Delivers the frames that were held while the machine was paused. */
  release(): void;
}

/** The properties of a NIC, as `ip -d link` shows them. */
export interface NicOptions {
  /** The requested ifindex. Defaults to the next free one. */
  readonly ifindex?: number;
  readonly mtu?: number;
  /** Defaults to `mtu`. */
  readonly maxMtu?: number;
  /** Drops received frames above its MTU, as a veth device does. Default: false, as with virtio_net. */
  readonly enforcesMtu?: boolean;
  readonly qdisc?: string;
  readonly parentBus?: string;
  readonly parentDev?: string;
}

/** The models of NIC. They differ only in the fault of vmxnet3.ts. */
export const NIC_DRIVERS = ["virtio_net", "vmxnet3"] as const;
export type NicDriver = (typeof NIC_DRIVERS)[number];

class Nic {
  driver: NicDriver = "virtio_net";
  /** The connected port, or null if the NIC is unplugged. */
  port: NicPort | null = null;
  readonly enforcesMtu: boolean;
  readonly parentBus: string;
  readonly parentDev: string;

  constructor(options: NicOptions) {
    this.enforcesMtu = options.enforcesMtu ?? false;
    this.parentBus = options.parentBus ?? "";
    this.parentDev = options.parentDev ?? "";
  }
}

const nicOps: DeviceOps = {
  kind: "nic",
  reads: "path",
  xmit: nicXmit,
  busyNs: nicBusyNs,
  cloud: (dev) => (dev.priv as Nic).port?.cloud ?? null,
};

/** Creates a NIC that is down and unplugged. The MAC address is given as its upper 16 and lower 32 bits. */
export function nicCreate(
  ns: NetNs,
  name: string,
  addrHi: number,
  addrLo: number,
  options: NicOptions = {},
): NetDevice {
  const mtu = options.mtu ?? 1500;
  const dev = ns.addDevice(name, nicOps, IFF_BROADCAST | IFF_MULTICAST, mtu, options.ifindex);
  dev.addrHi = addrHi;
  dev.addrLo = addrLo | 0;
  dev.maxMtu = options.maxMtu ?? mtu;
  dev.qdisc = options.qdisc ?? "pfifo_fast";
  dev.priv = new Nic(options);
  linkwatchInitDev(dev);
  return dev;
}

/** Returns a device's NIC state, or null if it is not a NIC. */
export function nicOf(dev: NetDevice): Nic | null {
  return dev.ops === nicOps ? (dev.priv as Nic) : null;
}

/** Connects a NIC to a port. Its state is UNKNOWN until the carrier first changes. */
export function nicPlug(dev: NetDevice, port: NicPort): void {
  (dev.priv as Nic).port = port;
  dev.carrier = true;
  dev.carrierChanges = 0;
  dev.operState = "UNKNOWN";
}

/** Disconnects a NIC from its port. */
export function nicUnplug(dev: NetDevice): void {
  (dev.priv as Nic).port = null;
  netifCarrierOff(dev);
}

/** Sets the carrier when the link is cut or restored. */
export function nicSetCarrier(dev: NetDevice, on: boolean): void {
  const { kernel } = dev.ns;
  kernel.enter();
  if (on) netifCarrierOn(dev);
  else netifCarrierOff(dev);
  kernel.leave();
}

/**
 * Receives a frame from the link and runs the machine's stack. `data` is at the Ethernet header. Consumes the
 * packet.
 */
export function nicReceive(dev: NetDevice, skb: Skb): void {
  const { kernel } = dev.ns;
  if (nicOf(dev)?.enforcesMtu && !isSkbForwardable(dev, skb)) {
    applyLazyHeaders(skb);
    dev.rxDropped++;
    skb.dev = dev;
    skb.drop(DROP.MTU);
    return;
  }
  const isPolled = kernel.rxPauses === null && !kernel.kthreads.isPending;
  if (isPolled && kernel.flowCache.tryReplay(dev, skb)) return;
  // The flow cache performs any pending encryption before the frame takes the slow path.
  applyLazyHeaders(skb);
  if ((dev.flags & IFF_UP) === 0) {
    skb.dev = dev;
    skb.drop(DROP.DEV_DOWN);
    return;
  }
  countRx(dev, skb.length);
  ethTypeTrans(skb, dev);
  if (kernel.rxPauses === null) nicPoll(skb);
  else kernel.rxPauses.arrive(skb);
}

/** Passes a frame from the NIC to the stack. `data` is after the Ethernet header. */
function nicPoll(skb: Skb): void {
  const dev = skb.dev!;
  const { kernel } = dev.ns;
  if (kernel.kthreads.isPending) {
    if (skb.pktType !== PACKET_HOST || dev.rxHandler !== null) skb.flow = FLOW_NONE;
    kernel.kthreads.hold(skb);
    return;
  }
  kernel.flowCache.receive(skb);
}

/** Overrides the pauses between the frames that a machine reads from its NICs, in ns. */
export function nicPinPauses(kernel: Kernel, pauses: Pinned<number>): void {
  kernel.rxPauses = new Pauses(kernel, pauses, nicPoll);
}

function nicBusyNs(dev: NetDevice): number {
  return (dev.priv as Nic).port?.txWaitNs ?? 0;
}

function nicXmit(skb: Skb, dev: NetDevice): void {
  const { port, driver } = dev.priv as Nic;
  if (port === null || !dev.carrier) {
    dev.txDropped++;
    skb.drop(DROP.DEV_NO_CARRIER);
    return;
  }
  if (driver === "vmxnet3") vmxnet3Offload(skb, dev);
  countTx(dev, skb.length);
  skb.scrub();
  skb.hash = 0;
  if (rec === null) port.transmit(skb);
  else rec.transmit(transmitOnLink, port, skb);
}

/** The end of a cached path: puts the frame on the link. */
function transmitOnLink(skb: Skb, port: NicPort): void {
  port.transmit(skb);
}
