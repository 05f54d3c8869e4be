/** `ip route`: show, get, add, change, replace, append, del and flush (iproute2 6.1 ip/iproute.c). */

import { NO_METRICS, RTN_ANYCAST } from "../../../engine/core/dst.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  type RouteSpec,
  routeAdd,
  routeCacheDump,
  routeDel,
  routeDump,
  routeFlush,
  routeFlushCache,
  routeHasTable,
} from "../../../engine/ctl/route.ts";
import { EMPTY_ROUTE_QUERY, type RouteQuery, routeGet, routeMatch } from "../../../engine/ctl/route-get.ts";
import { type FibAlias, ROUTE_PREFS, type RoutePref } from "../../../engine/inet/fib.ts";
import type { FibInsertMode } from "../../../engine/inet/fib-table.ts";
import { ipv4Of } from "../../../engine/ipv4/ipv4-net.ts";
import { routeSource } from "../../../engine/ipv4/route/route.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { type IpFamily, ipInPrefix } from "../../../engine/wire/ip-address.ts";
import { requireIp6 } from "../../../host/ipv6.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import {
  deviceNamed,
  garbage,
  InetReader,
  invarg,
  isCommand,
  PROTOCOLS,
  parseNumberArg,
  parseTosArg,
  ROUTE_TYPES,
  SCOPES,
  spelledOut,
} from "./args.ts";
import { flushOutput, type IpOptions } from "./ip-options.ts";
import { toJson } from "./link-format.ts";
import { parseRouteFilter, type RouteFilter, routeMatches } from "./route-filter.ts";
import {
  type Destination6,
  formatDestinations6,
  getJson,
  getText,
  routeJson,
  routeText,
} from "./route-format.ts";
import { parseMetric, ROUTE_METRICS } from "./route-metrics.ts";
import { parseNexthops } from "./route-nexthop.ts";
import { parseIpProto } from "./rule-args.ts";
import { BUILT_IN_TABLES, type TableNames } from "./table-names.ts";
import { ROUTE_USAGE } from "./usage.ts";

const USAGE_OUTPUT: ToolOutput = { stdout: "", stderr: ROUTE_USAGE, status: 255 };

const MODES: readonly (readonly [string, FibInsertMode])[] = [
  ["add", "exclusive"],
  ["append", "append"],
  ["change", "change"],
  ["chg", "change"],
  ["replace", "replace"],
  ["prepend", "prepend"],
];

/** Runs `ip route` with the arguments that follow the object name. */
export function ipRoute(
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
): ToolOutput | string {
  const [command = "show", ...rest] = argv;
  if (isCommand(command, "show", "list", "lst")) return showRoutes(rest, options, context.ns);
  if (options.family === 6 && !isCommand(command, "help")) requireIp6(context.ns, `ip -6 route ${command}`);
  if (isCommand(command, "get")) return getRoute(rest, options, context.ns);
  for (const [name, mode] of MODES) {
    if (!name.startsWith(command) || command === "") continue;
    const route = parseRoute(rest, context.ns, options.tables, options.family);
    // Any `via` makes the default scope global.
    routeAdd(context.ns, route.gateway === 0 ? { scope: SCOPES.parse("global"), ...route } : route, mode);
    return "";
  }
  if (isCommand(command, "delete")) {
    routeDel(context.ns, parseRoute(rest, context.ns, options.tables, options.family));
    return "";
  }
  if (isCommand(command, "flush")) return flushRoutes(rest, options, context.ns);
  if (isCommand(command, "help")) return USAGE_OUTPUT;
  if (isCommand(command, "save", "restore", "showdump", "test"))
    throw new NotModelledError(`ip route ${command}`);
  throw new UsageError(`Command "${command}" is unknown, try "ip route help".`, 255);
}

