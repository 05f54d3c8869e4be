/**
 * Formats the main routing table for /proc/net/route (fib_trie.c fib_route_seq_show) and in the two layouts
 * of net-tools 2.10.
 */

import { RTN_BLACKHOLE, RTN_PROHIBIT, RTN_UNICAST, RTN_UNREACHABLE } from "../../../engine/core/dst.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { routeDump } from "../../../engine/ctl/route.ts";
import { type FibAlias, RT_TABLE_MAIN } from "../../../engine/inet/fib.ts";
import { formatIp4, prefixToMask } from "../../../engine/wire/address.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { ToolContext } from "../../command/tool.ts";
import { addressTexts } from "./names.ts";

const HEAD = "Kernel IP routing table\nDestination     Gateway         Genmask         Flags ";

/** Returns the routes of the main table, sorted by destination and then by descending prefix length. */
function mainRoutes(ns: NetNs): FibAlias[] {
  const routes = routeDump(ns)
    .filter(({ table, type }) => table === RT_TABLE_MAIN && (type === RTN_UNICAST || type >= RTN_BLACKHOLE))
    .sort((a, b) => (a.dst >>> 0) - (b.dst >>> 0) || b.prefixLen - a.prefixLen);
  return routes.flatMap((alias) => (alias.paths.length > 0 ? alias.paths.slice(0, 1) : [alias]));
}

const isRejectRoute = ({ type }: FibAlias): boolean => type === RTN_UNREACHABLE || type === RTN_PROHIBIT;

const hex = (value: number, width: number): string =>
  (value >>> 0).toString(16).toUpperCase().padStart(width, "0");

/** Formats an address as a little-endian machine prints its four bytes as one number. */
export const littleEndianHex = (addr: number): string => hex(addr, 8).match(/../g)!.reverse().join("");

/** Returns the contents of /proc/net/route. Addresses appear as little-endian hexadecimal numbers. */
export function procNetRoute(ns: NetNs): string {
  const head = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT";
  const lines = mainRoutes(ns).map((alias) => {
    const { dst, prefixLen, gateway, metric, dev } = alias;
    const flags =
      1 + (gateway === 0 ? 0 : 2) + (prefixLen === 32 ? 4 : 0) + (isRejectRoute(alias) ? 0x200 : 0);
    const mask = littleEndianHex(prefixToMask(prefixLen));
    return `${dev?.name ?? "*"}\t${littleEndianHex(dst)}\t${littleEndianHex(gateway)}\t${hex(flags, 4)}\t0\t0\t${metric}\t${mask}\t0\t0\t0`;
  });
  return [head, ...lines].map((line) => `${line.padEnd(127)}\n`).join("");
}

/**
 * Formats the routing table. `extended` selects the layout of `netstat -r` and `route -e`. BusyBox prints
 * some cells differently.
 */
export function* routeTable(
  numeric: boolean,
  extended: boolean,
  context: ToolContext,
  isBusybox = false,
): Coroutine<string> {
  const routes = mainRoutes(context.ns);
  const shown = routes.flatMap(({ dst, prefixLen, gateway }) => [
    ...(prefixLen === 0 ? [] : [dst]),
    ...(gateway === 0 ? [] : [gateway]),
  ]);
  const names = yield* addressTexts(shown, numeric, context.process);
  const lines = routes.map((alias) => routeLine(alias, names, { numeric, extended, isBusybox }));
  const columns = extended ? "  MSS Window  irtt Iface\n" : "Metric Ref    Use Iface\n";
  return HEAD + columns + lines.join("");
}

interface Layout {
  readonly numeric: boolean;
  readonly extended: boolean;
  readonly isBusybox: boolean;
}

function routeLine(
  alias: FibAlias,
  names: ReadonlyMap<number, string>,
  { numeric, extended, isBusybox }: Layout,
): string {
  const { dst, prefixLen, gateway, metric, dev } = alias;
  const rejects = isRejectRoute(alias);
  const none = numeric ? "0.0.0.0" : "default";
  const target = prefixLen === 0 ? none : names.get(dst)!;
  const absent = isBusybox && !numeric ? "*" : "0.0.0.0";
  const dash = isBusybox ? "0" : "-";
  const device = rejects && !isBusybox ? "-" : (dev?.name ?? "*");
  const via = rejects && !isBusybox ? "-" : gateway === 0 ? absent : names.get(gateway)!;
  const flags = (rejects ? "!" : "U") + (gateway !== 0 ? "G" : "") + (prefixLen === 32 ? "H" : "");
  const cell = (text: string): string => text.slice(0, 15).padEnd(16);
  const head = cell(target) + cell(via) + cell(formatIp4(prefixToMask(prefixLen))) + flags.padEnd(6);
  const right = (text: string | number, width: number): string => String(text).padStart(width);
  if (!extended) {
    const ref = rejects ? dash : "0";
    return `${head}${String(metric).padEnd(6)} ${ref.padEnd(2)}${right(0, 8)} ${device}\n`;
  }
  if (rejects && !isBusybox) return `${head}    - -          - -\n`;
  return `${head}${right(0, 5)} ${String(0).padEnd(6)} ${right(0, 5)} ${device}\n`;
}
