/** Link-layer device types (dev->type, include/uapi/linux/if_arp.h). */
import { ARPHRD_ETHER } from "../wire/arp.ts";
import { IFF_LOOPBACK, type NetDevice } from "./net-device.ts";

const ARPHRD_TUNNEL = 768;
const ARPHRD_LOOPBACK = 772;
export const ARPHRD_IPGRE = 778;
const ARPHRD_NONE = 65534;

/** The types of devices without a link header, by driver. */
const HEADERLESS_TYPES: Readonly<Record<string, number>> = {
  gre: ARPHRD_IPGRE,
  opaque: ARPHRD_NONE,
  wireguard: ARPHRD_NONE,
  xfrm: ARPHRD_NONE,
};

export function deviceType(dev: NetDevice): number {
  if ((dev.flags & IFF_LOOPBACK) !== 0) return ARPHRD_LOOPBACK;
  if (dev.hardHeaderLen !== 0) return ARPHRD_ETHER;
  return HEADERLESS_TYPES[dev.ops.kind] ?? ARPHRD_TUNNEL;
}
