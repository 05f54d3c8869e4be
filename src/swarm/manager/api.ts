/**
 * The RPC methods that managers serve and their messages, with the protocol's field names (swarmkit
 * api/*.proto). The encodings are in `codec/`.
 */

import type {
  Availability,
  EncryptionKey,
  EngineDescription,
  FileObject,
  NetworkObject,
  NodeObject,
  Role,
  TaskObject,
  TaskStatus,
} from "../api/objects.ts";
import type { Message } from "../raft/messages.ts";
import type { TlsInfo } from "../rpc/certificates.ts";
import { type MessageKind, message, nothing } from "../rpc/protobuf.ts";
import type { Method, Methods } from "../rpc/rpc.ts";
import { CONTROL_METHODS } from "./codec/control.ts";
import * as codec from "./codec/dispatcher.ts";
import * as membership from "./codec/membership.ts";
import { raftMessage } from "./codec/raft.ts";
import type { FileKind } from "./control-api.ts";

const SERVICE = "/docker.swarmkit.v1";

function method<Q, A>(name: string, request: MessageKind<Q>, response: MessageKind<A>): Method<Q, A> {
  return { path: `${SERVICE}.${name}`, request, response };
}

export interface Peer {
  /** Empty if only the address is known. */
  readonly nodeId: string;
  /** `address:port` */
  readonly addr: string;
}

export interface WeightedPeer {
  readonly peer: Peer;
  readonly weight: number;
}

/** A node's description of itself. */
export interface NodeDescription {
  readonly hostname: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly engine: EngineDescription;
  readonly tls: TlsInfo;
}

export interface SessionRequest {
  readonly description: NodeDescription;
  readonly sessionId: string;
}

/**
 * The node's load balancer address on a network. This is all that an agent knows about networks that none of
 * its tasks uses.
 */
export interface NodeAttachment {
  readonly network: NetworkObject;
  /** IPv4 address as an int32. */
  readonly addr: number;
}

export interface SessionMessage {
  readonly sessionId: string;
  readonly node: NodeObject;
  readonly attachments: readonly NodeAttachment[];
  readonly vxlanUdpPort: number;
  readonly managers: readonly WeightedPeer[];
  readonly networkBootstrapKeys: readonly EncryptionKey[];
  /** The root certificate, as PEM. */
  readonly root: string;
}

/** An updated task with its networks, an updated secret or config, or the ID of one that was removed. */
export type AssignmentChange =
  | { readonly task: TaskObject; readonly networks: readonly NetworkObject[] }
  | { readonly kind: FileKind; readonly file: FileObject }
  | { readonly goneTask: string }
  | { readonly kind: FileKind; readonly goneFile: string };

export interface AssignmentsMessage {
  readonly type: "complete" | "incremental";
  readonly appliesTo: string;
  readonly resultsIn: string;
  readonly changes: readonly AssignmentChange[];
}

/** A task status reported by an agent. */
export interface TaskUpdate {
  readonly taskId: string;
  readonly status: TaskStatus;
}

export const SESSION = method("Dispatcher/Session", codec.sessionRequest, codec.sessionMessage);
export const ASSIGNMENTS = method("Dispatcher/Assignments", codec.ofSession, codec.assignmentsMessage);
export const HEARTBEAT = method("Dispatcher/Heartbeat", codec.ofSession, codec.heartbeatPeriod);
export const UPDATE_TASK_STATUS = method("Dispatcher/UpdateTaskStatus", codec.taskStatusUpdate, nothing);
/** A request to attach a standalone container to a network. */
export interface AttachRequest {
  readonly containerId: string;
  /** Network ID or name. */
  readonly target: string;
  /** Requested address as an int32, or 0 for any. */
  readonly addr: number;
}

export const ATTACH_NETWORK = method(
  "ResourceAllocator/AttachNetwork",
  codec.attachRequest,
  codec.attachmentId,
);
export const DETACH_NETWORK = method("ResourceAllocator/DetachNetwork", codec.attachmentId, nothing);

/** Selects the tasks (LogSelector) and the lines (LogSubscriptionOptions) of a log subscription. */
export interface LogRequest {
  readonly selector: { readonly serviceIds: readonly string[]; readonly taskIds: readonly string[] };
  readonly options: LogOptions;
}

