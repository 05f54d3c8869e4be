/** Names existing routes and policy rules as `ip` does, and returns the steps that change them. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import type { FibAlias } from "../../engine/inet/fib.ts";
import type { FibRule } from "../../engine/inet/fib-rules.ts";
import { formatIpPrefix, type IpAddr, type IpFamily, ipFamily } from "../../engine/wire/ip-address.ts";
import { type Attachment, hopText, matchingRoute, subnetText } from "../../lab/network/underlay.ts";
import { DEFAULT_IP_OPTIONS } from "../../userland/net/ip/ip-options.ts";
import { ruleText } from "../../userland/net/ip/ip-rule.ts";
import { parseRouteFilter } from "../../userland/net/ip/route-filter.ts";
import { routeText } from "../../userland/net/ip/route-format.ts";
import { ipRoute, ipRule, routing, run, type Step } from "./remedy.ts";

/** The flags that `ip route` prints, but does not accept. */
const STATES = ["linkdown", "dead"];

const FIRST_SPARE_TABLE = 100;

/** Returns the arguments of `ip route` that describe a route. */
export function routeSpec(ns: NetNs, route: FibAlias): string {
  const filter = parseRouteFilter(["table", "all"], ns, DEFAULT_IP_OPTIONS.tables, route.family);
  return routeText(route, filter, DEFAULT_IP_OPTIONS)
    .split(/\s+/)
    .filter((word) => word !== "" && !STATES.includes(word))
    .join(" ");
}

export const routeEdit = (
  ns: NetNs,
  verb: "add" | "replace" | "del",
  route: FibAlias,
  spec: string = routeSpec(ns, route),
): Step[] => routing(ns, "routes", `route ${verb} ${spec}`, route.family);

/** Returns the step that gives a route of the main table another next hop, such as `via 10.1.0.1 dev eth0`. */
export function rerouting(ns: NetNs, route: FibAlias, hop: string): Step[] {
  const { dst, prefixLen, metric } = route;
  const prefix = prefixLen === 0 ? "default" : formatIpPrefix(dst, prefixLen);
  return ipRoute(ns, "replace", prefix, metric === 0 ? hop : `${hop} metric ${metric}`);
}

/** Returns the steps that send the replies which `selector` picks through a `gateway` on the link of `own`, for all clients like `client`. */
export function replyTable(own: Attachment, gateway: IpAddr, selector: string, client: IpAddr): Step[] {
  const [{ ns, name }, family] = [own.dev, ipFamily(client)];
  const routes = routeDump(ns, family);
  const tables = new Set(routes.map(({ table }) => table));
  // A client on the link is no router, so only the link's own default route can serve the others.
  const router =
    gateway === client
      ? routes.find(({ dev, prefixLen }) => dev === own.dev && prefixLen === 0)?.gateway
      : gateway;
  let table = FIRST_SPARE_TABLE;
  while (tables.has(table)) table++;
  const priority = (ruleDump(ns, family).find((one) => one.priority > 0)?.priority ?? 1) - 1;
  // The replies must still reach the machine's other networks.
  const keepLocal = `${selector} lookup main suppress_prefixlength 0 priority ${priority - 1}`;
  return [
    ...ipRoute(ns, "add", subnetText(own), `dev ${name} table ${table}`),
    ...(router === undefined
      ? []
      : ipRoute(ns, "add", "default", `${hopText(own.dev, router)} table ${table}`)),
    ...(matchingRoute(ns, client)?.prefixLen === 0 ? ipRule(ns, "rules", keepLocal, client) : []),
    ...ipRule(ns, "rules", `${selector} lookup ${table} priority ${priority}`, client),
  ];
}

/** Returns the step that deletes learned gateways and path MTUs. */
export const cacheFlush = (ns: NetNs, family: IpFamily): Step[] =>
  run("entry", ns, "routes", "ip", ...(family === 6 ? ["-6"] : []), "route", "flush", "cache");

/** Returns the step that leaves the MTU of a route to its device. */
export const mtuRemoval = (ns: NetNs, route: FibAlias): Step[] =>
  routeEdit(ns, "replace", route, routeSpec(ns, route).replace(/ mtu (lock )?\d+/, ""));

/** Returns the arguments of `ip rule` that describe a policy rule. */
export const policyRuleSpec = (ns: NetNs, rule: FibRule): string =>
  `priority ${ruleText(ns, rule, DEFAULT_IP_OPTIONS).replace(":\t", " ").replaceAll(" [detached]", "").trim()}`;

export const policyRuleEdit = (
  ns: NetNs,
  verb: "add" | "del",
  rule: FibRule,
  spec: string = policyRuleSpec(ns, rule),
): Step[] => routing(ns, "rules", `rule ${verb} ${spec}`, rule.family);
