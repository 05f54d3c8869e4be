/** Builds the listeners of a `frontend` or `listen` section. */

import type { Kernel } from "../../../engine/core/kernel.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { anyIp6, type BindAddress } from "../../../host/socket.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { addressesOf, commonSettings, emptyPoolOf } from "./backend.ts";
import { parametersOf, type Section } from "./config.ts";
import type { Listener, ServerPool } from "./proxies.ts";
import { ProxySettings } from "./proxy-settings.ts";
import { firstAction, httpRulesOf, rulesOf } from "./rules.ts";
import { formatOf } from "./samples.ts";
import { bindTlsOf } from "./ssl.ts";
import { isBindable } from "./support.ts";

const fallbackOf = (settings: ProxySettings): string =>
  settings.value("default_backend") ?? (settings.section.kind === "listen" ? settings.section.name : "");

/** Returns the function that applies the `use_backend` rules in order and then the default backend. */
function routerOf(settings: ProxySettings, pools: readonly ServerPool[], kernel: Kernel): Listener["route"] {
  const rules = rulesOf(settings, "use_backend", kernel, ([name = ""]) => formatOf(name));
  const missing: Section = { kind: "backend", name: fallbackOf(settings), lines: [] };
  const named = (name: string | undefined): ServerPool | undefined =>
    pools.find((pool) => pool.name === name);
  const fallback = named(missing.name) ?? emptyPoolOf(new ProxySettings(missing, [], []), kernel);
  return (traffic) => named(firstAction(rules, traffic)?.(traffic)) ?? fallback;
}

function poolsOf(settings: ProxySettings, all: readonly ServerPool[]): Listener["pools"] {
  const names = [fallbackOf(settings), ...settings.lines("use_backend").map(([name = ""]) => name)];
  const pools = all.filter(({ name }) => names.some((one) => one === name || one.includes("%")));
  const mayAnswer =
    pools.length > 0 ||
    ["stats", "http-request", "redirect", "monitor-uri"].some((one) => settings.lines(one).length > 0);
  const hasServers = pools.some(({ servers }) => servers.length > 0);
  return settings.value("mode") === "http" && mayAnswer && !hasServers ? null : pools;
}

/** Without any limit, `maxconn` follows from the limit of open files, and exceeds net.core.somaxconn. */
const backlogOf = (bind: ReadonlyMap<string, string>, settings: ProxySettings): number =>
  [
    bind.get("backlog"),
    settings.value("backlog"),
    bind.get("maxconn"),
    settings.value("maxconn"),
    settings.global("maxconn"),
  ]
    .map(Number)
    .find((limit) => limit > 0) ?? Infinity;

/** Throws NotModelledError for a relative `mss`. */
export function* listenersOf(
  settings: ProxySettings,
  pools: readonly ServerPool[],
  onServed: Listener["onServed"],
  gaps: Listener["gaps"],
  context: ToolContext,
): Coroutine<Listener[]> {
  const { process } = context;
  const { kernel } = context.machine;
  const common = {
    route: routerOf(settings, pools, kernel),
    pools: poolsOf(settings, pools),
    httpRules: httpRulesOf(settings, kernel),
    ...commonSettings(settings, "cli", kernel),
    onServed,
    gaps,
    frontend: { connections: 0 },
  };
  const listeners: Listener[] = [];
  for (const [addresses = "", ...words] of settings.lines("bind")) {
    const given = parametersOf(words);
    const mss = given.get("mss") ?? "0";
    if (!/^\d+$/.test(mss)) throw new NotModelledError(`mss ${mss} of haproxy; give a number of bytes`);
    const tls = given.has("ssl") ? bindTlsOf(words, settings, context) : null;
    for (const text of addresses.split(",").filter((one) => isBindable(one, kernel.hasIpv6))) {
      const bound = yield* bindAddress(text, given, process);
      listeners.push({
        ...common,
        ...bound,
        backlog: backlogOf(given, settings),
        tls,
        mss: Number(mss),
        acceptsProxy: given.has("accept-proxy"),
      });
    }
  }
  return listeners;
}

/** Parses `[HOST]:PORT`. Throws UsageError for an unknown host. */
function* bindAddress(
  text: string,
  given: ReadonlyMap<string, string>,
  process: Process,
): Coroutine<{ addr: BindAddress; port: number }> {
  const at = text.lastIndexOf(":");
  const host = text.slice(0, at);
  const port = Number(text.slice(at + 1));
  if (/^(?:ipv6@\*?|(?:ipv[46]@)?(?:::|\[::\]))$/.test(host)) {
    if (given.has("v6only") && process.ns.ipv6 !== null) return { addr: "ip6-only", port };
    return { addr: given.has("v4v6") ? "dual-stack" : anyIp6(process.ns), port };
  }
  const [addr] = /^(?:ipv4@)?\*?$/.test(host) ? [0] : yield* addressesOf(host, process);
  if (addr === undefined)
    throw new UsageError(`[ALERT]    (1) : config : 'bind' : invalid address: '${host}' in '${text}'`, 1);
  return { addr, port };
}
