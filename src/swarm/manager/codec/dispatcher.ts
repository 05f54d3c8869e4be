/**
 * Codecs for the messages between agents and managers (swarmkit api/dispatcher.proto, resource.proto,
 * logbroker.proto).
 */

import { address, duration, encryptionKey, timestamp } from "../../api/kinds.ts";
import type { FileObject, NetworkObject } from "../../api/objects.ts";
import { privateText } from "../../rpc/private-text.ts";
import {
  bool,
  converted,
  type Kind,
  list,
  long,
  type MessageKind,
  message,
  oneOf,
  optional,
  remembered,
  text,
} from "../../rpc/protobuf.ts";
import type {
  AssignmentChange,
  AssignmentsMessage,
  AttachRequest,
  LogMessage,
  LogRequest,
  NodeDescription,
  PublishedLogs,
  SessionMessage,
  SessionRequest,
  SubscriptionMessage,
  TaskUpdate,
  WeightedPeer,
} from "../api.ts";
import { file } from "./cluster.ts";
import { network } from "./network.ts";
import {
  balancerAt,
  cpus,
  engine,
  type NodeOnWire,
  nodeFromWire,
  nodeMessage,
  nodeWith,
  PLATFORM,
  platform,
  tlsInfo,
} from "./node.ts";
import { type TaskOnWire, taskFromWire, taskMessage, taskStatus, taskToWire } from "./task.ts";

const description: MessageKind<NodeDescription> = converted(
  message<NodeDescription & { platform: typeof PLATFORM }>({
    hostname: [1, text],
    platform: [2, platform],
    cpus: [[3, 1], cpus],
    memoryBytes: [[3, 2], long],
    engine: [4, engine],
    tls: [5, tlsInfo],
  }),
  (one: NodeDescription) => ({ ...one, platform: PLATFORM }),
  ({ platform: _, ...rest }) => rest,
);

export const sessionRequest = message<SessionRequest>({
  description: [1, description],
  sessionId: [2, text],
});

const peer = message<WeightedPeer["peer"]>({ nodeId: [1, text], addr: [2, text] });

type SessionOnWire = Pick<SessionMessage, "sessionId" | "managers" | "networkBootstrapKeys" | "root"> & {
  readonly node: NodeOnWire<NetworkObject>;
};

/** Agents receive complete network objects. */
const wholeNetwork = remembered(network);

/** The agent's own node object carries the networks that none of its tasks uses. */
export const sessionMessage: MessageKind<SessionMessage> = converted(
  message<SessionOnWire>({
    sessionId: [1, text],
    node: [2, nodeMessage(wholeNetwork)],
    managers: [3, list(message<WeightedPeer>({ peer: [1, peer], weight: [2, long] }))],
    networkBootstrapKeys: [4, list(encryptionKey)],
    root: [5, text],
  }),
  ({ node, attachments, vxlanUdpPort, ...rest }: SessionMessage) => ({
    ...rest,
    node: nodeWith(
      node,
      attachments.map((one) => balancerAt(one.network, one.addr, one.network.prefixLen)),
      vxlanUdpPort,
    ),
  }),
  ({ node, ...rest }) => ({
    ...rest,
    node: nodeFromWire(node),
    attachments: node.attachments.map((one) => ({ network: one.network, addr: one.addresses[0].addr })),
    vxlanUdpPort: node.vxlanUdpPort,
  }),
);

export const ofSession = message<{ readonly sessionId: string }>({ sessionId: [1, text] });

export const heartbeatPeriod = message<{ readonly periodNs: number }>({ periodNs: [1, duration] });

const fullTask = taskMessage(wholeNetwork);

/** A removed object. It is encoded as its ID and the empty submessages that are always present. */
interface Removed {
  readonly id: string;
}
const removedTask = message<Removed>({ id: [1, text] }, [[2], [2, 1], [3], [7], [8], [9]]);
const removedFile = message<Removed>({ id: [1, text] }, [[2], [2, 1], [3], [3, 1]]);

/** Returns a codec for either a complete object or a removed one. */
const orRemoved = <T extends object>(
  whole: MessageKind<T>,
  removed: MessageKind<Removed>,
  key: keyof T,
): Kind<T | Removed> => ({
  ...(whole as Kind<T | Removed>),
  write: (writer, no, value) =>
    key in value ? whole.write(writer, no, value as T) : removed.write(writer, no, value as Removed),
});

