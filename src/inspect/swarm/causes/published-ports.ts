/** A request finds no listener, because Docker publishes the port elsewhere, or not at all. */

import { formatIp, isIp6 } from "../../../engine/wire/ip-address.ts";
import { isReserved, listenersOf } from "../../../lab/listeners.ts";
import { portText, protocolOf } from "../../../lab/network/wire-packet.ts";
import type { PortConfig, ServiceObject } from "../../../swarm/api/objects.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { staleEntryFault, untrackedFault } from "../../causes/conntrack.ts";
import { noListenerFault, openPorts } from "../../causes/no-listener.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import type { Remedy } from "../../fix/remedy.ts";
import {
  containerAt,
  containerStart,
  containersOn,
  dockerRestart,
  hostsOfTasks,
  idleText,
  publishText,
  type SwarmState,
  serviceOfContainer,
  serviceUpdate,
  swarmStateOf,
} from "../state.ts";
import { noTaskFault } from "./backend.ts";

const adding = (port: PortConfig): string[] => ["--publish-add", publishText(port)];

/** `--publish-rm` ignores the published port: it removes all with that target, protocol and mode. */
function republish(
  swarm: SwarmState,
  service: ServiceObject,
  port: PortConfig,
  change: Partial<PortConfig>,
): Remedy {
  const others = service.ports.filter(
    ({ publishedPort, targetPort, protocol, mode }) =>
      publishedPort !== port.publishedPort &&
      targetPort === port.targetPort &&
      protocol === port.protocol &&
      mode === port.mode,
  );
  const removal = ["--publish-rm", publishText(port)];
  const update = (changed: readonly PortConfig[]) =>
    serviceUpdate(swarm, service, ...removal, ...changed.flatMap((one) => adding({ ...one, ...change })));
  // A wrong target is wrong for all of them.
  if (others.length === 0 || change.targetPort !== undefined) return update([port, ...others]);
  // The same update cannot add them again, because it skips the ports that the service had before.
  const first = update([port]);
  return {
    ...first,
    steps: [...first.steps, ...serviceUpdate(swarm, service, ...others.flatMap(adding)).steps],
  };
}

const closedPort = ({ machine, wire }: Failure, message: string, ...remedies: Remedy[]): Fault =>
  fault("no-listener", objectAt(machine, "socket", portText(wire)), message, remedies);

const isCalled = ({ wire }: Failure, { publishedPort, protocol }: PortConfig): boolean =>
  publishedPort === wire.dport && protocol === protocolOf(wire);

/** Finds that a service publishes the port only on other nodes (mode=host). */
function hostModeFault(failure: Failure, swarm: SwarmState): Fault | null {
  const { machine, wire } = failure;
  for (const service of swarm.replica.services.values()) {
    const port = service.ports.find((one) => one.mode === "host" && isCalled(failure, one));
    if (port === undefined) continue;
    const message = `The service ${service.spec.name} publishes ${portText(wire)} only on the nodes that run its tasks (mode=host): ${hostsOfTasks(swarm, service).join(", ")}`;
    return (
      noTaskFault(failure, swarm, service, machine) ?? {
        ...closedPort(failure, message, republish(swarm, service, port, { mode: "ingress" })),
        advice: "run a task on every node (--mode global), or call only the nodes that have one",
      }
    );
  }
  return null;
}

/** Returns the remedies that publish the port for each service that does not publish any. */
function publishRemedies({ lab, wire }: Failure, swarm: SwarmState): Remedy[] {
  const protocol = protocolOf(wire);
  const offers = new Map<ServiceObject, PortConfig>();
  for (const { name, isOn } of lab.machines.values())
    for (const container of isOn ? containersOn(lab, name) : []) {
      const service = serviceOfContainer(swarm, container);
      const listener =
        container.ns && listenersOf(lab, container.ns).find((candidate) => candidate.protocol === protocol);
      if (!service || !listener) continue;
      // A service whose port is published for the other protocol is as likely to be meant.
      if (service.ports.every(({ publishedPort }) => publishedPort === wire.dport))
        offers.set(service, {
          protocol: listener.protocol,
          publishedPort: wire.dport,
          targetPort: listener.port,
          mode: "ingress",
        });
    }
  return [...offers].map(([service, port]) => serviceUpdate(swarm, service, ...adding(port)));
}

