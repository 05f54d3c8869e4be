/**
 * Codecs for Raft messages, log entries and snapshots (swarmkit api/raft.proto, etcd raft/raftpb/raft.proto).
 * Entries carry complete store objects.
 */
import {
  type ConfChange,
  type Entry,
  MESSAGE_TYPES,
  type Message,
  type MessageType,
  type Snapshot,
} from "../../raft/messages.ts";
import {
  always,
  blob,
  bool,
  converted,
  list,
  long,
  type MessageKind,
  message,
  oneOf,
  optional,
  text,
  uint,
  uint64,
} from "../../rpc/protobuf.ts";
import type { RaftMember } from "../api.ts";
import type { GroupState } from "../raft-node.ts";
import {
  type Context,
  ENCODED,
  type InternalRaftRequest,
  KINDS,
  NO_CONTEXT,
  type StoreAction,
  type StoreObjects,
  type StoreSnapshot,
} from "../replica.ts";
import { cluster, file } from "./cluster.ts";
import { type NetworkCopy, network } from "./network.ts";
import { type NodeOnWire, nodeFromWire, nodeToWire, storedNode } from "./node.ts";
import { service } from "./service.ts";
import { storedTask, type TaskOnWire, taskFromWire, taskToWire } from "./task.ts";

/** The status submessage is always present and empty. */
const STATUS = [[4]];
export const raftMember = message<RaftMember>(
  { raftId: [1, uint64], nodeId: [2, text], addr: [3, text] },
  STATUS,
);

type ActionOnWire = Pick<StoreAction, "action"> &
  Partial<Omit<StoreObjects, "node" | "task">> & {
    readonly node?: NodeOnWire<NetworkCopy>;
    readonly task?: TaskOnWire<NetworkCopy>;
  };

const storeAction = message<ActionOnWire>({
  action: [1, oneOf(["create", "update", "remove"], [1, 2, 3])],
  node: [2, optional(storedNode)],
  service: [3, optional(service)],
  task: [4, optional(storedTask)],
  network: [5, optional(network)],
  cluster: [6, optional(cluster)],
  secret: [7, optional(file)],
  config: [10, optional(file)],
});

function actionToWire(
  { action, kind, object }: StoreAction,
  { networks, dataPathPort }: Context,
): ActionOnWire {
  if (kind === "node") return { action, node: nodeToWire(object, networks, dataPathPort) };
  if (kind === "task") return { action, task: taskToWire(object, networks) };
  return { action, [kind]: object };
}

function actionFromWire({ action, ...value }: ActionOnWire): StoreAction {
  if (value.node !== undefined) return { action, kind: "node", object: nodeFromWire(value.node) };
  if (value.task !== undefined) return { action, kind: "task", object: taskFromWire(value.task) };
  const kind = KINDS.find((one) => value[one] !== undefined)!;
  return { action, kind, object: value[kind] } as StoreAction;
}

/** Nodes and tasks are encoded with their networks, which the proposer supplies in `context`. */
const internalRaftRequest: MessageKind<InternalRaftRequest> = converted(
  message<{ id: bigint; action: readonly ActionOnWire[] }>({
    id: [1, uint64],
    action: [2, list(storeAction)],
  }),
  ({ id, action, context }: InternalRaftRequest) => ({
    id,
    action: action.map((one) => actionToWire(one, context)),
  }),
  ({ id, action }) => ({ id, action: action.map(actionFromWire), context: NO_CONTEXT }),
);

// etcd's messages are proto2, so numeric fields are written even when they are zero.
const confChange: MessageKind<ConfChange> = converted(
  message<Omit<ConfChange, "context"> & { id: number; context: RaftMember }>({
    id: [1, always(uint)],
    type: [2, always(oneOf(["ConfChangeAddNode", "ConfChangeRemoveNode", "ConfChangeUpdateNode"]))],
    nodeId: [3, always(uint64)],
    context: [4, raftMember],
  }),
  ({ type, nodeId, context }: ConfChange) => ({ id: 0, type, nodeId, context: context as RaftMember }),
  ({ type, nodeId, context }) => ({ type, nodeId, context }),
);

const NO_DATA = new Uint8Array(0);

/** Returns the encoded payload of an entry. */
function entryData(entry: Entry): Uint8Array {
  if (entry.type === "EntryConfChange") return confChange.encode(entry.data);
  const request = entry.data as InternalRaftRequest | null;
  if (request === null) return NO_DATA;
  request[ENCODED] ??= internalRaftRequest.encode(request);
  return request[ENCODED];
}

