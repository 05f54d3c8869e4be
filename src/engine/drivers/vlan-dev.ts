/**
 * VLAN devices (net/8021q/vlan.c, vlan_dev.c; IEEE 802.1Q). They transmit through their lower device with a
 * tag; reception is in core/vlan.ts. They follow the lower device's state, carrier and MTU, and its address
 * unless they have their own.
 */
import { SysError } from "../../util/errors.ts";
import { countTx, devQueueXmit } from "../core/dev.ts";
import { devSetAllmulti, devSetPromiscuity, devUcAdd } from "../core/dev-rx-flags.ts";
import type { Kernel } from "../core/kernel.ts";
import { netifCarrierOff, netifCarrierOn, transferOperState } from "../core/link-watch.ts";
import {
  type DeviceOps,
  IFF_ALLMULTI,
  IFF_LOOPBACK,
  IFF_PROMISC,
  IFF_UP,
  type LowerEvent,
  type NetDevice,
} from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { type VlanDev, vlanFindDev, vlanKey } from "../core/vlan.ts";
import { ETH_P_8021Q } from "../wire/ethernet.ts";

const MAX_VLAN = 4095;
/** The address is inherited from the lower device. */
const NET_ADDR_STOLEN = 2;

/** The options of a new VLAN device. */
export interface VlanParms {
  /** The EtherType of the tag. Defaults to 0x8100. */
  readonly protocol?: number;
  readonly id?: number;
  /** Whether the device stays up when the lower device goes down. */
  readonly looseBinding?: boolean;
}

class Vlan implements VlanDev {
  readonly realDev: NetDevice;
  readonly protocol: number;
  readonly id: number;
  readonly looseBinding: boolean;
  /**
   * The last known address of the lower device, used to decide whether it needs ours as a secondary address.
   */
  realHi = 0;
  realLo = 0;

  constructor(realDev: NetDevice, protocol: number, id: number, looseBinding: boolean) {
    this.realDev = realDev;
    this.protocol = protocol;
    this.id = id;
    this.looseBinding = looseBinding;
  }
}

const vlanOps: DeviceOps = {
  kind: "vlan",
  reads: "path",
  xmit: vlanDevHardStartXmit,
  open: vlanDevOpen,
  stop: vlanDevStop,
  uninit: vlanDevUninit,
  lowerChanged: vlanDeviceEvent,
  exceedsLowerMtu: "ERANGE",
  promiscuityChanged: (dev, change) => {
    if (dev.isUp) devSetPromiscuity(vlanDevOf(dev)!.realDev, change);
  },
  allmultiChanged: (dev, change) => {
    if (dev.isUp) devSetAllmulti(vlanDevOf(dev)!.realDev, change);
  },
};

export function vlanDevOf(dev: NetDevice): Vlan | null {
  return dev.ops === vlanOps ? (dev.priv as Vlan) : null;
}

/** Loads the module unless it is already loaded (vlan_proto_init). */
function vlanModuleInit(kernel: Kernel): void {
  if (!kernel.modules.wasRequested("8021q")) kernel.printk("8021q: 802.1Q VLAN Support v1.8");
  kernel.modules.request("8021q");
}

function vlanError(code: "EINVAL" | "ERANGE" | "EEXIST" | "EOPNOTSUPP", message: string): SysError {
  return new SysError(code, `Error: 8021q: ${message}.`);
}

/**
 * Creates a VLAN device on `realDev` in the down state (vlan_newlink). An `mtu` of 0 inherits the lower
 * device's. Throws EINVAL, ERANGE, EEXIST or EOPNOTSUPP with the kernel's message.
 */
export function vlanNewlink(
  ns: NetNs,
  name: string,
  realDev: NetDevice | null,
  parms: VlanParms,
  mtu: number,
  ifindex = 0,
): NetDevice {
  vlanModuleInit(ns.kernel);
  const { protocol = ETH_P_8021Q, id, looseBinding = false } = parms;
  if (id === undefined) throw vlanError("EINVAL", "VLAN properties not specified");
  if (id >= MAX_VLAN) throw vlanError("ERANGE", "Invalid VLAN id");
  if (realDev === null) throw vlanError("EINVAL", "link not specified");
  if ((realDev.flags & IFF_LOOPBACK) !== 0 || realDev.hardHeaderLen === 0) {
    ns.kernel.printk(`8021q: VLANs not supported on ${realDev.name}`);
    throw vlanError("EOPNOTSUPP", "VLANs not supported on device");
  }
  if (vlanFindDev(realDev, protocol, id) !== null) throw vlanError("EEXIST", "VLAN device already exists");
  if (mtu > realDev.mtu) throw new SysError("EINVAL");
  const flags = realDev.flags & ~(IFF_UP | IFF_PROMISC | IFF_ALLMULTI);
  const dev = ns.addDevice(name, vlanOps, flags, mtu === 0 ? realDev.mtu : mtu, ifindex);
  dev.minMtu = 0;
  dev.priv = new Vlan(realDev, protocol, id, looseBinding);
  dev.link = realDev;
  dev.setLower(realDev);
  dev.carrier = false;
  dev.addrHi = realDev.addrHi;
  dev.addrLo = realDev.addrLo;
  dev.addrAssign = NET_ADDR_STOLEN;
  realDev.vlans ??= new Map();
  realDev.vlans.set(vlanKey(protocol, id), dev);
  transferOperState(realDev, dev);
  return dev;
}

