/** The `virtual_server` blocks of a keepalived.conf, with the defaults of keepalived 2.2.7. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  type DestSpec,
  defaultServiceOptions,
  type Forward,
  fwmarkService,
  SCHEDULERS,
  type ServiceKey,
  type ServiceOptions,
} from "../../../engine/ctl/ipvs.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { complain, type Statement } from "./blocks.ts";
import type { CheckConfig, HttpCheck } from "./health-check.ts";
import { configError } from "./lines.ts";
import { notifyScript, type Script } from "./script.ts";
import {
  addressOf,
  deviceOf,
  find,
  findAll,
  firstOfEach,
  integerOf,
  required,
  requiredInteger,
  unmodelled,
} from "./values.ts";

export interface RealServerConfig {
  readonly dest: DestSpec;
  readonly checks: readonly CheckConfig[];
  /** Whether a failed server stays in the table with weight 0 (`inhibit_on_failure`). */
  readonly inhibits: boolean;
  readonly notifyUp: Script | undefined;
  readonly notifyDown: Script | undefined;
}

export interface VirtualServerConfig {
  readonly key: ServiceKey;
  readonly options: ServiceOptions;
  readonly servers: readonly RealServerConfig[];
  /** The total weight of live servers below which the sorry server replaces them. */
  readonly quorum: number;
  readonly sorryServer: DestSpec | null;
  readonly quorumUp: Script | undefined;
  readonly quorumDown: Script | undefined;
}

/** A block followed by those that enclose it, from which it inherits settings. */
type Scope = readonly Statement[];

const FORWARDS: Readonly<Record<string, Forward>> = { NAT: "Masq", DR: "Route", TUN: "Tunnel" };
const MAX_INT = 0x7fffffff;
const PERSISTENCE_SEC = 360;

const inherited = (scope: Scope, ...names: string[]): Statement | undefined =>
  scope.map((block) => find(block, ...names)).find((found) => found !== undefined);

/** Reads a switch, which is on if it has no argument. */
const isOn = (statement: Statement | undefined): boolean =>
  statement !== undefined && !/^(?:false|no|off)$/.test(statement.args[0] ?? "");

function timerNs(scope: Scope, keyword: string, otherwiseNs: number, minNs = 0): number {
  const statement = inherited(scope, keyword);
  if (statement === undefined) return otherwiseNs;
  const ns = Math.round(Number(statement.args[0]) * SEC);
  if (Number.isFinite(ns) && ns >= minNs) return ns;
  complain(statement, `${keyword} must be a ${minNs > 0 ? "positive " : ""}number of seconds - ignoring`);
  return otherwiseNs;
}

/** Parses the arguments `ADDRESS [PORT]`. */
function endpointOf(statement: Statement, defaultPort: number): { addr: number; port: number } {
  const [address, port = String(defaultPort)] = statement.args;
  if (!/^\d+$/.test(port) || Number(port) > 0xffff) throw configError(statement, `'${port}' is not a port`);
  return { addr: addressOf(statement, address), port: Number(port) };
}

function keyOf(virtual: Statement): ServiceKey {
  const [kind, ...rest] = virtual.args;
  if (kind === "group") throw unmodelled(virtual);
  const family = find(virtual, "ip_family");
  if (family?.args[0] === "inet6") throw unmodelled(family);
  if (kind === "fwmark")
    return fwmarkService(requiredInteger({ ...virtual, keyword: kind, args: rest }, 1, 0xffffffff) | 0);
  const protocol = find(virtual, "protocol");
  const name = protocol?.args[0]?.toUpperCase() ?? "UDP";
  if (name !== "TCP" && name !== "UDP") throw unmodelled(protocol!);
  return { fwmark: 0, protocol: name === "TCP" ? IPPROTO_TCP : IPPROTO_UDP, ...endpointOf(virtual, 0) };
}

function optionsOf(virtual: Statement): ServiceOptions {
  const algorithm = find(virtual, "lb_algo", "lvs_sched");
  const scheduler = SCHEDULERS.find((name) => name === (algorithm?.args[0] ?? "wlc"));
  if (scheduler === undefined) throw unmodelled(algorithm!);
  const persistence = find(virtual, "persistence_timeout");
  const granularity = find(virtual, "persistence_granularity");
  const timeout = persistence?.args.length === 0 ? PERSISTENCE_SEC : integerOf(persistence, 0, MAX_INT);
  return {
    ...defaultServiceOptions(scheduler),
    persistentSec: timeout || (granularity === undefined ? 0 : PERSISTENCE_SEC),
    netmask: granularity === undefined ? -1 : addressOf(granularity, granularity.args[0]),
    onePacket: isOn(find(virtual, "ops")),
    shPort: isOn(find(virtual, "sh-port")),
    shFallback: isOn(find(virtual, "sh-fallback")),
  };
}