function showRoutes(argv: readonly string[], options: IpOptions, ns: NetNs): ToolOutput | string {
  const filter = parseRouteFilter(argv, ns, options.tables, options.family);
  if (filter.families.length === 0) return options.json ? "[]\n" : "";
  if (filter.cache && options.family === 6) return formatDestinations6(cache6(filter), options);
  if (filter.cache) return cacheText(ns, options);
  if (isTableMissing(filter, ns)) return missingTable("Dump", options);
  const shown = selectRoutes(filter);
  if (options.json) return `${toJson(shown.map((alias) => routeJson(alias, filter, options)))}\n`;
  return shown.map((alias) => routeText(alias, filter, options)).join("");
}

/** Reports whether the filter names a table that does not exist. */
function isTableMissing({ table, families }: RouteFilter, ns: NetNs): boolean {
  const builtIn = table === 0 || (table >= 253 && table <= 255);
  return !builtIn && !routeHasTable(ns, table, families[0]);
}

function missingTable(request: "Dump" | "Flush", { family }: IpOptions): ToolOutput {
  const stderr = `Error: ipv${family || 4}: FIB table does not exist.\n${request} terminated\n`;
  return { stdout: "", stderr, status: 2 };
}

function selectRoutes(filter: RouteFilter): FibAlias[] {
  return filter.families
    .flatMap((family) => routeDump(filter.ns, family))
    .filter((alias) => routeMatches(filter, alias));
}

/** Returns the IPv6 exceptions, each with the most specific route through its next hop. */
function cache6(filter: RouteFilter): Destination6[] {
  const routes = routeDump(filter.ns, 6).sort((a, b) => b.prefixLen - a.prefixLen);
  return routeCacheDump(filter.ns, 6).flatMap((learnt) => {
    const { daddr, dev, gateway } = learnt;
    const route = routes.find(
      (one) =>
        ipInPrefix(daddr, one.dst, one.prefixLen) &&
        [one, ...one.paths].some((hop) => hop.dev === dev && hop.gateway === gateway),
    );
    const isShown = route !== undefined && routeMatches(filter, route, { addr: daddr, len: 128 });
    return isShown ? { route, daddr, dev, gateway, prefSrc: route.prefSrc, learnt } : [];
  });
}

function cacheText(ns: NetNs, options: IpOptions): string {
  const line = options.oneline ? "\\" : "\n";
  return routeCacheDump(ns)
    .map((entry) => {
      const via = entry.gateway === 0 ? "" : `via ${formatIp4(entry.gateway)} `;
      const flags = entry.redirected ? "<redirected> " : "";
      const mtu = entry.mtu === 0 ? "" : `mtu ${entry.locked ? "lock " : ""}${entry.mtu} `;
      return `${formatIp4(entry.daddr)} ${via}dev ${entry.dev.name} ${line}    cache ${flags}expires ${entry.expiresSec}sec ${mtu}\n`;
    })
    .join("");
}

type MutableQuery = { -readonly [K in keyof RouteQuery]: RouteQuery[K] };

function getRoute(argv: readonly string[], options: IpOptions, ns: NetNs): ToolOutput | string {
  if (argv[0] === "help") return USAGE_OUTPUT;
  const reader = new InetReader(argv, ns, options.family);
  const query: MutableQuery = { ...EMPTY_ROUTE_QUERY };
  let hasDestination = false;
  let fibMatch = false;
  while (!reader.done) {
    const arg = reader.next();
    if (parseQueryOption(query, arg, reader, ns)) continue;
    if (arg === "fibmatch") fibMatch = true;
    else if (["vrf", "connected", "notify", "via"].includes(arg))
      throw new NotModelledError(`ip route get ${arg}`);
    else {
      query.daddr = reader.prefix(arg === "to" ? reader.next() : arg).addr;
      hasDestination = true;
    }
  }
  if (!hasDestination) throw new UsageError("need at least a destination address", 1);
  const is6 = reader.family === 6;
  if (is6 && query.daddr === 0) throw new NotModelledError("ip route get ::");
  if (query.proto !== 0 && !GET_PROTOS[reader.family || 4].includes(query.proto))
    throw new SysError("EOPNOTSUPP", "Error: Unsupported ip proto.");
  if (fibMatch) {
    const found = routeMatch(ns, query);
    // Until the rules are modified, the kernel keeps the local and main tables merged.
    const filter = parseRouteFilter(
      is6 || ipv4Of(ns).rules.custom ? ["table", "all"] : [],
      ns,
      options.tables,
    );
    if (options.json) return `${toJson([routeJson(found, filter, options)])}\n`;
    return routeText(found, filter, options);
  }
  const result = routeGet(ns, query);
  if (is6) {
    const { dst, learnt } = result;
    const { daddr } = query;
    const prefSrc = query.iif === null ? routeSource(dst, daddr) : 0;
    const found = {
      route: routeMatch(ns, query),
      daddr,
      dev: dst.dev,
      gateway: dst.gateway,
      prefSrc,
      learnt,
      query,
    };
    return formatDestinations6([found], options);
  }
  return options.json ? `${toJson([getJson(result, query, options)])}\n` : getText(result, query, options);
}

