/** Hosts and addresses of both families, as programs read and print them. */

import type { NetDevice } from "../engine/core/net-device.ts";
import type { NetNs } from "../engine/core/net-ns.ts";
import type { Sock } from "../engine/socket/sock.ts";
import {
  formatIp,
  type IpAddr,
  ip6Word,
  ipFamily,
  ipInPrefix,
  isIp6,
  parseIp,
  parseIpPrefix,
  unmapIp,
} from "../engine/wire/ip-address.ts";

/** Removes the brackets that an IPv6 address has in a URL. */
export const bareHost = (host: string): string =>
  host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host;

/** Parses an address of either family, ignoring its zone. Returns null for a name. */
export const literalOf = (host: string): IpAddr | null =>
  parseIp(host.includes(":") ? host.split("%")[0] : host);

/** Returns the device that `ADDRESS%ZONE` selects by name or index, if there is one. */
export function zoneOf(ns: NetNs, host: string): NetDevice | undefined {
  const [, zone] = host.split("%");
  return zone === undefined
    ? undefined
    : (ns.device(zone) ?? ns.devices().find(({ ifindex }) => String(ifindex) === zone));
}

/** Returns the eight 16-bit groups of an IPv6 address. */
export const ip6Groups = (addr: IpAddr): number[] =>
  [0, 1, 2, 3].flatMap((i) => [ip6Word(addr, i) >>> 16, ip6Word(addr, i) & 0xffff]);

/** Formats an address as a socket reports it. In a lab with IPv6, an IPv6 socket has mapped IPv4 addresses. */
export function formatSocketIp(sk: Sock | Pick<Sock, "daddr">, addr: IpAddr): string {
  if (!("family" in sk)) return formatIp(addr);
  const isMapped = sk.family === 6 && sk.ns.ipv6 !== null && addr !== 0 && !isIp6(addr);
  return (isMapped ? "::ffff:" : "") + formatIp(addr, sk.family);
}

/** Splits `HOST[:PORT]`, and removes brackets. An IPv6 address without them has no port. */
export function splitHostPort(text: string): [host: string, port: string | undefined] {
  const [, host = text, port] = /^(\[.*\]|[^:]*):([^:]*)$/.exec(text) ?? [];
  return [bareHost(host), port];
}

/** Reports whether an address is in `ADDRESS[/LENGTH]`. A mapped address counts as IPv4. */
export function inNetwork(network: string, addr: IpAddr): boolean {
  const prefix = parseIpPrefix(network);
  const plain = unmapIp(addr);
  return prefix?.family === ipFamily(plain) && ipInPrefix(plain, prefix.addr, prefix.prefixLen);
}
