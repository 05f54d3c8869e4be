/**
 * Addresses for containers outside of the services (swarmkit manager/resourceapi/allocator.go): a request to attach becomes
 * a task of the node that asks, without a service, which lives until the container has left the network.
 */
import { newId } from "../ids.ts";
import { RpcError } from "../rpc-error.ts";
import type { AttachRequest } from "./api.ts";
import type { Cluster } from "./cluster.ts";
import { DEFAULT_RESTART, DEFAULT_STOP_GRACE_NS, type TaskSpec } from "./objects.ts";
import { forgetTask } from "./orchestrator/task-reaper.ts";
import { unallocated } from "./orchestrator/tasks.ts";

/** The id of the task that holds the address. RpcError: refused. */
export function attachNetwork(cluster: Cluster, nodeId: string, request: AttachRequest): string {
  const { store } = cluster;
  const { containerId, target, addr } = request;
  const network = store.networks.get(target) ?? store.networkByName(target);
  if (network === null) throw new RpcError("NotFound", `network ${target} not found`);
  if (!network.attachable)
    throw new RpcError("PermissionDenied", `network ${target} not manually attachable`);
  const meta = store.newMeta();
  const id = newId(cluster.ids);
  store.tasks.set(id, {
    ...meta,
    id,
    serviceId: "",
    serviceName: "",
    slot: 0,
    nodeId,
    spec: attachmentSpec(network.id),
    specVersion: 0,
    specPorts: [],
    specMode: "vip",
    desired: "running",
    ...unallocated(meta.createdNs),
    attachment: { containerId, networkId: network.id, addr },
  });
  store.changed();
  return id;
}

/** The container has left: its address is free again. */
export function detachNetwork(cluster: Cluster, taskId: string): void {
  const { store, networks } = cluster;
  const task = store.tasks.get(taskId);
  if (task === undefined) return;
  forgetTask(store, networks, task);
  store.changed();
}

/** A task that runs nothing. */
function attachmentSpec(networkId: string): TaskSpec {
  return {
    image: "",
    command: [],
    args: [],
    env: [],
    hostname: "",
    constraints: [],
    preferences: [],
    maxReplicasPerNode: 0,
    networks: [networkId],
    containerLabels: new Map(),
    stopGraceNs: DEFAULT_STOP_GRACE_NS,
    restart: DEFAULT_RESTART,
    forceUpdate: 0,
  };
}
