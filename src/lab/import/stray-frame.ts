/** Finds who sent a frame that no machine on its link accepted. */

import type { Hop, Journey } from "../../engine/trace/journey.ts";

/** Returns the hop that routed a packet to a wrong MAC address, and the int32 address that it meant. */
export function strayOf({ hops, fate }: Journey): { sender: Hop; nextHop: number } | null {
  if (fate.reason !== "OTHERHOST") return null;
  const sender = hops.findLast(({ decisions }) => decisions.some(({ kind }) => kind === "route"));
  const route = sender?.decisions.findLast((decision) => decision.kind === "route");
  if (sender === undefined || route === undefined) return null;
  return { sender, nextHop: route.hopAddr ?? (sender.tunnel ?? sender).after.daddr };
}