/**
 * Updates the lower device's secondary addresses. Call it before changing the address
 * (vlan_dev_set_mac_address).
 */
export function vlanSetAddress(dev: NetDevice, hi: number, lo: number): void {
  const vlan = vlanDevOf(dev);
  if (vlan === null || !dev.isUp) return;
  const { realDev } = vlan;
  if (hi !== realDev.addrHi || lo !== realDev.addrLo) devUcAdd(realDev, 1);
  if (dev.addrHi !== realDev.addrHi || dev.addrLo !== realDev.addrLo) devUcAdd(realDev, -1);
}

function vlanDevHardStartXmit(skb: Skb, dev: NetDevice): void {
  const vlan = dev.priv as Vlan;
  skb.vlanProto = vlan.protocol;
  skb.vlanTci = vlan.id;
  skb.dev = vlan.realDev;
  countTx(dev, skb.length);
  devQueueXmit(skb);
}

function ownAddress(dev: NetDevice, realDev: NetDevice): boolean {
  return dev.addrHi !== realDev.addrHi || dev.addrLo !== realDev.addrLo;
}

/** Copies the lower device's address, unless the user has set one (vlan_dev_inherit_address). */
function inheritAddress(dev: NetDevice, realDev: NetDevice): boolean {
  if (dev.addrAssign !== NET_ADDR_STOLEN) return false;
  dev.addrHi = realDev.addrHi;
  dev.addrLo = realDev.addrLo;
  dev.ns.notify("addressChanged", dev);
  return true;
}

function vlanDevOpen(dev: NetDevice): void {
  const vlan = dev.priv as Vlan;
  const { realDev } = vlan;
  if (!realDev.isUp && !vlan.looseBinding) throw new SysError("ENETDOWN");
  if (ownAddress(dev, realDev) && !inheritAddress(dev, realDev)) devUcAdd(realDev, 1);
  if (dev.allmulti > 0) devSetAllmulti(realDev, 1);
  if (dev.promiscuity > 0) devSetPromiscuity(realDev, 1);
  vlan.realHi = realDev.addrHi;
  vlan.realLo = realDev.addrLo;
  if (realDev.carrier) netifCarrierOn(dev);
}

function vlanDevStop(dev: NetDevice): void {
  const { realDev } = dev.priv as Vlan;
  if (dev.allmulti > 0) devSetAllmulti(realDev, -1);
  if (dev.promiscuity > 0) devSetPromiscuity(realDev, -1);
  if (ownAddress(dev, realDev)) devUcAdd(realDev, -1);
  netifCarrierOff(dev);
}

function vlanDevUninit(dev: NetDevice): void {
  const { realDev, protocol, id } = dev.priv as Vlan;
  realDev.vlans?.delete(vlanKey(protocol, id));
  if (realDev.vlans?.size === 0) realDev.vlans = null;
}

/** Handles a change of the lower device's address (vlan_sync_address). */
function syncAddress(realDev: NetDevice, dev: NetDevice): void {
  const vlan = dev.priv as Vlan;
  if (vlan.realHi === realDev.addrHi && vlan.realLo === realDev.addrLo) return;
  if (!inheritAddress(dev, realDev)) {
    const was = dev.addrHi !== vlan.realHi || dev.addrLo !== vlan.realLo;
    const is = ownAddress(dev, realDev);
    if (was !== is) devUcAdd(realDev, is ? 1 : -1);
  }
  vlan.realHi = realDev.addrHi;
  vlan.realLo = realDev.addrLo;
}

/** Follows an event of the lower device (vlan_device_event). */
function vlanDeviceEvent(dev: NetDevice, realDev: NetDevice, event: LowerEvent): void {
  if (event === "carrierChanged") transferOperState(realDev, dev);
  else if (event === "addressChanged" && dev.isUp) syncAddress(realDev, dev);
  else if (event === (dev.isUp ? "down" : "up")) {
    if (!vlanDevOf(dev)!.looseBinding) {
      if (dev.isUp) dev.ns.setDown(dev);
      else dev.ns.setUp(dev);
    }
    transferOperState(realDev, dev);
  }
}
