/** Address management for a daemon's local networks (libnetwork ipam, local address space). */

import { addressesOf } from "../../engine/ctl/address.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { type FibAlias, RT_SCOPE_LINK, RT_TABLE_MAIN } from "../../engine/inet/fib.ts";
import type { IfAddr } from "../../engine/ipv4/in-device.ts";
import { formatIp4, parseCidr, parseIp4, prefixToMask } from "../../engine/wire/address.ts";
import type { Machine } from "../../host/machine.ts";
import type { NetworkExtras } from "../api/network-extras.ts";
import type { Pool } from "../api/objects.ts";
import { DockerError } from "../errors/docker-error.ts";
import type { DaemonConfig } from "../process/daemon-config.ts";
import { areOverlapping, conflicts, localPools, type PoolRequest, PredefinedPools, Subnet } from "./ipam.ts";
import { overlapsIp6 } from "./ipam6.ts";
import type { BridgeRequest } from "./local-network.ts";
import type { LocalNetwork } from "./types.ts";

const IN_USE = "Address already in use";

const poolOf = ({ subnet, prefixLen }: LocalNetwork): Pool => ({ addr: subnet, prefixLen });

/**
 * Reports whether a network occupies its subnet. Swarm networks do while they are on this node;
 * configuration-only networks never do.
 */
const holdsPool = ({ driver, prefixLen }: LocalNetwork): boolean => driver !== "null" && prefixLen > 0;

/** Reports whether a new network's address pool conflicts with another network's. */
export function isPoolTaken(network: LocalNetwork, others: readonly LocalNetwork[]): boolean {
  const claimOf = (one: LocalNetwork): PoolRequest => ({ ...poolOf(one), range: one.extras.range });
  if (network.ip6 !== undefined && overlapsIp6(network.ip6, others)) return true;
  return (
    holdsPool(network) &&
    others.some((other) => holdsPool(other) && conflicts(claimOf(network), claimOf(other)))
  );
}

/**
 * Returns the driver's error if a new bridge conflicts with an existing one (drivers/bridge Conflicts), or
 * null.
 */
export function bridgeConflict(network: LocalNetwork, others: readonly LocalNetwork[]): string | null {
  for (const other of others) {
    if (network.driver !== "bridge" || other.driver !== "bridge") continue;
    const isSame = other.bridge === network.bridge;
    if (isSame || areOverlapping(poolOf(network), poolOf(other)))
      return (
        `cannot create network ${network.id} (${network.bridge}): conflicts with network ${other.id} (${other.bridge}): ` +
        `networks have ${isSame ? "same bridge name" : "overlapping IPv4"}`
      );
  }
  return null;
}

/** Returns the first address of a bridge that already exists. */
export function bridgeAddress({ hostNs }: Pick<Machine, "hostNs">, bridge: string): IfAddr | undefined {
  const dev = hostNs.device(bridge);
  return dev && addressesOf(dev).at(0);
}

/**
 * Selects a subnet for a network that specifies none. An existing bridge keeps its subnet
 * (ElectInterfaceAddresses). Otherwise returns the next pool that overlaps no other network, on-link route or
 * nameserver of the host (FindAvailableNetwork).
 */
export function freePool(
  { hostNs, nameservers }: Machine,
  pools: PredefinedPools,
  networks: readonly LocalNetwork[],
  bridge = "",
): Pool | null {
  const own = bridgeAddress({ hostNs }, bridge);
  if (own !== undefined) return { addr: own.local & prefixToMask(own.prefixLen), prefixLen: own.prefixLen };
  const isOnLink = ({ table, scope, prefixLen }: FibAlias): boolean =>
    table === RT_TABLE_MAIN && scope === RT_SCOPE_LINK && prefixLen > 0;
  return pools.allocate([
    ...networks.filter(holdsPool).map(poolOf),
    ...nameservers.map((addr) => ({ addr, prefixLen: 32 })),
    ...routeDump(hostNs)
      .filter(isOnLink)
      .map(({ dst, prefixLen }) => ({ addr: dst, prefixLen })),
  ]);
}

/** Returns the configured subnet of docker0, or null to allocate one. */
export function defaultBridgePool({ bip }: DaemonConfig): BridgeRequest["pool"] {
  const given = parseCidr(bip);
  return (
    given && {
      addr: given.addr & prefixToMask(given.prefixLen),
      prefixLen: given.prefixLen,
      gateway: given.addr,
    }
  );
}

/** Returns the pools for the subnets of local networks. For `reuses`, see PredefinedPools. */
export function poolsOf(config: DaemonConfig, reuses: boolean): PredefinedPools {
  const ranges = config["default-address-pools"].map(({ base, size }) => {
    const { addr, prefixLen } = parseCidr(base)!;
    return { addr: addr & prefixToMask(prefixLen), prefixLen, size };
  });
  return ranges.length === 0 ? localPools(reuses) : new PredefinedPools(ranges, reuses);
}

/** Returns the allocatable addresses of a network: its subnet, or its `--ip-range`. */
export function subnetOf({ addr, prefixLen }: Pool, { range = "" }: NetworkExtras = {}): Subnet {
  const subnet = new Subnet(addr, prefixLen);
  const part = parseCidr(range);
  if (part !== null) subnet.limit(part);
  return subnet;
}

/**
 * Returns the int32 gateway of a new network: `wanted`, or the first address of its range
 * (ipamAllocateVersion). Throws DockerError.
 */
export function electGateway(pool: Pool, wanted: number | null, extras: NetworkExtras): number {
  const subnet = subnetOf(pool, extras);
  const gateway = wanted ?? subnet.allocate(false);
  if (gateway === null)
    throw new DockerError("failed to allocate gateway (): No available addresses on this pool");
  if (wanted !== null && !subnet.allocateSpecific(wanted))
    throw new DockerError(`failed to allocate gateway (${formatIp4(wanted)}): ${IN_USE}`);
  for (const [name, text] of extras.reserved ?? []) {
    const addr = parseIp4(text);
    if (addr !== null && !subnet.allocateSpecific(addr))
      throw new DockerError(`failed to allocate secondary ip address (${name}:${text}): ${IN_USE}`);
  }
  return gateway;
}

/** Throws DockerError if the int32 address is outside the network's subnet. */
export function checkAddress(network: LocalNetwork, addr: number): void {
  if (!areOverlapping(poolOf(network), { addr, prefixLen: 32 }))
    throw new DockerError(
      `Invalid address ${formatIp4(addr)}: It does not belong to any of this network's subnets`,
    );
}

export class LocalPool {
  private readonly network: LocalNetwork;
  private readonly subnet: Subnet;

  constructor(network: LocalNetwork) {
    this.network = network;
    this.subnet = subnetOf(poolOf(network), network.extras);
    this.subnet.allocateSpecific(network.gateway);
    for (const text of network.extras.reserved?.values() ?? [])
      this.subnet.allocateSpecific(parseIp4(text) ?? 0);
  }

  /** Reserves an address. Throws DockerError if it is outside the subnet or in use. */
  reserve(addr: number): void {
    checkAddress(this.network, addr);
    if (!this.subnet.allocateSpecific(addr)) throw new DockerError(IN_USE);
  }

  /** Allocates the lowest free address. Throws DockerError if there is none. */
  request(): number {
    const { name, id } = this.network;
    const addr = this.subnet.allocate(false);
    if (addr !== null) return addr;
    throw new DockerError(`no available IPv4 addresses on this network's address pools: ${name} (${id})`);
  }

  release(addr: number): void {
    this.subnet.release(addr);
  }
}
