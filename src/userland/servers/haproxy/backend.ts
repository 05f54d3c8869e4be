/** Builds the server pool of a `backend` or `listen` section. */

import type { Kernel } from "../../../engine/core/kernel.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import { parseIp4 } from "../../../engine/wire/address.ts";
import { addressesIfAny, familyOption } from "../../../host/dns/resolver.ts";
import { bareHost } from "../../../host/host-text.ts";
import { HAPROXY_VERSION_FILE } from "../../../host/images/image-files.ts";
import { KEY_HINT, rejectIp6 } from "../../../host/ipv6.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { type ConfigLine, parametersOf, timeOf } from "./config.ts";
import type { Gaps } from "./gaps.ts";
import { httpCheckOf } from "./http-check.ts";
import type { CommonSettings, ProxiedServer, ServerPool } from "./proxies.ts";
import type { ProxySettings } from "./proxy-settings.ts";
import { httpRulesOf, rulesOf, tcpRulesOf } from "./rules.ts";
import { type ServerTls, serverTlsOf } from "./ssl.ts";
import type { Use } from "./support.ts";

const BALANCES: Readonly<Record<string, ServerPool["balance"]>> = {
  roundrobin: "roundrobin",
  "static-rr": "roundrobin",
  random: "roundrobin",
  leastconn: "leastconn",
  source: "source",
  first: "first",
};
const INTERVAL_NS = 2 * SEC;
const RETRIES = "3";

/** Resolves a host name or address. Returns no address if the name is unknown. */
export function addressesOf(host: string, process: Process): Coroutine<number[]> {
  const family = host.startsWith("ipv6@") ? 6 : host.startsWith("ipv4@") ? 4 : 0;
  return addressesIfAny(process, bareHost(host.replace(/^ipv[46]@/, "")), familyOption(process.ns, family));
}

/** Parses `ADDRESS[:PORT]` of `source`. A range of ports leaves the choice to the kernel. */
function sourceOf(text = ""): ProxiedServer["source"] {
  rejectIp6(text);
  const [host, port] = text.split(":");
  const saddr = host === "" || host === "*" ? 0 : parseIp4(host);
  if (saddr === null) throw new NotModelledError(`source ${host} of haproxy; give an IP address`);
  return { saddr, sport: Number(port) || 0 };
}

/** Returns the settings of a server from its parameters. */
function settingsOf(
  given: ReadonlyMap<string, string>,
  port: number,
  settings: ProxySettings,
  tls: ServerTls | null,
) {
  const number = (key: string, otherwise: number): number => Number(given.get(key) ?? otherwise);
  const sendProxy = given.has("send-proxy-v2") ? 2 : given.has("send-proxy") ? 1 : null;
  const intervalNs = timeOf(given.get("inter") ?? "") || INTERVAL_NS;
  const check = {
    intervalNs,
    fastIntervalNs: timeOf(given.get("fastinter") ?? "") || intervalNs,
    downIntervalNs: timeOf(given.get("downinter") ?? "") || intervalNs,
    tls: given.has("check-ssl") || !given.has("port") ? tls : null,
    rise: number("rise", 2),
    fall: number("fall", 3),
    port: number("port", port),
    sendProxy: given.has("check-send-proxy") ? (sendProxy ?? 1) : given.has("port") ? null : sendProxy,
  } as const;
  // HAProxy purges a single idle connection in the third round. One that belongs to a session is not in the pool.
  const pool = settings.value("http-reuse") === "never" ? undefined : given;
  const capacity = Number(pool?.get("pool-max-conn") ?? -1);
  const idleNs = 3 * timeOf(pool?.get("pool-purge-delay") ?? "5s");
  return {
    port,
    idle: { capacity: capacity < 0 ? Infinity : capacity, idleNs },
    weight: given.has("disabled") ? 0 : number("weight", 1),
    tls: given.has("ssl") ? tls : null,
    backup: given.has("backup"),
    check: given.has("check") && !given.has("disabled") ? check : null,
    sendProxy,
    source: sourceOf(given.get("source") ?? settings.value("source")),
  } as const;
}

/**
 * Parses `server NAME ADDRESS[:PORT] …` or `server-template PREFIX COUNT ADDRESS:PORT …`. A template yields
 * one server per resolved address. It adds to `unsupported` what the line alone does not show.
 */
