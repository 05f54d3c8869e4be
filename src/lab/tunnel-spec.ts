/** A declared tunnel, and which of its peers exchange packets for which addresses. */

import { WIREGUARD_OVERHEAD } from "../engine/drivers/wireguard/messages.ts";
import type { Cidr } from "../engine/wire/address.ts";
import { type IpPrefix, isIp6 } from "../engine/wire/ip-address.ts";
import { NAT_T_PORT } from "../engine/xfrm/udp-encap.ts";

export const DEFAULT_TUNNEL_MTU = 1500 - WIREGUARD_OVERHEAD;
export const IKE_PORT = 500;

/** A machine in a tunnel. Addresses are int32. */
export interface TunnelPeer {
  readonly machine: string;
  /** Its address inside the tunnel. */
  readonly address: number;
  /** Where the other peers call it. It listens on that port, which is 0 for plain ESP. */
  readonly endpoint?: { readonly addr: number; readonly port: number };
  /** The subnets behind it. */
  readonly routes: readonly IpPrefix[];
}

export interface TunnelSpec {
  /** The name of the device. */
  readonly name: string;
  readonly type: "wireguard" | "ipsec";
  /** IPsec policies for pairs of subnets select its traffic. It has no device, so its addresses and MTU are unused. */
  readonly isByPolicy?: true;
  /** The tunnel's subnet. The address is an int32. */
  readonly network: number;
  readonly prefixLen: number;
  /** At least one has an endpoint. */
  readonly peers: readonly TunnelPeer[];
  readonly mtu: number;
  /** 0 for none. */
  readonly keepaliveSec: number;
}

/** Two peers with a session of their own. `callee` has an endpoint. */
export interface TunnelLink {
  readonly tunnel: TunnelSpec;
  readonly caller: TunnelPeer;
  readonly callee: TunnelPeer;
}

/** Returns each pair of peers that exchange packets directly, once. */
export function tunnelLinks(tunnel: TunnelSpec): TunnelLink[] {
  return tunnel.peers.flatMap((callee, i) =>
    callee.endpoint === undefined
      ? []
      : tunnel.peers
          .filter(({ endpoint }, j) => endpoint === undefined || j > i)
          .map((caller) => ({ tunnel, caller, callee })),
  );
}

/** Returns the peer that forwards between those without an endpoint, or undefined if there are fewer than two. */
export function tunnelHub({ peers }: TunnelSpec): TunnelPeer | undefined {
  const listeners = peers.filter(({ endpoint }) => endpoint !== undefined);
  return peers.length - listeners.length < 2 ? undefined : listeners[0];
}

/** Returns the peers with which `own` has a session. */
export function directPeers({ peers }: TunnelSpec, own: TunnelPeer): TunnelPeer[] {
  return peers.filter((peer) => peer !== own && (peer.endpoint ?? own.endpoint) !== undefined);
}

/** Returns the destinations that `own` sends to one of its direct peers. */
export function prefixesVia(tunnel: TunnelSpec, own: TunnelPeer, peer: TunnelPeer): Cidr[] {
  const isRelay = own.endpoint === undefined && peer === tunnelHub(tunnel);
  const spokes = tunnel.peers.filter((other) => isRelay && other !== own && other.endpoint === undefined);
  const subnets = [peer, ...spokes].flatMap(({ routes }) => routes);
  if (tunnel.isByPolicy) return subnets;
  const inside = isRelay
    ? { addr: tunnel.network, prefixLen: tunnel.prefixLen }
    : { addr: peer.address, prefixLen: isIp6(peer.address) ? 128 : 32 };
  return [inside, ...subnets];
}

/** Returns a link, and its opposite direction if the caller can be called too. */
export const callsOf = (link: TunnelLink): TunnelLink[] =>
  link.caller.endpoint === undefined ? [link] : [link, { ...link, caller: link.callee, callee: link.caller }];

/**
 * Returns the UDP ports at which a real peer must be reached before its tunnel starts. `port` is that of its endpoint. IKEv2
 * starts on 500, and moves to 4500 even without NAT. A daemon that is set to another port uses only that.
 */
export const startPorts = (type: TunnelSpec["type"], port: number): number[] =>
  type === "ipsec" && (port === 0 || port === NAT_T_PORT) ? [IKE_PORT, NAT_T_PORT] : [port];
