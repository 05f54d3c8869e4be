/** Attaches the watcher to every layer of a namespace. A netfilter hook without a declaration is approximate. */

import {
  type Hook,
  type HookEntry,
  type HookFn,
  NF_ACCEPT,
  NF_INET_NUMHOOKS,
  NF_INET_POST_ROUTING,
  NF_INET_PRE_ROUTING,
  NF_IP_PRI_CONNTRACK_CONFIRM,
} from "../../../engine/core/hooks.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { PACKET_HOST, type Skb } from "../../../engine/core/skb.ts";
import { ipv4Of } from "../../../engine/ipv4/ipv4-net.ts";
import { natGatewayOf } from "../../../engine/nat-gateway/gateway.ts";
import { conntrackOf, ctOf } from "../../../engine/netfilter/conntrack/conntrack-net.ts";
import { nftOf } from "../../../engine/netfilter/nft/nft-table.ts";
import { xtOf } from "../../../engine/netfilter/x-tables.ts";
import { eventOf } from "../../../engine/trace/events.ts";
import { ipProtocol } from "../../../engine/wire/inet.ts";
import { ipNumber } from "../../../engine/wire/ip-number.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { hooksOf } from "../../../lab/import/families.ts";
import { familiesIn } from "../../../lab/network/underlay.ts";
import { DESTINATION, Partition, PORT, SOURCE, SOURCE_PORT, single } from "../../../lab/rules/ranges.ts";
import { override } from "../../snapshot/in-snapshot.ts";
import { isBareProbe } from "../probe-packet.ts";
import { gatewayAddresses, watchGateway } from "./gateway.ts";
import { watchTable } from "./iptables.ts";
import { watchIpvs } from "./ipvs.ts";
import { watchChain } from "./nftables.ts";
import { routedAddresses, routedPorts, watchDriver, watchMultipath, watchQueue } from "./routes.ts";
import { fieldOf, type Watcher } from "./watcher.ts";

const FIRST_PRIORITY = -0x80000000;
const ALL_HOOKS = Array.from({ length: NF_INET_NUMHOOKS }, (_, hook) => hook as Hook);

export function registerHooks(ns: NetNs, hooks: readonly Hook[], priority: number, fn: HookFn): void {
  for (const family of familiesIn(ns))
    for (const hook of hooks) hooksOf(ns, family).register({ name: "reach", hook, priority, fn });
}

export class NamespaceWatch {
  private readonly watcher: Watcher;
  private readonly ns: NetNs;
  private readonly addresses: Partition;
  private readonly portRanges;
  private readonly ports: Partition;
  /** The IDs of the conntrack entries that the current probe has created. */
  private readonly created = new Set<number>();

  /** `neighbours` has the addresses that ARP resolves. `onHook` sees the probe before the entries of each hook. */
  constructor(watcher: Watcher, ns: NetNs, neighbours: Partition, onHook: (skb: Skb, hook: Hook) => void) {
    const gateway = natGatewayOf(ns);
    this.watcher = watcher;
    this.ns = ns;
    this.addresses = new Partition([
      ...routedAddresses(ns),
      ...(gateway === null ? [] : gatewayAddresses(gateway)),
    ]);
    this.portRanges = routedPorts(ns);
    this.ports = new Partition(this.portRanges);
    for (const table of xtOf(ns).tables)
      if (table.family === "ip" || ns.ipv6 !== null) watchTable(watcher, table);
    for (const table of nftOf(ns).tables)
      for (const chain of table.chains)
        for (const family of familiesIn(ns)) watchChain(watcher, ns, chain, family);
    for (const dev of ns.devices()) {
      watchDriver(watcher, dev);
      watchQueue(watcher, dev);
    }
    watchMultipath(watcher, ns);
    this.watchEntries();
    if (ns.kernel.bridgeNetfilter) this.watchBridgedBroadcasts();
    const fn: HookFn = (_, skb, hook) => {
      if (!watcher.follows(skb)) return NF_ACCEPT;
      this.enter();
      this.inspect(skb);
      if (hook === NF_INET_POST_ROUTING && skb.dst !== null)
        watcher.packets.confine(watcher.packets.variableOf(DESTINATION, ipNumber(skb.nextHop)), neighbours);
      onHook(skb, hook);
      return NF_ACCEPT;
    };
    registerHooks(ns, ALL_HOOKS, FIRST_PRIORITY, fn);
  }

  /** Splits the class by all routes. They are few, and the source takes part through rp_filter and the reply. */
  enter(): void {
    const { packets, attempt, shortcuts } = this.watcher;
    if (attempt.entered.has(this.ns)) return;
    attempt.entered.add(this.ns);
    packets.confine(SOURCE, shortcuts.sourceCells ?? this.addresses);
    packets.confine(DESTINATION, this.addresses);
    packets.confineImages(this.addresses, DESTINATION);
    if (this.portRanges.length === 0) return;
    for (const variable of [SOURCE_PORT, PORT]) packets.confine(variable, this.ports);
    packets.confineImages(this.ports, PORT);
  }