interface EntryOnWire extends Pick<Entry, "type" | "term" | "index"> {
  readonly data: Uint8Array;
}

const entry: MessageKind<Entry> = converted(
  message<EntryOnWire>({
    type: [1, always(oneOf(["EntryNormal", "EntryConfChange"]))],
    term: [2, always(long)],
    index: [3, always(long)],
    data: [4, blob],
  }),
  (one: Entry) => ({ type: one.type, term: one.term, index: one.index, data: entryData(one) }),
  ({ type, term, index, data }) => {
    const payload = type === "EntryConfChange" ? confChange.decode(data) : requestOf(data);
    return { type, term, index, data: payload } as Entry;
  },
);

const requestOf = (data: Uint8Array): InternalRaftRequest | null =>
  data.length === 0 ? null : { ...internalRaftRequest.decode(data), [ENCODED]: data };

type Tables = { readonly [K in keyof Omit<StoreObjects, "node" | "task">]: readonly StoreObjects[K][] } & {
  readonly node: readonly NodeOnWire<NetworkCopy>[];
  readonly task: readonly TaskOnWire<NetworkCopy>[];
};

const storeSnapshot: MessageKind<StoreSnapshot> = converted(
  message<Tables>({
    node: [1, list(storedNode)],
    service: [2, list(service)],
    network: [3, list(network)],
    task: [4, list(storedTask)],
    cluster: [5, list(cluster)],
    secret: [6, list(file)],
    config: [9, list(file)],
  }),
  ({ tables }: StoreSnapshot) => {
    const networks = tables.network;
    const { dataPathPort = 0 } = tables.cluster.values().next().value ?? {};
    const lists = Object.fromEntries(KINDS.map((kind) => [kind, [...tables[kind].values()]]));
    return {
      ...(lists as unknown as Tables),
      node: [...tables.node.values()].map((one) => nodeToWire(one, networks, dataPathPort)),
      task: [...tables.task.values()].map((one) => taskToWire(one, networks)),
    };
  },
  ({ node, task, ...others }) => {
    const lists = { ...others, node: node.map(nodeFromWire), task: task.map(taskFromWire) };
    const tables = KINDS.map((kind) => [kind, new Map(lists[kind].map((object) => [object.id, object]))]);
    return { tables: Object.fromEntries(tables) as StoreSnapshot["tables"] };
  },
);

const groupState = message<GroupState>({
  members: [[2, 1], list(raftMember)],
  removed: [[2, 2], list(uint64)],
  store: [3, storeSnapshot],
});

const snapshot: MessageKind<Snapshot> = converted(
  message<Omit<Snapshot, "data"> & { data: Uint8Array }>(
    {
      data: [1, blob],
      nodes: [[2, 1, 1], list(uint64)],
      index: [[2, 2], always(long)],
      term: [[2, 3], always(long)],
    },
    [[2, 1]],
  ),
  ({ data, ...rest }: Snapshot) => ({
    ...rest,
    data: data === null ? NO_DATA : groupState.encode(data as GroupState),
  }),
  ({ data, ...rest }) => ({ ...rest, data: data.length === 0 ? null : groupState.decode(data) }),
);

const EMPTY: Snapshot = { data: null, index: 0, term: 0, nodes: [] };
const isEmpty = ({ data, index }: Snapshot): boolean => data === null && index === 0;

export const raftMessage: MessageKind<Message> = converted(
  message<Omit<Message, "snapshot"> & { snapshot: Snapshot }>({
    type: [1, always(oneOf(Object.keys(MESSAGE_TYPES) as MessageType[], Object.values(MESSAGE_TYPES)))],
    to: [2, always(uint64)],
    from: [3, always(uint64)],
    term: [4, always(long)],
    logTerm: [5, always(long)],
    index: [6, always(long)],
    entries: [7, list(entry)],
    commit: [8, always(long)],
    snapshot: [9, snapshot],
    reject: [10, always(bool)],
    rejectHint: [11, always(long)],
    context: [12, text],
  }),
  (one: Message) => ({ ...one, snapshot: one.snapshot ?? EMPTY }),
  ({ snapshot, ...rest }) => ({ ...rest, snapshot: isEmpty(snapshot) ? null : snapshot }),
);

/** Returns the approximate encoded size of an entry in bytes. */
export const entryBytes = (one: Entry): number => entryData(one).length + 12;
