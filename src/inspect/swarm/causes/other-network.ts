/** A container or a host calls an address that none of its Docker networks leads to. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import type { Machine } from "../../../host/machine.ts";
import type { Lab } from "../../../lab/lab.ts";
import { addressesIn, ownerOf } from "../../../lab/network/underlay.ts";
import { TASK_LABEL } from "../../../swarm/dockerd/container/task-container.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { placeText } from "../../../util/place-text.ts";
import { lostAddressFault } from "../../causes/link.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { allContainers, attachRemedies, containerAt, swarmNetworks } from "../state.ts";

/** Returns the networks of a machine's daemon in which a container or a service has an address. */
const networksWith = (machine: Machine, address: number) =>
  (dockerdOf(machine)?.controller.networks ?? []).filter(({ endpoints }) =>
    endpoints.some(({ addr, service }) => addr === address || service?.virtualIp === address),
  );

/** Finds that a host's own namespace calls a container's address in an overlay network. */
export function outsideOverlayFault(lab: Lab, ns: NetNs, address: number): Fault | null {
  const network = [...lab.machines.values()]
    .flatMap((machine) => networksWith(machine, address))
    .find(({ driver, ingress }) => driver === "overlay" && !ingress);
  if (network === undefined || ns.name !== "host" || ownerOf(lab, address) || lostAddressFault(lab, address))
    return null;
  const message = `${formatIp(address)} is in the overlay network ${network.name}, and ${ns.kernel.name} calls it from the host's namespace. Only containers can join that network: run the caller in one, or publish the port`;
  return fault("no-route", objectAt(ns, "network", network.name), message);
}

export function otherNetworkFault({ lab, connection: { at, address }, request }: Failure): Fault | null {
  // A route or a NAT rule may lead a host into an overlay.
  if (request.hops.every(({ netns, after }) => netns === "host" && after.daddr === address))
    return request.fate.kind === "arrived"
      ? null
      : outsideOverlayFault(lab, lab.machine(at.machine).hostNs, address);
  const client = containerAt(lab, at);
  if (client === undefined || request.fate.kind === "arrived" || ownerOf(lab, address) !== undefined)
    return null;
  const networks = [...lab.machines.values()].flatMap((machine) =>
    networksWith(machine, address).filter(({ scope }) => scope === "swarm" || machine.name === at.machine),
  );
  const [network] = networks;
  if (
    network === undefined ||
    network.ingress ||
    network.name === "docker_gwbridge" ||
    networks.some(({ name }) => client.networkNames.includes(name))
  )
    return null;
  const message = `${formatIp(address)} is in the network ${network.name}, and ${placeText(at)} is not attached to it`;
  const object = objectAt(at, "network", network.name);
  // The author has joined the two elsewhere, so a further network would only expose its other members.
  const shared = allContainers(lab)
    .filter(({ container: { ns } }) => ns && addressesIn(ns).some(({ addr }) => addr === address))
    .flatMap(({ container }) => container.networkNames)
    .find(
      (name) =>
        client.networkNames.includes(name) &&
        swarmNetworks(lab).some((one) => one.name === name && !one.ingress),
    );
  return shared === undefined
    ? fault("no-route", object, message, attachRemedies(lab, at.machine, client, network.name))
    : fault("no-route", object, `${message}. The server is also in ${shared}, which both have joined`);
}

/** Finds that a container has no default route, because all its networks are internal. */
export function internalNetworkFault(lab: Lab, ns: NetNs, address: number): Fault | null {
  const machine = ns.kernel.name;
  const container = containerAt(lab, { machine, netns: ns.name });
  const networks = (dockerdOf(lab.machine(machine))?.controller.networks ?? []).filter(({ name }) =>
    container?.networkNames.includes(name),
  );
  if (container === undefined || networks.length === 0 || !networks.every(({ internal }) => internal))
    return null;
  const message = `${placeText({ machine, netns: ns.name })} has no route to ${formatIp(address)}: it is only on internal networks (${container.networkNames.join(", ")})`;
  return fault(
    "no-route",
    objectAt(ns, "network"),
    message,
    container.options.labels.has(TASK_LABEL) ? [] : attachRemedies(lab, machine, container, "bridge"),
  );
}
