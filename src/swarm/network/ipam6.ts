/** IPv6 subnets and addresses. Each daemon allocates them by itself, even for an overlay (libnetwork ipams/defaultipam). */

import type { Kernel } from "../../engine/core/kernel.ts";
import {
  type IpAddr,
  ip6FromWords,
  ipAdd,
  ipInPrefix,
  ipNetwork,
  parseIp6,
  parseIpPrefix,
} from "../../engine/wire/ip-address.ts";
import { IPV6_MIN_MTU } from "../../engine/wire/ipv6.ts";
import type { Prng } from "../../util/prng.ts";
import type { NetworkExtras } from "../api/network-extras.ts";
import { DockerError } from "../errors/docker-error.ts";
import type { DaemonConfig } from "../process/daemon-config.ts";
import { isSubnet6, ONLY_IP4 } from "../process/daemon-config.ts";
import { GATEWAY_MODE_6, isOn, NETWORK_MTU } from "./bridge-options.ts";
import type { Addressing, LocalNetwork } from "./types.ts";

const ENABLE_IP6 = "com.docker.network.enable_ipv6";
/** The bytes that an encrypted overlay subtracts from its MTU option. */
const MAX_OVERHEAD = 76;

export const overlapsIp6 = (own: Addressing, others: readonly LocalNetwork[]): boolean =>
  others.some(
    ({ ip6 }) =>
      ip6 !== undefined && ipInPrefix(own.subnet, ip6.subnet, Math.min(own.prefixLen, ip6.prefixLen)),
  );

/** The IPv6 subnets of one daemon. Those that the user does not give come from a random unique local /48. */
export class Subnets6 {
  private readonly base: readonly [number, number];

  constructor(prng: Prng) {
    this.base = [(0xfd << 24) | (prng.i32() >>> 8), prng.i32() << 16];
  }

  /** Adds an IPv6 subnet to a new network that asks for one, or notes that this is not modelled. */
  assign(network: LocalNetwork, others: readonly LocalNetwork[], kernel: Kernel): LocalNetwork {
    const { name, driver, ingress, options, extras } = network;
    if (driver === "null" || !(extras.ipv6 ?? isOn(options.get(ENABLE_IP6) ?? "false"))) return network;
    const mtu = (Number(options.get(NETWORK_MTU)) || Infinity) - (driver === "overlay" ? MAX_OVERHEAD : 0);
    const isUsable = [...(extras.pools6?.keys() ?? [])].every(isSubnet6);
    if (!isUsable || ingress || driver === "macvlan" || mtu < IPV6_MIN_MTU) {
      kernel.noteNotModelled(`IPv6 in network ${name}`, ONLY_IP4, kernel.hasIpv6 ? "any" : "none");
      return network;
    }
    const ip6 = this.select(extras, others);
    const gateway = options.get(GATEWAY_MODE_6) === "isolated" ? 0 : ip6.gateway;
    return { ...network, extras: { ...extras, ipv6: true }, ip6: { ...ip6, gateway } };
  }

  /** Returns the given subnet, or the first free /64. */
  private select({ pools6 }: NetworkExtras, others: readonly LocalNetwork[]): Addressing {
    for (const [text, via] of pools6 ?? []) {
      const { addr, prefixLen } = parseIpPrefix(text)!;
      const subnet = ipNetwork(addr, prefixLen);
      return { subnet, prefixLen, gateway: parseIp6(via) ?? ipAdd(subnet, 1) };
    }
    for (let i = 0; ; i++) {
      const subnet = ip6FromWords(this.base[0], this.base[1] | i, 0, 0);
      const free = { subnet, prefixLen: 64, gateway: ipAdd(subnet, 1) };
      if (!overlapsIp6(free, others)) return free;
    }
  }
}

/** Returns the IPv6 settings of docker0. */
export function defaultBridgeExtras({ ipv6, "fixed-cidr-v6": subnet }: DaemonConfig): NetworkExtras {
  if (!ipv6) return {};
  return subnet === "" ? { ipv6 } : { ipv6, pools6: new Map([[subnet, ""]]) };
}

/** Returns the lowest free IPv6 address of a network, or 0 if it has no IPv6. Throws DockerError if all are taken. */
export function freeAddress6({ ip6, endpoints, extras, name, id }: LocalNetwork): IpAddr {
  if (ip6 === undefined) return 0;
  const reserved = [...(extras.reserved?.values() ?? [])].map(parseIp6);
  const taken = new Set([ip6.gateway, ...reserved, ...endpoints.map(({ addr6 }) => addr6)]);
  let addr = ipAdd(ip6.subnet, 1);
  while (taken.has(addr)) addr = ipAdd(addr, 1);
  if (ipInPrefix(addr, ip6.subnet, ip6.prefixLen)) return addr;
  throw new DockerError(`no available IPv6 addresses on this network's address pools: ${name} (${id})`);
}
