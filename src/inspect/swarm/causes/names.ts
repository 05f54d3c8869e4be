/** Docker's embedded DNS server does not know the name of a service or a container. */

import type { ServiceObject } from "../../../swarm/api/objects.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import { unresolvedFault } from "../../causes/dns.ts";
import { type DiagnosisContext, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import type { Lookup } from "../../failure/orchestrator.ts";
import { CONVERGE_S, type Remedy, remedy, wait } from "../../fix/remedy.ts";
import { hasFleetingData } from "../local-data.ts";
import {
  allContainers,
  attachRemedies,
  containerStart,
  containersOn,
  idleText,
  type SwarmState,
  serviceOfContainer,
  servicesCalled,
  serviceUpdate,
  swarmStateOf,
} from "../state.ts";
import { noTaskFault, staleNodeFault } from "./backend.ts";

/** Returns the remedies that attach the client to a service's network, or the service to one of the client's. One that loses data comes last. */
function sharingRemedies(
  swarm: SwarmState,
  service: ServiceObject,
  machine: string,
  client?: Container,
): Remedy[] {
  const overlays = [...swarm.replica.networks.values()].filter(
    ({ ingress, driver }) => !ingress && driver === "overlay",
  );
  const own = overlays.filter(({ id }) => service.spec.task.networks.includes(id));
  // A client that has already exited was on an attachable network.
  const theirs = overlays.filter(
    (network) =>
      !own.includes(network) && (client?.networkNames.includes(network.name) ?? network.attachable),
  );
  const joins =
    client === undefined ? [] : own.flatMap(({ name }) => attachRemedies(swarm.lab, machine, client, name));
  const moves = theirs.map(({ name }) => ({
    ...serviceUpdate(swarm, service, "--network-add", name),
    ...(own.length > 0 && { note: `Every container on ${name} then reaches ${service.spec.name}.` }),
  }));
  const caller = client && serviceOfContainer(swarm, client);
  const losesData = (one: ServiceObject | undefined) => one !== undefined && hasFleetingData(swarm, one);
  return losesData(caller) && !losesData(service) ? [...moves, ...joins] : [...joins, ...moves];
}

/** Explains why Docker's embedded DNS server does not know the name of a service. */
function serviceNameFault(context: DiagnosisContext, { name, machine, netns }: Lookup): Fault | null {
  const swarm = swarmStateOf(context.lab);
  if (swarm === null) return null;
  const client = containersOn(context.lab, machine).find(({ ns }) => ns?.name === netns);
  const named = servicesCalled(swarm, name);
  // Several stacks can give a service the same alias.
  const service =
    named.find(({ spec }) => client?.name.startsWith(spec.name.replace(/[^_]*$/, ""))) ?? named.at(0);
  if (service === undefined) return null;
  const networks = service.spec.task.networks.flatMap((id) => swarm.replica.networks.get(id)?.name ?? []);
  const sharing = sharingRemedies(swarm, service, machine, client);
  if (!networks.some((network) => client?.networkNames.includes(network) ?? true)) {
    const place = networks.length === 0 ? "has no overlay network" : `is on ${networks.join(", ")}`;
    const reason = `The name ${name} resolves only on the service's own networks: it ${place}, and the client shares none with it`;
    const advice =
      networks.length === 0
        ? `add one of the client's networks to the service ${service.spec.name}`
        : `add the network ${networks.join(" or ")} to the calling service`;
    return { ...fault("dns", objectAt(machine, "name", name), reason, sharing), advice };
  }
  const message = `Docker's DNS server on ${machine} does not know the service ${name} on the client's networks`;
  const symptom = fault(
    "dns",
    objectAt(machine, "name", name),
    message,
    client === undefined ? sharing : [remedy(wait(CONVERGE_S))],
  );
  return noTaskFault(context, swarm, service, machine) ?? staleNodeFault(context, machine, symptom);
}

/** Explains why a container cannot resolve the name of another one. */
function containerNameFault({ lab }: DiagnosisContext, { name, machine, netns }: Lookup): Fault | null {
  const target = allContainers(lab).find(({ container }) => container.name === name);
  if (target === undefined) return null;
  const { machine: host, container } = target;
  if (container.state !== "running") {
    const message = `The name ${name} does not resolve, because that container ${idleText(container)}`;
    return fault("dns", objectAt(host, "name", name), message, [containerStart(host, container)]);
  }
  const client = containersOn(lab, machine).find(({ ns }) => ns?.name === netns);
  const attach = (at: string, joining: Container, { networkNames }: Container) =>
    networkNames
      .filter((network) => network !== "bridge")
      .flatMap((network) => attachRemedies(lab, at, joining, network));
  const message = `The name ${name} resolves only on user-defined networks that the client shares with that container`;
  const remedies =
    client === undefined ? [] : [...attach(machine, client, container), ...attach(host, container, client)];
  // A container joins a network without a restart, so the one that reaches no further server comes first.
  const sorted = remedies.toSorted((a, b) => Number(a.note !== undefined) - Number(b.note !== undefined));
  return fault("dns", objectAt(machine, "name", name), message, sorted);
}

const DESKTOP_NAMES = ["host.docker.internal", "gateway.docker.internal"];

function desktopNameFault({ name, machine }: Lookup): Fault | null {
  if (!DESKTOP_NAMES.includes(name)) return null;
  const message = `Only Docker Desktop defines the name ${name}. On Linux, create the container with \`--add-host ${name}:host-gateway\`, or list that entry under \`extra_hosts\` in its Compose file`;
  return fault("dns", objectAt(machine, "name", name), message);
}

/** Lists the names that a container could have meant. */
function unknownNameFault(context: DiagnosisContext, lookup: Lookup): Fault | null {
  const services = [...(swarmStateOf(context.lab)?.replica.services.values() ?? [])].map(
    ({ spec }) => spec.name,
  );
  if (lookup.name.includes(".") || services.length === 0) return null;
  const found = unresolvedFault(context, lookup);
  return { ...found, message: `${found.message} (services: ${services.join(", ")})` };
}

export const dockerNameFault = (context: DiagnosisContext, lookup: Lookup): Fault | null =>
  desktopNameFault(lookup) ??
  serviceNameFault(context, lookup) ??
  containerNameFault(context, lookup) ??
  unknownNameFault(context, lookup);