export interface LogOptions {
  readonly follow: boolean;
  /** Number of most recent lines per task, or negative for all. */
  readonly tail: number;
  readonly sinceNs: number;
}

export interface LogMessage {
  readonly serviceId: string;
  readonly nodeId: string;
  readonly taskId: string;
  readonly atNs: number;
  readonly stream: "stdout" | "stderr";
  readonly data: string;
}

export interface SubscriptionMessage extends LogRequest {
  readonly id: string;
  /** True if the subscription has ended. */
  readonly close: boolean;
}

export const SUBSCRIBE_LOGS = method("Logs/SubscribeLogs", codec.logRequest, codec.logMessages);
export const LISTEN_SUBSCRIPTIONS = method(
  "LogBroker/ListenSubscriptions",
  nothing,
  codec.subscriptionMessage,
);
export interface PublishedLogs {
  readonly subscriptionId: string;
  readonly messages: readonly LogMessage[];
  readonly close: boolean;
}

/** Streams one message per log line. A final message without lines closes the stream. */
export const PUBLISH_LOGS = {
  ...method("LogBroker/PublishLogs", codec.publishedLogs, nothing),
  isStreamed: true,
};

export interface RootCertificate {
  /** PEM-encoded. */
  readonly certificate: string;
}

/** A certificate signing request. A node that renews its certificate sends no token. */
export interface CertificateRequest {
  /** PEM-encoded. */
  readonly csr: string;
  readonly token: string;
  readonly availability: Availability;
}

export interface NodeCertificate {
  readonly nodeId: string;
  readonly role: Role;
  /** The CSR that the certificate was issued for. */
  readonly csr: string;
  /** PEM-encoded. During a root rotation, the cross-signed intermediate follows it. */
  readonly certificate: string;
}

export const GET_ROOT_CA = method("CA/GetRootCACertificate", nothing, membership.rootCertificate);
export const ISSUE_CERTIFICATE = method(
  "NodeCA/IssueNodeCertificate",
  membership.certificateRequest,
  membership.newNode,
);
export const CERTIFICATE_STATUS = method(
  "NodeCA/NodeCertificateStatus",
  membership.nodeId,
  membership.nodeCertificate,
);

/** Returns the key that encrypts the managers' stored state, and the cluster object's version. */
export const UNLOCK_KEY = method("CA/GetUnlockKey", nothing, membership.unlockKey);

/** A member of the managers' Raft group. */
export interface RaftMember {
  readonly raftId: bigint;
  readonly nodeId: string;
  /** `address:port` */
  readonly addr: string;
}

export interface JoinedRaft {
  readonly raftId: bigint;
  readonly members: readonly RaftMember[];
}

export const JOIN_RAFT = method("RaftMembership/Join", membership.address, membership.joinedRaft);
/** Resolves a member's address for a manager that has not yet applied its addition. */
export const RESOLVE_ADDRESS = method("Raft/ResolveAddress", membership.raftId, membership.address);
export const HEALTH = method("Health/Check", membership.healthRequest, membership.healthStatus);
export const RAFT_MESSAGE = {
  ...method(
    "Raft/StreamRaftMessage",
    message<{ readonly message: Message }>({ message: [1, raftMessage] }),
    nothing,
  ),
  isStreamed: true,
};

const byPath = (methods: Iterable<{ readonly path: string }>): Methods =>
  new Map([...methods].map((one) => [one.path, one as Method<unknown, unknown>]));

/** Methods that only the leader serves. Other managers forward them. */
export const LEADER_METHODS = byPath([
  SESSION,
  ASSIGNMENTS,
  HEARTBEAT,
  UPDATE_TASK_STATUS,
  ATTACH_NETWORK,
  DETACH_NETWORK,
  SUBSCRIBE_LOGS,
  LISTEN_SUBSCRIPTIONS,
  PUBLISH_LOGS,
  GET_ROOT_CA,
  ISSUE_CERTIFICATE,
  CERTIFICATE_STATUS,
  UNLOCK_KEY,
  JOIN_RAFT,
  ...CONTROL_METHODS.values(),
]);

/** All methods that a manager serves. */
export const METHODS: Methods = new Map([
  ...LEADER_METHODS,
  ...byPath([RESOLVE_ADDRESS, HEALTH, RAFT_MESSAGE]),
]);
