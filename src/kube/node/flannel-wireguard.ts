/** flanneld's WireGuard backend, after its source (pkg/backend/wireguard), with the keepalive that k3s sets. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressReplace } from "../../engine/ctl/address.ts";
import { linkAdd, linkSetMtu, linkSetUp } from "../../engine/ctl/link.ts";
import { routeAdd } from "../../engine/ctl/route.ts";
import { wgSet } from "../../engine/ctl/wireguard.ts";
import type { Cidr } from "../../engine/wire/address.ts";
import { type Backend, type Lease, NODE_PREFIX_LEN, type Uplink } from "./flannel.ts";

export const WIREGUARD_PORT = 51820;
export const WIREGUARD_DEVICE = "flannel-wg";
export const WIREGUARD_OVERHEAD = 80;
const KEEPALIVE_SEC = 25;

function start({ dev: lower }: Uplink, { subnet, identity }: Lease, pods: Cidr): number {
  const { ns } = lower;
  const dev = ns.device(WIREGUARD_DEVICE) ?? linkAdd(ns, { kind: "wireguard", name: WIREGUARD_DEVICE });
  wgSet(dev, { privateKey: identity!.privateKey, port: WIREGUARD_PORT });
  linkSetMtu(dev, lower.mtu - WIREGUARD_OVERHEAD);
  addressReplace(dev, { local: subnet, prefixLen: 32 });
  linkSetUp(dev);
  routeAdd(ns, { dst: pods.addr, dstLen: pods.prefixLen, dev }, "replace");
  return dev.mtu;
}

/** The first keepalive starts a handshake. */
function addPeer(ns: NetNs, { subnet, publicIp, identity }: Lease, isSilent: boolean): void {
  const dev = ns.device(WIREGUARD_DEVICE);
  if (dev === undefined) return;
  const peer = {
    publicKey: identity!.publicKey,
    endpoint: { addr: publicIp, port: WIREGUARD_PORT },
    allowedIps: [{ addr: subnet, bits: NODE_PREFIX_LEN }],
    replacesAllowedIps: true,
    keepaliveSec: isSilent ? 0 : KEEPALIVE_SEC,
  };
  wgSet(dev, { peers: [peer] });
}

/** Turns on the keepalives for a peer that was added silently. */
export function callPeer(ns: NetNs, { identity }: Lease): void {
  wgSet(ns.device(WIREGUARD_DEVICE)!, {
    peers: [{ publicKey: identity!.publicKey, keepaliveSec: KEEPALIVE_SEC }],
  });
}

export const WIREGUARD: Backend = { device: WIREGUARD_DEVICE, start, addPeer };
