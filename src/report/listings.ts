/** Lists the routes and rules of a namespace, as the usual commands print them. */

import type { NetNs } from "../engine/core/net-ns.ts";
import { iptChains, iptTableNames } from "../engine/ctl/iptables.ts";
import { serviceList } from "../engine/ctl/ipvs.ts";
import { nftTables } from "../engine/ctl/nft.ts";
import { routeDump } from "../engine/ctl/route.ts";
import { ruleDump } from "../engine/ctl/rule.ts";
import { tableKey } from "../engine/netfilter/x-tables.ts";
import { DEFAULT_IP_OPTIONS } from "../userland/net/ip/ip-options.ts";
import { ruleText } from "../userland/net/ip/ip-rule.ts";
import { parseRouteFilter } from "../userland/net/ip/route-filter.ts";
import { routeText } from "../userland/net/ip/route-format.ts";
import { byNumber } from "../userland/net/ipvsadm/names.ts";
import { renderRules } from "../userland/net/ipvsadm/render.ts";
import { listTable } from "../userland/net/nft/list.ts";
import type { Listing } from "./model.ts";

const MAX_LINES = 200;
const RT_TABLE_LOCAL = 255;
/** Every namespace starts with routing rules for the tables local, main and default. */
const DEFAULT_RULES = 3;
const DEFAULT_RULES6 = 2;

function listing(title: string, texts: readonly string[]): Listing {
  const all = texts.flatMap((text) => text.split("\n").map((line) => line.trimEnd())).filter(Boolean);
  const more = all.length > MAX_LINES ? [`… and ${all.length - MAX_LINES} more lines`] : [];
  return { title, lines: [...all.slice(0, MAX_LINES), ...more] };
}

function iptablesListings(ns: NetNs, family: "ip" | "ip6"): Listing[] {
  return iptTableNames(ns, family).map((table) => {
    const chains = iptChains(ns, tableKey(table, family));
    return listing(`${family}tables, ${table} table`, [
      ...chains.flatMap(({ name, policy }) => (policy === "DROP" ? [`-P ${name} DROP`] : [])),
      ...chains.flatMap(({ name, rules }) => rules.map(({ text }) => `-A ${name} ${text}`)),
    ]);
  });
}

/** Returns the routes, and each kind of rules that the namespace has. */
export function listingsOf(ns: NetNs): Listing[] {
  const filter = parseRouteFilter(["table", "all"], ns, DEFAULT_IP_OPTIONS.tables);
  const routes = filter.families
    .flatMap((family) => routeDump(ns, family))
    .filter(({ table }) => table !== RT_TABLE_LOCAL);
  const routeTexts = routes.map((route) => routeText(route, filter, DEFAULT_IP_OPTIONS));
  const ruleTexts = ruleDump(ns).map((rule) => ruleText(ns, rule, DEFAULT_IP_OPTIONS));
  const ruleTexts6 =
    ns.ipv6 === null ? [] : ruleDump(ns, 6).map((rule) => ruleText(ns, rule, DEFAULT_IP_OPTIONS));
  const nftOptions = { ns, handles: false, numeric: false, stateless: true };
  const nftTexts = nftTables(ns).map((table) => listTable(nftOptions, table));
  const rules = [
    listing("Routing rules", ruleTexts.length === DEFAULT_RULES ? [] : ruleTexts),
    listing("IPv6 routing rules", ruleTexts6.length === DEFAULT_RULES6 ? [] : ruleTexts6),
    listing("IPVS", [renderRules(serviceList(ns), byNumber)]),
    ...iptablesListings(ns, "ip"),
    ...(ns.ipv6 === null ? [] : iptablesListings(ns, "ip6")),
    listing("nftables", nftTexts),
  ].filter(({ lines }) => lines.length > 0);
  return [listing("Routes", routeTexts), ...(rules.length > 0 ? rules : [listing("Rules", [])])];
}
