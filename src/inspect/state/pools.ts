/** Reads the tables and port ranges that connections use up, with their limits and their entries. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { ipvsOf } from "../../engine/ipvs/ip-vs.ts";
import { ipvsWheel } from "../../engine/ipvs/wheel.ts";
import { natGatewayOf } from "../../engine/nat-gateway/gateway.ts";
import { type PortLimit, sharesPorts } from "../../engine/nat-gateway/ports.ts";
import type { Session } from "../../engine/nat-gateway/session.ts";
import { type Conn, IPS_SRC_NAT } from "../../engine/netfilter/conntrack/conn.ts";
import { conntrackOf } from "../../engine/netfilter/conntrack/conntrack-net.ts";
import { NF_NAT_RANGE_MAP_IPS, NF_NAT_RANGE_PROTO_SPECIFIED } from "../../engine/netfilter/nat/nat-range.ts";
import { nfNatMayKill } from "../../engine/netfilter/nat/unique-tuple.ts";
import { JIFFY_NS } from "../../engine/sim/timer-wheel.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { TcpTimewaitSock } from "../../engine/tcp/tcp-minisocks.ts";
import { tcpOf } from "../../engine/tcp/tcp-net.ts";
import { compareIp } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { isSourceNat, positionText, type RuleView, rulesOf } from "../../lab/rules/view.ts";

/** The timer wheel adds up to 4 s to this, depending on the moment of the close. */
export const TIME_WAIT_SEC = 60;

/** Source NAT without a range uses the ports from 1024. */
const DEFAULT_NAT_PORTS = 64_512;
/**
 * A kernel that reuses ports can take each closed connection's with a probability of one half. From this many ports on,
 * fewer than one SYN in 10,000 finds none.
 */
const MIN_REUSED_PORTS = 16;

/** A limited number of entries or ports. Most port ranges are a separate pool for each destination. */
export interface Pool {
  readonly kind: "conntrack" | "local-ports" | "nat-ports" | "ipvs";
  readonly ns: NetNs;
  /** The sysctl, gateway key or rule that sets the limit. */
  readonly setting: string;
  readonly gatewayKey?: PortLimit;
  /** Tells the pools of one setting apart, and is the same in every reading. */
  readonly key: string;
  readonly limit: number;
  /** The time at which each entry becomes free without further packets. Infinity for an open socket. */
  readonly freeNs: readonly number[];
}

/** Identifies a pool in every reading. */
export const poolId = ({ ns, setting, key }: Pool): string => `${ns.kernel.name} ${ns.id} ${setting} ${key}`;

function conntrackPools(ns: NetNs): Pool[] {
  const conntrack = conntrackOf(ns);
  conntrack.refreshAll();
  const conns = [...conntrack.list].filter(({ timeoutNs }) => timeoutNs > conntrack.now);
  const table: Pool = {
    kind: "conntrack",
    ns,
    setting: "net.netfilter.nf_conntrack_max",
    key: "",
    limit: conntrack.limits.max || Infinity,
    freeNs: conns.map(({ timeoutNs }) => timeoutNs),
  };
  const translated = conns.filter(({ status }) => (status & IPS_SRC_NAT) !== 0);
  const byFamily = [...Map.groupBy(translated, ({ family }) => family).values()];
  return [table, ...byFamily.flatMap((group) => sourceNatPools(ns, group))];
}

