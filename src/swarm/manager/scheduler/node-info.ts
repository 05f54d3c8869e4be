/** What the scheduler counts of a node (swarmkit manager/scheduler/nodeinfo.go): its tasks, ports and resources. */
import {
  isTerminal,
  isWanted,
  type NodeObject,
  type PortConfig,
  stateRank,
  type TaskObject,
} from "../objects.ts";
import type { Store } from "../store.ts";

const NANO = 1e9;

const portKey = ({ protocol, publishedPort }: PortConfig): string => `${protocol}/${publishedPort}`;
const hostPorts = ({ ports }: TaskObject): string[] =>
  ports.filter(({ mode, publishedPort }) => mode === "host" && publishedPort !== 0).map(portKey);

export class NodeInfo {
  readonly node: NodeObject;
  /** Tasks that run, or are to. */
  total = 0;
  private readonly byService = new Map<string, number>();
  private readonly ports = new Set<string>();
  private nanoCpus: number;
  private memoryBytes: number;

  constructor(node: NodeObject) {
    this.node = node;
    this.nanoCpus = node.cpus * NANO;
    this.memoryBytes = node.memoryBytes;
  }

  /** A task that is told to end counts no more, and holds its ports and resources until it has. */
  add(task: TaskObject): void {
    if (isWanted(task.desired)) {
      this.total++;
      this.byService.set(task.serviceId, this.countOf(task) + 1);
    }
    for (const port of hostPorts(task)) this.ports.add(port);
    this.nanoCpus -= task.spec.reservations?.nanoCpus ?? 0;
    this.memoryBytes -= task.spec.reservations?.memoryBytes ?? 0;
  }

  /** Active tasks of the task's service. */
  countOf({ serviceId }: TaskObject): number {
    return this.byService.get(serviceId) ?? 0;
  }

  hasPlugins({ spec: { mounts = [], logDriver } }: TaskObject): boolean {
    const has = (type: string, name = ""): boolean =>
      name === "" ||
      (this.node.engine?.plugins.some((one) => one.type === type && one.name === name) ?? true);
    const logs = logDriver?.name === "none" || has("Log", logDriver?.name);
    return logs && mounts.every(({ options }) => has("Volume", options?.driver?.name));
  }

  hasPorts(task: TaskObject): boolean {
    return hostPorts(task).every((port) => !this.ports.has(port));
  }

  hasResources({ spec: { reservations } }: TaskObject): boolean {
    if (reservations === undefined) return true;
    // No engine here says that it has resources of a user's own kinds.
    if ([...(reservations.generic?.values() ?? [])].some((count) => count > 0)) return false;
    return reservations.nanoCpus <= this.nanoCpus && reservations.memoryBytes <= this.memoryBytes;
  }
}

/** All nodes with what they have, in the order of the store. */
export function nodeInfos({ nodes, tasks }: Store): Map<string, NodeInfo> {
  const infos = new Map([...nodes.values()].map((node) => [node.id, new NodeInfo(node)]));
  for (const task of tasks.values()) {
    const { state } = task.status;
    if (stateRank(state) >= stateRank("assigned") && !isTerminal(state)) infos.get(task.nodeId)?.add(task);
  }
  return infos;
}
