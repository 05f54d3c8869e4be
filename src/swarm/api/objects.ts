/**
 * The objects in the cluster store (swarmkit api/objects.proto, specs.proto, types.proto). Addresses are
 * int32 and times are virtual nanoseconds.
 */

import type { Credentials } from "../../host/tls/certificate.ts";
import type { TlsInfo } from "../rpc/certificates.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import type { ContainerSettings, DriverConfig, FileReference } from "./container-settings.ts";
import type { NetworkExtras } from "./network-extras.ts";

export interface Meta {
  /** Raft index of the last change. */
  version: number;
  createdNs: number;
  updatedNs: number;
}

export type Role = "worker" | "manager";
export type Availability = "active" | "pause" | "drain";
export type NodeState = "unknown" | "down" | "ready" | "disconnected";

/** A manager's status in the Raft group. */
export interface ManagerStatus {
  readonly raftId: bigint;
  /** `address:port` */
  readonly addr: string;
  readonly leader: boolean;
  readonly reachability: "reachable" | "unreachable";
}

/** A node's Docker Engine, as reported by its agent. */
export interface EngineDescription {
  readonly version: string;
  readonly labels: ReadonlyMap<string, string>;
  readonly plugins: readonly { readonly type: string; readonly name: string }[];
}

export interface NodeObject extends Meta {
  readonly id: string;
  /** The role for the node's next certificate. `desiredRole` is the role that the user requested. */
  role: Role;
  desiredRole: Role;
  availability: Availability;
  /** Set when the node joins. `docker node update` omits it, which clears it without effect. */
  isAccepted: boolean;
  readonly labels: Map<string, string>;
  /** Empty until the agent has sent the node description. */
  hostname: string;
  state: NodeState;
  message: string;
  /** The node's address as seen by the managers. */
  addr: number;
  /** Load balancer addresses by network ID, in allocation order. */
  readonly attachments: Map<string, number>;
  cpus: number;
  memoryBytes: number;
  tls?: TlsInfo;
  engine?: EngineDescription;
  /** The latest CSR, as PEM. `certificate` is the certificate issued for it. */
  csr: string;
  certificate: string;
  /** The role in the node's issued or pending certificate. */
  certifiedRole: Role;
  /** True if the node must request a new certificate. */
  rotate: boolean;
  /** Set only for managers, and only in control API responses. */
  readonly managerStatus?: ManagerStatus;
}

export const SUBSYSTEM_GOSSIP = "networking:gossip";
export const SUBSYSTEM_IPSEC = "networking:ipsec";
export const SUBSYSTEMS = [SUBSYSTEM_GOSSIP, SUBSYSTEM_IPSEC] as const;
export type Subsystem = (typeof SUBSYSTEMS)[number];

export interface EncryptionKey {
  readonly subsystem: Subsystem;
  readonly key: Uint8Array;
  /** Identifies and orders the key. It increases with each key that the cluster creates. */
  readonly lamportTime: number;
}

/** Cluster-wide state: ClusterSpec, RootCA and keys. */
export interface ClusterObject extends Meta {
  readonly id: string;
  /** Empty selects the default pool. */
  readonly pools: readonly Pool[];
  readonly subnetSize: number;
  readonly dataPathPort: number;
  /** Digest of the root certificate, which is the first part of a join token. */
  readonly rootDigest: string;
  /** The root certificate and its key. */
  readonly root: Credentials;
  /** The new root, during a rotation. */
  rotation?: { readonly root: Credentials; readonly crossSigned: Uint8Array };
  joinTokens: Readonly<Record<Role, string>>;
  networkBootstrapKeys: readonly EncryptionKey[];
  /** Removed nodes, whose certificates are rejected. */
  removedNodes: readonly string[];
  settings: ClusterSettings;
  /** Key that encrypts the managers' stored state, or "" if autolock is disabled. */
  unlockKey: string;
}

export interface Pool {
  readonly addr: number;
  readonly prefixLen: number;
}

export interface NetworkObject extends Meta {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
  readonly ingress: boolean;
  readonly attachable: boolean;
  readonly internal: boolean;
  readonly labels: Map<string, string>;
  /** Driver options as specified, such as `encrypted` and `com.docker.network.driver.mtu`. */
  readonly options: Map<string, string>;
  /** The requested subnet, or null to let the allocator choose. */
  readonly wantedSubnet: { addr: number; prefixLen: number } | null;
  readonly wantedGateway: number | null;
  readonly extras?: NetworkExtras;
  /** Set by the allocator. `prefixLen` is 0 until then. */
  subnet: number;
  prefixLen: number;
  gateway: number;
  vni: number;
}

/**
 * Reports whether a network has `--scope swarm` with a driver other than overlay. It has no tunnel, and each
 * node allocates its own addresses.
 */
export const isNodeLocal = ({ driver }: Pick<NetworkObject, "driver">): boolean => driver !== "overlay";

