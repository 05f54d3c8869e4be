/** Words the comments of `path.pcapng`: a frame has the decisions and the drop of all frames that it stands for. */

import { DROP } from "../core/drop-reason.ts";
import type { TraceRecord } from "../core/trace.ts";
import { CommentEncoder } from "../pcap/comment-encoder.ts";
import type { IndexedFrame } from "../pcap/packet-index.ts";
import type { ViewedCapture } from "./client-view.ts";
import { joined, type Loss, lossText } from "./comment-summary.ts";
import { kindOf } from "./events.ts";
import { type FrameComment, repeatText, type WrittenComment } from "./frame-comment.ts";
import {
  arrivalText,
  type CommentedFrames,
  changesAlong,
  endingOf,
  isSameHop,
  stepsAlong,
} from "./hop-comments.ts";
import type { LegFrame } from "./legs.ts";
import type { MergedWriter } from "./merge.ts";
import { hasArrived } from "./packet-fate.ts";
import { TUNNEL_TYPES } from "./tunnels.ts";

/** The number of legs whose previous comment is kept. */
const MAX_CACHED_LEGS = 2048;
const OUTER_NAT =
  "NAT with the prefix `tunnel:` changes only the tunnel's outer header, so it adds no frame here.";

type Hops = CommentedFrames<FrameComment>;

interface CachedComment extends WrittenComment {
  readonly interfaceIds: readonly number[];
  readonly hops: readonly FrameComment[];
  /** The result of `endingOf`. */
  readonly ending: number;
  readonly hasAllInterfaces: boolean;
}

export class LegComments {
  private readonly capture: ViewedCapture;
  private readonly merged: MergedWriter;
  private readonly encoder = new CommentEncoder();
  /** The previous comment of each recent leg. The next packet usually has the same. */
  private readonly cache = new Map<string, CachedComment>();

  constructor(capture: ViewedCapture, merged: MergedWriter) {
    this.capture = capture;
    this.merged = merged;
  }

  /** Returns the comment of `shown`, which stands for the frames `covered`. */
  of(shown: LegFrame, covered: readonly LegFrame[]): WrittenComment {
    const hops: FrameComment[] = [];
    for (let i = 0; i < covered.length; i++)
      hops.push(this.merged.comments.of(covered[i].frame, firstRecord(covered[i])));
    const repeat = repeatText(this.merged.retransmissions.of(shown.frame.copy!.packet));
    const { key } = shown.leg!;
    const known = this.cache.get(key);
    if (repeat === "" && known !== undefined && this.describes(known, covered, hops)) return known;
    const comment = {
      options: this.encoder.encode(this.texts(shown, covered, hops, repeat)),
      tunnels: [],
      interfaceIds: covered.map(({ frame }) => frame.sighting.interfaceId),
      hops,
      ending: endingOf(covered.at(-1)!.frame),
      hasAllInterfaces: this.capture.hasAllInterfaces,
    };
    if (this.cache.size >= MAX_CACHED_LEGS) this.cache.clear();
    if (repeat === "" && hops.every(({ loss }) => loss?.isDiscard !== false)) this.cache.set(key, comment);
    return comment;
  }

  private describes(
    known: CachedComment,
    covered: readonly LegFrame[],
    hops: readonly FrameComment[],
  ): boolean {
    if (known.hops.length !== hops.length || known.hasAllInterfaces !== this.capture.hasAllInterfaces)
      return false;
    if (known.ending !== endingOf(covered[covered.length - 1].frame)) return false;
    for (let i = 0; i < hops.length; i++)
      if (
        known.interfaceIds[i] !== covered[i].frame.sighting.interfaceId ||
        !isSameHop(known.hops[i], hops[i])
      )
        return false;
    return true;
  }

  /** The summary starts with the loss, if there is one, and otherwise with the changes that lead to the next leg. */
  private texts(
    { cleartext }: LegFrame,
    covered: readonly LegFrame[],
    all: readonly FrameComment[],
    repeat: string,
  ): string[] {
    const hops = distinctHops(covered, all);
    const { capture } = this;
    const loss = firstLoss(hops.comments);
    const last = covered.at(-1)!.frame;
    const changes = changesAlong(capture, hops);
    const hasEnded = loss === null && last.copy!.lastFrame === last && !all.at(-1)!.records.some(isSplit);
    const end = loss?.isDiscard ? lossText(loss) : hasEnded ? arrivalText(capture, last) : "";
    const summary = [loss?.isDiscard === false ? dropText(loss, last, all) : "", repeat, changes, end].reduce(
      joined,
    );
    return [
      summary || "Forwarded",
      cleartext === null
        ? ""
        : `Shown before encryption. On this interface, it is inside ${TUNNEL_TYPES[cleartext.type].label}.`,
      hops.comments.some((hop) => hop.changes.some(({ isOuterNat }) => isOuterNat)) ? OUTER_NAT : "",
      ...stepsAlong(capture, hops),
    ];
  }
}

/** An offloaded packet is one frame, although its segments have fates of their own. */
function dropText(loss: Loss, { copy }: IndexedFrame, hops: readonly FrameComment[]): string {
  const isSegmented = hops.some(({ records }) => records.some((record) => kindOf(record) === "segment"));
  const isPartial = isSegmented && copy!.packet.frames.some(({ sighting }) => hasArrived(sighting.trace!));
  return joined(lossText(loss), isPartial ? "other segments of this packet arrived" : "");
}

const isSplit = (record: TraceRecord): boolean =>
  kindOf(record) === "fragment" || kindOf(record) === "segment";

/** Returns the first record that the comment of the frame's parent lacks. A copy can have records before its first frame. */
function firstRecord({ frame, parent }: LegFrame): number {
  const { traceCount } = frame.sighting;
  if (parent === null) return 0;
  if (parent.frame.copy === frame.copy) return traceCount;
  const end = Math.min(traceCount, parent.frame.to);
  let at = parent.frame.sighting.traceCount;
  while (at < end && frame.copy!.records[at] === parent.frame.copy!.records[at]) at++;
  return at;
}

/** Fragments time out because a sibling was dropped, so that drop comes first. A discard comes last. */
function firstLoss(hops: readonly FrameComment[]): Loss | null {
  const rank = ({ isDiscard, reason }: Loss): number =>
    isDiscard ? 2 : Number(reason === DROP.FRAG_TIMEOUT);
  return hops.flatMap(({ loss }) => loss ?? []).sort((a, b) => rank(a) - rank(b))[0] ?? null;
}

/** The fragments and segments of a packet mostly take the same steps, which are listed once. */
function distinctHops(covered: readonly LegFrame[], hops: readonly FrameComment[]): Hops {
  const frames: IndexedFrame[] = [];
  const comments: FrameComment[] = [];
  for (let i = 0; i < hops.length; i++) {
    const { frame } = covered[i];
    const isRepeat = (other: IndexedFrame, at: number): boolean =>
      other.copy !== frame.copy &&
      other.sighting.interfaceId === frame.sighting.interfaceId &&
      isSameHop(comments[at], hops[i]);
    if (frames.some(isRepeat)) continue;
    frames.push(frame);
    comments.push(hops[i]);
  }
  return { frames, comments };
}
