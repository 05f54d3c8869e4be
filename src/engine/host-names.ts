/** Collects the names of the addresses that exist during a capture. */
import type { NetDevice } from "./core/net-device.ts";
import { addressesOf } from "./ctl/address.ts";
import { in6DevOf } from "./ipv6/inet6-device.ts";
import type { EmulatedNetwork } from "./network.ts";
import { ip6IsLinkLocal, isIp6 } from "./wire/ip-address.ts";

/** Joins the names of an address that had several owners, such as two machines behind different NAT gateways. */
const SEPARATOR = "_or_";
/** Wireshark truncates longer names. */
const MAX_NAME_LENGTH = 63;

export class HostNames {
  /** Names by int32 address. */
  readonly names = new Map<number, string>();
  private readonly network: EmulatedNetwork;

  constructor(network: EmulatedNetwork) {
    this.network = network;
  }

  /** Adds the names of the addresses that these devices have now. */
  add(devices: readonly NetDevice[]): void {
    for (const dev of devices)
      for (const { local } of [...addressesOf(dev), ...(in6DevOf(dev)?.addresses ?? [])])
        this.addName(local, this.network.hostName(dev, local));
  }

  /** Adds the names of all addresses that exist now. */
  addAll(): void {
    this.add(this.network.devices());
    this.addVirtual();
  }

  /** Returns the addresses that have a name, or null if there are none. Like DNS, it omits fe80::/10. */
  addressesNamed(name: string): number[] | null {
    const named = [...this.names].filter(
      ([addr, names]) => names.split(SEPARATOR).includes(name) && !(isIp6(addr) && ip6IsLinkLocal(addr)),
    );
    return named.length === 0 ? null : named.map(([addr]) => addr);
  }

  /** Adds the names of the addresses that no device has. */
  addVirtual(): void {
    for (const [addr, name] of this.network.virtualNames()) this.addName(addr, name);
  }

  private addName(addr: number, name: string | null): void {
    const known = this.names.get(addr) ?? "";
    if (name === null || known.length > MAX_NAME_LENGTH || known.split(SEPARATOR).includes(name)) return;
    this.names.set(addr, known === "" ? name : `${known}${SEPARATOR}${name}`);
  }
}