/** A secret or config, which containers see as a file (api.Secret, api.Config). */
export interface FileObject extends Meta {
  readonly id: string;
  readonly name: string;
  labels: ReadonlyMap<string, string>;
  readonly data: string;
  /** External driver that provides the secret's value. */
  readonly driver?: DriverConfig;
  /** Template driver that expands the data, such as `golang`. */
  readonly templating?: string;
}

export type Protocol = "tcp" | "udp" | "sctp";

export interface PortConfig {
  readonly protocol: Protocol;
  readonly targetPort: number;
  /** If 0, the allocator (ingress mode) or the node (host mode) chooses the port. */
  readonly publishedPort: number;
  readonly mode: "ingress" | "host";
  /** Host address that the port is bound to. If absent, it is bound to all addresses. */
  readonly hostIp?: number;
  /** End of a port range. The node uses the first free port from `publishedPort` to this one. */
  readonly publishedLast?: number;
}

export interface RestartPolicy {
  readonly condition: "none" | "on-failure" | "any";
  readonly delayNs: number;
  /** 0 means unlimited. */
  readonly maxAttempts: number;
  /** Window in which attempts are counted. */
  readonly windowNs?: number;
}

export interface UpdateConfig {
  readonly parallelism: number;
  readonly delayNs: number;
  readonly failureAction: "pause" | "continue" | "rollback";
  readonly monitorNs: number;
  readonly maxFailureRatio: number;
  readonly order: "stop-first" | "start-first";
}

/** A volume, bind or tmpfs mount (api/types/mount). */
export interface Mount {
  readonly type: "volume" | "bind" | "tmpfs";
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
  /** Type-specific options, in the form in which they are displayed. */
  readonly options?: MountOptions;
}

export interface MountOptions {
  readonly consistency?: string;
  readonly propagation?: string;
  readonly nonRecursive?: boolean;
  readonly noCopy?: boolean;
  readonly labels?: ReadonlyMap<string, string>;
  readonly driver?: DriverConfig;
  readonly sizeBytes?: number;
  readonly mode?: number;
}

/** Resource limits. 0 means unlimited. */
export interface ResourceLimits {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly pids?: number;
}

/** Resources that the scheduler reserves for a task on its node. */
export interface ResourceReservations extends ResourceLimits {
  /** Count of each generic resource, such as `gpu`. */
  readonly generic?: ReadonlyMap<string, number>;
}

export interface TaskSpec {
  readonly image: string;
  /** Overrides the image's entrypoint unless empty. */
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly env: readonly string[];
  readonly hostname: string;
  readonly constraints: readonly string[];
  /** Spread descriptors, such as `node.labels.x`. */
  readonly preferences: readonly string[];
  readonly maxReplicasPerNode: number;
  /** Network IDs, in the order specified. */
  readonly networks: readonly string[];
  /** The service's aliases, by network ID. */
  readonly aliases?: ReadonlyMap<string, readonly string[]>;
  /** Driver options of the task's attachments, by network ID. */
  readonly networkOptions?: ReadonlyMap<string, ReadonlyMap<string, string>>;
  readonly mounts?: readonly Mount[];
  readonly limits?: ResourceLimits;
  readonly reservations?: ResourceReservations;
  /** The node-local networks `host` and `bridge`, by their IDs on the manager that received the request. */
  readonly predefined?: ReadonlyMap<string, string>;
  readonly settings?: ContainerSettings;
  readonly secrets?: readonly FileReference[];
  readonly configs?: readonly FileReference[];
  readonly logDriver?: DriverConfig;
  readonly containerLabels: ReadonlyMap<string, string>;
  readonly stopGraceNs: number;
  readonly restart: RestartPolicy;
  readonly forceUpdate: number;
}

export interface ServiceSpec {
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
  /** Null for a global service. */
  readonly replicas: number | null;
  /**
   * Set for jobs, whose tasks run to completion: `replicas` in total, or one per node. `maxConcurrent` limits
   * how many run at once (0: all).
   */
  readonly job?: { readonly maxConcurrent: number };
  readonly task: TaskSpec;
  readonly endpointMode: "vip" | "dnsrr";
  readonly ports: readonly PortConfig[];
  readonly update: UpdateConfig;
  readonly rollback: UpdateConfig;
}

export interface VirtualIp {
  readonly networkId: string;
  readonly addr: number;
  readonly prefixLen: number;
}

export interface UpdateStatus {
  state: "updating" | "paused" | "completed" | "rollback_started" | "rollback_paused" | "rollback_completed";
  startedNs: number;
  completedNs: number;
  message: string;
}

export interface ServiceObject extends Meta {
  readonly id: string;
  spec: ServiceSpec;
  /** Store version at the last change of the spec. */
  specVersion: number;
  previousSpec: ServiceSpec | null;
  previousSpecVersion?: number;
  /** Allocated ports and addresses. */
  ports: PortConfig[];
  vips: VirtualIp[];
  allocated: boolean;
  updateStatus: UpdateStatus | null;
  /** Set for jobs. Each update starts a new iteration. */
  jobStatus?: JobStatus;
}

