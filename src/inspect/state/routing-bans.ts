/** Finds the null routes and policy rules that ban a host. A route discards its replies, so no request shows such a ban. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { CLOSED_ROUTES } from "../../engine/trace/comment.ts";
import { type IpAddr, ipFamily } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { contains, familiesIn, interfacesWith, subnetText } from "../../lab/network/underlay.ts";

const DISCARDING: readonly string[] = ["blackhole", "prohibit", "unreachable"];

/** Returns the discarded prefixes that hold a client, but not its whole subnet. A cluster needs its own nodes and containers. */
export function routingBans(lab: Lab, ns: NetNs, client: IpAddr): string[] {
  const [own] = interfacesWith(lab, client);
  if (own === undefined || lab.orchestrators.nodes().some(({ name }) => name === own.machine)) return [];
  if (!familiesIn(ns).includes(ipFamily(client))) return [];
  const routes = routeDump(ns, ipFamily(client))
    .filter(({ type }) => CLOSED_ROUTES.has(type))
    .map(({ dst, prefixLen }) => ({ addr: dst, prefixLen }));
  const rules = ruleDump(ns, ipFamily(client))
    .filter(({ action, invert }) => DISCARDING.includes(action) && !invert)
    .flatMap(({ src, srcLen, dst, dstLen }) => [
      { addr: src, prefixLen: srcLen },
      { addr: dst, prefixLen: dstLen },
    ]);
  return [...routes, ...rules]
    .filter((prefix) => prefix.prefixLen > own.prefixLen && contains(prefix, client))
    .map(subnetText);
}
