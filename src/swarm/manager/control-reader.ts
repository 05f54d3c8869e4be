/**
 * Serves control API reads from a manager's replica (swarmkit manager/controlapi). It runs on the leader, and
 * on a former leader that other nodes still call.
 */
import { formatCidr } from "../../engine/wire/address.ts";
import type { FileObject, NetworkObject, NodeObject, ServiceObject, TaskObject } from "../api/objects.ts";
import { RpcError } from "../errors/rpc-error.ts";
import type { ClusterInfo, ControlReads, ControlService, FileKind } from "./control-api.ts";
import type { Manager } from "./manager.ts";
import { rootInfo } from "./root-manager.ts";

/** The manager that owns the replica. */
type ReaderHost = Pick<Manager, "replica" | "group" | "isActive">;

/** Finds a node by ID, hostname or ID prefix. Throws RpcError unless exactly one matches. */
export function findNode(nodes: ReadonlyMap<string, NodeObject>, reference: string): NodeObject {
  const exact = nodes.get(reference);
  if (exact !== undefined) return exact;
  const named = [...nodes.values()].filter((node) => node.hostname === reference);
  const found =
    named.length > 0 ? named : [...nodes.values()].filter((node) => node.id.startsWith(reference));
  if (found.length === 0) throw new RpcError("NotFound", `node ${reference} not found`);
  if (found.length > 1)
    throw new RpcError("InvalidArgument", `node ${reference} is ambiguous (${found.length} matches found)`);
  return found[0];
}

/** Finds a service by ID, name or unique ID prefix. Throws RpcError if there is none. */
export function findService(services: ReadonlyMap<string, ServiceObject>, reference: string): ServiceObject {
  const list = [...services.values()];
  const byPrefix = list.filter((service) => service.id.startsWith(reference));
  const found =
    services.get(reference) ??
    list.find((service) => service.spec.name === reference) ??
    (byPrefix.length === 1 ? byPrefix[0] : undefined);
  if (found === undefined) throw new RpcError("NotFound", `service ${reference} not found`);
  return found;
}

export class ControlReader implements ControlReads {
  private readonly host: ReaderHost;

  constructor(host: ReaderHost) {
    this.host = host;
  }

  handle(name: keyof ControlService, args: readonly unknown[]): unknown {
    const method = this[name as keyof ControlReads] as (...args: readonly unknown[]) => unknown;
    return method.apply(this, args as unknown[]);
  }

  info(): ClusterInfo {
    const { replica, group } = this.host;
    const cluster = replica.cluster!;
    const { id, version, createdNs, updatedNs, pools, subnetSize, dataPathPort, joinTokens, settings } =
      cluster;
    return {
      id,
      version,
      createdNs,
      updatedNs,
      root: rootInfo(cluster),
      defaultAddrPool:
        pools.length === 0 ? ["10.0.0.0/8"] : pools.map((pool) => formatCidr(pool.addr, pool.prefixLen)),
      subnetSize,
      dataPathPort,
      workerToken: joinTokens.worker,
      managerToken: joinTokens.manager,
      leaderId: group.leader?.nodeId ?? "",
      managers: new Map([...group.members.values()].map(({ nodeId, addr }) => [nodeId, addr])),
      settings,
    };
  }

  unlockKey(): string {
    return this.host.replica.cluster!.unlockKey;
  }

  listNodes(): readonly NodeObject[] {
    return [...this.host.replica.nodes.values()].map((node) => this.withStatus(node));
  }

  getNode(reference: string): NodeObject {
    return this.withStatus(findNode(this.host.replica.nodes, reference));
  }

  listNetworks(): readonly NetworkObject[] {
    return [...this.host.replica.networks.values()];
  }

  listServices(): readonly ServiceObject[] {
    return [...this.host.replica.services.values()];
  }

  getService(reference: string): ServiceObject {
    return findService(this.host.replica.services, reference);
  }

  /** Returns the service tasks, omitting the attachment tasks of standalone containers. */
  listTasks(): readonly TaskObject[] {
    return [...this.host.replica.tasks.values()].filter((task) => task.attachment === null);
  }

  listFiles(kind: FileKind): readonly FileObject[] {
    const { secrets, configs } = this.host.replica;
    return [...(kind === "secret" ? secrets : configs).values()];
  }

  /** Adds the Raft status to a node that is a manager. */
  private withStatus(node: NodeObject): NodeObject {
    const { group } = this.host;
    const member = group.memberOf(node.id);
    if (member === null) return node;
    const { raftId, addr } = member;
    const isReachable = raftId === group.id || this.host.isActive(raftId);
    const reachability = isReachable ? "reachable" : "unreachable";
    return { ...node, managerStatus: { raftId, addr, leader: raftId === group.raft.leader, reachability } };
  }
}
