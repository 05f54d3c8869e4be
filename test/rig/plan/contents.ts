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

/** Returns the file that stands for the data of each volume of a running task. */
const volumeFiles = (cluster: Cluster): { host: string; name: string; path: string }[] =>
  cluster.services.flatMap((service) =>
    (service.Spec.TaskTemplate.ContainerSpec.Mounts ?? [])
      .filter(({ Type, Source }) => Type === "volume" && Source !== undefined)
      .flatMap(({ Source }) =>
        tasksOf(cluster, service).map((task) => ({
          host: hostOf(cluster, task),
          name: `volume ${Source} of ${service.Spec.Name}`,
          path: `/var/lib/docker/volumes/${Source}/_data`,
        })),
      ),
  );

/** Writes a file into each volume that a task uses. */
export async function fillVolumes(machines: Machines, cluster: Cluster): Promise<void> {
  for (const { host, path } of volumeFiles(cluster))
    await machines.query(host, `mkdir -p ${path} && echo data of ${host} >${path}/rig`);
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
  for (const { host, name, path } of volumeFiles(cluster))
    objects.push([`${name} on ${host}`, (await machines.query(host, `cat ${path}/rig`)).stdout.trim()]);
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