/** Explains a closed port of a Docker host by what Docker would publish there. */
function dockerHostFault(failure: Failure): Fault | null {
  const { lab, machine, wire } = failure;
  const dockerd = dockerdOf(lab.machine(machine));
  if (dockerd === null) return null;
  if (dockerd.isDown) {
    const message = `Nothing listens on ${portText(wire)} of ${machine}: dockerd is not running`;
    return fault("no-listener", objectAt(machine, "node"), message, dockerRestart(lab, machine));
  }
  const isWanted = (port: PortConfig) => isCalled(failure, port);
  const swarm = swarmStateOf(lab);
  const hostMode = swarm && hostModeFault(failure, swarm);
  const container = dockerd.containers.find(({ options }) => options.hostPorts.some(isWanted));
  if (hostMode !== null || container === undefined) return hostMode;
  const { hostIp } = container.options.hostPorts.find(isWanted)!;
  if (container.state !== "running") {
    const message = `The container ${container.name}, which publishes ${portText(wire)} on ${machine}, ${idleText(container)}`;
    return closedPort(failure, message, containerStart(machine, container));
  }
  if (!hostIp) return null;
  const message = `The container ${container.name} publishes ${portText(wire)} only on ${formatIp(hostIp)}`;
  return closedPort(failure, message);
}

/** Returns the remedies that point a published port at the ports on which its task does listen, or null if it is none. */
function retargetRemedies(failure: Failure, swarm: SwarmState): Remedy[] | null {
  const { lab, journey, wire, ns } = failure;
  const container = containerAt(lab, journey.fate);
  const service = container && serviceOfContainer(swarm, container);
  const published = service?.ports.find(({ targetPort }) => targetPort === wire.dport);
  if (service === undefined || published === undefined) return null;
  const other = listenersOf(lab, ns!).find(
    ({ port, protocol }) => port === wire.dport && protocol !== published.protocol,
  );
  if (other !== undefined) return [republish(swarm, service, published, { protocol: other.protocol })];
  return openPorts(failure).map((targetPort) => republish(swarm, service, published, { targetPort }));
}

/** Finds an IPv6 connection that waits in the queue of the socket with which dockerd reserves a port. */
export function meshIp6Fault({ lab, machine, ns, wire, reason, packet }: Failure): Fault | null {
  if (reason !== "" || !isIp6(wire.daddr) || packet.isReply || ns?.name !== "host") return null;
  const ports = dockerdOf(lab.machine(machine))?.controller.ingressPorts;
  if (protocolOf(wire) !== "tcp" || ports?.isReserved("tcp", wire.dport) !== true) return null;
  const message = `The routing mesh does not serve IPv6: dockerd holds ${portText(wire)} of ${machine}, but never accepts a connection. Use IPv4, or publish the port with mode=host`;
  return fault("no-listener", objectAt(machine, "socket", portText(wire)), message);
}

/** Finds a datagram that has reached the socket with which dockerd reserves a port. Its sender notices nothing. */
export function unreadDatagramFault(failure: Failure): Fault | null {
  const { lab, machine, ns, wire, reason } = failure;
  const isDelivered = reason === "" && ns?.name === "host" && protocolOf(wire) === "udp" && !wire.isTunnel;
  if (!isDelivered || !isReserved(lab, ns, wire.dport, "udp")) return null;
  const message = `No DNAT rule of ${machine} forwards this datagram for ${portText(wire)}, so it ends at dockerd, which only reserves that port`;
  const found = staleEntryFault(failure) ?? untrackedFault(failure) ?? closedPort(failure, message);
  return { ...found, isFromCluster: true };
}

/** Finds a request for a mesh port that dockerd could not publish, usually because another program has it. */
export function unpublishedMeshFault({ lab, machine, ns, wire, packet }: Failure): Fault | null {
  const ports = dockerdOf(lab.machine(machine))?.controller.ingressPorts;
  const error = ports?.errors.get(`${protocolOf(wire)}/${wire.dport}`);
  if (error === undefined || packet.isReply || ns?.name !== "host") return null;
  const message = `dockerd could not publish ${portText(wire)} of the routing mesh on ${machine}: ${error}. Correct that and run \`docker service update --force\`, or publish another port`;
  return fault("no-backend", objectAt(machine, "socket", portText(wire)), message);
}

/** Explains a closed port by Docker's state, or adds Docker's remedies to the general cause. */
export function publishedPortFault(failure: Failure): Fault | null {
  const { lab, machine, journey, nodes } = failure;
  const closed = noListenerFault(failure);
  if (closed === null) return null;
  const swarm = swarmStateOf(lab);
  if (journey.fate.netns !== "host") {
    const remedies = swarm && retargetRemedies(failure, swarm);
    return remedies && { ...closed, remedies };
  }
  const starts = containersOn(lab, machine)
    .filter(({ state, options }) => state !== "running" && options.networkMode === "host")
    .map((container) => containerStart(machine, container));
  const isNode = nodes.some(({ name }) => name === machine);
  const offers = swarm !== null && isNode ? publishRemedies(failure, swarm) : [];
  return dockerHostFault(failure) ?? { ...closed, remedies: [...starts, ...closed.remedies, ...offers] };
}
