/** Formats Raft log messages as etcd's raft/raft.go does. */
import type { Message, RaftId } from "./messages.ts";
import type { Raft } from "./raft.ts";

/** Writes a log line. A member must stop after a line at level "panic". */
export type Logger = (text: string, level?: "warning" | "panic") => void;

/** The member state that log messages show. */
type MemberView = Pick<Raft, "config" | "term" | "log">;

const NO_LOG = { committed: 0, applied: 0, lastIndex: 0, lastTerm: 0 };

export const hex = (id: RaftId): string => id.toString(16);

const nameOf = ({ config }: MemberView): string => hex(config.id);

/** Returns the startup messages. A new member starts at term 0 with an empty log (node.go StartNode). */
export function started(member: MemberView, peers: readonly RaftId[]): string[] {
  const name = nameOf(member);
  const isNew = member.term <= 1;
  const term = isNew ? 0 : member.term;
  const { committed, applied, lastIndex, lastTerm } = isNew ? NO_LOG : member.log;
  const names = peers.map(hex).sort().join(",");
  return [
    `${name} became follower at term ${term}`,
    `newRaft ${name} [peers: [${names}], term: ${term}, commit: ${committed}, applied: ${applied}, lastindex: ${lastIndex}, lastterm: ${lastTerm}]`,
    ...(isNew ? [`${name} became follower at term 1`] : []),
  ];
}

export const became = (member: MemberView, role: string): string =>
  `${nameOf(member)} became ${role} at term ${member.term}`;

export const campaignStarted = (member: MemberView, transferredBy: RaftId): string =>
  transferredBy === 0n
    ? `${nameOf(member)} is starting a new election at term ${member.term}`
    : `${nameOf(member)} [term ${member.term}] received MsgTimeoutNow from ${hex(transferredBy)} and starts an election to get leadership.`;

export const voteRequested = (member: MemberView, to: RaftId): string =>
  `${nameOf(member)} [logterm: ${member.log.lastTerm}, index: ${member.log.lastIndex}] sent MsgVote request to ${hex(to)} at term ${member.term}`;

export const voteReceived = (member: MemberView, from: RaftId, granted: boolean): string =>
  `${nameOf(member)} received MsgVoteResp${granted ? "" : " rejection"} from ${hex(from)} at term ${member.term}`;

export const voteTally = (member: MemberView, majority: number, yes: number, no: number): string =>
  `${nameOf(member)} [quorum:${majority}] has received ${yes} MsgVoteResp votes and ${no} vote rejections`;

/** Returns the message for a decision on a vote request. */
export function voteDecision(member: MemberView, verb: string, { from, logTerm, index }: Message): string {
  const { lastTerm, lastIndex, storage } = member.log;
  return `${nameOf(member)} [logterm: ${lastTerm}, index: ${lastIndex}, vote: ${hex(storage.vote)}] ${verb} ${hex(from)} [logterm: ${logTerm}, index: ${index}] at term ${member.term}`;
}

/** Returns the message for a vote request ignored because the leader's lease has `ticks` left. */
export const voteIgnored = (member: MemberView, message: Message, ticks: number): string =>
  `${voteDecision(member, "ignored MsgVote from", message)}: lease is not expired (remaining ticks: ${ticks})`;

export const termMismatch = (member: MemberView, verb: string, { type, from, term }: Message): string =>
  `${nameOf(member)} [term: ${member.term}] ${verb} from ${hex(from)} [term: ${term}]`.replace("%s", type);

export const quorumLost = (member: MemberView): string =>
  `${nameOf(member)} stepped down to follower since quorum is not active`;

/**
 * Returns the panic message for a commit index beyond this member's log, which means that it lost entries
 * (log.go commitTo).
 */
export const commitOutOfRange = (commit: number, lastIndex: number): string =>
  `tocommit(${commit}) is out of range [lastIndex(${lastIndex})]. Was the raft log corrupted, truncated, or lost?`;

/**
 * Returns the messages for a leadership transfer. `isReady` means that the transferee's log is up to date.
 */
export const transferStarted = (member: MemberView, to: RaftId, isReady: boolean): string[] => [
  `${nameOf(member)} [term ${member.term}] starts to transfer leadership to ${hex(to)}`,
  ...(isReady
    ? [
        `${nameOf(member)} sends MsgTimeoutNow to ${hex(to)} immediately as ${hex(to)} already has up-to-date log`,
      ]
    : []),
];
