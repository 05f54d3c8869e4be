/** Gives each frame of the clients' view a comment with the whole journey of its packet. */
import { Utf8Arena } from "../../util/utf8.ts";
import type { ClientFlow, IndexedFrame } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import { ClientView, type ViewedCapture } from "./client-view.ts";
import { joined, type Loss, lossText, ruleComments } from "./comment-summary.ts";
import {
  CommentCache,
  dividedLines,
  type FrameComment,
  filterText,
  repeatText,
  type WrittenComment,
} from "./frame-comment.ts";
import { pathThrough } from "./frame-path.ts";
import { MERGED_FILE } from "./merge.ts";
import { hasArrived, interfaceLabel } from "./packet-fate.ts";
import type { Repeat, Retransmissions } from "./retransmissions.ts";

/** A frame lists at most this many of the replies that were lost before it. */
const MAX_LOST_REPLIES = 20;

/** Consecutive or selected frames, and the comment of each. */
export interface CommentedFrames<Comment = WrittenComment> {
  readonly frames: readonly IndexedFrame[];
  readonly comments: readonly Comment[];
}

interface Journey extends WrittenComment {
  /** The summary, which `bytes` encodes. */
  readonly text: string;
  readonly interfaceIds: readonly number[];
  /** The steps from each frame of the path to the next. */
  readonly hops: readonly FrameComment[];
}

interface LostReply {
  readonly packetId: number;
  readonly loss: Loss;
}

export class ClientFrames {
  private readonly capture: ViewedCapture;
  private readonly interfaces: readonly RecordedInterface[];
  private readonly retransmissions: Retransmissions;
  private readonly view: ClientView;
  private readonly arena = new Utf8Arena();
  private readonly labels: string[] = [];
  /** A client never sees a lost reply, so the next frame of its connection reports it. */
  private readonly lostReplies = new WeakMap<ClientFlow["client"], LostReply[]>();
  /** The previous journey of each flow in this batch. The next packet usually has the same. */
  private journeys = new Map<ClientFlow, Journey>();
  /** Those of the previous batch. With many flows, a batch has only a few packets of each. */
  private olderJourneys = new Map<ClientFlow, Journey>();
  private readonly encodedHops = new Map<FrameComment, { label: string; comments: Uint8Array[] }>();
  private batch: CommentedFrames<FrameComment> = { frames: [], comments: [] };
  private otherHops: CommentCache | null = null;

  /** Connections on `controlPorts` are omitted. */
  constructor(capture: ViewedCapture, controlPorts: ReadonlySet<number>, retransmissions: Retransmissions) {
    this.retransmissions = retransmissions;
    this.capture = capture;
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
    const { loss } = this.hopOf(path, path.length - 1);
    const lost = this.lostReplies.get(flow.client) ?? [];
    if (loss === null || loss.isDiscard || lost.length >= MAX_LOST_REPLIES) return;
    lost.push({ packetId: id, loss });
    this.lostReplies.set(flow.client, lost);
  }

  private commentOf(frame: IndexedFrame, flow: ClientFlow): WrittenComment {
    const path = pathThrough(frame);
    let journey = this.journeys.get(flow);
    if (journey === undefined || !this.describes(journey, path)) {
      journey = this.journeyOf(path, this.olderJourneys.get(flow));
      this.journeys.set(flow, journey);
    }
    const lost = this.lostReplies.get(flow.client);
    const repeat = this.retransmissions.of(frame.copy!.packet);
    if (lost === undefined && repeat === null) return journey;
    this.lostReplies.delete(flow.client);
    return this.withLosses(journey, path.at(-1)!, repeat, lost ?? []);
  }

  /** Puts the losses first. The summary of the journey becomes the second comment. */
  private withLosses(
    journey: Journey,
    last: IndexedFrame,
    repeat: Repeat | null,
    lost: readonly LostReply[],
  ): WrittenComment {
    const { loss } = journey.hops.at(-1)!;
    const [reply] = lost;
    // Without its own fate, the frame would read as the reply that was lost.
    const fate = hasArrived(last.sighting.trace!) ? "Delivered" : loss === null ? "Passed" : "Discarded";
    const parts = [
      loss?.isDiscard === false ? lossText(loss) : reply === undefined ? "" : fate,
      reply === undefined ? "" : lostRepliesText(reply, lost.length),
      // The loss that caused a retransmission is named once.
      reply !== undefined && reply.packetId === repeat?.packetId
        ? "this is a retransmission"
        : repeatText(repeat, MERGED_FILE),
    ];
    const lines = lost.map(({ packetId, loss }) => `lost reply, packet ${packetId}: ${lossText(loss)}`);
    lines.push(...ruleComments(lost.map((one) => one.loss)));
    return {
      bytes: this.arena.encode(parts.reduce(joined)),
      further: [journey.bytes, ...journey.further, ...lines.map((line) => this.arena.encode(line))],
      tunnels: [],
    };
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
    const text = this.outcome(path.at(-1)!, hops.at(-1)!) + this.changesAlong(path, hops);
    if (older?.text === text && this.describes(older, path)) return older;
    const further: Uint8Array[] = [];
    for (let i = 0; i < hops.length; i++) further.push(...this.encodeHop(this.labelOf(path[i]), hops[i]));
    const interfaceIds = path.map(({ sighting }) => sighting.interfaceId);
    return { interfaceIds, hops, text, bytes: this.arena.encode(text), further, tunnels: [] };
  }

  /** Lists the changes by machine. It omits the ends of tunnels. */
  private changesAlong(path: readonly IndexedFrame[], hops: readonly FrameComment[]): string {
    let text = "";
    let named: string | null = null;
    for (let i = 0; i < hops.length; i++)
      for (const change of hops[i].changes) {
        if (change.leavesTunnel) continue;
        const { machine } = this.interfaces[path[i].sighting.interfaceId];
        const name = this.capture.hasAllInterfaces ? `${machine}: ` : "";
        text += name === named ? ", " : `; ${name}`;
        text += change.text;
        named = name;
      }
    return text;
  }

  /** Returns the comments for one interface of a journey. */
  private encodeHop(label: string, hop: FrameComment): readonly Uint8Array[] {
    const known = this.encodedHops.get(hop);
    if (known?.label === label) return known.comments;
    const texts = dividedLines(hop.steps === "" ? `[${label}]` : `[${label}]\n${hop.steps}`);
    if (hop.loss !== null) texts.push(...ruleComments([hop.loss]));
    const comments = texts.map((text) => this.arena.encode(text));
    this.encodedHops.set(hop, { label, comments });
    return comments;
  }

  private outcome(last: IndexedFrame, { loss }: FrameComment): string {
    if (loss !== null) return lossText(loss);
    // If only some interfaces are captured, the packet may have gone on from the last of them.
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
    this.otherHops ??= new CommentCache({ interfaces: this.interfaces });
    return this.otherHops.of({ sighting: frame.sighting, number: frame.number, copy, from, to });
  }

  private labelOf({ sighting }: IndexedFrame): string {
    return this.labels[sighting.interfaceId];
  }
}

function lostRepliesText({ packetId, loss }: LostReply, count: number): string {
  const lost = count > 1 ? `${count} earlier replies were lost` : "an earlier reply was lost";
  return `${lost}. Reply dropped ${loss.text} ${filterText(packetId, MERGED_FILE)}`;
}
