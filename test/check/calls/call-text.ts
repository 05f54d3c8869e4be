/** Short forms of calls. */

import { type Call, portText } from "../../../src/check/calls/calls.ts";
import type { NetNs } from "../../../src/engine/core/net-ns.ts";
import { isInternet } from "../../../src/search/exchange/internet.ts";

/** Returns `n1` for a host, and `web@n1` for a container of `web`. The stand-in for the internet is `internet`. */
export function placeName({ name, kernel }: NetNs): string {
  if (isInternet(kernel.name)) return "internet";
  return name === "host"
    ? kernel.name
    : `${/^(?:ctr-|pod-)?([a-z]+)/.exec(name)![1].replace("meshwire", "new")}@${kernel.name}`;
}

/** Returns `CLIENT > SERVERS PORT`, and `once` if one connection is enough. */
export const routeOfCall = (call: Call): string =>
  `${placeName(call.from)} > ${call.servers.map(placeName).sort().join("+")} ${portText(call)}${call.maxConnections === 1 ? " once" : ""}`;