function* serversOf(
  line: ConfigLine,
  settings: ProxySettings,
  file: string,
  unsupported: Use[],
  context: ToolContext,
): Coroutine<ProxiedServer[]> {
  const isTemplate = line.tokens[0] === "server-template";
  const [, name, ...rest] = line.tokens;
  const count = isTemplate ? Number(rest.shift()!.split("-").at(-1)) : 1;
  const [address = "", ...own] = rest;
  const given = parametersOf([...settings.serverDefaults(line), ...own]);
  if (context.process.ns.ipv6 === null) rejectIp6(address, KEY_HINT);
  const [, host, port = settings.lines("bind")[0]?.[0].split(":").at(-1) ?? 0] = /^(.*?)(?::(\d*))?$/.exec(
    address,
  )!;
  // Further forms name a Unix socket, another protocol or an offset from the client's port.
  if (/^(?!ipv[46]@)[\w+]+@|^\/|:[+-]\d+$/.test(host))
    throw new NotModelledError(`the address ${address} of a server of haproxy (${file}:${line.number})`);
  const addresses = (yield* addressesOf(host, context.process)).slice(0, count);
  if (addresses.length === 0 && !isTemplate && !given.has("init-addr"))
    throw new UsageError(
      `[ALERT]    (1) : config : [${file}:${line.number}] : 'server ${name}' : could not resolve address '${host}'.\n[ALERT]    (1) : config : Failed to initialize server(s) addr.`,
      1,
    );
  const isPortKnown =
    /:\d+$/.test(address) ||
    /^[^,]+$/.test(
      settings
        .lines("bind")
        .map(([text]) => text)
        .join(),
    );
  if (!isPortKnown) unsupported.push(["server without a port"]);
  if (given.has("resolvers") && parseIp4(host) === null) unsupported.push(["server resolvers"]);
  const resolves = given.has("resolvers") || (given.get("init-addr") ?? "libc").includes("libc");
  if (!resolves && parseIp4(host) === null) unsupported.push(["server init-addr without libc"]);
  const isSecure = given.has("ssl") || given.has("check-ssl");
  const tls = isSecure ? serverTlsOf(given, settings, context) : null;
  if (isSecure && tls === null)
    throw new UsageError(
      `[ALERT]    (1) : config : [${file}:${line.number}] : 'server ${settings.section.name}/${name}' : verify is enabled by default but no CA file specified.`,
      1,
    );
  const common = settingsOf(given, Number(port), settings, tls);
  return addresses.map((addr, i) => ({ name: isTemplate ? `${name}${i + 1}` : name, addr, ...common }));
}

/** The default algorithm is `random` since version 3.3. Outside an image, the program is Debian's 2.6. */
function defaultsToRandom({ files }: ToolContext): boolean {
  const version = files.get(HAPROXY_VERSION_FILE);
  if (version === undefined) return false;
  const [major, minor] = version.split(".").map(Number);
  return version === "latest" || major > 3 || (major === 3 && minor >= 3);
}

/** `side` is `cli` for a frontend, and `srv` for a backend. */
export const commonSettings = (
  settings: ProxySettings,
  side: "cli" | "srv",
  kernel: Kernel,
): CommonSettings => ({
  http: settings.value("mode") === "http",
  timeout: settings.timeout,
  keepAlive: settings.keepAlive(side),
  forwardsFor: settings.hasOption("forwardfor"),
  closing: settings.closing,
  clientLists: settings.lines().flatMap((words) => (words.includes("src") ? words : [])),
  statsUri: settings.statsUri,
  ...tcpRulesOf(settings, kernel),
});

/** Returns the pool of a section before it has servers. */
export const emptyPoolOf = (settings: ProxySettings, kernel: Kernel): ServerPool => ({
  name: settings.section.name,
  servers: [],
  gaps: [],
  httpCheck: null,
  checksHello: settings.checkOption[0] === "ssl-hello-chk",
  balance: BALANCES[settings.value("balance") ?? ""] ?? "roundrobin",
  retries: Number.parseInt(settings.value("retries") ?? RETRIES, 10) || 0,
  redispatches: settings.hasOption("redispatch"),
  httpRules: settings.section.kind === "listen" ? null : httpRulesOf(settings, kernel),
  serverRules: rulesOf(settings, "use-server", kernel, ([name]) => name),
  ...commonSettings(settings, "srv", kernel),
});

/** Throws UsageError if a server's name does not resolve. */
export function* poolOf(
  settings: ProxySettings,
  file: string,
  gaps: Gaps | null,
  context: ToolContext,
): Coroutine<ServerPool> {
  const servers: ProxiedServer[] = [];
  const unsupported: Use[] = [];
  for (const line of settings.section.lines)
    if (line.tokens[0] === "server" || line.tokens[0] === "server-template")
      servers.push(...(yield* serversOf(line, settings, file, unsupported, context)));
  const hasChoice = servers.filter(({ backup }) => !backup).length > 1;
  if (hasChoice && settings.value("balance") === undefined && defaultsToRandom(context))
    unsupported.push(["the default balance of version 3.3 and later"]);
  const httpCheck = httpCheckOf(settings, unsupported);
  const noted =
    gaps === null ? [] : [...gaps.of(settings), ...unsupported.flatMap((use) => gaps.note(use, settings))];
  return { ...emptyPoolOf(settings, context.machine.kernel), servers, httpCheck, gaps: noted };
}
