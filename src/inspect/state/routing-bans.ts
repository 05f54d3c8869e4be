/** Finds the null routes, policy rules and IPsec policies that ban a host. A route discards its replies, so no request shows such a ban. */

import { RTN_UNICAST } from "../../engine/core/dst.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { xfrmPolicyDump } from "../../engine/ctl/xfrm.ts";
import { type FibAlias, RT_TABLE_MAIN, RTPROT_KERNEL } from "../../engine/inet/fib.ts";
import { CLOSED_ROUTES } from "../../engine/trace/comment.ts";
import type { Cidr } from "../../engine/wire/address.ts";
import { type IpAddr, ipFamily } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { contains, familiesIn, interfacesWith, subnetText } from "../../lab/network/underlay.ts";

const DISCARDING: readonly string[] = ["blackhole", "prohibit", "unreachable"];

/** Routing that discards the packets of a client on purpose. */
export interface RoutingBlock {
  /** The prefix that holds the client. A policy rule may select it by a mark or an interface instead. */
  readonly prefix: Cidr | null;
  /** What it selects, as a noun. */
  readonly text: string;
}

function isNullRoute({ type, dev, protocol }: FibAlias): boolean {
  const isSink = dev?.name === "lo" || dev?.ops.kind === "dummy";
  return CLOSED_ROUTES.has(type) || (isSink && type === RTN_UNICAST && protocol !== RTPROT_KERNEL);
}

/** Returns the blocks of a namespace that select a client. A cluster needs its own nodes and containers, so they have none. */
export function routingBlocks(lab: Lab, ns: NetNs, client: IpAddr): RoutingBlock[] {
  const [own] = interfacesWith(lab, client);
  if (own === undefined || lab.orchestrators.nodes().some(({ name }) => name === own.machine)) return [];
  if (!familiesIn(ns).includes(ipFamily(client))) return [];
  const holding = (addr: IpAddr, prefixLen: number): RoutingBlock[] => {
    const prefix = { addr, prefixLen };
    return prefixLen > 0 && contains(prefix, client) ? [{ prefix, text: subnetText(prefix) }] : [];
  };
  const routes = routeDump(ns, ipFamily(client)).filter(isNullRoute);
  const closedTables = new Set(routes.map(({ table }) => table).filter((table) => table !== RT_TABLE_MAIN));
  const rules = ruleDump(ns, ipFamily(client)).filter(
    ({ action, table, invert }) => !invert && (DISCARDING.includes(action) || closedTables.has(table)),
  );
  const policies = xfrmPolicyDump(ns).flatMap(({ spec }) => (spec.action === "block" ? spec.sel : []));
  return [
    ...routes.flatMap(({ dst, prefixLen }) => holding(dst, prefixLen)),
    ...rules.flatMap(({ src, srcLen, dst, dstLen }) => [...holding(src, srcLen), ...holding(dst, dstLen)]),
    ...policies.flatMap((one) => [
      ...holding(one.saddr, one.prefixLenS),
      ...holding(one.daddr, one.prefixLenD),
    ]),
    ...rules
      .filter(({ fwmask, iif }) => fwmask !== 0 || iif)
      .map(({ iif }) => ({ prefix: null, text: iif ? `the hosts behind ${iif}` : "marked packets" })),
  ];
}

/** Returns the blocked prefixes that hold a client, but not its whole subnet. */
export function routingBans(lab: Lab, ns: NetNs, client: IpAddr): string[] {
  const [own] = interfacesWith(lab, client);
  return routingBlocks(lab, ns, client)
    .filter(({ prefix }) => prefix !== null && prefix.prefixLen > own.prefixLen)
    .map(({ text }) => text);
}
