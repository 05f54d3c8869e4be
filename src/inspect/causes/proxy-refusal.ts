/** The packets arrive, but a proxy turns the client away for a reason of its own. */

import type { Hop } from "../../engine/trace/journey.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import type { ProxyRefusal } from "../../host/socket-records.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";

/** Returns the machine and the two ends of the socket that has received a request at `hop`. */
export const socketAt = ({ machine, after }: Hop): [machine: string, local: string, remote: string] => [
  machine,
  formatIpPort(after.daddr, after.dport ?? 0),
  formatIpPort(after.saddr, after.sport ?? 0),
];

/** Returns what the receiver of a connection has recorded about it. */
export function refusalOf({ lab, request }: Failure): ProxyRefusal | undefined {
  if (request.fate.kind !== "arrived") return undefined;
  const server = request.hops.at(-1)!;
  return lab.machine(server.machine).refusals.find(...socketAt(server));
}

export function refusalText({ program, kind, target, reason }: ProxyRefusal): string {
  const name = target || "a client without SNI";
  const predicate = {
    unrouted: `answers ${target} with status 404`,
    handshake: `ends the TLS handshake for ${name}`,
    certificate: `has no certificate for ${name}`,
  }[kind];
  return `${program} ${predicate}, because ${reason}`;
}

export function unroutedRequestFault(failure: Failure): Fault | null {
  const refusal = refusalOf(failure);
  return refusal?.kind === "unrouted"
    ? fault("no-backend", objectAt(failure.request.hops.at(-1)!, "service"), refusalText(refusal))
    : null;
}
