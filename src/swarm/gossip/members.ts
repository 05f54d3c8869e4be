/** Member state, state updates and the timeouts that apply to them (memberlist state.go, suspicion.go). */

export type MemberState = "alive" | "suspect" | "dead" | "left";

export interface Member {
  readonly name: string;
  /** IPv4 address as an int32. */
  readonly ip: number;
  incarnation: number;
  state: MemberState;
  /** Names of the nodes that suspect this member, while it is suspect. */
  accusers: readonly string[];
  /** Generation counter that keeps the timer of an earlier suspicion from ending a later one. */
  suspicion: number;
  suspectedNs: number;
  /** Time at which the member was last marked dead. */
  diedNs: number;
  /** Consecutive direct pings without an ack in time. Only `meshwire check` reads it. */
  missedPings: number;
}

/** A suspect member still counts as alive. */
export const isAlive = ({ state }: Member): boolean => state === "alive" || state === "suspect";

/** An alive, suspect, dead or left message about a member. */
export interface MemberUpdate {
  readonly kind: "alive" | "suspect" | "dead" | "left";
  readonly name: string;
  readonly ip: number;
  readonly incarnation: number;
  /** Name of the node that originated the update. */
  readonly from: string;
}

/** Shared empty list. Every node tracks every member, and almost none is suspect. */
export const NO_ACCUSERS: readonly string[] = [];

export function newMember(name: string, ip: number, incarnation: number): Member {
  return {
    name,
    ip,
    incarnation,
    state: "alive",
    accusers: NO_ACCUSERS,
    suspicion: 0,
    suspectedNs: 0,
    diedNs: 0,
    missedPings: 0,
  };
}

const PROBE_INTERVAL_SEC = 1;
const SUSPICION_MULT = 4;
const SUSPICION_MAX_MULT = 6;

/**
 * Returns the time that a suspect has to refute, in ns. It shrinks with each confirmation, and starts at the
 * minimum if the cluster is too small to confirm.
 */
export function suspicionTimeout(members: number, confirmations: number): number {
  const min = SUSPICION_MULT * Math.max(1, Math.log10(Math.max(1, members))) * PROBE_INTERVAL_SEC;
  const expected = SUSPICION_MULT - 2;
  if (members - 2 < expected) return min * 1e9;
  const max = min * SUSPICION_MAX_MULT;
  const part = Math.log(confirmations + 1) / Math.log(expected + 1);
  return Math.round(Math.max(min, max - part * (max - min)) * 1e9);
}

const PUSH_PULL_INTERVAL_NS = 30_000_000_000;
const SMALL_CLUSTER = 32;

/** Returns the push/pull interval, which grows with the cluster (memberlist util.go, pushPullScale). */
export function pushPullInterval(members: number): number {
  if (members <= SMALL_CLUSTER) return PUSH_PULL_INTERVAL_NS;
  return PUSH_PULL_INTERVAL_NS * (1 + Math.ceil(Math.log2(members / SMALL_CLUSTER)));
}

/** Time for which dead members still receive gossip (GossipToTheDeadTime). */
const GOSSIP_TO_THE_DEAD_NS = 30_000_000_000;

/** Returns the dead members that still receive gossip. `lastNs` is the time of the latest death. */
export function recentlyDead(members: Iterable<Member>, lastNs: number, now: number): Member[] {
  if (now - lastNs >= GOSSIP_TO_THE_DEAD_NS) return [];
  return [...members].filter(({ state, diedNs }) => state === "dead" && now - diedNs < GOSSIP_TO_THE_DEAD_NS);
}

/** Removes members that have been dead or gone for longer than that time (resetNodes). */
export function reapDead(members: Map<string, Member>, now: number): void {
  for (const { name, state, diedNs } of members.values())
    if ((state === "dead" || state === "left") && now - diedNs > GOSSIP_TO_THE_DEAD_NS) members.delete(name);
}

/** Callbacks from memberlist to the layer above it. */
export interface MemberDelegate {
  notifyJoin(member: Member): void;
  notifyLeave(member: Member): void;
  /**
   * Receives a user message from a datagram or a stream. For a stream, `source` is the sender's address
   * (int32).
   */
  notifyMessage(body: Uint8Array, source?: number): void;
  /**
   * Returns the user state for a push/pull. If `isJoin` is set, the peer may have missed this node's network
   * events.
   */
  localState(isJoin: boolean): Uint8Array;
  mergeState(body: Uint8Array): void;
}
