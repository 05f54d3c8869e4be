/** Addresses that an engine gives to its own containers on one network (libnetwork ipam, the local address space). */
import type { Machine } from "../../host/machine.ts";
import { addressesOf } from "../../net/ctl/address.ts";
import { routeDump } from "../../net/ctl/route.ts";
import { type FibAlias, RT_SCOPE_LINK, RT_TABLE_MAIN } from "../../net/ipv4/fib.ts";
import { parseCidr, prefixToMask } from "../../wire/address.ts";
import type { DaemonConfig } from "../daemon-config.ts";
import { localPools, type Pool, PredefinedPools, Subnet } from "../manager/allocator/ipam.ts";
import type { BridgeRequest } from "./local-network.ts";
import type { LocalNetwork } from "./types.ts";

/**
 * The subnet of a network that asks for none: what its bridge has when that is there before the engine (ElectInterfaceAddresses), else
 * the next one that no other network has, the host is no part of, and none of its name servers either (FindAvailableNetwork).
 */
export function freePool(
  { hostNs, nameservers }: Machine,
  pools: PredefinedPools,
  networks: readonly LocalNetwork[],
  bridge = "",
): Pool | null {
  const dev = hostNs.device(bridge);
  const [own] = dev === undefined ? [] : addressesOf(dev);
  if (own !== undefined) return { addr: own.local & prefixToMask(own.prefixLen), prefixLen: own.prefixLen };
  const isLocal = ({ driver }: LocalNetwork): boolean => driver === "bridge" || driver === "macvlan";
  const isOnLink = ({ table, scope, prefixLen }: FibAlias): boolean =>
    table === RT_TABLE_MAIN && scope === RT_SCOPE_LINK && prefixLen > 0;
  return pools.take([
    ...networks.filter(isLocal).map(({ subnet, prefixLen }) => ({ addr: subnet, prefixLen })),
    ...nameservers.map((addr) => ({ addr, prefixLen: 32 })),
    ...routeDump(hostNs)
      .filter(isOnLink)
      .map(({ dst, prefixLen }) => ({ addr: dst, prefixLen })),
  ]);
}

/** The subnet that docker0 is to have; null: any. */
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

/** Where the subnets of local networks come from. `reuses`: see PredefinedPools. */
export function poolsOf(config: DaemonConfig, reuses: boolean): PredefinedPools {
  const ranges = config["default-address-pools"].map(({ base, size }) => {
    const { addr, prefixLen } = parseCidr(base)!;
    return { addr: addr & prefixToMask(prefixLen), prefixLen, size };
  });
  return ranges.length === 0 ? localPools(reuses) : new PredefinedPools(ranges, reuses);
}

export class LocalPool {
  private readonly subnet: Subnet;
  /** Where addresses are taken from; null: anywhere. */
  private range: Pool | null = null;

  constructor({ addr, prefixLen }: Pool, gateway: number) {
    this.subnet = new Subnet(addr, prefixLen);
    this.subnet.takeThis(gateway);
  }

  /** Keeps the containers to a part of the addresses. */
  restrict({ range, reserved }: Pick<BridgeRequest, "range" | "reserved">): void {
    this.range = range;
    for (const addr of reserved) this.subnet.takeThis(addr);
  }

  /** Takes one address: whether it is of the network and was free. */
  reserve(addr: number): "taken" | "outside" | "ok" {
    if (!this.subnet.contains(addr)) return "outside";
    return this.subnet.takeThis(addr) ? "ok" : "taken";
  }

  /** The lowest free address; null when there is none. */
  request(): number | null {
    const { subnet } = this;
    const range = this.range;
    if (range === null) return subnet.take(false);
    for (let i = 0; i < 2 ** (32 - range.prefixLen); i++) {
      const addr = (range.addr + i) | 0;
      if (subnet.takeThis(addr)) return addr;
    }
    return null;
  }

  release(addr: number): void {
    this.subnet.release(addr);
  }
}
