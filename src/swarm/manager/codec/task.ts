/** Codecs for tasks, which embed their networks (swarmkit api/objects.proto Task). */

import { META, timestamp } from "../../api/kinds.ts";
import {
  stateRank,
  TASK_STATES,
  type TaskObject,
  type TaskState,
  type TaskStatus,
} from "../../api/objects.ts";
import { privateLabels, privateText } from "../../rpc/private-text.ts";
import {
  boxed,
  converted,
  type Fields,
  type Kind,
  list,
  long,
  type MessageKind,
  message,
  oneOf,
  optional,
  text,
  uint,
} from "../../rpc/protobuf.ts";
import {
  type AttachmentOnWire,
  attachment,
  copyOf,
  type NetworkCopy,
  type Networks,
  NO_NETWORKS,
  networkCopy,
} from "./network.ts";
import { type EndpointSpec, endpointSpec, port, virtualIp } from "./service.ts";
import { type TaskPurpose, taskPurpose } from "./task-spec.ts";

/** The numbers are the values of api.TaskState. */
const taskState: Kind<TaskState> = oneOf(
  TASK_STATES,
  [0, 64, 192, 256, 320, 384, 448, 512, 576, 640, 704, 768, 800, 832],
);

type ContainerStatus = Pick<TaskStatus, "containerId" | "pid" | "exitCode">;
type StatusOnWire = Omit<TaskStatus, keyof ContainerStatus> & {
  /** `container` and `ports` are set only for tasks that have been started. */
  readonly container?: ContainerStatus;
};

export const taskStatus: MessageKind<TaskStatus> = converted(
  message<StatusOnWire>({
    atNs: [1, timestamp],
    state: [2, taskState],
    message: [3, text],
    // An error can quote the command or the options of a mount.
    err: [4, privateText],
    container: [
      5,
      optional(message<ContainerStatus>({ containerId: [1, text], pid: [2, uint], exitCode: [3, long] })),
    ],
    ports: [6, optional(boxed(list(port)))],
    appliedBy: [7, text],
    appliedNs: [8, timestamp],
  }),
  ({ containerId, pid, exitCode, ports = [], ...rest }: TaskStatus) => ({
    ...rest,
    container: stateRank(rest.state) < STARTING ? undefined : { containerId, pid, exitCode },
    ports: containerId === "" ? undefined : rest.state === "running" ? ports : [],
  }),
  ({ container = { containerId: "", pid: 0, exitCode: 0 }, ports, ...rest }) => ({
    ...rest,
    ...(ports === undefined || ports.length === 0 ? {} : { ports }),
    ...container,
  }),
);
const STARTING = stateRank("starting");

export type TaskOnWire<N> = Omit<
  TaskObject,
  "networks" | "specPorts" | "specMode" | "allocated" | keyof TaskPurpose
> & {
  readonly networks: readonly AttachmentOnWire<N>[];
  readonly endpoint?: EndpointSpec;
  readonly purpose: TaskPurpose;
};

function taskFields<N>(kind: Kind<N>): Fields<TaskOnWire<N>> {
  return {
    id: [1, text],
    ...META,
    purpose: [3, taskPurpose],
    serviceId: [4, text],
    slot: [5, uint],
    nodeId: [6, text],
    serviceName: [[8, 1], text],
    serviceLabels: [[8, 2], optional(privateLabels)],
    status: [9, taskStatus],
    desired: [10, taskState],
    networks: [11, list(attachment(kind))],
    endpoint: [[12, 1], optional(endpointSpec)],
    ports: [[12, 2], list(port)],
    vips: [[12, 3], list(virtualIp)],
    specVersion: [[14, 1], long],
    jobIteration: [[16, 1], optional(uint)],
  };
}
/** Returns the task codec. The annotations and the spec version are written even when empty. */
export const taskMessage = <N>(kind: Kind<N>): MessageKind<TaskOnWire<N>> =>
  message(taskFields(kind), [[7], [8], [14]]);

export function taskToWire(task: TaskObject, networks: Networks): TaskOnWire<NetworkCopy> {
  const { specPorts, specMode, allocated: _, spec, attachment, ...rest } = task;
  return {
    ...rest,
    purpose: { spec, attachment },
    endpoint: attachment === null ? { mode: specMode, ports: specPorts } : undefined,
    networks: task.networks.map(({ networkId, addr, prefixLen }) => ({
      network: copyOf(networks, networkId),
      addresses: [{ addr, prefixLen }],
    })),
  };
}

const NO_ENDPOINT: EndpointSpec = { mode: "vip", ports: [] };

/** Converts a task from its wire form. Any task past state `new` has been allocated. */
export function taskFromWire<N extends NetworkCopy>(task: TaskOnWire<N>): TaskObject {
  const { purpose, endpoint = NO_ENDPOINT, networks, ...rest } = task;
  return {
    ...rest,
    ...purpose,
    specPorts: endpoint.ports,
    specMode: endpoint.mode,
    allocated: task.status.state !== "new",
    networks: networks.map(({ network, addresses: [{ addr, prefixLen }] }) => ({
      networkId: network.id,
      addr,
      prefixLen,
    })),
  };
}

export const storedTask = taskMessage(networkCopy);

export const task: MessageKind<TaskObject> = converted(
  storedTask,
  (object: TaskObject) => taskToWire(object, NO_NETWORKS),
  taskFromWire,
);
