/** Converts one capture into report data: its connections, their packets, and as many frames as a browser can show. */

import { Dissector, PLAIN } from "../analysis/dissect/dissect.ts";
import { packetText } from "../analysis/trace/packet-text.ts";
import type { PacketTrace } from "../engine/core/trace.ts";
import type { NetworkCapture } from "../engine/network-capture.ts";
import type { Recorder } from "../engine/pcap/recorder.ts";
import { isBackground } from "../engine/trace/conversations.ts";
import { journeyOf, liveTraces } from "../engine/trace/journey-of.ts";
import { vetted } from "../inspect/command/observation.ts";
import { Diagnoser, isControlTraffic } from "../inspect/diagnosis/diagnoser.ts";
import {
  type ConnectionPacket,
  type Connection as Conversation,
  connectionsWithin,
  isIcmpError,
  isOlder,
  isResolution,
} from "../inspect/failure/connections.ts";
import { omittedBytes } from "../inspect/failure/omitted.ts";
import { isDuplicate, type MarkedPacket, markPackets, type Verdict } from "../inspect/failure/outcome.ts";
import { connectionSymptom } from "../inspect/failure/symptom.ts";
import type { CommandResult } from "../lab/file/command-result.ts";
import type { Lab } from "../lab/lab.ts";
import { boundedCapture } from "../lab/live/bounded-capture.ts";
import { groupBy } from "../util/group-by.ts";
import { reportCauses } from "./causes.ts";
import { frameTable, type KeptFrame } from "./frame-table.ts";
import type { Connection, Packet, ReportCapture, ReportCause } from "./model.ts";
import { MapBuilder } from "./network-map.ts";
import { stepsOf } from "./packet-steps.ts";
import { targetName } from "./target-name.ts";
import { ARP_WAIT_NS, addressOf, type CapturedVerdict, capturedVerdicts, startOf } from "./verdict.ts";

/** The number of frames that a browser renders without a noticeable delay. */
const MAX_FRAMES = 10_000;
/** A long conversation keeps this many packets from its start and from its end. */
const HEAD_PACKETS = 400;
const TAIL_PACKETS = 100;
/** A streamed capture holds at least this many packets from the start of a conversation. */
const STREAMED_HEAD = 64;
/** The number of connections that {@link diagnoseStrays} examines. */
const MAX_DIAGNOSES = 30;

/** A conversation with its outcome and the command that caused it. */
interface Analysis {
  readonly conversation: Conversation;
  readonly packets: readonly MarkedPacket[];
  readonly verdict: Verdict;
  readonly command: number;
  readonly isBackground: boolean;
  readonly isControl: boolean;
  /** Set by {@link diagnoseStrays}. */
  cause: ReportCause | null;
}

/**
 * Returns the report data of a capture, on the map of the network as it is now. `commands` are the commands that
 * have run so far. If `isWanted` is given, only the requests that it accepts are included, and background traffic is omitted.
 */
export function reportCapture(
  lab: Lab,
  capture: NetworkCapture,
  commands: readonly CommandResult[],
  pcapng: string | null,
  isWanted: ((startNs: number, conversation: Conversation, hasFailed: boolean) => boolean) | null = null,
): ReportCapture {
  const { recorder } = capture;
  const map = new MapBuilder(lab);
  const marked = connectionsWithin(capture).map((connection) => {
    const packets = markPackets(connection);
    return { connection, packets: recorder.omittedFrames > 0 ? withoutOmittedGaps(packets) : packets };
  });
  const found = capturedVerdicts(lab, capture, marked, commands).map((one) => analyse(lab, one, commands));
  const all =
    isWanted === null
      ? found
      : found.filter(
          (one) =>
            !one.isBackground &&
            isWanted(startOf(one.packets[0]), one.conversation, one.verdict.keyPacket >= 0),
        );
  diagnoseStrays(lab, recorder, all, commands);
  const writer = new CaptureWriter(lab, capture, map, pcapng !== null);
  for (const one of byPriority(all)) writer.select(one);
  const { packets, connections, frames } = writer.write(all);
  return {
    name: capture.name,
    isPartial: !capture.hasAllInterfaces,
    startNs: capture.startedNs,
    endNs: capture.stoppedNs ?? lab.sim.now,
    pcapng,
    recorded:
      isWanted === null
        ? recorder.frameCount + recorder.omittedFrames
        : all.reduce((sum, one) => sum + frameCount(one.packets), 0),
    requests: all.filter((one) => !one.isBackground).length,
    map: map.map(),
    frames: frameTable(recorder, frames),
    packets,
    connections,
  };
}

