/** The routes that have ended with a device, for diagnoses. Linux keeps no such record, and sends no event for IPv4. */

import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { noteMade } from "../core/provenance.ts";
import { type FibAlias, RT_TABLE_MAIN } from "./fib.ts";
import { inetOf } from "./inet-net.ts";

/** Its maker is the command that has changed `cause`. */
export interface LostRoute {
  readonly route: FibAlias;
  /** The route's device, or one below it. */
  readonly cause: NetDevice;
  readonly event: "down" | "deleted";
}

const lost = new WeakMap<NetNs, Map<string, LostRoute>>();
const keyOf = ({ family, dst, prefixLen }: FibAlias): string => `${family} ${dst}/${prefixLen}`;

/** Returns the last one for each prefix of the main table. A route may have been added again. */
export const lostRoutesOf = (ns: NetNs): LostRoute[] => [...(lost.get(ns)?.values() ?? [])];

/** Call it before the event. */
export function noteLostRoutes(cause: NetDevice, event: LostRoute["event"], dev: NetDevice = cause): void {
  const { ns } = dev;
  if (ns.ipv4 === null) return;
  for (const family of ns.ipv6 === null ? ([4] as const) : ([4, 6] as const))
    for (const route of inetOf(ns, family).rules.tables.get(RT_TABLE_MAIN)?.routes ?? []) {
      if (route.dev !== dev) continue;
      const entry = { route, cause, event };
      noteMade(entry);
      if (!lost.has(ns)) lost.set(ns, new Map());
      lost.get(ns)!.set(keyOf(route), entry);
    }
  if (event === "deleted") for (const upper of dev.uppers) noteLostRoutes(cause, event, upper);
}

/** Forgets a prefix whose route is deleted on purpose. */
export function forgetLostRoute(ns: NetNs, route: FibAlias): void {
  lost.get(ns)?.delete(keyOf(route));
}
