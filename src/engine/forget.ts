/** Removes what packets have taught a namespace. Its configuration stays, and so do sets and the lists of `recent`. */

import { bridgeOf } from "./bridge/br-private.ts";
import type { NetNs } from "./core/net-ns.ts";
import { conntrackDelete, conntrackFlush, conntrackFlushExpectations } from "./ctl/conntrack.ts";
import { neighbourFlush } from "./ctl/neighbour.ts";
import { routeFlushCache } from "./ctl/route.ts";
import { wgOf } from "./drivers/wireguard/device.ts";
import { NUD_NOARP, NUD_PERMANENT, NUD_VALID } from "./inet/neighbour.ts";
import { ipvsOf } from "./ipvs/ip-vs.ts";
import { natGatewayOf } from "./nat-gateway/gateway.ts";
import { vxlanOf } from "./vxlan/vxlan-private.ts";
import { IPPROTO_ESP } from "./wire/ipv4.ts";

const CONFIGURED = NUD_PERMANENT | NUD_NOARP;

function expireIpvs(ns: NetNs): void {
  if (ns.ipvs === null) return;
  const { conns } = ipvsOf(ns);
  // A template outlasts the connections that it controls.
  for (const isTemplate of [false, true])
    for (const conn of [...conns.list()]) if (conn.template === isTemplate) conns.expire(conn);
}

const TABLES = {
  flows(ns: NetNs): void {
    // A snapshot may return to the present history, which must not get these deletions either.
    ns.history.clear();
    expireIpvs(ns);
    conntrackFlush(ns, 0);
    conntrackFlushExpectations(ns);
    natGatewayOf(ns)?.flush();
    ns.history.clear();
  },
  /** The part of `flows` with which stateful firewalls admit ESP. */
  esp(ns: NetNs): void {
    conntrackDelete(ns, { proto: IPPROTO_ESP }, 0);
    ns.history.disown(IPPROTO_ESP);
    natGatewayOf(ns)?.flushMembers(IPPROTO_ESP);
  },
  /** Path MTUs and redirects. */
  routes(ns: NetNs): void {
    routeFlushCache(ns, 4);
    if (ns.ipv6 !== null) routeFlushCache(ns, 6);
  },
  arp(ns: NetNs): void {
    neighbourFlush(ns, ({ nudState }) => (nudState & CONFIGURED) === 0);
  },
  ndisc(ns: NetNs): void {
    if (ns.ipv6 !== null) neighbourFlush(ns, ({ nudState }) => (nudState & NUD_VALID & ~CONFIGURED) !== 0, 6);
  },
  fdb(ns: NetNs): void {
    for (const dev of ns.devices()) {
      vxlanOf(dev)?.fdb.flushDynamic();
      const br = bridgeOf(dev);
      for (const entry of br?.fdb.list(ns.kernel.sim.now, br.ageingNs) ?? [])
        if (!entry.local && !entry.isStatic && !entry.isExternal) br!.fdb.delete(entry);
    }
    ns.kernel.invalidateFlows();
  },
  /** Sessions, and the endpoints to which peers have roamed. */
  wireguard(ns: NetNs): void {
    for (const peer of ns.devices().flatMap((dev) => wgOf(dev)?.peers ?? [])) {
      peer.stop();
      Object.assign(peer.endpoint, peer.configuredEndpoint, { source: 0 });
    }
    ns.kernel.invalidateFlows();
  },
};

type LearnedTable = keyof typeof TABLES;

const ALL: readonly LearnedTable[] = ["flows", "routes", "arp", "ndisc", "fdb", "wireguard"];

/** Empties some tables, or all. It leaves no history, so that no diagnosis blames these deletions for a later loss. */
export function forgetLearned(ns: NetNs, tables: readonly LearnedTable[] = ALL): void {
  for (const table of tables) TABLES[table](ns);
}
