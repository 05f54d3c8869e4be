/**
 * Codecs for the control API (swarmkit api/control.proto). Each function is one RPC method, whose request has
 * the function's arguments as consecutive fields.
 */

import type { ClusterSettings } from "../../api/cluster-settings.ts";
import type { DriverConfig } from "../../api/container-settings.ts";
import { address, cidr, driver, duration, EXTENSION_FIELD, role, timestamp } from "../../api/kinds.ts";
import { privateLabels, privateText } from "../../rpc/private-text.ts";
import {
  bool,
  boxed,
  converted,
  type Kind,
  labels,
  list,
  long,
  type MessageKind,
  message,
  nothing,
  nullable,
  oneOf,
  optional,
  text,
  uint,
} from "../../rpc/protobuf.ts";
import type { Method } from "../../rpc/rpc.ts";
import type {
  ClusterInfo,
  ControlService,
  FileKind,
  FileSpec,
  NetworkSpec,
  NodeChange,
  RootInfo,
} from "../control-api.ts";
import { externalAuthority, file, settings } from "./cluster.ts";
import { network, networkExtras } from "./network.ts";
import { node, tlsInfo } from "./node.ts";
import { service, serviceSpec } from "./service.ts";
import { task } from "./task.ts";

type ControlFunction<K extends keyof ControlService> = ControlMethod<
  Parameters<ControlService[K]>,
  ReturnType<ControlService[K]>
>;
type Kinds<A extends readonly unknown[]> = { readonly [I in keyof A]: Kind<A[I]> };

const changedSettings = message<Partial<ClusterSettings>>({
  taskHistoryLimit: [1, optional(long)],
  snapshotInterval: [2, optional(uint)],
  maxSnapshots: [3, optional(uint)],
  heartbeatNs: [4, optional(duration)],
  certExpiryNs: [5, optional(duration)],
  autolock: [6, optional(bool)],
  forceRotate: [7, optional(uint)],
  externalAuthorities: [8, optional(list(externalAuthority))],
});

const clusterInfo = message<ClusterInfo>({
  id: [1, text],
  createdNs: [2, timestamp],
  updatedNs: [11, timestamp],
  version: [12, uint],
  root: [13, message<RootInfo>({ tls: [1, tlsInfo], isRotating: [2, bool] })],
  defaultAddrPool: [3, list(text)],
  subnetSize: [4, uint],
  dataPathPort: [5, uint],
  workerToken: [6, text],
  managerToken: [7, text],
  leaderId: [8, text],
  managers: [9, labels],
  settings: [10, settings],
});

const nodeChange = message<NodeChange>({
  availability: [1, optional(oneOf(["active", "pause", "drain"]))],
  role: [2, optional(role)],
  addLabels: [3, optional(privateLabels)],
  removeLabels: [4, optional(list(privateText))],
});

const networkSpec = message<NetworkSpec>({
  name: [[1, 1], text],
  labels: [[1, 2], privateLabels],
  driver: [[2, 1], text],
  options: [[2, 2], labels],
  internal: [4, bool],
  subnet: [[5, 3, 2], nullable(cidr)],
  gateway: [[5, 3, 4], nullable(address)],
  attachable: [6, bool],
  ingress: [7, bool],
  extras: [EXTENSION_FIELD, optional(networkExtras)],
});

const fileKind: Kind<FileKind> = oneOf(["secret", "config"]);
const fileSpec = message<FileSpec>({
  name: [[1, 1], text],
  labels: [[1, 2], privateLabels],
  data: [2, privateText],
  templating: [3, optional(text)],
  driver: [4, optional(driver as Kind<DriverConfig>)],
});

/** Returns a codec that encodes arguments as fields 1, 2, and so on. */
function args<A extends readonly unknown[]>(...kinds: Kinds<A>): MessageKind<A> {
  const fields = kinds.map((kind, i) => [String(i), [i + 1, kind]]);
  const inner = message<Record<string, unknown>>(Object.fromEntries(fields));
  return converted<A, Record<string, unknown>>(
    inner,
    (values) => values as unknown as Record<string, unknown>,
    (value) => kinds.map((_, i) => value[i]) as unknown as A,
  );
}

const done = nothing as MessageKind<unknown> as MessageKind<void>;

interface ControlMethod<Q, A> extends Method<Q, A> {
  /** Whether the function writes to the store. Its changes are committed before it responds. */
  readonly changes: boolean;
}

function reads<Q, A>(name: string, request: MessageKind<Q>, response: MessageKind<A>): ControlMethod<Q, A> {
  return { path: `/docker.swarmkit.v1.Control/${name}`, request, response, changes: false };
}

const changes: typeof reads = (...method) => ({ ...reads(...method), changes: true });

const FUNCTIONS: { readonly [K in keyof ControlService]: ControlFunction<K> } = {
  info: reads("GetCluster", args(), clusterInfo),
  rotateToken: changes("RotateToken", args(role), boxed(text)),
  updateCluster: changes("UpdateCluster", args(changedSettings), done),
  unlockKey: reads("GetUnlockKey", args(), boxed(text)),
  rotateUnlockKey: changes("RotateUnlockKey", args(), done),
  rotateRoot: changes("RotateRootCA", args(text, privateText), done),
  listNodes: reads("ListNodes", args(), boxed(list(node))),
  getNode: reads("GetNode", args(text), boxed(node)),
  updateNode: changes("UpdateNode", args(text, nodeChange), done),
  removeNode: changes("RemoveNode", args(text, bool), done),
  listNetworks: reads("ListNetworks", args(), boxed(list(network))),
  createNetwork: changes("CreateNetwork", args(networkSpec), boxed(network)),
  removeNetwork: changes("RemoveNetwork", args(text), done),
  listServices: reads("ListServices", args(), boxed(list(service))),
  getService: reads("GetService", args(text), boxed(service)),
  createService: changes("CreateService", args(serviceSpec), boxed(service)),
  updateService: changes("UpdateService", args(text, uint, serviceSpec), done),
  rollbackService: changes("RollbackService", args(text), done),
  removeService: changes("RemoveService", args(text), done),
  listTasks: reads("ListTasks", args(), boxed(list(task))),
  listFiles: reads("ListFiles", args(fileKind), boxed(list(file))),
  createFile: changes("CreateFile", args(fileKind, fileSpec), boxed(file)),
  updateFile: changes("UpdateFile", args(fileKind, text, fileSpec), done),
  removeFile: changes("RemoveFile", args(fileKind, text), done),
};

export const changesStore = (name: keyof ControlService): boolean => FUNCTIONS[name].changes;

/** The RPC method of each function. */
export const CONTROL_METHODS = new Map(
  Object.entries(FUNCTIONS) as [keyof ControlService, Method<readonly unknown[], unknown>][],
);

const byPath = new Map([...CONTROL_METHODS].map(([name, { path }]) => [path, name]));

/** Returns the control API function for an RPC path, or undefined for any other path. */
export const controlFunction = (path: string): keyof ControlService | undefined => byPath.get(path);
