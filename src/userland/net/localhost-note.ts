/** The doubt about a request that works in a lab only because its machines have no IPv6. */
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import type { ToolContext } from "../command/tool.ts";

export const LOCALHOST_IPV6 = "IPv6 for localhost";

/**
 * Records an omission if a client that prefers IPv6 connects to a routing mesh port of `localhost`. On a real host it
 * reaches dockerd's placeholder socket at ::1, which never answers.
 */
export function noteLocalhost({ machine, ns }: ToolContext, host: string, port: number): void {
  if (ns.ipv6 !== null || host.toLowerCase() !== "localhost" || ns !== machine.hostNs) return;
  if (dockerdOf(machine)?.controller.ingressPorts.isReserved("tcp", port) !== true) return;
  const instead = `on a host with IPv6 enabled, a request to localhost:${port} hangs, because the routing mesh does not serve ::1`;
  const remedy = "use 127.0.0.1, or state with the key `ipv6` whether the hosts have IPv6";
  machine.kernel.noteIfMet(LOCALHOST_IPV6, instead, "filters", remedy).meet();
}
