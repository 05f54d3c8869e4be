/** Words and encodes the comments of frames. The packets of a flow mostly have the same comment at an interface. */
import { Utf8Arena } from "../../util/utf8.ts";
import type { TraceRecord } from "../core/trace.ts";
import type { IndexedFrame } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import { traceLines, traceText } from "./comment.ts";
import { changesText, commentSummary, lossText } from "./comment-summary.ts";
import { eventsOf, kindOf } from "./events.ts";
import { isDiscard } from "./frame-fate.ts";
import type { Tunnel } from "./tunnels.ts";

/** The number of comments that are cached for each connection, and for each interface and direction. */
const CACHED_COMMENTS = 4;
/** A cache with more comments is not kept for the next batch. */
const MAX_KEPT_COMMENTS = 4096;
const NO_RECORDS: readonly TraceRecord[] = [];

export interface FrameComment {
  readonly records: readonly TraceRecord[];
  readonly tunnels: readonly Tunnel[];
  readonly isDiscard: boolean;
  /** The two parts of the summary: the drop, and the changes to the packet. Each can be "". */
  readonly loss: string;
  readonly changes: string;
  /** One line for each step. */
  readonly steps: string;
  /** The steps, after their summary. */
  readonly text: string;
  /** The text in UTF-8. */
  readonly bytes: Uint8Array;
}

export class CommentCache {
  private readonly byInterface: FrameComment[][] = [];
  private readonly byConnection = new Map<unknown, FrameComment[]>();
  private readonly arena = new Utf8Arena();
  private readonly interfaces: readonly RecordedInterface[];
  private count = 0;
  private describesState = false;

  constructor(interfaces: readonly RecordedInterface[]) {
    this.interfaces = interfaces;
  }

  /** Whether the cache may serve later batches, as long as no machine's configuration changes. */
  get isReusable(): boolean {
    return this.count <= MAX_KEPT_COMMENTS && !this.describesState;
  }

  /** Returns the comment of a frame: what happened to the packet between this frame and its next one. A drop that is no loss is worded `discard`, so that a filter for `drop` finds only losses. */
  of(frame: IndexedFrame): FrameComment {
    const { interfaceId, type, bytes } = frame.sighting;
    const all = frame.copy?.records ?? NO_RECORDS;
    const to = Math.min(frame.to, all.length);
    const discards = to > frame.from && isDiscard(all[to - 1], bytes, this.interfaces[interfaceId]);
    // Most comments name no connection, and these need neither a search for one nor a hash.
    const place = interfaceId * 8 + type;
    while (this.byInterface.length <= place) this.byInterface.push([]);
    const shared = this.byInterface[place];
    const known = findComment(shared, discards, all, frame.from, to);
    if (known !== null) return known;
    const connection = connectionIn(all, frame.from, to);
    const recent = connection === null ? shared : this.commentsOf(connection);
    return (
      findComment(recent, discards, all, frame.from, to) ??
      this.add(recent, all.slice(frame.from, to), discards)
    );
  }

  private commentsOf(connection: unknown): FrameComment[] {
    const known = this.byConnection.get(connection);
    if (known !== undefined) return known;
    const created: FrameComment[] = [];
    this.byConnection.set(connection, created);
    return created;
  }

  private add(recent: FrameComment[], records: readonly TraceRecord[], discards: boolean): FrameComment {
    const lines = traceLines(records);
    const steps = discards ? traceText(lines).replace(/^drop /m, "discard ") : traceText(lines);
    const loss = lossText(lines, discards);
    const changes = changesText(lines);
    const summary = commentSummary(lines, loss, changes);
    const text = summary === "" ? steps : `${summary}\n${steps}`;
    const tunnels = eventsOf(records, "tunnel");
    const encoded = this.arena.encode(text);
    const comment = { records, tunnels, isDiscard: discards, loss, changes, steps, text, bytes: encoded };
    this.count++;
    // The description of a drop reads state, such as a path MTU, that is not configuration.
    this.describesState ||= records.some((record) => kindOf(record) === "drop");
    if (recent.unshift(comment) > CACHED_COMMENTS) recent.pop();
    return comment;
  }
}

/** Returns the first conntrack or IPVS connection that translated the packet, or null. Such a comment fits no other flow. */
function connectionIn(all: readonly TraceRecord[], from: number, to: number): unknown {
  for (let i = from; i < to; i++) {
    const kind = kindOf(all[i]);
    if (kind === "nat" || kind === "ipvs") return all[i].ref;
  }
  return null;
}

function findComment(
  recent: readonly FrameComment[],
  discards: boolean,
  all: readonly TraceRecord[],
  from: number,
  to: number,
): FrameComment | null {
  for (let i = 0; i < recent.length; i++)
    if (recent[i].isDiscard === discards && describes(recent[i], all, from, to)) return recent[i];
  return null;
}

function describes(
  { records }: FrameComment,
  all: readonly TraceRecord[],
  from: number,
  to: number,
): boolean {
  if (records.length !== to - from) return false;
  for (let i = 0; i < records.length; i++) {
    const other = all[from + i];
    if (records[i] === other) continue;
    const { kind, a, b, ref } = records[i];
    if (kind !== other.kind || a !== other.a || b !== other.b || ref !== other.ref) return false;
  }
  return true;
}
