/** Names what keeps the last outage of a load from ending. */
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { hasRealPrograms } from "../../userland/servers/replaceable.ts";
import type { Lab } from "../lab.ts";
import type { LoadEvent } from "./types.ts";

export const clusterObstacles = ({ orchestrators }: Lab): string[] =>
  orchestrators.collect((one) => one.obstacles?.());

/** Returns the machine that has all of the URL's addresses, if it is off or one of its links is cut. */
function lostEntrance(lab: Lab, addresses: readonly IpAddr[]): string | undefined {
  const owners = lab.spec.machines.filter(({ nics }) =>
    addresses.every((wanted) =>
      nics.some(({ address, address6 }) => wanted === address || wanted === address6),
    ),
  );
  if (owners.length !== 1) return undefined;
  const [{ name }] = owners;
  return lab.machine(name).isOn && !lab.linkFaults.isCut(name) ? undefined : name;
}

/** `addresses` are those of the URL. `earlier` are the obstacles that the cluster had while the URL worked. */
export function obstaclesOf(
  lab: Lab,
  addresses: readonly IpAddr[],
  earlier: readonly string[],
  events: readonly LoadEvent[],
): string[] {
  const entrance = lostEntrance(lab, addresses);
  const obstacles = [
    ...(entrance === undefined
      ? []
      : [`the URL leads only to ${entrance}, and nothing takes over its address`]),
    ...new Set(clusterObstacles(lab).filter((one) => !earlier.includes(one))),
  ];
  // A real proxy does not report its decisions, so a lack of events proves nothing.
  if (hasRealPrograms(lab.sim)) return obstacles;
  const isUnnoticed = events.length > 0 && events.every(({ kind }) => kind.startsWith("command"));
  if (obstacles.length > 0 || !isUnnoticed) return obstacles;
  return ["no backend was removed and no address moved before the load ended"];
}
