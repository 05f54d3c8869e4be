/** Words and encodes the comments of frames. The connections to a server mostly have the same comment at an interface. */

import {
  isSameStep,
  TRACE_CT_NEW,
  TRACE_DROP,
  TRACE_IPVS,
  TRACE_LOCAL,
  TRACE_NAT,
  type TraceRecord,
} from "../core/trace.ts";
import type { IpvsStep } from "../ipvs/ip-vs-xmit.ts";
import type { Conn } from "../netfilter/conntrack/conn.ts";
import { CommentEncoder } from "../pcap/comment-encoder.ts";
import { type IndexedFrame, recordsOf } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import { traceLines, traceText } from "./comment.ts";
import {
  type Change,
  changesOf,
  changesText,
  joined,
  type Loss,
  lossOf,
  lossText,
  nextHopText,
  otherMachinesOf,
  ruleComments,
} from "./comment-summary.ts";
import { eventsOf } from "./events.ts";
import { isDiscard } from "./frame-fate.ts";
import { isMisaddressed } from "./frame-path.ts";
import type { Repeat } from "./retransmissions.ts";
import { type Tunnel, tunnelDepthAt } from "./tunnels.ts";

/** The number of comments that are cached for each connection, and for each interface and direction. */
const CACHED_COMMENTS = 8;
/** A cache with more comments is not kept for the next batch. */
const MAX_KEPT_COMMENTS = 4096;
/** Wireshark 4.0 shows only the first 240 characters of a comment, so longer lists of steps are divided. */
const COMMENT_LENGTH = 230;

/** The comments of a frame. The first is one line, because Wireshark's columns show a line break as `\n`. */
export interface WrittenComment {
  /** The comments as pcapng options. */
  readonly options: Uint8Array;
  readonly tunnels: readonly Tunnel[];
}

export interface FrameComment extends WrittenComment {
  readonly records: readonly TraceRecord[];
  /** The interface of its frames. At the edges of a capture, the same records can follow or precede another one. */
  readonly at: RecordedInterface;
  readonly isDiscard: boolean;
  readonly loss: Loss | null;
  readonly changes: readonly Change[];
  /** The further machines of its steps. They have no frame if the capture omits them, or had not started or had stopped. */
  readonly otherMachines: readonly string[];
  /** The number of tunnels around the packet at the first record; null if it does not affect the text. */
  readonly depth: number | null;
  /** One line for each step. */
  readonly steps: string;
}

export interface CommentSource {
  readonly interfaces: readonly RecordedInterface[];
  /** Unless this returns true, the steps after a frame can be those of any machine. */
  readonly hasAllInterfaces?: () => boolean;
}

/** Divides lines among as few comments as Wireshark shows in full. */
function dividedLines(text: string): string[] {
  const texts: string[] = [];
  let from = 0;
  while (text.length - from > COMMENT_LENGTH) {
    const fitting = text.lastIndexOf("\n", from + COMMENT_LENGTH);
    const to = fitting > from ? fitting : text.indexOf("\n", from);
    if (to < 0) break;
    texts.push(text.slice(from, to));
    from = to + 1;
  }
  if (from < text.length) texts.push(text.slice(from));
  return texts;
}

/** Returns the comments that follow a summary. */
export function stepComments(steps: string, loss: Loss | null): string[] {
  return loss === null ? dividedLines(steps) : [...dividedLines(steps), ...ruleComments([loss])];
}

/** Says why a packet is a retransmission, with the filter for the lost packet; or returns "". */
export function repeatText(repeats: Repeat | null, file = ""): string {
  if (repeats === null) return "";
  return repeats.packetId === null ? repeats.text : `${repeats.text} ${filterText(repeats.packetId, file)}`;
}

/** Returns the display filter for a packet, in parentheses. `file` names another file that has the packet. */
export const filterText = (packetId: number, file: string): string =>
  `(frame.packet_id == ${packetId}${file === "" ? "" : ` in ${file}`})`;

