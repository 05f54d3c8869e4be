/** Reads the addresses at which other dumps call a machine. Behind NAT, the machine itself has none of them. Addresses are int32 values. */

import { isPrivateIp4, parseIp4 } from "../../engine/wire/address.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { groupBy } from "../../util/group-by.ts";
import type { NodeDump } from "./dump.ts";
import { ip4Addresses, linksOf } from "./link-json.ts";
import { membershipOf } from "./membership.ts";
import { rows } from "./names.ts";
import { entriesOf, macsOf } from "./shared-links.ts";

export interface Announced {
  readonly address: number;
  /** For WireGuard, the port that its peers call, and the one that it listens on. */
  readonly ports?: readonly [outer: number, inner: number];
}

/** Returns the IPv4 addresses of a dump's host namespace. A host behind NAT may have its gateway's public one on `lo`, which is omitted. */
export function dumpedAddresses({ namespaces: [host] }: NodeDump): number[] {
  const links = linksOf(host);
  const [onLoopback, others] = [true, false].map((isLoopback) =>
    links
      .filter(({ ifname }) => (ifname === "lo") === isLoopback)
      .flatMap(ip4Addresses)
      .flatMap(({ local }) => parseIp4(local) ?? []),
  );
  return [...onLoopback.filter((one) => isPrivateIp4(one) || !others.every(isPrivateIp4)), ...others];
}

const wireguardRows = ({ namespaces: [host] }: NodeDump): string[][] => rows(host.sections.get("wireguard"));

/** Returns the endpoints that other dumps have for the keys of a dump's WireGuard devices. */
function endpointsOf(dump: NodeDump, others: readonly NodeDump[]): Announced[] {
  const own = wireguardRows(dump);
  return others.flatMap(wireguardRows).flatMap(([, field, key, endpoint = ""]) => {
    const [device] = own.find((row) => row[1] === "public-key" && row[2] === key) ?? [];
    const listener = own.find((row) => row[0] === device && row[1] === "listen-port");
    const [host, port] = endpoint.split(":");
    const [address, ports] = [parseIp4(host), [Number(port), Number(listener?.[2])] as const];
    const isValid = ports.every((one) => Number.isInteger(one) && one > 0 && one <= 0xffff);
    return field === "endpoints" && address !== null && isValid ? { address, ports } : [];
  });
}

/** Returns, for each dump, the advertised address, the VTEP and the WireGuard endpoints by which the others know it, unless they are its own. */
export function announcedAddresses(dumps: readonly NodeDump[]): Map<NodeDump, Announced[]> {
  const entries = dumps.flatMap((by) =>
    by.namespaces
      .flatMap((netns) => entriesOf(netns, "fdb"))
      .flatMap(({ mac, dst }) => {
        const address = parseIp4(String(dst));
        return address === null ? [] : { by, mac: String(mac), address };
      }),
  );
  return new Map(
    dumps.map((dump) => {
      const [own, macs] = [dumpedAddresses(dump), new Set(dump.namespaces.flatMap(macsOf))];
      const named = entries.filter(({ by, mac }) => by !== dump && macs.has(mac));
      const votes = named.some(({ address }) => own.includes(address)) ? [] : named;
      const vteps = groupBy(votes, ({ address }) => `${address}`)
        .sort((a, b) => b.length - a.length)
        .slice(0, 1)
        .map(([{ address }]) => ({ address }));
      const { advertised } = membershipOf(dump);
      if (advertised !== null && !isIp6(advertised) && ![...own, vteps[0]?.address].includes(advertised))
        vteps.unshift({ address: advertised });
      const others = dumps.filter((other) => other !== dump);
      return [dump, [...endpointsOf(dump, others).filter(({ address }) => !own.includes(address)), ...vteps]];
    }),
  );
}
