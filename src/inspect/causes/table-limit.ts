/** A table or a range of ports was full. The engine's history names the limit. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { StateEvent } from "../../engine/core/state-history.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { stateText } from "../../engine/trace/state-text.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { attachmentsLike, namespaceOf } from "../../lab/network/underlay.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { type Remedy, remedy, sysctl } from "../fix/remedy.ts";
import type { CauseCode } from "../types.ts";

/** The default of `nf_conntrack_max` on a machine with at least 4 GB of memory. */
const CONNTRACK_MAX = 262_144;
/** Neighbour entries grow with the square of the number of containers, so doubling the default is rarely enough. */
const NEIGHBOUR_MAX = 8192;
/** A packet that waits for ARP is seen only when it is dropped, after three requests. */
const RESOLUTION_NS = 3 * SEC;

const CODES: Readonly<Record<StateEvent["table"], CauseCode>> = {
  conntrack: "conntrack-full",
  neighbour: "no-neighbour",
  ipvs: "no-backend",
  backlog: "no-backend",
  gateway: "ports-exhausted",
  "nat-ports": "ports-exhausted",
  "local-ports": "ports-exhausted",
};

/** Returns the cause for an event, such as `On n1, the conntrack table is full (…)`. `detail` continues that text. */
export function stateFault(
  code: CauseCode,
  state: StateEvent,
  detail = "",
  remedies: readonly Remedy[] = [],
): Fault {
  const message = `${state.netns === "host" ? "On" : "In"} ${placeText(state)}, ${stateText(state)}${detail}`;
  return { ...fault(code, objectAt(state, "table", state.table), message, remedies), state };
}

function higherLimit(lab: Lab, { table, machine, netns, setting, value }: StateEvent): Remedy[] {
  // Only the host's namespace can set the limits of these two tables.
  if (table === "conntrack") return [remedy(sysctl(machine, setting, Math.max(CONNTRACK_MAX, 2 * value)))];
  if (table === "neighbour") return [remedy(sysctl(machine, setting, Math.max(NEIGHBOUR_MAX, 2 * value)))];
  const ns = namespaceOf(lab, machine, netns);
  return table === "local-ports" && ns !== undefined ? [remedy(sysctl(ns, setting, "1024 65535"))] : [];
}

/** Returns the cause for an entry that was refused or evicted. */
export function limitFault(lab: Lab, state: StateEvent): Fault {
  const scope = state.table === "neighbour" ? ". All namespaces of a machine share that limit" : "";
  return stateFault(CODES[state.table], state, scope, higherLimit(lab, state));
}

/** Returns what one of a namespace's tables has refused since a time, in ns. */
export function refusalsIn(ns: NetNs, table: StateEvent["table"], sinceNs: number): StateEvent[] {
  return ns.history.events(sinceNs).filter((event) => event.kind === "refused" && event.table === table);
}

const owns = (ns: NetNs, address: IpAddr): boolean =>
  attachmentsLike(ns, address).some(({ addr }) => addr === address);

/** Finds a next hop that did not answer because it had no room for a neighbour entry of the sender. */
export function fullNeighbourFault({ lab, ns, reason, packet: { path } }: Failure): Fault | null {
  if (ns === undefined || (reason !== "NEIGH_FAILED" && reason !== "NEIGH_QUEUEFULL")) return null;
  const refusal = [...lab.machines.values()]
    .flatMap(({ kernel }) => kernel.namespaces)
    .filter((other) => owns(other, path.end!.nextHop))
    .flatMap((owner) => refusalsIn(owner, "neighbour", path.stops[0].timeNs - RESOLUTION_NS))
    .find(({ original }) => owns(ns, original.dst));
  return refusal === undefined ? null : limitFault(lab, refusal);
}
