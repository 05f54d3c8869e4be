/**
 * Network selection for `docker run` and `docker create`, and the flags that conflict with it
 * (runconfig/hostconfig.go).
 */

import type { NetworkMode, NetworkRequest } from "../../../swarm/dockerd/container/container.ts";
import { NO_OWN_ADDRESS } from "../../../swarm/dockerd/container/standalone-container.ts";
import { isForwarding } from "../../../swarm/dockerd/dockerd.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { type DockerContext, requireContainer } from "../command.ts";
import { networkRequest } from "../network/network-connect.ts";
import type { Flags, Reject } from "../opts/flags.ts";

/** Returns the network mode. `host`, `none` and `container:NAME` do not attach the container to a network. */
export function networkModeOf(target: string, context: DockerContext): NetworkMode {
  if (target === "host" || target === "none") return target;
  return target.startsWith("container:")
    ? { container: requireContainer(target.slice("container:".length), context).id }
    : "own";
}

/**
 * Returns the requested attachments. Separate address and alias flags apply to the first network
 * (parseNetworkOpts).
 */
export function requestsOf(flags: Flags, reject: Reject, context: DockerContext): NetworkRequest[] {
  const values = [...flags.list("network"), ...flags.list("net")];
  if (values.length < 2) return [networkRequest(flags, values[0] ?? "bridge", context)];
  if (!context.dockerd.fabric.profile.texts.severalNetworks)
    throw new DockerError(`Container cannot be connected to network endpoints: ${values.join(", ")}`);
  const requests = values.map((one, i) => networkRequest(i === 0 ? flags : null, one, context));
  const targets = requests.map(({ target }) => target);
  const duplicate = targets.find((target, i) => targets.indexOf(target) < i);
  if (duplicate !== undefined)
    throw reject(`network ${JSON.stringify(duplicate)} is specified multiple times`);
  if (targets.some((target) => /^(?:bridge|default|host|none|container:.*)$/.test(target)))
    throw reject("conflicting options: cannot attach both user-defined and non-user-defined network-modes");
  return requests;
}

/**
 * Flags that conflict with `--network container:NAME`, in the order that the daemon checks them
 * (validateNetContainerMode).
 */
const CONTAINER_MODE_CONFLICTS: readonly (readonly [option: string, what: string])[] = [
  ["hostname", "hostname and the network mode"],
  ["link", "container type network can't be used with links. This would result in undefined behavior"],
  ["dns", "dns and the network mode"],
  ["add-host", "custom host-to-IP mapping and the network mode"],
  ["mac-address", "mac-address and the network mode"],
  ["publish", "port publishing and the container type network mode"],
  ["publish-all", "port publishing and the container type network mode"],
  ["expose", "port exposing and the container type network mode"],
];

/** Throws if a flag conflicts with the network mode. */
export function checkMode(flags: Flags, mode: NetworkMode, reject: Reject): void {
  if (mode === "own") return;
  if (flags.has("network-alias") || flags.has("net-alias"))
    throw reject("network-scoped aliases are only supported for user-defined networks");
  if (typeof mode === "string" && flags.has("ip")) throw new DockerError(NO_OWN_ADDRESS);
  const counts = (option: string): boolean =>
    typeof mode === "object" || (mode === "host" && option === "mac-address");
  const [, what] = CONTAINER_MODE_CONFLICTS.find(([option]) => flags.has(option) && counts(option)) ?? [];
  if (what !== undefined) throw new DockerError(`conflicting options: ${what}`);
}

/** Returns the daemon's warnings for a container that it created. */
export function warningsOf(mode: NetworkMode, isPublishing: boolean, { dockerd }: DockerContext): string {
  if (mode === "host")
    return isPublishing ? "WARNING: Published ports are discarded when using host network mode\n" : "";
  return mode === "none" || isForwarding(dockerd)
    ? ""
    : "WARNING: IPv4 forwarding is disabled. Networking will not work.\n";
}
