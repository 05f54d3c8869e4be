/** Keeps the IPVS table of a node, and drains removed endpoints (pkg/proxy/ipvs: proxier.go, graceful_termination.go). */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  type DestSpec,
  defaultServiceOptions,
  destAdd,
  destDel,
  destEdit,
  type ServiceKey,
  type ServiceOptions,
  serviceAdd,
  serviceDel,
  serviceEdit,
} from "../../../engine/ctl/ipvs.ts";
import { ipvsOf } from "../../../engine/ipvs/ip-vs.ts";
import type { IpvsDest, IpvsService } from "../../../engine/ipvs/service.ts";
import { type EventSink, SEC } from "../../../engine/sim/sim.ts";
import { IPPROTO_TCP } from "../../../engine/wire/ipv4.ts";
import type { Change } from "../proxier.ts";

export interface VirtualServer {
  readonly key: ServiceKey;
  /** 0 without session affinity. */
  readonly persistentSec: number;
  readonly dests: readonly DestSpec[];
}

/** rsCheckDeleteInterval */
const DRAIN_CHECK_NS = 60 * SEC;

function optionsOf({ persistentSec }: VirtualServer): ServiceOptions {
  const options = defaultServiceOptions("rr");
  options.persistentSec = persistentSec;
  return options;
}

const hasOptions = ({ options }: IpvsService, { persistentSec }: VirtualServer): boolean =>
  options.scheduler === "rr" && options.persistentSec === persistentSec && !options.onePacket;

/** Closed connections count too, until their entries expire. */
const mustDrain = ({ service, activeConns, inactConns }: IpvsDest): boolean =>
  service.key.protocol === IPPROTO_TCP && activeConns + inactConns > 0;

/** One run of kube-proxy. */
export class VirtualServers implements EventSink {
  /** kube-proxy resets weights only at its first synchronization. */
  isFirstSync = true;
  private readonly ns: NetNs;
  private readonly startNs: number;
  private readonly draining = new Set<IpvsDest>();
  private checkNs = 0;

  constructor(ns: NetNs) {
    this.ns = ns;
    this.startNs = ns.kernel.sim.now;
  }

  /** Yields the changes that leave exactly these servers. Like kube-proxy, it deletes those of other programs. */
  *changes(servers: readonly VirtualServer[]): Generator<Change> {
    const { ns } = this;
    const table = ipvsOf(ns);
    const stale = new Set(table.services);
    for (const server of servers) {
      const service = table.find(server.key);
      if (service === null) yield () => this.add(server);
      // If two Services claim an address and port, the first keeps it.
      else if (stale.delete(service) && !this.isCurrent(service, server))
        yield () => this.update(service, server);
    }
    for (const { key } of stale) yield () => serviceDel(ns, key);
  }

  /** The draining servers stay in the kernel. */
  stop(): void {
    this.draining.clear();
  }

  /** Deletes the real servers that have drained. */
  onEvent(): void {
    for (const dest of this.draining) if (!dest.available || !mustDrain(dest)) this.remove(dest);
    if (this.draining.size > 0) this.scheduleCheck();
  }

  private isCurrent(service: IpvsService, server: VirtualServer): boolean {
    if (this.isFirstSync || !hasOptions(service, server)) return false;
    for (const { addr, port } of server.dests) {
      const dest = ipvsOf(this.ns).findDest(service, addr, port);
      if (dest === undefined || this.draining.has(dest)) return false;
    }
    const surplus = service.dests.length - server.dests.length;
    return surplus === 0 || surplus === service.dests.filter((dest) => this.draining.has(dest)).length;
  }

  private add(server: VirtualServer): void {
    serviceAdd(this.ns, server.key, optionsOf(server));
    for (const spec of server.dests) this.addDest(server.key, spec);
  }

  /** The kernel can take the server from its trash, where it may have gone while it was draining. */
  private addDest(key: ServiceKey, spec: DestSpec): void {
    const table = ipvsOf(this.ns);
    destAdd(this.ns, key, spec);
    if (this.draining.size > 0) this.draining.delete(table.findDest(table.find(key)!, spec.addr, spec.port)!);
  }

  private update(service: IpvsService, server: VirtualServer): void {
    const { ns, draining } = this;
    if (!hasOptions(service, server)) serviceEdit(ns, server.key, optionsOf(server));
    const stale = new Set(service.dests);
    for (const spec of server.dests) {
      const dest = ipvsOf(ns).findDest(service, spec.addr, spec.port);
      if (dest !== undefined) stale.delete(dest);
      // An endpoint that returns is deleted and added again, which keeps its connections.
      if (dest !== undefined && draining.has(dest)) this.remove(dest);
      if (!dest?.available) this.addDest(server.key, spec);
      else if (this.isFirstSync && dest.weight !== spec.weight) destEdit(ns, server.key, spec);
    }
    for (const dest of stale) if (!draining.has(dest)) this.retire(dest);
  }

  private retire(dest: IpvsDest): void {
    if (mustDrain(dest)) {
      destEdit(this.ns, dest.service.key, { addr: dest.addr, port: dest.port, weight: 0, forward: "Masq" });
      this.draining.add(dest);
      this.scheduleCheck();
    } else this.remove(dest);
  }

  private remove(dest: IpvsDest): void {
    this.draining.delete(dest);
    if (dest.available) destDel(this.ns, dest.service.key, dest.addr, dest.port);
  }

  /** The event belongs to the node, so it waits while the node is frozen. */
  private scheduleCheck(): void {
    const { sim, owner } = this.ns.kernel;
    if (this.checkNs > sim.now) return;
    this.checkNs = sim.now + DRAIN_CHECK_NS - ((sim.now - this.startNs) % DRAIN_CHECK_NS);
    const caller = sim.owner;
    sim.owner = owner;
    sim.schedule(this.checkNs, this);
    sim.owner = caller;
  }
}