  /** Handles existing connections, and the ports that are neither variables nor constants. */
  private inspect(skb: Skb): void {
    const { watcher } = this;
    if (!hasPorts(skb)) return;
    const conn = ctOf(skb);
    if (conn === null) this.watchExpectations(skb);
    // Only this one packet belongs to the existing connection. The probe avoids it unless the query leaves no choice.
    if (
      conn?.isConfirmed &&
      !conn.isTemplate &&
      !watcher.attempt.isReply &&
      isBareProbe(skb) &&
      !this.created.has(conn.id)
    )
      for (const variable of [SOURCE, DESTINATION, SOURCE_PORT, PORT]) watcher.packets.pin(variable);
    const tunnel = eventOf(skb.trace!.records.at(-2), "tunnel");
    if (tunnel?.type === "vxlan" && tunnel.isEncap)
      watcher.attempt.randomPorts.set(fieldOf(skb, SOURCE_PORT), ipv4Of(this.ns).localPortRange);
    if (watcher.attempt.randomPorts.size > 0)
      for (const set of this.portRanges)
        for (const field of [SOURCE_PORT, PORT]) watcher.split(skb, [{ field, set }]);
  }

  /** Separates the connections that a helper expects, and renews an expectation that the probe has used up. */
  private watchExpectations(skb: Skb): void {
    const { expected, now } = conntrackOf(this.ns);
    for (const one of expected.pending(now)) {
      if (one.proto !== ipProtocol(skb.view, skb.data)) continue;
      this.watcher.split(skb, [
        { field: SOURCE, set: single(one.src) },
        { field: DESTINATION, set: single(one.dst) },
        { field: PORT, set: single(one.dport) },
      ]);
      this.watcher.attempt.cleanups.push(() => expected.add(one, now));
    }
  }

  private watchEntries(): void {
    const { watcher, ns } = this;
    const gateway = natGatewayOf(ns);
    let wrapGateway: ((fn: HookFn) => HookFn) | undefined;
    let beforeIpvs: ((skb: Skb) => void) | undefined;
    const before =
      (fn: HookFn, report: (skb: Skb) => void): HookFn =>
      (_, skb, hook, inDev, outDev, priv) => {
        if (watcher.follows(skb)) report(skb);
        return fn(ns, skb, hook, inDev, outDev, priv);
      };
    const wrap = ({ name, reads, confirms, fn }: HookEntry): HookFn => {
      if (confirms === true) return before(fn, (skb) => this.forgetLater(skb));
      if (reads === "mappings") {
        wrapGateway ??= watchGateway(watcher, gateway!);
        return wrapGateway(fn);
      }
      if (reads === undefined) return before(fn, (skb) => watcher.approximate(skb, name));
      if (reads !== "services") return fn;
      beforeIpvs ??= watchIpvs(watcher, ns);
      return before(fn, (skb) => hasPorts(skb) && !skb.ipvsProperty && beforeIpvs!(skb));
    };
    for (const filter of gateway?.settings.members === "filtered" ? gateway.memberFilters : []) {
      wrapGateway ??= watchGateway(watcher, gateway!);
      override(filter, { fn: wrapGateway(filter.fn) });
    }
    for (const hooks of [ns.hooks, ns.hooks6])
      for (const [hook, slots] of hooks.slots.entries())
        for (const [i, entry] of hooks.list(hook as Hook).entries()) override(slots[i], { fn: wrap(entry) });
  }

  /** A bridge confirms their connections outside any hook. Each would then look like an existing connection. */
  private watchBridgedBroadcasts(): void {
    const fn: HookFn = (_, skb) => {
      const isFlooded = skb.nfBridge !== null && skb.pktType !== PACKET_HOST;
      if (isFlooded && this.watcher.follows(skb)) this.forgetLater(skb);
      return NF_ACCEPT;
    };
    registerHooks(this.ns, [NF_INET_PRE_ROUTING], NF_IP_PRI_CONNTRACK_CONFIRM, fn);
  }

  private forgetLater(skb: Skb): void {
    const conn = ctOf(skb);
    if (conn === null || conn.isConfirmed || conn.isTemplate || this.created.has(conn.id)) return;
    this.created.add(conn.id);
    this.watcher.attempt.cleanups.push(() => {
      this.created.delete(conn.id);
      // The record of a dropped packet may be free again.
      if (conn.isConfirmed) conntrackOf(this.ns).kill(conn);
    });
  }
}

const hasPorts = ({ view, data }: Skb): boolean =>
  [IPPROTO_TCP, IPPROTO_UDP].includes(ipProtocol(view, data));