function destOf(server: Statement, virtual: Statement, key: ServiceKey): DestSpec {
  const method = inherited([server, virtual], "lb_kind", "lvs_method");
  const [name = "NAT", ...tunnel] = method?.args ?? [];
  if (name === "TUN" && tunnel.length > 0 && tunnel.join(" ") !== "type ipip") throw unmodelled(method!);
  const { addr, port } = endpointOf(server, key.port);
  return {
    addr,
    // Only NAT can change the port.
    port: name === "NAT" ? port : key.port,
    forward: FORWARDS[name],
    weight: integerOf(
      server.keyword === "real_server" ? inherited([server, virtual], "weight") : undefined,
      0,
      MAX_INT,
      1,
    ),
    upperThreshold: integerOf(find(server, "uthreshold"), 0, MAX_INT),
    lowerThreshold: integerOf(find(server, "lthreshold"), 0, MAX_INT),
  };
}

function httpOf(scope: Scope, defaultHost: string): HttpCheck {
  const url = required(scope[0], "url");
  if (findAll(scope[0], "url").length > 1)
    throw unmodelled({ ...url, keyword: "HTTP_GET with more than one url" });
  const codes = find(url, "status_code");
  const statuses = (codes?.args ?? ["200-299"]).map((text) => {
    const [, low, high = low] = /^(\d{3})(?:-(\d{3}))?$/.exec(text) ?? [];
    if (low === undefined) throw configError(codes!, `'${text}' is not a status code`);
    return [Number(low), Number(high)] as const;
  });
  const host = inherited([url, ...scope], "virtualhost")?.args[0] ?? defaultHost;
  return { path: find(url, "path")?.args[0] ?? "/", host, statuses };
}

function checkOf(scope: Scope, server: { addr: number; port: number }, ns: NetNs): CheckConfig {
  const [check] = scope;
  const isHttp = check.keyword === "HTTP_GET";
  const [target, source, device] = ["connect_ip", "bindto", "bind_if"].map((name) => find(check, name));
  const addr = target === undefined ? server.addr : addressOf(target, target.args[0]);
  const port = integerOf(find(check, "connect_port"), 1, 0xffff, server.port);
  if (port === 0) throw configError(check, `${check.keyword} needs a connect_port`);
  const intervalNs = timerNs(scope, "delay_loop", 60 * SEC, 1);
  return {
    addr,
    port,
    connect: {
      timeoutNs: timerNs(scope, "connect_timeout", 5 * SEC, 1),
      saddr: source === undefined ? 0 : addressOf(source, source.args[0]),
      sport: integerOf(find(check, "bind_port"), 0, 0xffff),
      device: device === undefined ? undefined : deviceOf(ns, device, device.args[0]),
    },
    http: isHttp ? httpOf(scope, `${formatIp4(addr)}:${port}`) : null,
    startsDown: isOn(inherited(scope, "alpha")),
    intervalNs,
    warmupNs: timerNs(scope, "warmup", intervalNs),
    retries: integerOf(inherited(scope, "retry", "nb_get_retry"), 0, MAX_INT, 1),
    retryDelayNs: timerNs(scope, "delay_before_retry", (isHttp ? 3 : 1) * SEC),
  };
}

function realServerOf(real: Statement, virtual: Statement, key: ServiceKey, ns: NetNs): RealServerConfig {
  const checks = real.block.filter(({ keyword }) => keyword === "TCP_CHECK" || keyword === "HTTP_GET");
  return {
    dest: destOf(real, virtual, key),
    checks: checks.map((check) => checkOf([check, real, virtual], endpointOf(real, key.port), ns)),
    inhibits: isOn(inherited([real, virtual], "inhibit_on_failure")),
    notifyUp: notifyScript(real, "notify_up"),
    notifyDown: notifyScript(real, "notify_down"),
  };
}

/** Throws UsageError for an invalid block, or NotModelledError. */
export function virtualServerOf(virtual: Statement, ns: NetNs): VirtualServerConfig {
  const key = keyOf(virtual);
  const options = optionsOf(virtual);
  if (key.fwmark === 0 && key.port === 0 && options.persistentSec === 0)
    throw configError(virtual, "a virtual_server without a port needs a persistence_timeout");
  const sorry = find(virtual, "sorry_server");
  const reals = firstOfEach(findAll(virtual, "real_server"), ({ args }) => `real_server ${args.join(" ")}`);
  return {
    key,
    options,
    servers: reals.map((real) => realServerOf(real, virtual, key, ns)),
    quorum: integerOf(find(virtual, "quorum"), 1, MAX_INT),
    sorryServer: sorry === undefined ? null : destOf(sorry, virtual, key),
    quorumUp: notifyScript(virtual, "quorum_up"),
    quorumDown: notifyScript(virtual, "quorum_down"),
  };
}
