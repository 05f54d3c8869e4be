/** The order of getaddrinfo's results: rules 1, 2, 5 and 6 of RFC 3484, with glibc's default tables. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { skRouteOutput } from "../../engine/socket/sock-route.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import { type IpAddr, ip6Scope, ipInPrefix, isIp6, parseIp6 } from "../../engine/wire/ip-address.ts";
import { unlessSysError } from "../../util/errors.ts";

/** Each row is a label. The first match applies. */
const POLICIES = [
  { prefix: "::1", length: 128, precedence: 50 },
  { prefix: "2002::", length: 16, precedence: 30 },
  { prefix: "2001::", length: 32, precedence: 40 },
  { prefix: "fec0::", length: 10, precedence: 40 },
  { prefix: "fc00::", length: 7, precedence: 40 },
  { prefix: "::", length: 0, precedence: 40 },
];
const IP4_PRECEDENCE = 10;

const policyOf = (addr: IpAddr): (typeof POLICIES)[number] =>
  POLICIES.find(({ prefix, length }) => ipInPrefix(addr, parseIp6(prefix)!, length))!;

/** Returns 0 if the destination is unreachable. */
const sourceFor = (ns: NetNs, addr: IpAddr): IpAddr =>
  unlessSysError(() => skRouteOutput(new UdpSock(ns), addr, false).source) ?? 0;

/** Returns the result of each rule: reachable, same scope, same label and precedence. Higher is better. */
function rankOf(ns: NetNs, addr: IpAddr): number[] {
  const source = sourceFor(ns, addr);
  const precedence = isIp6(addr) ? policyOf(addr).precedence : IP4_PRECEDENCE;
  if (source === 0) return [0, 0, 0, precedence];
  if (!isIp6(addr)) return [1, 1, 1, precedence];
  return [
    1,
    Number(ip6Scope(addr) === ip6Scope(source)),
    Number(policyOf(addr) === policyOf(source)),
    precedence,
  ];
}

/** Puts the preferred destination first. A list without IPv6 keeps its order. */
export function sortDestinations(ns: NetNs, addrs: IpAddr[]): IpAddr[] {
  if (!addrs.some(isIp6)) return addrs;
  return addrs
    .map((addr) => ({ addr, rank: rankOf(ns, addr) }))
    .sort((a, b) => b.rank.map((value, i) => value - a.rank[i]).find((step) => step !== 0) ?? 0)
    .map(({ addr }) => addr);
}
