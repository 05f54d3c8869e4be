/**
 * Raft's messages and persistent state (etcd raft/raftpb/raft.proto). Messages, entries and snapshots are
 * immutable plain data, and their payloads are opaque to Raft.
 */

/** A member ID: a random 64-bit value other than 0. */
export type RaftId = bigint;

/** The ID that stands for no member. */
export const NONE: RaftId = 0n;

export interface ConfChange {
  readonly type: "ConfChangeAddNode" | "ConfChangeRemoveNode" | "ConfChangeUpdateNode";
  readonly nodeId: RaftId;
  /** Application data about the member. */
  readonly context: unknown;
}

/** A log entry. `data` is null for the no-op entry that a leader appends at the start of its term. */
export type Entry = { readonly term: number; readonly index: number } & (
  | { readonly type: "EntryNormal"; readonly data: unknown }
  | { readonly type: "EntryConfChange"; readonly data: ConfChange }
);

/** The application state after applying the entry at `index`. It replaces all entries up to that index. */
export interface Snapshot {
  readonly data: unknown;
  readonly index: number;
  readonly term: number;
  /** The members of the group at that index. */
  readonly nodes: readonly RaftId[];
}

/** The number of each type of message in raftpb.MessageType. */
export const MESSAGE_TYPES = {
  MsgApp: 3,
  MsgAppResp: 4,
  MsgVote: 5,
  MsgVoteResp: 6,
  MsgSnap: 7,
  MsgHeartbeat: 8,
  MsgHeartbeatResp: 9,
  MsgTimeoutNow: 14,
};

export type MessageType = keyof typeof MESSAGE_TYPES;

export interface Message {
  readonly type: MessageType;
  readonly to: RaftId;
  readonly from: RaftId;
  readonly term: number;
  /** Term of the entry at `index`. */
  readonly logTerm: number;
  readonly index: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  readonly snapshot: Snapshot | null;
  readonly reject: boolean;
  /** In a rejected append, the follower's last index. */
  readonly rejectHint: number;
  /** "CampaignTransfer" in a vote request that is part of a leadership transfer. */
  readonly context: string;
}

/** The state that a member must keep across restarts. */
export interface Storage {
  term: number;
  vote: RaftId;
  commit: number;
  snapshot: Snapshot;
  /** The entries after the snapshot, preceded by some older ones kept for slow followers. */
  entries: Entry[];
}

/** Returns the storage of a member that has not joined a group yet. */
export function emptyStorage(): Storage {
  return {
    term: 0,
    vote: NONE,
    commit: 0,
    snapshot: { data: null, index: 0, term: 0, nodes: [] },
    entries: [],
  };
}

/** Returns the storage of the member that bootstraps a group. */
export function bootstrapStorage(nodeId: RaftId, context: unknown): Storage {
  const data = { type: "ConfChangeAddNode", nodeId, context } as const;
  return {
    ...emptyStorage(),
    term: 1,
    commit: 1,
    entries: [{ type: "EntryConfChange", term: 1, index: 1, data }],
  };
}
