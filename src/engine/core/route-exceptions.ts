/**
 * The path MTUs and redirects that one next hop has learned (nhc_exceptions, rt6i_exception_bucket). They end with the last
 * route or nexthop object that has this next hop.
 */

import type { Sim } from "../sim/sim.ts";
import type { IpAddr } from "../wire/ip-address.ts";
import type { Dst } from "./dst.ts";
import { rec } from "./flow-cache/recorder.ts";

/** Maximum number of destinations. Beyond it, the oldest is evicted. */
const EXCEPTIONS_MAX = 20480;

/** The exception for one destination (struct fib_nh_exception, rt6_exception). */
export class RouteException {
  /** Path MTU, or 0. */
  pmtu = 0;
  /** True if the reported MTU was below route.min_pmtu. The value is then locked against further updates. */
  locked = false;
  expiresNs = 0;
  /** The generation of routes in which ARP has failed for the next hop, or -1. */
  failedGeneration = -1;
  /** Route through the gateway named by a redirect. */
  redirect: Dst | null = null;

  /**
   * Follows a new device MTU (fib_nhc_update_mtu). A path MTU that equalled the old device MTU or exceeds the new one
   * is set to the new one. A locked path MTU changes only in the second case, and is then unlocked.
   */
  deviceMtuChanged(mtu: number, oldMtu: number): void {
    if (mtu > this.pmtu && (this.locked || oldMtu !== this.pmtu)) return;
    this.pmtu = mtu;
    this.locked = false;
  }
}

export class RouteExceptions {
  /** Most next hops never learn anything. */
  private byDaddr: Map<IpAddr, RouteException> | null = null;

  get isEmpty(): boolean {
    return this.byDaddr === null;
  }

  /** Returns the exception for `daddr`, or null if it has none or that has expired (find_exception). */
  find(daddr: IpAddr, sim: Sim): RouteException | null {
    const e = this.byDaddr?.get(daddr);
    if (e === undefined || sim.now >= e.expiresNs) return null;
    if (rec !== null) rec.expireAt(e.expiresNs);
    return e;
  }

  /** Returns the exception for `daddr`, which may be new, with another lifetime (update_or_create_fnhe). */
  renew(daddr: IpAddr, sim: Sim, lifeNs: number): RouteException {
    const e = this.find(daddr, sim) ?? new RouteException();
    e.expiresNs = sim.now + lifeNs;
    this.byDaddr ??= new Map();
    this.byDaddr.set(daddr, e);
    if (this.byDaddr.size > EXCEPTIONS_MAX) this.delete(this.byDaddr.keys().next().value!);
    return e;
  }

  /** Reports whether there was an exception, even an expired one. */
  delete(daddr: IpAddr): boolean {
    if (this.byDaddr === null || !this.byDaddr.delete(daddr)) return false;
    if (this.byDaddr.size === 0) this.byDaddr = null;
    return true;
  }

  clear(): void {
    this.byDaddr = null;
  }

  /** Includes those whose exceptions have expired. */
  destinations(): IpAddr[] {
    return [...(this.byDaddr?.keys() ?? [])];
  }
}
