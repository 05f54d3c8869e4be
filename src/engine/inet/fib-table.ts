/**
 * A routing table (net/ipv4/fib_trie.c). Instead of a trie, routes are kept in a list in the kernel's dump
 * order. Lookups use a hash index of (prefix, length) that is rebuilt after deletions and probed from the
 * longest prefix length to the shortest.
 */

import { SysError } from "../../util/errors.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { FLOWI_FLAG_IGNORE_LINKSTATE, FLOWI_FLAG_LOOSE_OIF, FLOWI_FLAG_REACHABLE } from "../core/flowi.ts";
import { SEC } from "../sim/sim.ts";
import { prefixToMask } from "../wire/address.ts";
import { compareIp, type IpAddr, ip6CommonBits, ipInPrefix } from "../wire/ip-address.ts";
import type { FibAlias, FibConfig } from "./fib.ts";
import { ROUTE_PREFS } from "./fib.ts";
import { inetDevOf, inetOf } from "./inet-net.ts";
import { NUD_FAILED, neighLookup, neighProbeOnce } from "./neighbour.ts";

/** How an insertion treats existing routes (NLM_F_*). */
export type FibInsertMode = "exclusive" | "replace" | "change" | "append" | "prepend";

/** Compares the prefix of a route with another in dump order: by address, then longest first. */
function comparePrefix(route: FibAlias | FibConfig, dst: IpAddr, prefixLen: number): number {
  // IPv6 lists a prefix after all those that it contains.
  const isNested = route.family === 6 && ipInPrefix(route.dst, dst, Math.min(route.prefixLen, prefixLen));
  return route.dst !== dst && !isNested ? compareIp(route.dst, dst) : prefixLen - route.prefixLen;
}

