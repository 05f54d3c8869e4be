/** Gives each frame of the clients' view a comment with the whole journey of its packet. */

import { dropReasonName } from "../core/drop-reason.ts";
import { CommentEncoder } from "../pcap/comment-encoder.ts";
import type { ClientFlow, IndexedFrame, IndexedPacket } from "../pcap/packet-index.ts";
import { IGNORE, type Repeater } from "../pcap/steady-packet.ts";
import { ClientView, type ViewedCapture } from "./client-view.ts";
import { joined, lossText, ruleComments } from "./comment-summary.ts";
import { type FrameComment, filterText, repeatText, type WrittenComment } from "./frame-comment.ts";
import { pathThrough } from "./frame-path.ts";
import {
  arrivalText,
  type CommentedFrames,
  changesAlong,
  endingOf,
  isSameHop,
  stepsAlong,
} from "./hop-comments.ts";
import { type LossReport, LostReplies, type LostReply } from "./lost-replies.ts";
import { MERGED_FILE, type MergedWriter } from "./merge.ts";
import { hasArrived } from "./packet-fate.ts";
import type { Repeat } from "./retransmissions.ts";

const NO_LOSSES: LossReport = { listed: [], count: 0 };
/** The number of flows whose previous journey is kept. */
const MAX_JOURNEYS = 512;

interface Journey extends WrittenComment {
  readonly hasAllInterfaces: boolean;
  readonly interfaceIds: readonly number[];
  /** The result of `endingOf`. */
  readonly ending: number;
  /** The steps from each frame of the path to the next. */
  readonly hops: FrameComment[];
}

export class ClientFrames {
  private readonly capture: ViewedCapture;
  private readonly merged: MergedWriter;
  private readonly view: ClientView;
  private readonly encoder = new CommentEncoder();
  /** A client never sees a lost reply, so the first frame of its connection after the drop reports it. */
  private readonly lostReplies = new WeakMap<ClientFlow["client"], LostReplies>();
  /** The previous journey of each recent flow. The next packet usually has the same. */
  private readonly journeys = new Map<ClientFlow, Journey>();

  /** `merged` has commented on each batch before it comes here. */
  constructor(capture: ViewedCapture, merged: MergedWriter) {
    this.merged = merged;
    this.capture = capture;
    this.view = new ClientView(capture);
  }

  /** Returns those of the next frames that the clients saw. It must get all frames of the capture, in order. */
  select(batch: readonly IndexedFrame[]): CommentedFrames {
    const frames: IndexedFrame[] = [];
    const comments: WrittenComment[] = [];
    for (let i = 0; i < batch.length; i++) {
      const frame = batch[i];
      const { packet } = frame.copy!;
      if (this.view.selects(frame)) {
        frames.push(frame);
        comments.push(this.commentOf(frame, packet.flow!));
      } else if (packet.frames[0] === frame && packet.flow !== null) this.noteIfLost(frame, packet.flow);
    }
    return { frames, comments };
  }

  /** Reports whether {@link select} returns a frame. It must have had the first frame of the packet. */
  shows(frame: IndexedFrame): boolean {
    return this.view.shows(frame);
  }

  /** As in `FrameSink`. The repeater adds the frame that the client saw to each of the `writers`. */
  repeaterOf({ frames, flow }: IndexedPacket, writers: readonly MergedWriter[]): Repeater {
    const shown = frames.findIndex((frame) => this.view.shows(frame));
    if (shown < 0) return IGNORE;
    const journey = this.journeyOf(frames);
    return (steady) => {
      if (!steady.has(shown)) return;
      const frame = steady.at(shown);
      const { options } = this.withNews(journey, flow!, frame.number, frames[frames.length - 1], null);
      for (let i = 0; i < writers.length; i++) writers[i].repeat(frame, options);
    };
  }

  private noteIfLost(first: IndexedFrame, flow: ClientFlow): void {
    const { frames, id } = first.copy!.packet;
    for (let i = frames.length - 1; i > 0; i--) if (this.view.isAtClient(frames[i], flow)) return;
    const path = pathThrough(first);
    const { loss } = this.merged.comments.ofHop(path, path.length - 1);
    if (loss === null || loss.isDiscard) return;
    const lost = this.lostReplies.get(flow.client) ?? new LostReplies();
    lost.add({ packetId: id, loss, lastFrame: path.at(-1)!.number }, first.number);
    this.lostReplies.set(flow.client, lost);
  }

