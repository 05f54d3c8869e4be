/**
 * The route filter of `ip route show` and `ip route flush` (iproute2 ip/iproute.c
 * iproute_list_flush_or_save).
 */
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { FibAlias } from "../../../engine/inet/fib.ts";
import { type IpFamily, ipInPrefix, ipNetwork } from "../../../engine/wire/ip-address.ts";
import {
  deviceNamed,
  familiesOf,
  InetReader,
  isCommand,
  PROTOCOLS,
  type Prefix,
  ROUTE_TYPES,
  SCOPES,
} from "./args.ts";
import type { TableNames } from "./table-names.ts";

export class RouteFilter {
  readonly ns: NetNs;
  families: readonly IpFamily[] = [];
  /** Table ID; 0 selects all tables. */
  table: number = 254;
  cache: boolean = false;
  dev: NetDevice | null = null;
  /** For `protocol`, `scope`, `type` and `metric`, -1 matches any value. */
  protocol: number = -1;
  scope: number = -1;
  type: number = -1;
  via: number | null = null;
  src: number | null = null;
  metric: number = -1;
  /**
   * `root` selects routes within the prefix, `match` routes that cover it, and `exact` routes equal to it.
   */
  root: Prefix | null = null;
  match: Prefix | null = null;
  exact: Prefix | null = null;

  constructor(ns: NetNs) {
    this.ns = ns;
  }
}

export function parseRouteFilter(
  argv: readonly string[],
  ns: NetNs,
  tables: TableNames,
  family: IpFamily | 0 = 0,
): RouteFilter {
  const filter = new RouteFilter(ns);
  const reader = new InetReader(argv, ns, family);
  while (!reader.done) parseOption(filter, reader.next(), reader, ns, tables);
  // Without -6, only `table all` includes IPv6.
  filter.families = familiesOf(ns, reader.family).filter(
    (one) => one === 4 || family === 6 || filter.table === 0,
  );
  return filter;
}

function parseOption(
  filter: RouteFilter,
  arg: string,
  reader: InetReader,
  ns: NetNs,
  tables: TableNames,
): void {
  if (isCommand(arg, "table")) setTable(filter, reader.next(), tables);
  else if (arg === "cache" || arg === "cloned") filter.cache = true;
  else if (arg === "dev" || arg === "oif") filter.dev = deviceNamed(ns, reader.next());
  else if (isCommand(arg, "protocol"))
    filter.protocol = PROTOCOLS.parse(reader.next(), 'invalid "protocol"\n');
  else if (isCommand(arg, "scope")) filter.scope = SCOPES.parse(reader.next(), 'invalid "scope"\n');
  else if (arg === "type") filter.type = ROUTE_TYPES.parse(reader.next());
  else if (arg === "via") filter.via = reader.address();
  else if (arg === "src") filter.src = reader.address();
  else if (arg === "metric") filter.metric = Number(reader.next());
  else {
    const kind = arg === "to" ? reader.next() : arg;
    if (kind === "root") filter.root = reader.prefix();
    else if (kind === "match") filter.match = reader.prefix();
    else filter.exact = reader.prefix(kind === "exact" ? reader.next() : kind);
  }
}

function setTable(filter: RouteFilter, arg: string, tables: TableNames): void {
  if (arg === "cache") filter.cache = true;
  else filter.table = arg === "all" ? 0 : tables.parse(arg, "table id value is invalid\n");
}

function within(inner: Prefix, outer: Prefix): boolean {
  return inner.len >= outer.len && ipInPrefix(inner.addr, outer.addr, outer.len);
}

/** IPv6 puts reject routes on the loopback device. */
function usesDevice(alias: FibAlias, dev: NetDevice): boolean {
  return alias.dev === dev || (alias.family === 6 && alias.dev === null && dev.ifindex === 1);
}

export function routeMatches(
  filter: RouteFilter,
  alias: FibAlias,
  prefix: Prefix = { addr: alias.dst, len: alias.prefixLen },
): boolean {
  const single = alias.paths.length === 0;
  return (
    (filter.table === 0 || alias.table === filter.table) &&
    (filter.dev === null || (single && usesDevice(alias, filter.dev))) &&
    (filter.protocol < 0 || alias.protocol === filter.protocol) &&
    (filter.scope < 0 || alias.scope === filter.scope) &&
    (filter.type < 0 || alias.type === filter.type) &&
    (filter.via === null || (single && alias.gateway === filter.via)) &&
    (filter.src === null || alias.prefSrc === filter.src) &&
    (filter.metric < 0 || alias.metric === filter.metric) &&
    (filter.root === null || within(prefix, filter.root)) &&
    (filter.match === null || within(filter.match, prefix)) &&
    (filter.exact === null ||
      (prefix.len === filter.exact.len &&
        prefix.addr === (alias.family === 6 ? ipNetwork(filter.exact.addr, prefix.len) : filter.exact.addr)))
  );
}
