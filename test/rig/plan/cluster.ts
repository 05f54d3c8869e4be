/** Reads the objects of a swarm through the `docker` command of a manager. */

import { linesOf, type Machines } from "./machines.ts";

interface Named {
  readonly ID: string;
  readonly Spec: { readonly Name: string };
}

export interface Node {
  readonly ID: string;
  readonly Spec: { readonly Role: string; readonly Availability: string; readonly Labels?: object };
  readonly Description: { readonly Hostname?: string };
  readonly Status: { readonly State: string };
  readonly ManagerStatus?: { readonly Reachability?: string };
}

export interface Port {
  readonly Protocol: string;
  readonly TargetPort: number;
  readonly PublishedPort: number;
  readonly PublishMode: string;
}

export interface Service extends Named {
  readonly Spec: Named["Spec"] & {
    readonly TaskTemplate: {
      readonly ContainerSpec: {
        readonly Image: string;
      };
    };
  };
  readonly Endpoint: {
    readonly Ports?: readonly Port[];
    readonly VirtualIPs?: readonly { readonly NetworkID: string; readonly Addr: string }[];
  };
}

export interface Task {
  readonly ServiceID: string;
  readonly NodeID: string;
  readonly Status: { readonly State: string; readonly ContainerStatus?: { readonly ContainerID: string } };
  readonly NetworksAttachments?: readonly {
    readonly Network: Named;
    readonly Addresses: readonly string[];
  }[];
}

export interface Network {
  readonly Id: string;
  readonly Name: string;
  readonly Ingress: boolean;
}

export interface Cluster {
  /** The machine that answered. */
  readonly manager: string;
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  /** Those that run. */
  readonly tasks: readonly Task[];
  readonly networks: readonly Network[];
}

/** Inspects the objects whose IDs the command `list` prints. */
export async function inspect<T>(
  machines: Machines,
  manager: string,
  kind: string,
  list: string,
): Promise<T[]> {
  const { stdout } = await machines.query(manager, `ids=$(${list}) && [ -n "$ids" ] && docker ${kind} $ids`);
  return stdout.trim() === "" ? [] : JSON.parse(stdout);
}

/** Returns the first machine that manages a swarm with a leader, and the services that lack tasks there. */
export async function progressOf(
  machines: Machines,
  candidates: readonly string[],
): Promise<{ manager: string; incomplete: string[] } | null> {
  for (const manager of candidates) {
    const { status, stdout } = await machines.query(
      manager,
      "docker service ls --format '{{.Replicas}} {{.Name}}'",
    );
    if (status === 0)
      return { manager, incomplete: linesOf(stdout).filter((line) => !/^(\d+)\/\1 /.test(line)) };
  }
  return null;
}

export async function readCluster(machines: Machines, manager: string): Promise<Cluster> {
  const objects = <T>(kind: string, list: string) => inspect<T>(machines, manager, kind, list);
  const services = await objects<Service>("service inspect", "docker service ls -q");
  const listTasks = `docker service ps -q -f desired-state=running ${services.map(({ ID }) => ID).join(" ")}`;
  const tasks = services.length === 0 ? [] : await objects<Task>("inspect --type task", listTasks);
  return {
    manager,
    nodes: await objects("node inspect", "docker node ls -q"),
    services,
    tasks: tasks.filter(({ Status }) => Status.State === "running"),
    networks: await objects("network inspect", "docker network ls -q -f driver=overlay"),
  };
}

export const hostOf = ({ nodes }: Cluster, task: Task): string =>
  nodes.find(({ ID }) => ID === task.NodeID)?.Description.Hostname ?? task.NodeID;

export const tasksOf = ({ tasks }: Cluster, { ID }: Service): Task[] =>
  tasks.filter(({ ServiceID }) => ServiceID === ID);
