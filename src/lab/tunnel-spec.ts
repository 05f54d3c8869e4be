/** A declared tunnel, and which of its peers exchange packets for which addresses. */

import { WIREGUARD_OVERHEAD } from "../engine/drivers/wireguard/messages.ts";
import type { Cidr } from "../engine/wire/address.ts";
import { type IpPrefix, isIp6 } from "../engine/wire/ip-address.ts";
import { NAT_T_PORT } from "../engine/xfrm/udp-encap.ts";

export const DEFAULT_TUNNEL_MTU = 1500 - WIREGUARD_OVERHEAD;
export const IKE_PORT = 500;

export interface Endpoint {
  readonly addr: number;
  readonly port: number;
}

/** A machine in a tunnel. Addresses are int32. */
export interface TunnelPeer {
  readonly machine: string;
  /** Its address inside the tunnel. */
  readonly address: number;
  /** Where the other peers call it. It listens on that port, which is 0 for plain ESP. */
  readonly endpoint?: Endpoint;
  /** Where the peers on its own segments call it instead, by segment. Present if the tunnel has a `port`. */
  readonly local?: ReadonlyMap<string, Endpoint>;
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
  /** The port of the peers without an endpoint. Default: a random one. */
  readonly port?: number | undefined;
  /** No peer knows the endpoint of a later one that can call it. */
  readonly isOneWay?: boolean | undefined;
}

/** Two peers with a session of their own. */
export interface TunnelLink {
  readonly tunnel: TunnelSpec;
  readonly caller: TunnelPeer;
  readonly callee: TunnelPeer;
  /** Where the caller sends its first packet. */
  readonly endpoint: Endpoint;
}

function reachableAt(from: TunnelPeer, to: TunnelPeer): Endpoint | undefined {
  for (const [segment, endpoint] of to.local ?? []) if (from.local!.has(segment)) return endpoint;
  return to.endpoint;
}

const hasSession = (a: TunnelPeer, b: TunnelPeer): boolean =>
  (reachableAt(a, b) ?? reachableAt(b, a)) !== undefined;

/** Returns the endpoint of `to` in the configuration of `from`. */
export function endpointOf(
  { isOneWay, peers }: TunnelSpec,
  from: TunnelPeer,
  to: TunnelPeer,
): Endpoint | undefined {
  const onlyAnswers = isOneWay && reachableAt(to, from) && peers.indexOf(from) < peers.indexOf(to);
  return onlyAnswers ? undefined : reachableAt(from, to);
}

/** Returns each pair of peers that exchange packets directly, once. */
export function tunnelLinks(tunnel: TunnelSpec): TunnelLink[] {
  return tunnel.peers.flatMap((callee, i) =>
    (callee.endpoint ?? callee.local) === undefined
      ? []
      : tunnel.peers.flatMap((caller, j) => {
          const endpoint = reachableAt(caller, callee);
          const isCaller = j > i || reachableAt(callee, caller) === undefined;
          return endpoint !== undefined && isCaller ? { tunnel, caller, callee, endpoint } : [];
        }),
  );
}

/** Returns the peer that forwards between those without a session, or undefined if all have one. */
export function tunnelHub({ peers }: TunnelSpec): TunnelPeer | undefined {
  const spokes = peers.filter(({ endpoint }) => endpoint === undefined);
  const isNeeded = spokes.some((a) => spokes.some((b) => a !== b && !hasSession(a, b)));
  return isNeeded ? peers.find(({ endpoint }) => endpoint !== undefined) : undefined;
}

/** Returns the peers with which `own` has a session. */
export function directPeers({ peers }: TunnelSpec, own: TunnelPeer): TunnelPeer[] {
  return peers.filter((peer) => peer !== own && hasSession(own, peer));
}

/** Returns the destinations that `own` sends to one of its direct peers. */
export function prefixesVia(tunnel: TunnelSpec, own: TunnelPeer, peer: TunnelPeer): Cidr[] {
  const isRelay = own.endpoint === undefined && peer === tunnelHub(tunnel);
  const spokes = tunnel.peers.filter((other) => isRelay && other !== own && !hasSession(own, other));
  const subnets = [peer, ...spokes].flatMap(({ routes }) => routes);
  if (tunnel.isByPolicy) return subnets;
  const inside = isRelay
    ? { addr: tunnel.network, prefixLen: tunnel.prefixLen }
    : { addr: peer.address, prefixLen: isIp6(peer.address) ? 128 : 32 };
  return [inside, ...subnets];
}

/** Returns a link, and its opposite direction if the caller can be called too. */
export function callsOf(link: TunnelLink): TunnelLink[] {
  const { tunnel, caller, callee } = link;
  const endpoint = endpointOf(tunnel, callee, caller);
  return endpoint === undefined ? [link] : [link, { tunnel, caller: callee, callee: caller, endpoint }];
}

/**
 * Returns the UDP ports at which a real peer must be reached before its tunnel starts. `port` is that of its endpoint. IKEv2
 * starts on 500, and moves to 4500 even without NAT. A daemon that is set to another port uses only that.
 */
export const startPorts = (type: TunnelSpec["type"], port: number): number[] =>
  type === "ipsec" && (port === 0 || port === NAT_T_PORT) ? [IKE_PORT, NAT_T_PORT] : [port];