/** Returns a capture without packets, which shows the network as it is now. */
export function mapOnly(lab: Lab, name: string): ReportCapture {
  const empty = boundedCapture(lab, name, 0);
  empty.stop();
  return reportCapture(lab, empty, [], null);
}

/** A segment that was lost or late is among the held packets. Without one, the capture has only omitted some. */
function withoutOmittedGaps(packets: readonly MarkedPacket[]): MarkedPacket[] {
  const keyOf = ({ isReply, summary: { tcp } }: MarkedPacket, offset: number): string =>
    `${isReply} ${((tcp?.seq ?? 0) + offset) | 0}`;
  const ends = new Set(
    packets.flatMap((one) => (one.summary.tcp?.dataBytes ? keyOf(one, one.summary.tcp.dataBytes) : [])),
  );
  return packets.map((one) => (one.mark === "gap" && !ends.has(keyOf(one, 0)) ? { ...one, mark: "" } : one));
}

function analyse(lab: Lab, judged: CapturedVerdict, commands: readonly CommandResult[]): Analysis {
  const { connection: conversation, packets, outcome, keyPacket, command, hasFailed } = judged;
  const mayHaveWorked = outcome === "unknown" && !hasFailed && packets[keyPacket].path.end === null;
  const verdict = { outcome, keyPacket: mayHaveWorked ? -1 : keyPacket };
  return {
    conversation,
    packets,
    verdict,
    command,
    cause: null,
    isControl: isControlTraffic(lab, conversation),
    isBackground: !isRequest(conversation, verdict, commands[command]),
  };
}

/** Diagnoses the failed connections that no command waited for, from the state of the lab at the end of the capture. */
function diagnoseStrays(
  lab: Lab,
  recorder: Recorder,
  all: readonly Analysis[],
  commands: readonly CommandResult[],
): void {
  const strays = all.filter(({ isBackground, verdict, conversation, command, packets }) => {
    const { atNs = 0, tookNs = 0 } = commands[command] ?? {};
    const isFailed = !isBackground && verdict.keyPacket >= 0 && !isResolution(conversation.protocol);
    return isFailed && startOf(packets[verdict.keyPacket]) > atNs + tookNs + ARP_WAIT_NS;
  });
  if (strays.length === 0) return;
  const diagnoser = new Diagnoser(lab, recorder);
  for (const one of strays.slice(0, MAX_DIAGNOSES)) {
    const fault = diagnoser.faultOf({ connection: one.conversation, packets: one.packets, ...one.verdict });
    one.cause = reportCauses(vetted(lab, [fault], one.conversation.at))[0] ?? null;
  }
}

function frameCount(packets: readonly ConnectionPacket[]): number {
  return packets.reduce((sum, { path }) => sum + path.frames.length, 0);
}

/** Of the background traffic, only the ARP for which a command has waited in vain is listed among the requests. */
function isRequest(conversation: Conversation, { outcome }: Verdict, command?: CommandResult): boolean {
  const { protocol, packets } = conversation;
  if (isResolution(protocol) && outcome === "unanswered" && command !== undefined) return true;
  return !isBackground(conversation) && !packets.every(({ summary }) => isIcmpError(summary));
}

/** Groups the failed requests that differ only in their source port and their time. */
function repeatedFailures(all: readonly Analysis[]): Analysis[][] {
  const failed = all.filter(({ isBackground, verdict }) => !isBackground && verdict.keyPacket >= 0);
  return groupBy(failed, ({ command, verdict, conversation: { at, protocol, target } }) =>
    [command, at.machine, at.netns, protocol, target, verdict.outcome].join(" "),
  );
}

