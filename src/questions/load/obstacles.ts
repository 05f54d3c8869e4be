/** Names what keeps the last outage of a load from ending. */

import type { IpAddr } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { hasAddress } from "../../lab/network/underlay.ts";
import type { Orchestrator } from "../../lab/orchestrator.ts";
import { hasRealPrograms } from "../../userland/servers/replaceable.ts";
import type { LoadEvent } from "./types.ts";

export const clusterObstacles = (clusters: readonly Orchestrator[]): string[] =>
  clusters.flatMap((one) => one.obstacles?.() ?? []);

function ownerOfAll(lab: Lab, addresses: readonly IpAddr[]): string[] {
  const owners = lab.spec.machines.filter(({ nics }) =>
    addresses.every((wanted) => nics.some((nic) => hasAddress(nic, wanted))),
  );
  return owners.length === 1 ? [owners[0].name] : [];
}

/** Returns the machine that all of the URL's addresses lead to, and the gateway that translates them. */
function entrancesOf(lab: Lab, addresses: readonly IpAddr[]): string[] {
  const translated = [...lab.gateways].flatMap(([gateway, { settings }]) =>
    settings.public
      .filter(({ publicAddr }) => addresses.length === 1 && addresses[0] === publicAddr)
      .flatMap(({ insideAddr }) => [...ownerOfAll(lab, [insideAddr]), gateway]),
  );
  return [...ownerOfAll(lab, addresses), ...translated];
}

function lostEntrance(lab: Lab, addresses: readonly IpAddr[]): string | undefined {
  return entrancesOf(lab, addresses).find((name) => !lab.machine(name).isOn || lab.linkFaults.isCut(name));
}

/** Returns the virtual time, in ns, of the last eviction that could end the outage, or null. */
export function lastEvictionNs(
  lab: Lab,
  clusters: readonly Orchestrator[],
  addresses: readonly IpAddr[],
): number | null {
  const times = clusters.flatMap((one) => one.pendingEvictions?.(entrancesOf(lab, addresses)) ?? []);
  return times.length === 0 || lostEntrance(lab, addresses) !== undefined ? null : Math.max(...times);
}

/**
 * `addresses` are those of the `target`. `earlier` are the obstacles that the cluster had while it worked.
 * With an `outerCause`, the requests do not reach the cluster, so its state is no reason for their failure.
 */
export function obstaclesOf(
  lab: Lab,
  clusters: readonly Orchestrator[],
  target: string,
  addresses: readonly IpAddr[],
  earlier: readonly string[],
  events: readonly LoadEvent[],
  outerCause?: string,
): string[] {
  const entrance = lostEntrance(lab, addresses);
  if (entrance !== undefined)
    return [`${target} leads only to ${entrance}, and nothing takes over its address`];
  if (outerCause !== undefined && lab.orchestrators.nodes().length > 0)
    return [`the requests do not reach the cluster. ${outerCause}`];
  const obstacles = [...new Set(clusterObstacles(clusters).filter((one) => !earlier.includes(one)))];
  // A real proxy does not report its decisions, so a lack of events proves nothing.
  if (hasRealPrograms(lab.sim)) return obstacles;
  const isUnnoticed = events.length > 0 && events.every(({ kind }) => kind.startsWith("command"));
  if (obstacles.length > 0 || !isUnnoticed) return obstacles;
  return ["no backend was removed and no address moved before the load ended"];
}
