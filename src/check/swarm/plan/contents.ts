/** Describes what a plan must keep of a swarm, in texts that can be compared. */

import { type DataPlace, dataPlaces, isPinned, namesNode } from "../../../inspect/swarm/local-data.ts";
import { containersOn, MTU_OPTION, type SwarmState } from "../../../inspect/swarm/state.ts";
import type { Lab } from "../../../lab/lab.ts";
import { VXLAN_ID_LIST } from "../../../swarm/api/network-extras.ts";
import type { NetworkObject, ServiceObject } from "../../../swarm/api/objects.ts";
import { TASK_LABEL } from "../../../swarm/dockerd/container/task-container.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { taskData } from "./task-data.ts";

export const SWARM_ITSELF = "the swarm itself, with its join tokens and every object that the lab file lacks";

type Entry = [key: string, text: string];

/** The lists whose order has no meaning. */
const SETS = ["networks", "ports"];

const isZero = (value: unknown): boolean => !value || (Array.isArray(value) && value.length === 0);

/**
 * Returns a function that describes values without the IDs of objects, which change when they are created again. Another
 * manager has decoded them from protobuf, which keeps neither the order of fields nor those with a zero value.
 */
function describer({ replica }: SwarmState): (...parts: unknown[]) => string {
  const objects = [...replica.networks.values(), ...replica.configs.values(), ...replica.secrets.values()];
  const names = new Map(objects.map(({ id, name }) => [id, name]));
  const canonical = (value: unknown): unknown => {
    if (typeof value === "string") return names.get(value) ?? value;
    if (typeof value !== "object" || value === null) return value ? String(value) : "";
    if (value instanceof Map) return [...value].map((entry) => JSON.stringify(canonical(entry))).sort();
    if (Array.isArray(value)) return value.map(canonical);
    return Object.keys(value)
      .sort()
      .flatMap((key) => {
        const field = canonical(Reflect.get(value, key));
        return isZero(field) ? [] : [[key, SETS.includes(key) ? (field as unknown[]).sort() : field]];
      });
  };
  return (...parts) => JSON.stringify(canonical(parts));
}

/** A plan may lower the MTU, and request the subnet that the allocator chose. */
function networkSettings(network: NetworkObject): unknown[] {
  const { driver, ingress, attachable, internal, labels, subnet, prefixLen, gateway, extras = {} } = network;
  const options = new Map(
    [...network.options].filter(([key]) => key !== MTU_OPTION && key !== VXLAN_ID_LIST),
  );
  return [driver, ingress, attachable, internal, labels, subnet, prefixLen, gateway, extras, options];
}

/** A plan may tie a service to the nodes with its data, and names a node whose ID changes by its hostname. */
function serviceSettings(swarm: SwarmState, service: ServiceObject): unknown[] {
  const { spec, ports } = service;
  const constraints = spec.task.constraints.filter((one) => !namesNode(one)).sort();
  const maxReplicasPerNode = dataPlaces(swarm, service).length > 1 ? 0 : spec.task.maxReplicasPerNode;
  // `docker service update` sorts the mounts.
  const mounts = spec.task.mounts?.toSorted((a, b) => (a.target < b.target ? -1 : 1));
  return [
    { ...spec, ports, task: { ...spec.task, constraints, maxReplicasPerNode, mounts, forceUpdate: 0 } },
  ];
}

const placeKey = ({ spec }: ServiceObject, { hostname, sources }: DataPlace): string =>
  `the task of ${spec.name} on ${hostname} with its data in ${sources.join(" and ")}`;

/** A further network is no loss. An address ends with its network, because a remedy that moves the network may change it. */
function standaloneContainers(lab: Lab): Entry[] {
  return [...lab.machines.values()].flatMap(({ name: machine, isOn }) =>
    (isOn ? containersOn(lab, machine) : [])
      .filter(({ options }) => !options.labels.has(TASK_LABEL) && !options.autoRemove)
      .flatMap(({ name, requests, options }): Entry[] => [
        [`the container ${name} on ${machine}`, options.mounts.map(({ source }) => source).join()],
        ...requests.flatMap(({ target, addr, aliases }): Entry[] => [
          [`the connection to ${target} of the container ${name} on ${machine}`, aliases.join()],
          [`the address of the container ${name} on ${machine} in ${target}`, String(addr)],
        ]),
      ]),
  );
}

const hostsKey = ({ spec }: ServiceObject): string => `the set of nodes with a volume of ${spec.name}`;

/** A task that has run elsewhere for a moment leaves an empty volume there. */
const volumeHosts = (swarm: SwarmState): Entry[] =>
  [...swarm.replica.services.values()].flatMap((service): Entry[] => {
    const places = dataPlaces(swarm, service);
    const hosts = [...swarm.lab.machines.values()].filter((machine) =>
      places.some(
        ({ hostname, sources }) =>
          hostname === machine.hostname || sources.some((name) => dockerdOf(machine)?.volumes.find(name)),
      ),
    );
    return places.length === 0 ? [] : [[hostsKey(service), hosts.map(({ name }) => name).join()]];
  });

export function contentsOf(swarm: SwarmState): Map<string, string> {
  const { cluster, nodes, networks, services, secrets, configs } = swarm.replica;
  const describe = describer(swarm);
  const { id, settings, pools, unlockKey } = cluster!;
  const files = Object.entries({ secret: secrets, config: configs }).flatMap(([kind, all]) =>
    [...all.values()].map(
      ({ name, labels, data, driver, templating }): Entry => [
        `the ${kind} ${name}`,
        describe(labels, data, driver, templating),
      ],
    ),
  );
  return new Map([
    [SWARM_ITSELF, id],
    ["the swarm's configuration", describe(settings, pools, unlockKey)],
    ...[...nodes.values()]
      .filter(({ hostname }) => hostname !== "")
      .map(
        ({ hostname, desiredRole, labels, availability }): Entry => [
          `the node ${hostname}`,
          describe(desiredRole, labels, availability),
        ],
      ),
    ...[...networks.values()].map(
      (one): Entry => [`the network ${one.name}`, describe(networkSettings(one))],
    ),
    ...files,
    ...[...services.values()].flatMap((one): Entry[] => [
      [`the service ${one.spec.name}`, describe(serviceSettings(swarm, one))],
      ...dataPlaces(swarm, one).map((place): Entry => [placeKey(one, place), place.slots.join()]),
    ]),
    ...taskData(swarm).map(({ key, identity }): Entry => [key, identity]),
    ...standaloneContainers(swarm.lab),
    ...volumeHosts(swarm),
  ]);
}

export const unpinnedPlaces = (swarm: SwarmState): string[] =>
  [...swarm.replica.services.values()]
    .filter((service) => !isPinned(swarm, service))
    .flatMap((service) => [
      hostsKey(service),
      ...dataPlaces(swarm, service).map((place) => placeKey(service, place)),
    ]);
