/** Gives each frame of the clients' view a comment with the whole journey of its packet. */
import { Utf8Arena } from "../../util/utf8.ts";
import type { ClientFlow, IndexedFrame } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import { ClientView, type ViewedCapture } from "./client-view.ts";
import { CommentCache, type FrameComment } from "./frame-comment.ts";
import { pathThrough } from "./frame-path.ts";
import { interfaceLabel, type WrittenComment } from "./merge.ts";
import { hasArrived } from "./packet-fate.ts";

/** A frame lists at most this many of the replies that were lost before it. */
const MAX_LOST_REPLIES = 20;
/** Wireshark 4.0 shows only the first 240 characters of a comment, so a journey is divided into several. */
const COMMENT_LENGTH = 230;

/** Consecutive or selected frames, and the comment of each. */
export interface CommentedFrames<Comment = WrittenComment> {
  readonly frames: readonly IndexedFrame[];
  readonly comments: readonly Comment[];
}

interface Journey extends WrittenComment {
  readonly further: readonly Uint8Array[];
  readonly interfaceIds: readonly number[];
  /** The steps from each frame of the path to the next. */
  readonly hops: readonly FrameComment[];
}

export class ClientFrames {
  private readonly interfaces: readonly RecordedInterface[];
  private readonly view: ClientView;
  private readonly arena = new Utf8Arena();
  private readonly labels: string[] = [];
  /** A client never sees a lost reply, so the next frame of its connection reports it. */
  private readonly lostReplies = new WeakMap<ClientFlow["client"], string[]>();
  /** The previous journey of each flow in this batch. The next packet usually has the same. */
  private journeys = new Map<ClientFlow, Journey>();
  /** Those of the previous batch. With many flows, a batch has only a few packets of each. */
  private olderJourneys = new Map<ClientFlow, Journey>();
  private readonly encodedHops = new Map<FrameComment, { label: string; comments: Uint8Array[] }>();
  private batch: CommentedFrames<FrameComment> = { frames: [], comments: [] };
  private otherHops: CommentCache | null = null;

  /** Connections on `controlPorts` are omitted. */
  constructor(capture: ViewedCapture, controlPorts: ReadonlySet<number>) {
    this.interfaces = capture.recorder.interfaces;
    this.view = new ClientView(capture, controlPorts);
  }

  /** Returns those of the next frames that the clients saw. It must get all frames of the capture, in order. */
  select(batch: CommentedFrames<FrameComment>): CommentedFrames {
    this.batch = batch;
    this.labels.push(...this.interfaces.slice(this.labels.length).map(interfaceLabel));
    const frames: IndexedFrame[] = [];
    const comments: WrittenComment[] = [];
    for (let i = 0; i < batch.frames.length; i++) {
      const frame = batch.frames[i];
      const { packet } = frame.copy!;
      if (this.view.selects(frame)) {
        frames.push(frame);
        comments.push(this.commentOf(frame, packet.flow!));
      } else if (packet.frames[0] === frame && packet.flow !== null) this.noteIfLost(frame, packet.flow);
    }
    this.olderJourneys = this.journeys;
    this.journeys = new Map();
    this.encodedHops.clear();
    this.otherHops = null;
    this.batch = { frames: [], comments: [] };
    return { frames, comments };
  }

  private noteIfLost(first: IndexedFrame, flow: ClientFlow): void {
    const { frames, id } = first.copy!.packet;
    for (let i = frames.length - 1; i > 0; i--) if (this.view.isAtClient(frames[i], flow)) return;
    const path = pathThrough(first);
    const { loss, isDiscard } = this.hopOf(path, path.length - 1);
    const lines = this.lostReplies.get(flow.client) ?? [];
    if (loss === "" || isDiscard || lines.length >= MAX_LOST_REPLIES) return;
    lines.push(`lost reply, packet ${id}: ${loss} after ${this.labelOf(path.at(-1)!)}`);
    this.lostReplies.set(flow.client, lines);
  }

  private commentOf(frame: IndexedFrame, flow: ClientFlow): WrittenComment {
    const path = pathThrough(frame);
    let journey = this.journeys.get(flow);
    if (journey === undefined || !this.describes(journey, path)) {
      journey = this.journeyOf(path, this.olderJourneys.get(flow));
      this.journeys.set(flow, journey);
    }
    const lost = this.lostReplies.get(flow.client);
    if (lost === undefined) return journey;
    this.lostReplies.delete(flow.client);
    return { ...journey, further: [...journey.further, ...lost.map((line) => this.arena.encode(line))] };
  }

  private describes(journey: Journey, path: readonly IndexedFrame[]): boolean {
    if (journey.hops.length !== path.length) return false;
    for (let i = 0; i < path.length; i++) {
      if (journey.interfaceIds[i] !== path[i].sighting.interfaceId) return false;
      if (journey.hops[i].steps !== this.hopOf(path, i).steps) return false;
    }
    return true;
  }

  private journeyOf(path: readonly IndexedFrame[], older: Journey | undefined): Journey {
    const hops = path.map((_, i) => this.hopOf(path, i));
    let text = this.outcome(path.at(-1)!, hops.at(-1)!);
    for (const { changes } of hops) if (changes !== "") text += `, ${changes}`;
    if (older?.text === text && this.describes(older, path)) return older;
    const further: Uint8Array[] = [];
    for (let i = 0; i < hops.length; i++) further.push(...this.encodeHop(this.labelOf(path[i]), hops[i]));
    const interfaceIds = path.map(({ sighting }) => sighting.interfaceId);
    return { interfaceIds, hops, text, bytes: this.arena.encode(text), further, tunnels: [] };
  }

  /** Returns the comments for one interface of a journey. */
  private encodeHop(label: string, hop: FrameComment): readonly Uint8Array[] {
    const known = this.encodedHops.get(hop);
    if (known?.label === label) return known.comments;
    const texts = [`[${label}]`];
    for (const step of hop.steps === "" ? [] : hop.steps.split("\n"))
      if (texts.at(-1)!.length + step.length > COMMENT_LENGTH) texts.push(step);
      else texts[texts.length - 1] += `\n${step}`;
    const comments = texts.map((text) => this.arena.encode(text));
    this.encodedHops.set(hop, { label, comments });
    return comments;
  }

  private outcome(last: IndexedFrame, { loss }: FrameComment): string {
    // If only some interfaces are captured, the packet may have gone on from the last of them.
    if (loss !== "") return `${loss} after ${this.labelOf(last)}`;
    return `${hasArrived(last.sighting.trace!) ? "Delivered via" : "Passed"} ${this.labelOf(last)}`;
  }

  /** Returns the steps after the frame `path[i]`. They are the frame's own comment, unless the packet was copied. */
  private hopOf(path: readonly IndexedFrame[], i: number): FrameComment {
    const frame = path[i];
    const copy = path[path.length - 1].copy!;
    const from = i === 0 ? 0 : frame.sighting.traceCount;
    const to = i + 1 < path.length ? path[i + 1].sighting.traceCount : copy.records.length;
    const { frames, comments } = this.batch;
    const at = frame.number - frames[0].number;
    if (at >= 0 && at < comments.length && frame.from === from) {
      const isSameRange = comments[at].records.length === to - from;
      if (isSameRange && (to === from || frame.copy!.records[to - 1] === copy.records[to - 1]))
        return comments[at];
    }
    this.otherHops ??= new CommentCache(this.interfaces);
    return this.otherHops.of({ sighting: frame.sighting, number: frame.number, copy, from, to });
  }

  private labelOf({ sighting }: IndexedFrame): string {
    return this.labels[sighting.interfaceId];
  }
}
