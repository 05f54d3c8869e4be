/** `ip neigh ... proxy`: manages proxy ARP and NDP entries (iproute2 6.1 ip/ipneigh.c). */
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { proxyAdd, proxyDel, proxyDump } from "../../../engine/ctl/neighbour.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import { deviceNamed, familiesOf, type InetReader } from "./args.ts";
import type { IpOptions } from "./ip-options.ts";
import { toJson } from "./link-format.ts";

interface ProxySelector {
  ip: number | null;
  dev: NetDevice | null;
}

function parse(reader: InetReader, ns: NetNs): ProxySelector {
  const selector: ProxySelector = { ip: null, dev: null };
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "dev") selector.dev = deviceNamed(ns, reader.next());
    else if (arg === "router") throw new NotModelledError("ip neigh proxy router");
    else if (arg !== "nud" && arg !== "proxy")
      selector.ip = reader.neighbour(arg === "to" ? reader.next() : arg);
  }
  return selector;
}

/** Adds or deletes a proxy entry. */
export function changeProxy(reader: InetReader, ns: NetNs, add: boolean): string {
  const { ip, dev } = parse(reader, ns);
  if (ip === null) throw new UsageError("Device and destination are required arguments.", 255);
  if (add) proxyAdd(ns, ip, dev);
  else proxyDel(ns, ip, dev);
  return "";
}

export function getProxy(reader: InetReader, ns: NetNs): string {
  const { ip, dev } = parse(reader, ns);
  if (ip === null || dev === null) throw new UsageError("Device and address are required arguments.", 255);
  const found = proxyDump(ns, reader.family || 4).some(
    (entry) => entry.ip === ip && (entry.dev === dev || entry.dev === null),
  );
  if (!found) throw new SysError("ENOENT", "Error: Proxy neighbour entry not found.");
  return `${formatIp(ip)} dev ${dev.name} proxy \n`;
}

export function showProxies(reader: InetReader, options: IpOptions, ns: NetNs): string {
  const { ip, dev } = parse(reader, ns);
  const shown = familiesOf(ns, reader.family)
    .flatMap((family) => proxyDump(ns, family))
    .filter((entry) => (dev === null || entry.dev === dev) && (ip === null || entry.ip === ip));
  const rows = shown.map((entry) => ({
    dst: formatIp(entry.ip),
    ...(dev === null && entry.dev !== null ? { dev: entry.dev.name } : {}),
    proxy: null,
  }));
  if (options.json) return `${toJson(rows)}\n`;
  return rows.map((row) => `${row.dst} ${row.dev ? `dev ${row.dev} ` : ""}proxy \n`).join("");
}