/** Sorts one failed request of each kind first, then their repeats, other requests, and background traffic. */
function byPriority(all: readonly Analysis[]): Analysis[] {
  const firsts = new Set(repeatedFailures(all).map(([first]) => first));
  const rank = (one: Analysis) =>
    firsts.has(one) ? -1 : (one.isBackground ? 2 : 0) + (one.verdict.keyPacket >= 0 ? 0 : 1);
  return [...all].sort((a, b) => rank(a) - rank(b));
}

/** Selects the packets that fit into the frame budget and converts them to the report's model. */
class CaptureWriter {
  private readonly recorder: Recorder;
  private readonly live: ReadonlySet<PacketTrace>;
  private readonly map: MapBuilder;
  private readonly ids: ReadonlyMap<PacketTrace, number>;
  private readonly selected = new Map<Analysis, readonly MarkedPacket[]>();
  private framesLeft = MAX_FRAMES;

  /** Packets get their IDs only if the capture `hasFile`. */
  constructor(lab: Lab, capture: NetworkCapture, map: MapBuilder, hasFile: boolean) {
    this.recorder = capture.recorder;
    this.live = liveTraces(lab.pool);
    this.ids = hasFile ? capture.packetIds() : new Map();
    this.map = map;
  }

  /** Selects the first packets, the last packets and the key packet of a conversation, until the budget runs out. */
  select(analysis: Analysis): void {
    const { packets, verdict } = analysis;
    const wanted = packets.filter(
      (_, i) => i === verdict.keyPacket || i < HEAD_PACKETS || i >= packets.length - TAIL_PACKETS,
    );
    const selected: MarkedPacket[] = [];
    for (const packet of wanted) {
      const size = Math.max(1, packet.path.frames.length);
      if (size > this.framesLeft) break;
      this.framesLeft -= size;
      selected.push(packet);
    }
    this.selected.set(analysis, selected);
  }

  write(all: readonly Analysis[]): { packets: Packet[]; connections: Connection[]; frames: KeptFrame[] } {
    const included = all.filter((one) => this.selected.get(one)!.length > 0);
    const entries = included.flatMap((analysis) => {
      const selected = this.selected.get(analysis)!;
      const gaps = this.gapsOf(analysis);
      return selected.map((packet) => ({ packet, analysis, followsOmission: gaps.has(packet) }));
    });
    const frames = this.framesOf(entries.map(({ packet }) => packet));
    const keyOf = (frame: number, packet: number) => (frame < 0 ? `uncaptured ${packet}` : frame);
    const rows = new Map(frames.map(({ index, packet }, row) => [keyOf(index, packet), row]));
    const packets = entries.map(({ packet, analysis, followsOmission }, i) => ({
      ...this.packetOf(asShown(packet, analysis), (frame) => rows.get(keyOf(frame, i)) ?? -1),
      ...(followsOmission && { followsOmission }),
    }));
    const indexes = new Map(entries.map(({ packet }, i) => [packet, i]));
    const isOmitted = ({ packets, verdict }: Analysis) => !indexes.has(packets[verdict.keyPacket]);
    const omitted = new Map(repeatedFailures(all).map((group) => [group[0], group.filter(isOmitted).length]));
    const connections = included.map((one) => ({
      ...this.connectionOf(one, indexes),
      omittedRepeats: omitted.get(one) ?? 0,
    }));
    return { packets, connections, frames };
  }

  /** Reports whether a streamed capture may have omitted packets of a conversation. */
  private isSample({ packets }: Analysis): boolean {
    return this.recorder.omittedFrames > 0 && packets.length > STREAMED_HEAD;
  }

  /** Returns the packets before which the report or the capture has omitted others. Only TCP shows the latter exactly. */
  private gapsOf(analysis: Analysis): Set<MarkedPacket> {
    const { packets, conversation } = analysis;
    const selected = new Set(this.selected.get(analysis));
    const bytes = this.isSample(analysis) ? omittedBytes(packets) : null;
    const isUnheld = (i: number) =>
      bytes !== null &&
      (conversation.protocol === "tcp" ? bytes[i] > 0 : i >= STREAMED_HEAD && packets[i].path.end !== null);
    return new Set(packets.filter((_, i) => i > 0 && (!selected.has(packets[i - 1]) || isUnheld(i))));
  }