export class CommentCache {
  private readonly byInterface: FrameComment[][] = [];
  private readonly byConnection = new Map<unknown, FrameComment[]>();
  private readonly encoder = new CommentEncoder();
  private readonly source: CommentSource;
  private readonly interfaces: readonly RecordedInterface[];
  private count = 0;
  /** The lists of comments that have one about a drop. */
  private readonly withDrops = new Set<FrameComment[]>();

  constructor(source: CommentSource) {
    this.source = source;
    this.interfaces = source.interfaces;
  }

  /** Whether the cache may serve later batches, as long as no machine's configuration changes. */
  get isReusable(): boolean {
    return this.count <= MAX_KEPT_COMMENTS;
  }

  /** Call it before each batch. The description of a drop reads state, such as a path MTU, that is not configuration. */
  forgetDrops(): void {
    for (const recent of this.withDrops) recent.length = 0;
    this.withDrops.clear();
  }

  /** Returns the comment of a frame: what happened to the packet between this frame and its next one. A drop that is no loss is worded `discard`, so that a filter for `drop` finds only losses. */
  of(frame: IndexedFrame, from = frame.from): FrameComment {
    const all = recordsOf(frame);
    const to = Math.min(frame.to, all.length);
    const made = frame.comment as FrameComment;
    if (frame.commentFrom === from && made.records.length === to - from) return made;
    const comment = this.ofRecords(frame, all, from, to);
    frame.comment = comment;
    frame.commentFrom = from;
    return comment;
  }

  /** Returns the steps after the frame `path[i]`. They are the frame's own comment, unless the packet was copied. */
  ofHop(path: readonly IndexedFrame[], i: number): FrameComment {
    const frame = path[i];
    const copy = path[path.length - 1].copy!;
    const from = i === 0 ? 0 : frame.sighting.traceCount;
    const to = i + 1 < path.length ? path[i + 1].sighting.traceCount : copy.records.length;
    return copy === frame.copy ? this.of(frame, from) : this.ofRecords(frame, copy.records, from, to);
  }

  /** Returns the comment on the records [from, to) of any copy of the frame's packet. */
  ofRecords(frame: IndexedFrame, all: readonly TraceRecord[], from: number, to: number): FrameComment {
    const { interfaceId, type, data } = frame.sighting;
    const at = this.interfaces[interfaceId];
    const discards =
      to > from &&
      all[to - 1].kind === TRACE_DROP &&
      isDiscard(all, data.bytes, at) &&
      !(this.source.hasAllInterfaces?.() === true && isMisaddressed(frame));
    // Most comments name no connection, and these need neither a search for one nor a hash.
    const place = interfaceId * 8 + type;
    while (this.byInterface.length <= place) this.byInterface.push([]);
    const shared = this.byInterface[place];
    const known = findComment(shared, at, discards, all, from, to);
    if (known !== null) return known;
    const connection = connectionIn(all, from, to);
    const recent = connection === null ? shared : this.commentsOf(connection);
    return (
      findComment(recent, at, discards, all, from, to) ??
      this.add(recent, all.slice(from, to), tunnelDepthAt(all, from), discards, at)
    );
  }

  /** Returns the comment of the first frame of a retransmission, whose summary names the lost packet. */
  ofRetransmission(frame: IndexedFrame, repeat: Repeat): FrameComment {
    const comment = this.of(frame);
    const { loss, steps } = comment;
    const start = joined(lossText(loss), repeatText(repeat));
    const summary = joined(start, this.changesAt(comment, comment.at));
    return { ...comment, options: this.encoder.encode([summary, ...stepComments(steps, loss)]) };
  }

  private changesAt(
    { changes, otherMachines }: Pick<FrameComment, "changes" | "otherMachines">,
    { machine }: RecordedInterface,
  ): string {
    const isKnown = this.source.hasAllInterfaces?.() === true && otherMachines.length === 0;
    return changesText(changes, isKnown ? machine : "");
  }

  private commentsOf(connection: unknown): FrameComment[] {
    const known = this.byConnection.get(connection);
    if (known !== undefined) return known;
    const created: FrameComment[] = [];
    this.byConnection.set(connection, created);
    return created;
  }

