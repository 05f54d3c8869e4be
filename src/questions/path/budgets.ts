/** Calculates how many connections each table and port range allows, from what a sample of connections takes. */

import { natGatewayOf } from "../../engine/nat-gateway/gateway.ts";
import { conntrackOf } from "../../engine/netfilter/conntrack/conntrack-net.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { localPortCount, type Pool, poolId, readPools, TIME_WAIT_SEC } from "../../inspect/state/pools.ts";
import { assumedValues, originIn } from "./origin.ts";
import type { Probe } from "./probe.ts";
import type { Prober } from "./prober.ts";
import type { AssumedValue, Capacity } from "./types.ts";

/** A pool that fewer of the connections use has only met the lab's own traffic. */
const MIN_SHARE = 0.02;
/** With this many candidates on average, over 99% of the evictions from a conntrack table find one. */
const SURE_EVICTION = 5;

/** What one pool allows. */
export interface Budget {
  readonly capacity: Capacity;
  readonly count: number;
  /** Infinity if closed connections cannot fill it. */
  readonly perSecond: number;
  /** The time for which a closed connection keeps its entry. */
  readonly lingerSec: number;
  /** The assumed values of a gateway behind `lingerSec`. */
  readonly assumedTimers?: readonly AssumedValue[];
}

export const poolsById = ({ lab }: Prober): Map<string, Pool> =>
  new Map(readPools(lab).map((pool) => [poolId(pool), pool]));

function capacityOf({
  ns,
  setting,
  kind,
  gatewayKey,
}: Pick<Pool, "ns" | "setting" | "kind" | "gatewayKey">): Capacity {
  const isRejected = gatewayKey !== undefined && natGatewayOf(ns)!.settings.exhausted !== "drop";
  const symptom = kind === "local-ports" || isRejected ? "error" : "silence";
  return { ...originIn(ns, setting, gatewayKey === undefined ? [] : [gatewayKey]), measured: false, symptom };
}

/** Returns the typical time until the entries that were added to a pool are free. */
function lingerSecOf(pool: Pool | undefined, before: Pool | undefined, nowNs: number): number {
  const old = new Set(before?.freeNs);
  const added = (pool?.freeNs ?? []).filter((freeNs) => !old.has(freeNs)).sort((a, b) => a - b);
  // The outer flows of a tunnel can be two thirds of the entries, and they end sooner.
  const typicalNs = added[Math.floor(added.length * 0.75)] ?? nowNs;
  return Math.max(0, Math.ceil((typicalNs - nowNs) / SEC));
}

/** Closes the open probes `held`, and returns the budgets that they used. `before` was read before they were opened. */
export function closeAndBudget(
  prober: Prober,
  held: readonly Probe[],
  before: ReadonlyMap<string, Pool>,
): Budget[] {
  const { lab, from, isUdp } = prober;
  const open = poolsById(prober);
  const tracked = Map.groupBy(
    prober.footprint.follow(lab).filter(({ table }) => table === "conntrack"),
    ({ ns }) => ns,
  );
  for (const probe of held) {
    probe.close();
    prober.run(0);
  }
  prober.run(2 * prober.flightNs);
  const closed = poolsById(prober);
  const localPorts = localPortCount(from);
  const budgets = [...open].flatMap(([id, pool]): Budget[] => {
    const used = before.get(id)?.freeNs.length ?? 0;
    // A full conntrack table evicts the unanswered outer flows of a tunnel, so they do not count.
    const taken = pool.kind === "conntrack" ? (tracked.get(pool.ns)?.length ?? 0) : pool.freeNs.length - used;
    const share = Math.min(1, taken / held.length);
    if (share < MIN_SHARE) return [];
    const count = Math.floor((pool.limit - used) / share);
    const readSec = lingerSecOf(closed.get(id), before.get(id), lab.sim.now);
    const lingerSec = pool.kind === "local-ports" ? Math.min(readSec, TIME_WAIT_SEC) : readSec;
    // A connection from a port that was used before takes over the old entry, except in a gateway's rest.
    const isReused = count > localPorts && (isUdp || pool.gatewayKey === undefined);
    const isEvicted =
      isUdp &&
      pool.kind === "conntrack" &&
      conntrackOf(pool.ns).limits.evictionCandidates(pool.limit) >= SURE_EVICTION;
    const perSecond = isReused || isEvicted ? Infinity : count / lingerSec;
    const timers = isUdp ? ["udp", "rest"] : ["rest"];
    const assumedTimers = pool.gatewayKey === undefined ? [] : assumedValues(pool.ns, timers);
    return [{ capacity: capacityOf(pool), count, perSecond, lingerSec, assumedTimers }];
  });
  // The pools lack the ports of UDP, and those of the client that stands outside of dumps.
  if (!isUdp && [...open.values()].some(({ kind, ns }) => kind === "local-ports" && ns === from))
    return budgets;
  const lingerSec = isUdp ? 0 : TIME_WAIT_SEC;
  const capacity = capacityOf({ ns: from, setting: "net.ipv4.ip_local_port_range", kind: "local-ports" });
  return [...budgets, { capacity, count: localPorts, perSecond: localPorts / lingerSec, lingerSec }];
}