  private commentOf(frame: IndexedFrame, flow: ClientFlow): WrittenComment {
    const path = pathThrough(frame);
    let journey = this.journeys.get(flow);
    if (journey === undefined || !this.describes(journey, path)) {
      journey = this.journeyOf(path);
      if (this.journeys.size >= MAX_JOURNEYS) this.journeys.clear();
      this.journeys.set(flow, journey);
    }
    const repeat = this.merged.retransmissions.of(frame.copy!.packet);
    return this.withNews(journey, flow, frame.number, path.at(-1)!, repeat);
  }

  /** Adds the cause of a retransmission, and the lost replies that no frame has reported. */
  private withNews(
    journey: Journey,
    { client }: ClientFlow,
    frameNumber: number,
    last: IndexedFrame,
    repeat: Repeat | null,
  ): WrittenComment {
    const lost = this.lostReplies.get(client);
    const report = lost?.takeBefore(frameNumber) ?? null;
    if (report === null && repeat === null) return journey;
    if (lost?.isEmpty) this.lostReplies.delete(client);
    return this.withLosses(journey, last, repeat, report ?? NO_LOSSES);
  }

  /** Puts the losses first. The summary of the journey becomes the second comment. */
  private withLosses(
    journey: Journey,
    last: IndexedFrame,
    repeat: Repeat | null,
    { listed: lost, count }: LossReport,
  ): WrittenComment {
    const { loss } = journey.hops.at(-1)!;
    const [reply] = lost;
    // Without its own fate, the frame would read as the reply that was lost.
    const fate = hasArrived(last.sighting.trace!)
      ? "was delivered"
      : loss === null
        ? "passed"
        : "was discarded";
    const isDropped = loss?.isDiscard === false;
    const parts = [
      isDropped ? lossText(loss) : "",
      reply === undefined ? "" : lostRepliesText(reply, count),
      reply === undefined || isDropped ? "" : `this later packet ${fate}`,
      // The loss that caused a retransmission is named once.
      reply !== undefined && reply.packetId === repeat?.packetId
        ? "this is a retransmission"
        : repeatText(repeat, MERGED_FILE),
    ];
    const lines = lost.map(
      ({ packetId, loss }) =>
        `lost reply, packet ${packetId}: ${lossText(loss)} (${dropReasonName(loss.reason)})`,
    );
    lines.push(...ruleComments(lost.map((one) => one.loss)));
    const { encoder } = this;
    const options = encoder.join([
      encoder.encode([parts.reduce(joined)]),
      journey.options,
      encoder.encode(lines),
    ]);
    return { options, tunnels: [] };
  }

  private describes(journey: Journey, path: readonly IndexedFrame[]): boolean {
    if (journey.hops.length !== path.length || journey.hasAllInterfaces !== this.capture.hasAllInterfaces)
      return false;
    if (journey.ending !== endingOf(path[path.length - 1])) return false;
    for (let i = 0; i < path.length; i++) {
      if (journey.interfaceIds[i] !== path[i].sighting.interfaceId) return false;
      const hop = this.merged.comments.ofHop(path, i);
      if (journey.hops[i] === hop) continue;
      if (!isSameHop(journey.hops[i], hop)) return false;
      // The cache of comments has started again, so the next packets will have this object.
      journey.hops[i] = hop;
    }
    return true;
  }

  private journeyOf(path: readonly IndexedFrame[]): Journey {
    const hops = path.map((_, i) => this.merged.comments.ofHop(path, i));
    const along = { frames: path, comments: hops };
    const outcome = lossText(hops.at(-1)!.loss) || arrivalText(this.capture, path.at(-1)!);
    const texts = [joined(outcome, changesAlong(this.capture, along)), ...stepsAlong(this.capture, along)];
    const interfaceIds = path.map(({ sighting }) => sighting.interfaceId);
    const { hasAllInterfaces } = this.capture;
    const ending = endingOf(path.at(-1)!);
    return { interfaceIds, ending, hops, hasAllInterfaces, options: this.encoder.encode(texts), tunnels: [] };
  }
}

function lostRepliesText({ packetId, loss }: LostReply, count: number): string {
  const all = count > 1 ? `; ${count} replies were lost` : "";
  return `Reply dropped ${loss.text} ${filterText(packetId, MERGED_FILE)}${all}`;
}