  private add(
    recent: FrameComment[],
    records: readonly TraceRecord[],
    depthBefore: number,
    discards: boolean,
    at: RecordedInterface,
  ): FrameComment {
    const lines = traceLines(records);
    const steps = discards ? traceText(lines).replace(/^drop /m, "discard ") : traceText(lines);
    const loss = lossOf(lines, at, discards);
    const changes = changesOf(lines, depthBefore);
    const depth = changes.some(({ rewrites }) => rewrites) ? depthBefore : null;
    const otherMachines = otherMachinesOf(lines, at.machine);
    const summary =
      joined(lossText(loss), this.changesAt({ changes, otherMachines }, at)) || nextHopText(lines);
    const firstStep = summary === "" ? (lines[0]?.text ?? "") : "";
    const further = stepComments(summary === "" ? steps.slice(firstStep.length + 1) : steps, loss);
    const options = this.encoder.encode([summary + firstStep, ...further]);
    const tunnels = eventsOf(records, "tunnel");
    const comment = {
      records,
      at,
      tunnels,
      isDiscard: discards,
      loss,
      changes,
      otherMachines,
      depth,
      steps,
      options,
    };
    this.count++;
    if (loss !== null) this.withDrops.add(recent);
    if (recent.unshift(comment) > CACHED_COMMENTS) recent.pop();
    return comment;
  }
}

/** Reports whether the text of a record has the client's port: a new entry, source NAT, or its reversal in a reply. */
function namesClient({ kind, a: manip, b: direction }: TraceRecord): boolean {
  return kind === TRACE_CT_NEW || (kind === TRACE_NAT && manip === direction);
}

/** Returns the first conntrack entry whose client the records name, or null. Such a comment fits no other connection. */
function connectionIn(all: readonly TraceRecord[], from: number, to: number): unknown {
  for (let i = from; i < to; i++) if (namesClient(all[i])) return all[i].ref;
  return null;
}

function findComment(
  recent: readonly FrameComment[],
  at: RecordedInterface,
  discards: boolean,
  all: readonly TraceRecord[],
  from: number,
  to: number,
): FrameComment | null {
  for (let i = 0; i < recent.length; i++)
    if (recent[i].at === at && recent[i].isDiscard === discards && describes(recent[i], all, from, to))
      return recent[i];
  return null;
}

function describes(
  { records, depth }: FrameComment,
  all: readonly TraceRecord[],
  from: number,
  to: number,
): boolean {
  if (records.length !== to - from) return false;
  for (let i = 0; i < records.length; i++) {
    const other = all[from + i];
    if (records[i] === other) continue;
    const { ref } = records[i];
    if (!isSameStep(records[i], other)) return false;
    if (ref !== other.ref && !readsAlike(other, ref)) return false;
  }
  return depth === null || depth === tunnelDepthAt(all, from);
}

/** Reports whether a record would have the same text if it referred to `ref`, which may be of another connection. */
function readsAlike(record: TraceRecord, ref: unknown): boolean {
  if (record.kind === TRACE_IPVS) return isSameBalancing(record.ref as IpvsStep, ref as IpvsStep);
  if (record.kind === TRACE_NAT)
    return !namesClient(record) && hasSameServer(record.ref as Conn, ref as Conn);
  return record.kind === TRACE_LOCAL;
}

function isSameBalancing(a: IpvsStep, b: IpvsStep): boolean {
  return (
    a.daddr === b.daddr &&
    a.dport === b.dport &&
    a.vaddr === b.vaddr &&
    a.vport === b.vport &&
    a.key === b.key &&
    a.scheduler === b.scheduler
  );
}

function hasSameServer(a: Conn, b: Conn): boolean {
  return (
    a.replSrc === b.replSrc &&
    a.replSport === b.replSport &&
    a.origDst === b.origDst &&
    a.origDport === b.origDport &&
    a.proto === b.proto &&
    a.natTargets === b.natTargets
  );
}
