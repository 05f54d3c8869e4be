/** Docker's own rules drop a packet on purpose. No remedy overrides them. */

import { firewallFault } from "../../causes/firewall.ts";
import type { Failure, Fault } from "../../failure/failure.ts";
import { type Purpose, purposeOf } from "../own-rules.ts";
import { dockerRestart } from "../state.ts";
import { overlapFault } from "./overlap.ts";

const REASONS: Partial<Record<Purpose, string>> = {
  ingress:
    "The address is on the ingress network, where Docker allows only the routing mesh. Call the service by its name, on another overlay network",
  isolation: "Docker isolates its networks. Attach both ends to one network, or publish the port",
  internal:
    "Docker isolates an --internal network, and publishes no port on it. Attach both ends to one network, or also attach the container to a network that is not internal",
  icc: "Inter-container communication (icc) is off on this network. Attach both containers to one that allows it",
  unpublished:
    "Docker blocks direct access to the container's address. Call a published port at the host's address, or create the network with -o com.docker.network.bridge.gateway_mode_ipv4=nat-unprotected",
};

export function isolationFault(failure: Failure): Fault | null {
  const { rule } = failure;
  const purpose = rule && purposeOf(failure.lab, rule);
  const reason = purpose && REASONS[purpose];
  const found = reason ? firewallFault(failure) : null;
  if (found === null) return null;
  // A task sends from its ingress address to a real host only if the subnets overlap.
  const overlap = rule!.ns.name === "host" ? null : overlapFault({ ...failure, reason: "" });
  if (overlap !== null) return overlap;
  const { before, after } = failure.journey.hops.at(-1)!;
  // A request for a published port meets this rule only if Docker's rules are out of order.
  if (rule!.chain === "DOCKER" && before.dst !== after.dst)
    return { ...found, remedies: dockerRestart(failure.lab, failure.machine) };
  return { ...found, message: `${found.message}. ${reason}`, remedies: [], isFromCluster: true };
}
