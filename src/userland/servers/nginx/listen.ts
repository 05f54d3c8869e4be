/** The `listen` directive. */
import { SEC } from "../../../engine/sim/sim.ts";
import { parseIp4 } from "../../../engine/wire/address.ts";
import type { KeepAlive } from "../../../host/socket.ts";
import { timeNs } from "./scope.ts";
import { type Directive, emerg } from "./syntax.ts";

export interface Listen {
  /** An int32 address, or 0 for all. */
  readonly addr: number;
  readonly port: number;
  readonly backlog: number;
  readonly keepAlive: KeepAlive | undefined;
  /** True if each connection must start with a PROXY header. */
  readonly acceptsProxy: boolean;
  readonly isSecure: boolean;
}

export const DEFAULT_LISTEN: Listen = {
  addr: 0,
  port: 80,
  backlog: 511,
  keepAlive: undefined,
  acceptsProxy: false,
  isSecure: false,
};

/** Parses `on`, `off` or `[IDLE]:[INTERVAL]:[COUNT]`. */
function keepAliveOf(text = "off"): KeepAlive | undefined {
  if (text === "off") return undefined;
  const [idle, interval, count] = text === "on" ? [] : text.split(":");
  const seconds = (time = ""): number => (time === "" ? 0 : timeNs(time) / SEC);
  return { idleSec: seconds(idle), intervalSec: seconds(interval), probes: Number(count ?? 0) };
}

/** Returns null for IPv6, QUIC and Unix sockets, which a lab cannot reach. Throws UsageError for an unknown host. */
export function parseListen({ args: [given, ...parameters], at }: Directive): Listen | null {
  const text = parameters.includes("ipv6only=off") ? given.replace("[::]", "*") : given;
  if (text.startsWith("[") || text.startsWith("unix:") || parameters.includes("quic")) return null;
  const [, host = "", port] = /^(?:(.*):)?(\d+)$/.exec(text) ?? ["", text, "80"];
  const addr = host === "" || host === "*" ? 0 : parseIp4(host);
  if (addr === null) throw emerg(`host not found in "${text}" of the "listen" directive`, at);
  const value = (name: string): string | undefined =>
    parameters.find((one) => one.startsWith(`${name}=`))?.slice(name.length + 1);
  return {
    addr,
    port: Number(port),
    backlog: Number(value("backlog") ?? DEFAULT_LISTEN.backlog),
    keepAlive: keepAliveOf(value("so_keepalive")),
    acceptsProxy: parameters.includes("proxy_protocol"),
    isSecure: parameters.includes("ssl"),
  };
}

/** Combines the directives for one address and port. A parameter on one of them applies to the socket. */
export const mergeListens = (all: readonly Listen[]): Listen => ({
  addr: all[0].addr,
  port: all[0].port,
  backlog: all.find(({ backlog }) => backlog !== DEFAULT_LISTEN.backlog)?.backlog ?? DEFAULT_LISTEN.backlog,
  keepAlive: all.find(({ keepAlive }) => keepAlive !== undefined)?.keepAlive,
  acceptsProxy: all.some(({ acceptsProxy }) => acceptsProxy),
  isSecure: all.some(({ isSecure }) => isSecure),
});