/** The protocols that `ip route get ipproto` accepts: ICMP, TCP and UDP. */
const GET_PROTOS: Record<IpFamily, readonly number[]> = { 4: [1, 6, 17], 6: [58, 6, 17] };

function parseQueryOption(query: MutableQuery, arg: string, reader: InetReader, ns: NetNs): boolean {
  if (arg === "from") query.saddr = reader.prefix().addr;
  else if (arg === "oif" || arg === "dev") query.oif = deviceNamed(ns, reader.next()).ifindex;
  else if (arg === "iif") query.iif = deviceNamed(ns, reader.next());
  else if (arg === "mark") query.mark = parseNumberArg(reader.next(), "invalid mark value") | 0;
  else if (arg === "tos" || arg === "dsfield")
    query.tos = parseTosArg(reader.next(), "TOS value is invalid\n");
  else if (arg === "uid") query.uid = parseNumberArg(reader.next(), "invalid UID\n");
  else if (arg === "ipproto") query.proto = parseIpProto(reader.next());
  else if (arg === "sport") query.sport = parsePort(reader.next(), "sport");
  else if (arg === "dport") query.dport = parsePort(reader.next(), "dport");
  else return false;
  return true;
}

/** Parses a port for `ip route get`. */
function parsePort(text: string, what: string): number {
  const port = Number(text);
  if (!/^\d+$/.test(text) || port > 0xffff) throw invarg(`invalid ${what}\n`, text);
  return port;
}

function flushRoutes(argv: readonly string[], options: IpOptions, ns: NetNs): ToolOutput | string {
  if (argv.length === 0) throw new UsageError('"ip route flush" requires arguments.', 255);
  const filter: RouteFilter = parseRouteFilter(argv, ns, options.tables, options.family);
  if (filter.cache && options.family === 6) {
    const lines = cache6({ ...filter, table: 0 }).map((one) => formatDestinations6([one], options));
    routeFlushCache(ns, 6);
    return flushOutput(lines, "entries", options);
  }
  if (filter.cache) {
    routeFlushCache(ns);
    return options.stats ? "*** IPv4 routing cache is flushed.\n" : "";
  }
  if (isTableMissing(filter, ns)) return missingTable("Flush", options);
  const lines = selectRoutes(filter).map((alias) => routeText(alias, filter, options));
  for (const family of filter.families) routeFlush(ns, (alias) => routeMatches(filter, alias), family);
  return flushOutput(lines, "entries", options);
}

type MutableRouteSpec = { -readonly [K in keyof RouteSpec]: RouteSpec[K] };