interface ChangeOnWire {
  readonly action: "update" | "remove";
  readonly task?: TaskOnWire<NetworkObject> | Removed;
  readonly secret?: FileObject | Removed;
  readonly config?: FileObject | Removed;
}

const fileItem = optional(orRemoved(file, removedFile, "data"));
const change = message<ChangeOnWire>({
  task: [[1, 1], optional(orRemoved(fullTask, removedTask, "purpose"))],
  secret: [[1, 2], fileItem],
  config: [[1, 3], fileItem],
  action: [2, oneOf(["update", "remove"])],
});

function changeToWire(change: AssignmentChange): ChangeOnWire {
  if ("goneTask" in change) return { action: "remove", task: { id: change.goneTask } };
  if ("goneFile" in change) return { action: "remove", [change.kind]: { id: change.goneFile } };
  if ("file" in change) return { action: "update", [change.kind]: change.file };
  const known = new Map(change.networks.map((network) => [network.id, network]));
  const task = taskToWire(change.task, known) as TaskOnWire<NetworkObject>;
  const networks = task.networks.filter(({ network }) => known.has(network.id));
  return { action: "update", task: { ...task, networks } };
}

function changeFromWire({ action, task, secret, config }: ChangeOnWire): AssignmentChange {
  if (task === undefined) {
    const kind = secret === undefined ? "config" : "secret";
    const found = (secret ?? config)!;
    return action === "remove" ? { kind, goneFile: found.id } : { kind, file: found as FileObject };
  }
  if (action === "remove") return { goneTask: task.id };
  const whole = task as TaskOnWire<NetworkObject>;
  return { task: taskFromWire(whole), networks: whole.networks.map(({ network }) => network) };
}

export const assignmentsMessage: MessageKind<AssignmentsMessage> = converted(
  message<Omit<AssignmentsMessage, "changes"> & { changes: readonly ChangeOnWire[] }>({
    type: [1, oneOf(["complete", "incremental"])],
    appliesTo: [2, text],
    resultsIn: [3, text],
    changes: [4, list(change)],
  }),
  ({ changes, ...rest }: AssignmentsMessage) => ({ ...rest, changes: changes.map(changeToWire) }),
  ({ changes, ...rest }) => ({ ...rest, changes: changes.map(changeFromWire) }),
);

export const taskStatusUpdate = message<{
  readonly sessionId: string;
  readonly updates: readonly TaskUpdate[];
}>({
  sessionId: [1, text],
  updates: [3, list(message<TaskUpdate>({ taskId: [1, text], status: [2, taskStatus] }))],
});

export const attachRequest = message<AttachRequest>({
  target: [[1, 1], text],
  addr: [[1, 3], address],
  containerId: [2, text],
});
export const attachmentId = message<{ readonly attachmentId: string }>({ attachmentId: [1, text] });

const logSelector = message<LogRequest["selector"]>({
  serviceIds: [1, list(text)],
  taskIds: [3, list(text)],
});
const logOptions = message<LogRequest["options"]>({
  follow: [2, bool],
  tail: [3, long],
  sinceNs: [4, timestamp],
});
export const logRequest = message<LogRequest>({ selector: [1, logSelector], options: [2, logOptions] });

const logMessage = message<LogMessage>({
  serviceId: [[1, 1], text],
  nodeId: [[1, 2], text],
  taskId: [[1, 3], text],
  atNs: [2, timestamp],
  stream: [3, oneOf(["stdout", "stderr"], [1, 2]) as Kind<LogMessage["stream"]>],
  data: [4, privateText],
});
export const logMessages = message<{ readonly messages: readonly LogMessage[] }>({
  messages: [1, list(logMessage)],
});
export const subscriptionMessage = message<SubscriptionMessage>({
  id: [1, text],
  selector: [2, logSelector],
  options: [3, logOptions],
  close: [4, bool],
});
export const publishedLogs = message<PublishedLogs>({
  subscriptionId: [1, text],
  messages: [2, list(logMessage)],
  close: [3, bool],
});