/** Returns the index of the first route from `first` on that does not precede a prefix. */
function seek(routes: readonly FibAlias[], dst: IpAddr, prefixLen: number, first: number = 0): number {
  let low = first;
  for (let high = routes.length; low < high;) {
    const middle = (low + high) >> 1;
    if (comparePrefix(routes[middle], dst, prefixLen) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Compares routes in dump order: by prefix, descending TOS, then ascending metric. */
function compareAlias(a: FibAlias | FibConfig, b: FibAlias | FibConfig): number {
  const order = comparePrefix(a, b.dst, b.prefixLen);
  if (order !== 0) return order;
  if (a.tos !== b.tos) return b.tos - a.tos;
  return a.metric - b.metric;
}

export class FibTable {
  readonly id: number;
  /** Routes in dump order. */
  readonly routes: FibAlias[] = [];
  /** The IPv4 routes that share their next hops, by `infoKey`: the first one, and how many remain (fib_treeref). */
  private readonly infos = new Map<string, { readonly first: FibAlias; count: number }>();

  constructor(id: number) {
    this.id = id;
  }

  /** Adds a route (fib_table_insert). Throws EEXIST for a duplicate, or ENOENT if mode "change" finds no route. */
  insert(alias: FibAlias, config: FibConfig, mode: FibInsertMode): void {
    const replaced = this.place(alias, config, mode);
    this.countInfo(alias, 1);
    if (replaced !== null) this.countInfo(replaced, -1);
  }

  private countInfo(alias: FibAlias, change: 1 | -1): void {
    if (alias.family === 6 || alias.nhId !== 0) return;
    const key = alias.infoKey();
    const info = this.infos.get(key) ?? { first: alias, count: 0 };
    alias.shareExceptions(info.first);
    info.count += change;
    if (info.count > 0) this.infos.set(key, info);
    else this.infos.delete(key);
  }

  /** Returns the route that was replaced, or null. */
  private place(alias: FibAlias, config: FibConfig, mode: FibInsertMode): FibAlias | null {
    let first = seek(this.routes, config.dst, config.prefixLen);
    while (first < this.routes.length && compareAlias(this.routes[first], config) < 0) first++;
    let end = first;
    while (end < this.routes.length && compareAlias(this.routes[end], config) === 0) end++;
    if (end > first) {
      if (mode === "exclusive") throw new SysError("EEXIST");
      for (let i = first; i < end; i++) {
        if (!this.routes[i].sameRoute(config)) continue;
        if (mode === "replace" || mode === "change") {
          if (i === first) return this.routes.splice(i, 1, alias)[0];
        }
        throw new SysError("EEXIST");
      }
      if (mode === "replace" || mode === "change") return this.routes.splice(first, 1, alias)[0];
    } else if (mode === "change") {
      throw new SysError("ENOENT");
    }
    this.routes.splice(mode === "append" ? end : first, 0, alias);
    return null;
  }

  /** Returns the routes with exactly this prefix, in dump order. */
  withPrefix({ dst, prefixLen }: Pick<FibConfig, "dst" | "prefixLen">): FibAlias[] {
    const { routes } = this;
    const first = seek(routes, dst, prefixLen);
    let end = first;
    while (end < routes.length && comparePrefix(routes[end], dst, prefixLen) === 0) end++;
    return routes.slice(first, end);
  }

  /** Reports whether an identical route exists. */
  has(config: FibConfig): boolean {
    return this.withPrefix(config).some(
      (route) => compareAlias(route, config) === 0 && route.sameRoute(config),
    );
  }

  /** Removes and returns the matching routes. */
  flush(matches: (alias: FibAlias) => boolean): FibAlias[] {
    const removed: FibAlias[] = [];
    for (let i = this.routes.length - 1; i >= 0; i--) {
      if (matches(this.routes[i])) removed.push(...this.routes.splice(i, 1));
    }
    for (const alias of removed) this.countInfo(alias, -1);
    return removed.reverse();
  }
}

/** Longest-prefix match over the routes of one or several tables. */
export class FibIndex {
  private readonly lens: Int32Array;
  private readonly masks: Int32Array;
  private readonly keys: Int32Array;
  private readonly keyLens: Int8Array;
  private readonly heads: (FibAlias | null)[];
  private readonly slotMask: number;
  /** Shift that extracts the slot from the upper bits of the product (Knuth's multiplicative hash). */
  private readonly slotShift: number;
  private usedSlots = 0;

  /** Builds the index. Among routes with the same prefix, the earlier one in `routes` wins. */
  constructor(routes: readonly FibAlias[]) {
    let size = 16;
    while (size < routes.length * 2) size *= 2;
    this.slotMask = size - 1;
    this.slotShift = Math.clz32(this.slotMask);
    this.keys = new Int32Array(size);
    this.keyLens = new Int8Array(size).fill(-1);
    this.heads = new Array<FibAlias | null>(size).fill(null);
    for (const alias of routes) this.add(alias);
    this.lens = new Int32Array(new Set(routes.map((alias) => alias.prefixLen))).sort().reverse();
    this.masks = this.lens.map(prefixToMask);
  }

  /** Replaces the routes of one prefix with at least one. Returns false if the index must be rebuilt instead. */
  update(routes: readonly FibAlias[]): boolean {
    if (2 * this.usedSlots >= this.keys.length || !this.lens.includes(routes[0].prefixLen)) return false;
    this.heads[this.slotOf(routes[0])] = null;
    for (const alias of routes) this.add(alias);
    return true;
  }

  /** Returns the slot of a route's prefix, or the free one that it would take. */
  private slotOf(alias: FibAlias): number {
    let slot = Math.imul(alias.dst ^ alias.prefixLen, 0x9e3779b1) >>> this.slotShift;
    while (
      this.keyLens[slot] >= 0 &&
      (this.keys[slot] !== alias.dst || this.keyLens[slot] !== alias.prefixLen)
    ) {
      slot = (slot + 1) & this.slotMask;
    }
    return slot;
  }

  private add(alias: FibAlias): void {
    const slot = this.slotOf(alias);
    alias.next = null;
    if (this.keyLens[slot] < 0) this.usedSlots++;
    this.keys[slot] = alias.dst;
    this.keyLens[slot] = alias.prefixLen;
    let last = this.heads[slot];
    if (last === null) this.heads[slot] = alias;
    else {
      while (last.next !== null) last = last.next;
      last.next = alias;
    }
  }

  /**
   * Returns the best route to `daddr` by prefix length, TOS and metric, or null (fib_table_lookup). Only
   * routes with at least `scope` match. A non-zero `oif` restricts the output device.
   */
  lookup(daddr: number, tos: number, oif: number, scope: number, flags = 0): FibAlias | null {
    const { keys, keyLens, slotShift } = this;
    for (let i = 0; i < this.lens.length; i++) {
      const len = this.lens[i];
      const prefix = daddr & this.masks[i];
      let slot = Math.imul(prefix ^ len, 0x9e3779b1) >>> slotShift;
      while (keyLens[slot] >= 0) {
        if (keys[slot] === prefix && keyLens[slot] === len) {
          for (let alias = this.heads[slot]; alias !== null; alias = alias.next) {
            const found = usable(alias, tos, oif, scope, flags);
            if (found !== null) return found;
          }
          break;
        }
        slot = (slot + 1) & this.slotMask;
      }
    }
    return null;
  }
}

/** Up to this many routes, a scan is faster than a binary search. */
const MAX_SCANNED = 32;

/** Longest-prefix match for IPv6. In dump order the first match is the longest, and a scan interns no prefixes. */
export class Fib6Index {
  private readonly routes: readonly FibAlias[];

  constructor(routes: readonly FibAlias[]) {
    this.routes = routes;
  }

  /** `flags` are FLOWI_FLAG_*. Among routes with one prefix and metric, the preference decides (rt6_select). */
  lookup(daddr: IpAddr, tos: number, oif: number, scope: number, flags = 0): FibAlias | null {
    let best: FibAlias | null = null;
    let bestScore = -1;
    for (let i = 0; i < this.routes.length; i++) {
      const alias = this.routes[i];
      if (best !== null && compareAlias(alias, best) !== 0) break;
      const commonBits = ip6CommonBits(daddr, alias.dst);
      if (commonBits < alias.prefixLen) {
        // Beyond the address, only a prefix that also contains this route can match.
        if (this.routes.length - i > MAX_SCANNED)
          i = seek(this.routes, daddr, compareIp(alias.dst, daddr) < 0 ? 128 : commonBits, i + 1) - 1;
        continue;
      }
      const found = usable(alias, tos, (flags & FLOWI_FLAG_LOOSE_OIF) === 0 ? oif : 0, scope, flags);
      if (found === null || ((flags & FLOWI_FLAG_REACHABLE) !== 0 && isRouterDown(alias))) continue;
      const score = 2 * ROUTE_PREFS.indexOf(found.pref) + Number(found.dev?.ifindex === oif);
      if (score <= bestScore) continue;
      best = found;
      bestScore = score;
    }
    if (best !== null || (flags & FLOWI_FLAG_REACHABLE) === 0) return best;
    return this.lookup(daddr, tos, oif, scope, flags & ~FLOWI_FLAG_REACHABLE);
  }
}

/** The default of router_probe_interval. */
const ROUTER_PROBE_NS = 60 * SEC;

/** Reports whether all routers of an IPv6 route failed to answer, and asks each again once a minute (rt6_probe). */
export function isRouterDown({ dev, gateway, paths }: FibAlias): boolean {
  if (paths.length > 0) return paths.every(isRouterDown);
  const n = gateway === 0 ? null : neighLookup(dev!.ns, dev!, gateway);
  if (n?.nudState !== NUD_FAILED) return false;
  if (rec !== null) rec.abort("a route that depends on neighbour state");
  if (n.dev.ns.kernel.sim.now > n.updatedNs + ROUTER_PROBE_NS) neighProbeOnce(n);
  return true;
}

/** Returns the route or its first usable next hop, or null if it does not match. */
function usable(alias: FibAlias, tos: number, oif: number, scope: number, flags: number): FibAlias | null {
  if (alias.tos !== 0 && alias.tos !== tos) return null;
  if (alias.scope < scope) return null;
  const { paths } = alias;
  if (paths.length === 0) return alias.dev === null || goodHop(alias, oif, flags) ? alias : null;
  for (let i = 0; i < paths.length; i++) if (goodHop(paths[i], oif, flags)) return paths[i];
  return null;
}

/** Reports whether a next hop is usable and matches `oif` (fib_lookup_good_nhc). */
function goodHop(alias: FibAlias, oif: number, flags: number): boolean {
  const isDown = (flags & FLOWI_FLAG_IGNORE_LINKSTATE) === 0 ? isHopDown(alias) : alias.dead;
  return !isDown && (oif === 0 || alias.dev!.ifindex === oif);
}

/**
 * Reports whether a next hop is unusable: its device is down, or has no carrier under
 * ignore_routes_with_linkdown. IPv6 does not read the value of `all`, but copies it to the devices.
 */
export function isHopDown(alias: FibAlias): boolean {
  const dev = alias.dev!;
  if (alias.dead) return true;
  if (dev.carrier || !alias.linkDown) return false;
  const inDev = inetDevOf(dev, alias.family);
  if (inDev === null) return false;
  const all = alias.family === 4 ? inetOf(dev.ns, 4).confAll.ignoreRoutesWithLinkdown : 0;
  return (all | inDev.conf.ignoreRoutesWithLinkdown) !== 0;
}
