/** Containers of one network behave alike, so a few probes stand for all pairs. This finds the exceptions. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { neighbourDump } from "../../engine/ctl/neighbour.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { RT_TABLE_LOCAL } from "../../engine/inet/fib.ts";
import { NUD_PERMANENT } from "../../engine/inet/neighbour.ts";
import { CLOSED_ROUTES } from "../../engine/trace/comment.ts";
import { attachmentsIn, contains } from "../diagnosis/underlay.ts";
import { lists } from "../rules/conditions.ts";
import { rulesOf } from "../rules/view.ts";

/** Returns a test for the int32 addresses that have a neighbour entry, a route or a rule of their own in a container. */
export function singledOutIn(ns: NetNs): (address: number) => boolean {
  const own = attachmentsIn(ns);
  const neighbours = neighbourDump(ns).filter(({ nudState }) => nudState === NUD_PERMANENT);
  const routes = routeDump(ns)
    .filter(({ table }) => table !== RT_TABLE_LOCAL)
    .map(({ dst, prefixLen, type }) => ({ addr: dst, prefixLen, isClosed: CLOSED_ROUTES.has(type) }))
    .filter(
      (route) =>
        route.isClosed ||
        !own.some(({ addr, prefixLen }) => route.prefixLen <= prefixLen && contains(route, addr)),
    );
  const rules = (["mangle", "nat", "filter"] as const).flatMap((stage) => rulesOf(ns, stage));
  return (address) =>
    !own.some(({ addr }) => addr === address) &&
    (neighbours.some(({ ip }) => ip === address) ||
      routes.some((route) => contains(route, address)) ||
      rules.some((rule) => lists(rule, { dst: address }) || lists(rule, { src: address })));
}
