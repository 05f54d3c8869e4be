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
  private readonly recent = new Map<unknown, FrameComment[]>();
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
    const key = connectionIn(all, frame.from, to) ?? interfaceId * 8 + type;
    const recent = this.recent.get(key) ?? [];
    for (let i = 0; i < recent.length; i++)
      if (recent[i].isDiscard === discards && describes(recent[i], all, frame.from, to)) return recent[i];
    const records = all.slice(frame.from, to);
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
    this.recent.set(key, recent);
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
