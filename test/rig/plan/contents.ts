/** Records what a swarm contains, in a form that does not change when an object is created again. */

import { type Cluster, hostOf, inspect, tasksOf } from "./cluster.ts";
import { linesOf, type Machines } from "./machines.ts";

/** The value of each field, by a path such as `service web: Mode.Replicated.Replicas`. */
export type Contents = ReadonlyMap<string, string>;

const NETWORK_KEYS = "Driver IPAM Internal Attachable Ingress EnableIPv6 Options Labels".split(" ");
/** The fields that a plan may change: the MTU, the VXLAN ID, and the counter of `service update --force`. */
const MAY_CHANGE = /\.(driver\.mtu|vxlanid_list|ForceUpdate)$/;

/** Returns the IDs that a plan may change, each with the text that means the same afterwards. */
const namesOf = ({ networks, nodes }: Cluster): [id: string, name: string][] => [
  ...networks.map(({ Id, Name }): [string, string] => [Id, Name]),
  ...nodes.map(({ ID, Description }): [string, string] => [
    `node.id==${ID}`,
    `node.hostname==${Description.Hostname}`,
  ]),
];

/** Flattens an object. The items of a list are a set. */
function fields(path: string, value: unknown, names: readonly [string, string][]): [string, string][] {
  const text = (one: unknown) =>
    names.reduce((json, [id, name]) => json.replaceAll(id, name), JSON.stringify(one));
  if (value === null || value === undefined || MAY_CHANGE.test(path)) return [];
  if (Array.isArray(value)) return value.map((item) => [`${path} ${text(item)}`, "present"]);
  if (typeof value !== "object") return [[path, text(value)]];
  return Object.entries(value).flatMap(([key, one]) => fields(`${path}.${key}`, one, names));
}

/** Returns the volumes that the running tasks have mounted, including anonymous ones and those of their images. */
async function volumesOf(
  machines: Machines,
  cluster: Cluster,
): Promise<{ host: string; name: string; path: string }[]> {
  type Container = { Mounts: { Type: string; Source: string; Destination: string }[] | null };
  const volumes = [];
  for (const service of cluster.services)
    for (const task of tasksOf(cluster, service)) {
      const host = hostOf(cluster, task);
      const id = task.Status.ContainerStatus?.ContainerID ?? "";
      const [container] = await inspect<Container>(machines, host, "container inspect", `echo ${id}`);
      for (const { Type, Source, Destination } of container?.Mounts ?? [])
        if (Type === "volume")
          volumes.push({ host, name: `volume at ${Destination} of ${service.Spec.Name}`, path: Source });
    }
  return volumes;
}

/** Writes a file into each volume that a task uses. */
export async function fillVolumes(machines: Machines, cluster: Cluster): Promise<void> {
  for (const { host, path } of await volumesOf(machines, cluster))
    await machines.query(host, `mkdir -p ${path} && echo data of ${path} >${path}/rig`);
}

export async function contentsOf(machines: Machines, cluster: Cluster): Promise<Contents> {
  const objects: [name: string, value: unknown][] = [
    ...cluster.nodes.map(({ Description, Spec }): [string, unknown] => [
      `node ${Description.Hostname}`,
      Spec,
    ]),
    ...cluster.services.map(({ Spec }): [string, unknown] => [`service ${Spec.Name}`, Spec]),
    ...cluster.networks.map((network): [string, unknown] => [
      `network ${network.Name}`,
      Object.fromEntries(Object.entries(network).filter(([key]) => NETWORK_KEYS.includes(key))),
    ]),
  ];
  // Docker does not show the value of a secret, but cannot change it without changing its ID.
  for (const kind of ["secret", "config"]) {
    type Stored = { ID: string; Spec: { Name: string } };
    const stored = await inspect<Stored>(
      machines,
      cluster.manager,
      `${kind} inspect`,
      `docker ${kind} ls -q`,
    );
    for (const { ID, Spec } of stored) objects.push([`${kind} ${Spec.Name}`, { ID, ...Spec }]);
  }
  for (const { host, name, path } of await volumesOf(machines, cluster))
    objects.push([`${name} on ${host}`, [(await machines.query(host, `cat ${path}/rig`)).stdout.trim()]]);
  return new Map(objects.flatMap(([name, value]) => fields(name, value, namesOf(cluster))));
}

/** Returns the networks of the running containers that belong to no service. */
export async function containersOf(machines: Machines, nodes: readonly string[]): Promise<Contents> {
  const format = '{{.Names}} {{.Networks}} {{.Label "com.docker.swarm.task.id"}}';
  const contents = new Map<string, string>();
  for (const node of nodes) {
    const { stdout } = await machines.query(node, `docker ps --format '${format}'`);
    for (const [name, networks, task] of linesOf(stdout).map((line) => line.split(" ")))
      if (!task) contents.set(`container ${name} on ${node}`, networks.split(",").sort().join());
  }
  return contents;
}

/** Returns the fields that are gone or have changed. A plan may add some, such as a node that could not join. */
export const lossesOf = (before: Contents, after: Contents): string[] =>
  [...before].flatMap(([path, value]) => {
    if (!after.has(path)) return `${path} is gone`;
    return after.get(path) === value ? [] : `${path} was ${value}, and is ${after.get(path)}`;
  });