const hasPortRange = (rule: RuleView): boolean =>
  isSourceNat(rule) && rule.nat !== null && (rule.nat.flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0;

function isInRange({ replDst, replDport }: Conn, rule: RuleView): boolean {
  const { flags, minAddr, maxAddr, minPort, maxPort } = rule.nat!;
  if (replDport < minPort || replDport > maxPort) return false;
  if ((flags & NF_NAT_RANGE_MAP_IPS) === 0) return true;
  return compareIp(minAddr, replDst) <= 0 && compareIp(replDst, maxAddr) <= 0;
}

const portCount = ({ nat }: RuleView): number => nat!.maxPort - nat!.minPort + 1;

/** An entry does not record its rule, so a client gets the narrowest range that holds all its translations. */
function sourceNatPools(ns: NetNs, conns: readonly Conn[]): Pool[] {
  const rules = rulesOf(ns, "nat", conns[0].family).filter(hasPortRange);
  rules.sort((a, b) => portCount(a) - portCount(b));
  const ruleOf = (own: readonly Conn[]): RuleView | undefined =>
    rules.find((rule) => own.every((conn) => isInRange(conn, rule)));
  const byDestination = Map.groupBy(
    conns,
    (one) => `${one.proto} ${one.replDst} ${one.replSrc} ${one.replSport}`,
  );
  return [...byDestination].flatMap(([key, group]) => {
    const clients = [...Map.groupBy(group, ({ origSrc }) => origSrc).values()];
    return [...Map.groupBy(clients, ruleOf)].map(([rule, members]): Pool => {
      const limit = rule === undefined ? DEFAULT_NAT_PORTS : portCount(rule);
      const reuses = ns.kernel.natReusesClosedPorts && limit >= MIN_REUSED_PORTS;
      const holders = members.flat().filter((conn) => !(reuses && nfNatMayKill(conn)));
      return {
        kind: "nat-ports",
        ns,
        setting: rule === undefined ? "the ports of one address" : `rule ${positionText(rule)}`,
        key,
        limit,
        freeNs: holders.map(({ timeoutNs }) => timeoutNs),
      };
    });
  });
}

/** Returns the key of the pool from which a connected socket has its port. */
export const localPortsKey = ({ saddr, daddr, dport }: Sock): string => `${saddr} ${daddr} ${dport}`;

export function localPortCount(ns: NetNs): number {
  const net = ipv4Of(ns);
  const [low, high] = net.localPortRange;
  let count = 0;
  for (let port = low; port <= high; port++) if (!net.isReservedPort(port)) count++;
  return count;
}

function localPortPools(ns: NetNs): Pool[] {
  const [low, high] = ipv4Of(ns).localPortRange;
  const sockets = tcpOf(ns)
    .sockets()
    .filter(({ sport, dport }) => dport !== 0 && low <= sport && sport <= high);
  if (sockets.length === 0) return [];
  const limit = localPortCount(ns);
  return [...Map.groupBy(sockets, localPortsKey)].map(([key, group]) => ({
    kind: "local-ports",
    ns,
    setting: "net.ipv4.ip_local_port_range",
    key,
    limit,
    freeNs: group.map((sk) =>
      sk instanceof TcpTimewaitSock ? Math.min(sk.timer.expiresNs, sk.reusableNs) : Infinity,
    ),
  }));
}

/** The sessions of one mapping share a port, which the last of them frees. */
function portsFreeNs(sessions: readonly Session[]): number[] {
  const ports = new Map<number, number>();
  for (const { ends, freeNs } of sessions)
    ports.set(ends.publicPort, Math.max(freeNs, ports.get(ends.publicPort) ?? 0));
  return [...ports.values()];
}

function gatewayPools(ns: NetNs): Pool[] {
  const gateway = natGatewayOf(ns);
  if (gateway === null || gateway.settings.mapping === "none") return [];
  const { table, settings } = gateway;
  const sessions = table.all().filter((session) => session.holdsPort && table.hasSharedPort(session));
  const destinationOf = ({ ends }: Session): string => `${ends.proto} ${ends.remoteAddr} ${ends.remotePort}`;
  const scopeOf = (session: Session): string =>
    sharesPorts(settings, session.ends.proto) ? destinationOf(session) : `${session.ends.proto}`;
  const pools = (name: PortLimit, limit: number, keyOf: (session: Session) => string): Pool[] =>
    [...Map.groupBy(sessions, keyOf)].map(([key, group]) => ({
      kind: "nat-ports",
      ns,
      setting: `\`${name}\` of ${settings.preset}`,
      gatewayKey: name,
      key,
      limit,
      freeNs: portsFreeNs(group),
    }));
  return [
    ...pools("quota", settings.quota, (session) => `${session.ends.insideAddr} ${scopeOf(session)}`),
    ...pools("per-destination", settings["per-destination"], destinationOf),
    ...pools("ports", settings.ports.last - settings.ports.first + 1, scopeOf),
  ];
}

/** A service refuses connections when all its real servers are at their thresholds. Closed connections count too. */
export function ipvsPools(ns: NetNs): Pool[] {
  if (ns.ipvs === null) return [];
  const { services, conns } = ipvsOf(ns);
  const { sim } = ns.kernel;
  return services.flatMap(({ key, dests }): Pool | [] => {
    const servers = dests.filter(({ weight }) => weight > 0);
    if (servers.length === 0 || servers.some(({ upperThreshold }) => upperThreshold === 0)) return [];
    const own = conns.list().filter(({ dest, template }) => !template && servers.includes(dest!));
    return {
      kind: "ipvs",
      ns,
      setting: "ipvsadm --u-threshold",
      key: JSON.stringify(key),
      limit: servers.reduce((sum, { upperThreshold }) => sum + upperThreshold, 0),
      freeNs: own.map(({ expires }) => sim.now + (expires - ipvsWheel.jiffiesNow(sim)) * JIFFY_NS),
    };
  });
}

/** Invented machines say nothing about the real network, and are left out. */
export function realNamespaces(lab: Lab): NetNs[] {
  return lab.spec.machines
    .filter(({ name, isInvented, isOutside }) => !isInvented && !isOutside && lab.machine(name).isOn)
    .flatMap(({ name }) => lab.machine(name).kernel.namespaces);
}

/** Returns the conntrack tables and port ranges that have entries. */
export function readPools(lab: Lab): Pool[] {
  return realNamespaces(lab)
    .flatMap((ns) => [...conntrackPools(ns), ...localPortPools(ns), ...gatewayPools(ns)])
    .filter(({ limit, freeNs }) => limit < Infinity && freeNs.length > 0);
}
