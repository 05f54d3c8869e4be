/** Adding and removing bridge ports (net/bridge/br_if.c), and handling events of their devices (br.c). */

import { SysError } from "../../util/errors.ts";
import { devSetAllmulti, devSetPromiscuity } from "../core/dev-rx-flags.ts";
import { IFF_LOOPBACK, type NetDevice } from "../core/net-device.ts";
import type { DeviceListener, NetNs } from "../core/net-ns.ts";
import { vxlanOf } from "../vxlan/vxlan-private.ts";
import { brFdbAddLocal, brFdbChangeAddr, brFdbDeleteByPort } from "./br-fdb-local.ts";
import { brHandleFrame } from "./br-input.ts";
import { type Bridge, BridgePort, bridgePortOf } from "./br-private.ts";
import {
  brLogPort,
  brPortCarrierCheck,
  brPortStateSelection,
  brStpDisablePort,
  brStpRecalculateBridgeId,
} from "./br-stp.ts";
import { brVlanAdd } from "./br-vlan.ts";

const DEFAULT_MTU = 1500;
const MAX_PORTS = 1 << 10;

/** Registers the listener for port devices in a namespace. Called whenever a bridge is created there. */
export function brWatchPorts(ns: NetNs): void {
  if (!ns.listeners.includes(portListener)) ns.listeners.push(portListener);
}

/**
 * Adds a device as a port (br_add_if). Throws EINVAL for a loopback or non-Ethernet device, ELOOP for a
 * bridge, and EBUSY if the device is already a port or the bridge is full.
 */
export function brAddIf(br: Bridge, dev: NetDevice): BridgePort {
  if ((dev.flags & IFF_LOOPBACK) !== 0 || dev.hardHeaderLen === 0) throw new SysError("EINVAL", dev.name);
  if (dev.ops.kind === "bridge") throw new SysError("ELOOP", "Error: Can not enslave a bridge to a bridge.");
  if (dev.bridgePort !== null) throw new SysError("EBUSY", dev.name);
  const port = new BridgePort(br, dev, findPortNo(br));
  devSetAllmulti(dev, 1);
  brLogPort(port, "blocking state");
  brLogPort(port, "disabled state");
  dev.bridgePort = port;
  dev.rxHandler = brHandleFrame;
  dev.master = br.dev;
  br.ports.unshift(port);
  devSetPromiscuity(dev, 1);
  brFdbAddLocal(br, port, dev.addrHi, dev.addrLo, 0);
  if (br.defaultPvid !== 0) brVlanAdd(br, port, br.defaultPvid, true, true);
  brStpRecalculateBridgeId(br);
  brPortCarrierCheck(port);
  brMtuAutoAdjust(br);
  return port;
}

/** Removes a port (br_del_if). Throws EINVAL if the device is not a port of this bridge. */
export function brDelIf(br: Bridge, dev: NetDevice): void {
  const port = bridgePortOf(dev);
  if (port === null || port.br !== br) throw new SysError("EINVAL", dev.name);
  brStpDisablePort(port);
  brFdbDeleteByPort(br, port, true);
  br.ports.splice(br.ports.indexOf(port), 1);
  for (const other of br.ports) if (other.backup === port) other.backup = null;
  dev.bridgePort = null;
  dev.rxHandler = null;
  dev.master = null;
  devSetAllmulti(dev, -1);
  devSetPromiscuity(dev, -1);
  brMtuAutoAdjust(br);
  brStpRecalculateBridgeId(br);
  brPortStateSelection(br);
}

/** Sets the bridge's MTU to the smallest port MTU, unless the user has set one (br_mtu_auto_adjust). */
function brMtuAutoAdjust(br: Bridge): void {
  if (br.mtuSetByUser) return;
  let mtu = 0;
  for (const { dev } of br.ports) if (mtu === 0 || dev.mtu < mtu) mtu = dev.mtu;
  br.dev.ns.setMtu(br.dev, mtu || DEFAULT_MTU);
}

function findPortNo(br: Bridge): number {
  for (let no = 1; no < MAX_PORTS; no++) if (!br.ports.some((port) => port.portNo === no)) return no;
  throw new SysError("EBUSY", "no port number is free");
}

/**
 * Returns the path cost for the driver's link speed (port_cost). veth reports 10 Gbit/s, VLAN and VXLAN
 * devices report the speed of their lower device, and virtual NICs report none.
 */
export function portCost(dev: NetDevice): number {
  if (dev.ops.kind === "vlan") return portCost(dev.link!);
  const below = vxlanOf(dev)?.cfg.lower ?? null;
  if (below !== null) return portCost(below);
  return dev.ops.kind === "veth" ? 2 : 100;
}

const portListener: DeviceListener = {
  up: checkPort,
  down(dev) {
    const port = bridgePortOf(dev);
    // This also flushes a port that the user has disabled.
    if (port?.br.dev.isUp) brStpDisablePort(port);
    checkPort(dev);
  },
  carrierChanged: checkPort,
  unregistering(dev) {
    const port = bridgePortOf(dev);
    if (port !== null) brDelIf(port.br, dev);
  },
  addressChanged(dev) {
    const port = bridgePortOf(dev);
    if (port === null) return;
    brFdbChangeAddr(port);
    brStpRecalculateBridgeId(port.br);
  },
  mtuChanged(dev) {
    const port = bridgePortOf(dev);
    if (port !== null) brMtuAutoAdjust(port.br);
  },
};

function checkPort(dev: NetDevice): void {
  const port = bridgePortOf(dev);
  if (port !== null) brPortCarrierCheck(port);
}
