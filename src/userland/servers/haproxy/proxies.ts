/** The frontends and backends that a configuration describes. */

import type { PoolLimits } from "../../../host/http/connection-pool.ts";
import type { Ends, ProxyVersion } from "../../../host/http/proxy-protocol.ts";
import type { BindAddress, KeepAlive } from "../../../host/socket.ts";
import type { Gap } from "../gaps.ts";
import type { Visit } from "./gaps.ts";
import type { HttpCheck } from "./http-check.ts";
import type { HttpRules, Rule, TcpRules } from "./rules.ts";
import type { Traffic } from "./samples.ts";
import type { BindTls, ServerTls } from "./ssl.ts";

export interface HealthCheck {
  readonly tls: ServerTls | null;
  readonly intervalNs: number;
  /** The intervals while the state is changing, and while the server is down. */
  readonly fastIntervalNs: number;
  readonly downIntervalNs: number;
  readonly rise: number;
  readonly fall: number;
  readonly port: number;
  /** The version of the PROXY header that checks send, or null for none. */
  readonly sendProxy: ProxyVersion | null;
}

export interface ProxiedServer {
  readonly name: string;
  readonly addr: number;
  readonly port: number;
  readonly weight: number;
  readonly backup: boolean;
  readonly tls: ServerTls | null;
  /** If null, the server is always considered up. */
  readonly check: HealthCheck | null;
  readonly sendProxy: ProxyVersion | null;
  /** The local address (int32) and port of connections to the server. 0 lets the kernel choose. */
  readonly source: { readonly saddr: number; readonly sport: number };
  readonly idle: PoolLimits;
}

/** The connections that end after each response. */
export interface Closing {
  readonly client: boolean;
  readonly server: boolean;
  /** True if the request does not tell the server. */
  readonly isSilent: boolean;
}

/** Returns the value of `timeout NAME` in ns, or undefined if there is no limit. */
export type Timeouts = (name: string) => number | undefined;

/** The settings that a frontend and a backend both have. */
export interface CommonSettings extends TcpRules {
  /** If true, the proxy reads the request head before it picks a server. */
  readonly http: boolean;
  readonly timeout: Timeouts;
  readonly keepAlive: KeepAlive | undefined;
  /** True if requests get an X-Forwarded-For header. */
  readonly forwardsFor: boolean;
  readonly closing: Closing;
  /** The words of the lines that test the client's address. */
  readonly clientLists: readonly string[];
  /** The path of the statistics page, if there is one. */
  readonly statsUri: string | undefined;
}

export interface ServerPool extends CommonSettings {
  readonly gaps: readonly Gap<Visit>[];
  readonly name: string;
  readonly balance: "roundrobin" | "leastconn" | "source" | "first";
  /** True for `option ssl-hello-chk`. */
  readonly checksHello: boolean;
  readonly httpCheck: HttpCheck | null;
  readonly servers: readonly ProxiedServer[];
  /** The number of further attempts after a connection has failed. */
  readonly retries: number;
  /** True if those may go to another server. */
  readonly redispatches: boolean;
  /** Null in a `listen` section, whose listener applies them. */
  readonly httpRules: HttpRules | null;
  /** The `use-server` lines. */
  readonly serverRules: readonly Rule<string>[];
}

export interface Listener extends CommonSettings {
  readonly gaps: readonly Gap<Visit>[];
  /** Shared by the listeners of a section. */
  readonly frontend: { connections: number };
  readonly addr: BindAddress;
  readonly port: number;
  readonly backlog: number;
  /** True if each connection must start with a PROXY header. */
  readonly acceptsProxy: boolean;
  /** TCP_MAXSEG, or 0 for none. */
  readonly mss: number;
  readonly tls: BindTls | null;
  readonly httpRules: HttpRules;
  /** All that `route` can return. Null if the listener has no servers, and may answer by itself. */
  readonly pools: readonly ServerPool[] | null;
  route(traffic: Traffic): ServerPool;
  /** Called when a request or, in TCP mode, a connection ends. */
  readonly onServed: ((one: ServedConnection) => void) | undefined;
}

/** The log record of a request or, in TCP mode, of a connection. */
export interface ServedConnection {
  readonly client: Ends;
  readonly pool: string;
  /** The server that accepted the connection or, failing that, the last one tried. Null if none was available. */
  server: string | null;
  isConnected: boolean;
  /** The request head as the client sent it, or "" in TCP mode. */
  readonly head: string;
  /** The status of the response, or -1. */
  status: number;
  bytes: number;
  /** The two letters that say why and in which phase the session ended, such as `cD`; `--` for a normal end. */
  termination: string;
  readonly startNs: number;
  connectedNs: number;
  /** Null if the server has not responded. */
  respondedNs: number | null;
  endNs: number;
}