  private framesOf(packets: readonly MarkedPacket[]): KeptFrame[] {
    const { recorder, map } = this;
    const kept = packets.flatMap(({ path }, packet): KeptFrame[] => {
      const { frames } = path;
      const { at, timeNs } = path.stops[0];
      if (frames.length === 0)
        return [{ index: -1, unseen: { ...path, timeNs }, device: map.device(at), packet }];
      return frames.map((index) => {
        const device = map.device(recorder.interfaces[recorder.frameInterface(index)]);
        return { index, unseen: null, device, packet };
      });
    });
    const timeOf = ({ index, unseen }: KeptFrame) => unseen?.timeNs ?? recorder.frameTimeNs(index);
    return kept.sort((a, b) => timeOf(a) - timeOf(b) || a.index - b.index);
  }

  private packetOf(packet: MarkedPacket, frame: (recorded: number) => number): Packet {
    const { map } = this;
    const { path, isReply, mark } = packet;
    const { frames } = path;
    const journey = journeyOf(path, this.live);
    const { machine, netns, interface: name } = journey.fate;
    const endDevice = map.device(name === undefined ? path.stops.at(-1)!.at : { machine, netns, name });
    return {
      id: this.ids.get(path.trace.origin),
      isReply,
      span: path.trace.origin.label ?? undefined,
      label: labelOf(this.recorder, packet),
      mark,
      journey,
      steps: stepsOf(path, journey, {
        frame,
        device: ({ at }) => map.device(at),
        endDevice,
      }),
      endDevice,
      endNs: frames.length === 0 ? startOf(packet) : this.recorder.frameTimeNs(frames.at(-1)!),
    };
  }

  private connectionOf(analysis: Analysis, indexes: ReadonlyMap<MarkedPacket, number>): Connection {
    const { conversation, packets, verdict, command } = analysis;
    const { protocol, source, target, at } = conversation;
    const selected = this.selected.get(analysis)!;
    const packet = packets[verdict.keyPacket];
    const sent = selected.filter(({ isReply }) => !isReply).flatMap(({ path }) => path.stops);
    const path = [...new Set(sent.map((stop) => this.map.device(stop.at)))];
    const facts = {
      connection: conversation,
      packets,
      outcome: verdict.outcome,
      packet,
      isSample: this.isSample(analysis),
    };
    return {
      protocol,
      source,
      target,
      namespace: this.map.map().devices[this.map.device(at)].namespace,
      targetName: targetName(this.map.map(), addressOf(target), path),
      outcome: verdict.outcome,
      isOlder: isOlder(conversation),
      keyPacket: indexes.get(packet) ?? -1,
      isBackground: analysis.isBackground,
      isControl: analysis.isControl,
      cause: analysis.cause,
      symptom: indexes.has(packet)
        ? connectionSymptom({ ...facts, journey: journeyOf(packet.path, this.live) })
        : null,
      command,
      packets: selected.map((kept) => indexes.get(kept)!),
      omittedFrames: frameCount(packets) - frameCount(selected),
    };
  }
}

/** TCP calls a duplicate invalid once its window has moved on. Such a packet has arrived, as any other duplicate. */
function asShown(packet: MarkedPacket, { packets }: Analysis): MarkedPacket {
  const { path } = packet;
  const isSpare =
    path.end?.cause === "TCP_INVALID" && path.end.state === undefined && isDuplicate(packets, packet);
  return isSpare ? { ...packet, path: { ...path, end: null, arrived: true } } : packet;
}

function labelOf(recorder: Recorder, { path, summary }: ConnectionPacket): string {
  if (summary.protocol !== "arp") return packetText(path.bytes);
  const bytes = recorder.frameBytes(path.frames[0]);
  return new Dissector({ ...PLAIN, stamp: 1 }).frameText(bytes, bytes.length);
}
