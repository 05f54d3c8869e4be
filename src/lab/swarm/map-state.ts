/** Describes Docker's containers and services in the lab's terms. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Omission } from "../../engine/core/notes.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import type { Machine } from "../../host/machine.ts";
import { mayRun, type PortConfig, type ServiceObject, type TaskObject } from "../../swarm/api/objects.ts";
import type { Container } from "../../swarm/dockerd/container/container.ts";
import { isOnHost } from "../../swarm/dockerd/container/task-container.ts";
import { type Dockerd, dockerdOf, isTaskContainer } from "../../swarm/dockerd/dockerd.ts";
import type { Manager } from "../../swarm/manager/manager.ts";
import type { Replica } from "../../swarm/manager/replica.ts";
import type { Profile } from "../../swarm/profile/profile.ts";
import { isNetAdmin } from "../../userland/docker/capabilities.ts";
import { userlandOf } from "../../userland/docker/userland.ts";
import { environmentOf } from "../../userland/net/image-userland.ts";
import type { TaskContainer } from "../declared/calls.ts";
import type { IdleWorkload, MapService, MapTask } from "../inventory.ts";
import type { Lab } from "../lab.ts";
import type { LabContainer, PublishedPort } from "../orchestrator.ts";

const SERVICE_LABEL = "com.docker.swarm.service.name";

export const dockerdsOf = ({ machines }: Lab): Dockerd[] =>
  [...machines.values()].flatMap((machine) => dockerdOf(machine) ?? []);

function portText({ publishedPort, targetPort, protocol, hostIp }: PortConfig): string {
  const published = hostIp === undefined ? publishedPort : `${formatIp4(hostIp)}:${publishedPort}`;
  return publishedPort === targetPort
    ? `${published}/${protocol}`
    : `${published}->${targetPort}/${protocol}`;
}

/** Returns a machine's containers. Ports of the routing mesh are listed with their service, not here. */
export function containersOf(machine: Machine): LabContainer[] {
  return (dockerdOf(machine)?.containers ?? []).map((container) => ({
    name: container.name,
    image: container.options.image,
    ns: container.ns,
    isNetAdmin:
      isNetAdmin(container.options) && !isTaskContainer(container) && container.ns !== machine.hostNs,
    pathQuery: `docker inspect -f '{{.NetworkSettings.SandboxKey}}' ${container.name}`,
    published: container.state === "running" ? container.mappedPorts.map(portText) : [],
    resolver: () => userlandOf(container, machine).resolver,
  }));
}

/** Returns the ports of a machine's containers and, on a manager, those of the routing mesh. */
export function publishedPortsOf(machine: Machine): PublishedPort[] {
  const dockerd = dockerdOf(machine);
  if (dockerd === null || dockerd.isDown) return [];
  const services = [...(dockerd.swarm.node?.manager?.replica.services.values() ?? [])];
  return [
    ...services.flatMap(({ ports }) => ports).filter(({ mode }) => mode === "ingress"),
    ...dockerd.containers.flatMap(({ mappedPorts }) => mappedPorts),
  ].flatMap(({ protocol, publishedPort, hostIp = 0 }) =>
    protocol === "sctp" ? [] : { protocol, port: publishedPort, address: hostIp },
  );
}