export interface JobStatus {
  readonly iteration: number;
  readonly startedNs: number;
}

/** Task states in lifecycle order (api.TaskState). States are compared by index. */
export const TASK_STATES = [
  "new",
  "pending",
  "assigned",
  "accepted",
  "preparing",
  "ready",
  "starting",
  "running",
  "complete",
  "shutdown",
  "failed",
  "rejected",
  "remove",
  "orphaned",
] as const;
export type TaskState = (typeof TASK_STATES)[number];

const RANK = new Map<TaskState, number>(TASK_STATES.map((state, i) => [state, i]));

/** Returns a state's position in the task lifecycle. */
export function stateRank(state: TaskState): number {
  return RANK.get(state)!;
}

/** Reports whether a task in this state has finished or will never run. */
export function isTerminal(state: TaskState): boolean {
  return stateRank(state) > stateRank("running");
}

export interface NetworkAttachment {
  readonly networkId: string;
  readonly addr: number;
  readonly prefixLen: number;
}

/** A standalone container's request for an address on an attachable network (api NetworkAttachmentSpec). */
export interface AttachmentSpec {
  readonly containerId: string;
  readonly networkId: string;
  /** Requested address as an int32, or 0 to let the allocator choose. */
  readonly addr: number;
}

export interface TaskStatus {
  state: TaskState;
  message: string;
  err: string;
  atNs: number;
  containerId: string;
  pid: number;
  exitCode: number;
  /**
   * Host ports published for the task. Each appears twice, for 0.0.0.0 and [::], which SwarmKit does not
   * distinguish (parsePortStatus).
   */
  ports?: readonly PortConfig[];
  /** ID of the leader that applied the agent's status, or "" if none has. `appliedNs` is the time, or -1. */
  appliedBy: string;
  appliedNs: number;
}

/** The status of a task before any report. */
export const NO_STATUS: Readonly<TaskStatus> = {
  state: "new",
  message: "",
  err: "",
  atNs: -1,
  containerId: "",
  pid: 0,
  exitCode: 0,
  appliedBy: "",
  appliedNs: -1,
};

/** An update to a task's status. Omitted fields are unchanged. */
export type StatusReport = Partial<TaskStatus> & Pick<TaskStatus, "state">;

export interface TaskObject extends Meta {
  readonly id: string;
  readonly serviceId: string;
  readonly serviceName: string;
  /** The service's labels when the task was created, or undefined if it had none. */
  readonly serviceLabels?: ReadonlyMap<string, string>;
  /** Starts at 1, or at 0 for jobs. Always 0 for global services. */
  readonly slot: number;
  nodeId: string;
  readonly spec: TaskSpec;
  readonly specVersion: number;
  /** The spec's ports when the task was created. `specMode` is its endpoint mode. */
  readonly specPorts: readonly PortConfig[];
  readonly specMode: "vip" | "dnsrr";
  desired: TaskState;
  readonly status: TaskStatus;
  /** Ingress first, then the networks in spec order. */
  networks: NetworkAttachment[];
  /** The service's ports when the task was allocated. `vips` holds its VIPs. */
  ports: readonly PortConfig[];
  vips: readonly VirtualIp[];
  allocated: boolean;
  /** Null for service tasks. */
  readonly attachment: AttachmentSpec | null;
  /** The job iteration that the task belongs to. */
  readonly jobIteration?: number;
}

/**
 * Reports whether a task with this desired state should exist on its node. Job tasks have the desired state
 * `complete`.
 */
export const isWanted = (desired: TaskState): boolean => stateRank(desired) <= stateRank("complete");

/** Reports whether a task with this desired state may start now. */
export const mayRun = (desired: TaskState): boolean => desired === "running" || desired === "complete";

/** Returns the container name: `web.1.<task id>`, or `web.<node id>.<task id>` for a global service. */
export function taskContainerName(task: Pick<TaskObject, "id" | "serviceName" | "slot" | "nodeId">): string {
  return `${task.serviceName}.${task.slot > 0 ? task.slot : task.nodeId}.${task.id}`;
}

/** Reports whether a service publishes ports through the routing mesh. */
export function needsIngress(spec: ServiceSpec): boolean {
  return spec.ports.some((port) => port.mode === "ingress");
}

export const DEFAULT_UPDATE: UpdateConfig = {
  parallelism: 1,
  delayNs: 0,
  failureAction: "pause",
  monitorNs: 5_000_000_000,
  maxFailureRatio: 0,
  order: "stop-first",
};

/** Default time between the stop signal and SIGKILL. */
export const DEFAULT_STOP_GRACE_NS = 10_000_000_000;

export const DEFAULT_RESTART: RestartPolicy = { condition: "any", delayNs: 5_000_000_000, maxAttempts: 0 };
