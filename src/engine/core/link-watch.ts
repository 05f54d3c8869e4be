/**
 * The carrier and operational state of devices (net/core/link_watch.c, RFC 2863). A device whose carrier
 * never changes, such as lo or vxlan, stays in state UNKNOWN.
 */
import { IFF_LOWER_UP, IFF_UP, type NetDevice, type OperState } from "./net-device.ts";
import { rtnlNotify } from "./rtnl-notify.ts";

/** The device is up and operational. `ip link` shows NO-CARRIER for an up device without this flag. */
export const IFF_RUNNING = 1 << 6;

export function netifCarrierOn(dev: NetDevice): void {
  if (!dev.carrier) setCarrier(dev, true);
}

export function netifCarrierOff(dev: NetDevice): void {
  if (dev.carrier) setCarrier(dev, false);
}

/** Copies the carrier from the lower device (netif_stacked_transfer_operstate). */
export function transferOperState(lower: NetDevice, dev: NetDevice): void {
  if (dev.carrier !== lower.carrier) setCarrier(dev, lower.carrier);
}

/** Initialises a new device that starts without carrier (linkwatch_init_dev). */
export function linkwatchInitDev(dev: NetDevice): void {
  dev.carrier = false;
  dev.carrierChanges = 1;
  dev.operState = defaultOperState(dev);
}

/** Returns the state that netlink reports, which is DOWN for any device that is not up. */
export function operStateOf(dev: NetDevice): OperState {
  return dev.isUp ? dev.operState : "DOWN";
}

/** Returns the flags as userland sees them (dev_get_flags). */
export function devGetFlags(dev: NetDevice): number {
  let flags = dev.flags & ~(IFF_LOWER_UP | IFF_RUNNING);
  if ((dev.flags & IFF_UP) === 0) return flags;
  if (dev.operState === "UP" || dev.operState === "UNKNOWN") flags |= IFF_RUNNING;
  if (dev.carrier) flags |= IFF_LOWER_UP;
  return flags;
}

/**
 * Sends a link change notification. As a side effect it assigns an nsid to the peer's namespace, which is why
 * nsids follow the order of events.
 */
export function rtmsgIfinfo(dev: NetDevice): void {
  const other = dev.link?.ns ?? dev.linkNs;
  if (other !== null && other !== dev.ns) dev.ns.netnsId(other);
  rtnlNotify(dev.ns, "link", false, dev);
}

/**
 * Sends the notification for a device that came up. It has the old state, because Linux updates that later
 * (linkwatch_event).
 */
export function rtmsgOpened(dev: NetDevice, oldState: OperState): void {
  const { operState } = dev;
  dev.operState = oldState;
  rtmsgIfinfo(dev);
  dev.operState = operState;
}

function setCarrier(dev: NetDevice, on: boolean): void {
  dev.carrier = on;
  dev.carrierChanges++;
  dev.ns.kernel.invalidateFlows();
  dev.operState = defaultOperState(dev);
  if ((dev.flags & IFF_UP) === 0) return;
  dev.ns.notify("carrierChanged", dev);
  if (!dev.opening) rtmsgIfinfo(dev);
}

function defaultOperState(dev: NetDevice): OperState {
  if (dev.carrier) return "UP";
  return dev.link !== null && dev.link.ifindex !== dev.ifindex ? "LOWERLAYERDOWN" : "DOWN";
}