/** Parses a route specification. Omitted attributes stay undefined. */
export function parseRoute(
  argv: readonly string[],
  ns: NetNs,
  tables: TableNames = BUILT_IN_TABLES,
  family: IpFamily | 0 = 0,
): RouteSpec {
  const reader = new InetReader(argv, ns, family);
  const spec: MutableRouteSpec = { dst: 0, dstLen: 0 };
  let hasDestination = false;
  while (!reader.done) {
    const arg = spelledOut(reader.next(), ROUTE_KEYWORDS);
    if (parseRouteOption(spec, arg, reader, ns, tables)) continue;
    if (hasDestination && arg !== "to") throw garbage("to", arg);
    hasDestination = parseDestination(spec, reader, arg === "to" ? reader.next() : arg);
  }
  if (!hasDestination && argv.length === 0) throw new UsageError(ROUTE_USAGE, 255);
  if (reader.family === 6) spec.family = 6;
  else if (spec.pref !== undefined) throw new NotModelledError("ip route: pref");
  else if (spec.expiresSec !== undefined) throw new NotModelledError("ip route: expires");
  else if (spec.type === RTN_ANYCAST) throw new NotModelledError("ip route: anycast");
  return spec;
}

/** Parses the destination prefix or the route type that precedes it. Returns true for the prefix. */
function parseDestination(spec: MutableRouteSpec, reader: InetReader, arg: string): boolean {
  if (ROUTE_TYPES.has(arg)) {
    spec.type = ROUTE_TYPES.parse(arg);
    return false;
  }
  const prefix = reader.prefix(arg);
  spec.dst = prefix.addr;
  spec.dstLen = prefix.len;
  return true;
}

function parseRouteOption(
  spec: MutableRouteSpec,
  arg: string,
  reader: InetReader,
  ns: NetNs,
  tables: TableNames,
): boolean {
  if (arg === "via") spec.gateway = reader.gateway();
  else if (arg === "dev" || arg === "oif") spec.dev = deviceNamed(ns, reader.next());
  else if (arg === "src") spec.prefSrc = reader.address();
  else if (["metric", "priority", "preference"].includes(arg)) {
    spec.metric = parseNumberArg(reader.next(), '"metric" value is invalid\n');
  } else if (arg === "table") spec.table = tables.parse(reader.next()) || tables.parse("main");
  else if (arg === "protocol") spec.protocol = PROTOCOLS.parse(reader.next());
  else if (arg === "scope") spec.scope = SCOPES.parse(reader.next());
  else if (arg === "tos" || arg === "dsfield")
    spec.tos = parseTosArg(reader.next(), '"tos" value is invalid\n');
  else if (arg === "pref") spec.pref = parsePref(reader.next());
  else if (arg === "expires") spec.expiresSec = parseNumberArg(reader.next(), '"expires" value is invalid\n');
  else if (arg === "onlink") spec.onlink = true;
  else if (ROUTE_METRICS.has(arg))
    spec.metrics = { ...(spec.metrics ?? NO_METRICS), ...parseMetric(arg, reader) };
  else if (arg === "nhid") spec.nhId = parseNumberArg(reader.next(), '"id" value is invalid\n');
  else if (arg === "nexthop") {
    spec.paths = parseNexthops(reader, ns);
  } else if (NOT_MODELLED.has(arg)) throw new NotModelledError(`ip route: ${arg}`);
  else return false;
  return true;
}

/** The kernel reads a number as the two bits of a router advertisement, and an invalid one as medium. */
function parsePref(text: string): RoutePref {
  const named = ROUTE_PREFS.find((name) => name === text);
  if (named !== undefined) return named;
  const bits = parseNumberArg(text, '"pref" value is invalid\n', 255);
  return bits === 1 ? "high" : bits === 3 ? "low" : "medium";
}

/** The words of a route that may be abbreviated, in the order in which they match. */
const ROUTE_KEYWORDS = (
  "dsfield metric priority reordering window cwnd initcwnd initrwnd features quickack congctl ssthresh realms " +
  "protocol table vrf broadcast multicast prohibit unreachable blackhole unicast"
).split(" ");

const NOT_MODELLED = new Set(
  (
    "encap weight rtt rttvar ssthresh reordering window cwnd hoplimit realm realms " +
    "features quickack fastopen_no_cookie from vrf ttl-propagate pervasive"
  ).split(" "),
);