/** Returns the services of every swarm in the lab, each from the state of one manager. */
export function servicesOf(lab: Lab): MapService[] {
  const known = new Map<string, MapService>();
  for (const { replica } of managersOf(lab))
    for (const service of replica.services.values())
      if (!known.has(service.id)) known.set(service.id, serviceOf(service, replica));
  return [...known.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

export const taskIdsOf = (lab: Lab, services: readonly string[]): string[] =>
  managersOf(lab)
    .flatMap(({ replica }) => [...replica.tasks.values()])
    .flatMap(({ id, serviceName }) => (services.includes(serviceName) ? id : []));

function serviceOf(service: ServiceObject, { networks: allNetworks, nodes, tasks }: Replica): MapService {
  const networks = new Map([...allNetworks.values()].map(({ id, name }) => [id, name]));
  const hostnames = new Map([...nodes.values()].map(({ id, hostname }) => [id, hostname]));
  const taskOf = (task: TaskObject): MapTask => {
    const node = hostnames.get(task.nodeId) ?? "";
    const name = `${task.serviceName}.${task.slot > 0 ? task.slot : node}`;
    const { state, err } = task.status;
    return { name, node, state, error: err };
  };
  return {
    name: service.spec.name,
    image: service.spec.task.image,
    ports: service.ports.filter(({ mode }) => mode === "ingress").map(portText),
    hostPorts: service.ports.filter(({ mode }) => mode === "host").map(portText),
    vips: service.vips.map(({ networkId, addr }) => `${formatIp4(addr)} (${networks.get(networkId) ?? ""})`),
    tasks: [...tasks.values()]
      .filter(({ serviceId, desired }) => serviceId === service.id && mayRun(desired))
      .map(taskOf),
  };
}

export const managersOf = (lab: Lab): Manager[] =>
  dockerdsOf(lab).flatMap(({ machine, membership }) => (machine.isOn && membership?.manager) || []);

export const releaseOf = ({ texts }: Profile): string =>
  `Docker ${texts.versions.engine.version.split("+")[0]}`;

export const releasesOf = (lab: Lab): string[] =>
  dockerdsOf(lab).map(({ fabric }) => releaseOf(fabric.profile));

function idleTasks(replica: Replica, everywhere: readonly string[]): IdleWorkload[] {
  return [...replica.services.values()].flatMap((service) => {
    const { name, tasks, hostPorts } = serviceOf(service, replica);
    // Between two attempts, a service has no task.
    const isDue = service.spec.replicas !== 0 && service.spec.job === undefined;
    return (tasks.length === 0 && isDue ? [{ node: "", state: "failed" }] : tasks)
      .filter(({ state }) => !/^(running|complete)/i.test(state))
      .map((task) => ({
        what: `a task of ${name} is not running`,
        machines: everywhere.includes(task.node) ? [task.node] : everywhere,
        published: hostPorts,
        usesHostNetwork: isOnHost(service.spec.task),
        services: [name],
      }));
  });
}

/** Returns the tasks that have not started, and the other containers that ended with an error. */
export function idleWorkloadsOf(lab: Lab): IdleWorkload[] {
  const running = dockerdsOf(lab).filter(({ machine }) => machine.isOn);
  const names = running.map(({ machine }) => machine.name);
  return running.flatMap(({ machine, containers, membership }) => {
    const replica = membership?.manager?.replica;
    const crashed = containers.filter(
      // A signal, or the end of the daemon, gives a status above 128.
      ({ state, exitCode, stopped, options }) =>
        state === "exited" &&
        exitCode > 0 &&
        exitCode < 128 &&
        !stopped &&
        !options.labels.has("com.docker.swarm.task.id"),
    );
    return [
      ...(replica === undefined ? [] : idleTasks(replica, names)),
      ...crashed.map(({ name, exitCode, options }) => ({
        what: `the container ${name} exited with status ${exitCode}`,
        machines: [machine.name],
        published: options.hostPorts.map(portText),
        usesHostNetwork: options.networkMode === "host",
        services: [],
      })),
    ];
  });
}

/** A real daemon exits without that route, and systemd gives up after three starts. */
export const omissionsOf = (lab: Lab): Omission[] =>
  dockerdsOf(lab)
    .filter(({ machine, swarm }) => machine.isOn && swarm.lackedRoute)
    .map(({ machine: { name } }) => ({
      what: `the exit of dockerd on ${name} without a route to its manager`,
      effect: "filters",
      machine: name,
      remedy: "start Docker after that route exists",
    }));

export function updatingServicesOf(lab: Lab): string[] {
  return managersOf(lab)
    .flatMap(({ replica }) => [...replica.services.values()])
    .filter(
      ({ updateStatus }) => updateStatus?.state === "updating" || updateStatus?.state === "rollback_started",
    )
    .map(({ spec }) => spec.name);
}

export function servicesAt(lab: Lab, ns: NetNs): string[] {
  if (ns === ns.kernel.initNs) return [];
  return (dockerdOf(lab.machine(ns.kernel.name))?.containers ?? [])
    .filter((container) => container.ns === ns)
    .flatMap(({ options }) => options.labels.get(SERVICE_LABEL) ?? []);
}

export function taskContainerOf(machine: Machine, container: Container, workload: string): TaskContainer {
  const { main, options, hostname } = container;
  return {
    workload,
    main,
    options,
    env: new Map(environmentOf(hostname, options.env, "/")),
    argv: [...(options.cmdline.entrypoint ?? []), ...options.cmdline.command],
    files: () => userlandOf(container, machine).files,
    resolver: () => userlandOf(container, machine).resolver,
  };
}

export function taskContainersAt(lab: Lab, ns: NetNs): TaskContainer[] {
  const machine = lab.machine(ns.kernel.name);
  return (dockerdOf(machine)?.containers ?? []).flatMap((container) => {
    const service = container.options.labels.get(SERVICE_LABEL);
    return container.ns === ns && service !== undefined ? taskContainerOf(machine, container, service) : [];
  });
}

export function nodeIdsOf(lab: Lab): [id: string, machine: string][] {
  return dockerdsOf(lab).flatMap(({ machine, membership }) =>
    membership ? [[membership.nodeId, machine.name]] : [],
  );
}
