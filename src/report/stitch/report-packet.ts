/** Converts a packet's sightings to a journey of the report, with a hop for each file. */

import { packetText } from "../../analysis/trace/packet-text.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import { walkCaptured } from "../../engine/packet/headers.ts";
import type { Fate, Headers, Hop } from "../../engine/trace/journey.ts";
import { withAddresses } from "../../engine/trace/journey-of.ts";
import { ETH_HLEN, ethType } from "../../engine/wire/ethernet.ts";
import { ipTotLen } from "../../engine/wire/inet.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { isSignal, type Packet } from "../../questions/stitch/connections.ts";
import { DATAGRAM, type Frames, REJECTION, SEGMENT } from "../../questions/stitch/frames.ts";
import { PROTOCOL_NAMES, stopOf } from "../../questions/stitch/results.ts";
import { changesBetween, stopText } from "../../questions/stitch/wording.ts";
import type { PacketMark, Packet as ReportPacket, Step } from "../model.ts";
import type { CaptureMap } from "./report-map.ts";

export interface ShownPacket {
  readonly packet: Packet;
  readonly followsOmission: boolean;
  /** Its path ends before its receiver, or it shows a failure. */
  readonly isLastSeen: boolean;
}

/** The frames of the report: the row and the Ethernet bytes of each. */
export interface ShownFrames {
  readonly rows: ReadonlyMap<number, number>;
  readonly bytes: readonly Uint8Array[];
  readonly startNs: number;
}

function headersOf(frames: Frames, frame: number): Headers {
  const { saddr, daddr, sport, dport } = frames.formOf(frame);
  const hasPorts = frames.kind[frame] === SEGMENT || frames.kind[frame] === DATAGRAM;
  const text = { src: formatIp(saddr), dst: formatIp(daddr), ttl: frames.ttl[frame] };
  return withAddresses({ ...text, ...(hasPorts && { sport, dport }) }, saddr, daddr);
}

function markOf(frames: Frames, { first, isRepeat }: Packet): PacketMark {
  if (isSignal(frames, first)) return frames.kind[first] >= REJECTION ? "icmp error" : "reset";
  return isRepeat ? "retransmission" : "";
}

function labelOf(frames: Frames, frame: number, bytes: Uint8Array): string {
  const view = viewOf(bytes);
  let ip = ETH_HLEN;
  for (const { name, off, length } of walkCaptured(view, ethType(view, 0), ETH_HLEN, bytes.length)) {
    if (name === "icmp" || name === "icmp6") break;
    if ((name === "ip" || name === "ip6") && length > 0) ip = off;
  }
  const packet = bytes.subarray(ip);
  if (frames.kind[frame] === SEGMENT || packet.length >= ipTotLen(view, ip)) return packetText(packet);
  if (frames.kind[frame] === DATAGRAM) return `UDP, length ${frames.detail[frame]}`;
  // The dissector would report the snap length as damage.
  const whole = new Uint8Array(ipTotLen(view, ip));
  whole.set(packet);
  return packetText(whole);
}

export function reportPacket(
  frames: Frames,
  map: CaptureMap,
  shown: ShownFrames,
  { packet, isLastSeen }: ShownPacket,
): ReportPacket {
  const { path, first, last, isReply } = packet;
  const hops: Hop[] = [];
  const steps: Step[] = [];
  for (const [i, frame] of path.entries()) {
    const machine = frames.fileName(frames.fileOf(frame));
    const after = headersOf(frames, frame);
    const timeNs = frames.timeNs[frame] - shown.startNs;
    if (hops.at(-1)?.machine === machine) hops.push({ ...hops.pop()!, after });
    else hops.push({ machine, netns: "host", timeNs, interfaces: [], before: after, after, decisions: [] });
    const { decisions, interfaces } = hops.at(-1)!;
    for (const device of map.devicesAt(packet, i)) {
      interfaces.push(map.map.devices[device].name);
      steps.push({ hop: hops.length - 1, decision: decisions.length, frame: shown.rows.get(frame)!, device });
    }
    if (frame === last) break;
    const changes = changesBetween(frames.formOf(frame), frames.formOf(path[i + 1]), isReply);
    const next = frames.fileName(frames.fileOf(path[i + 1]));
    // The captures do not show which machine made a change between two files.
    if (next === machine) decisions.push(...changes);
    else
      for (const { text } of changes)
        decisions.push({ kind: "other", text: `before the capture of ${next}: ${text}` });
  }
  const stop = stopOf(frames, packet);
  const at = { machine: stop.file, netns: "host" };
  const fate: Fate = isLastSeen
    ? { kind: "pending", ...at, message: stopText(stop) }
    : { kind: "arrived", ...at };
  const summary = { protocol: PROTOCOL_NAMES[frames.formOf(first).proto], length: frames.outerBytes[first] };
  // The smallest frame of an offloaded segment shows the part itself.
  const smallest = path.reduce((best, frame) => (frames.detail[frame] < frames.detail[best] ? frame : best));
  return {
    isReply,
    label: labelOf(frames, smallest, shown.bytes[shown.rows.get(smallest)!]),
    mark: markOf(frames, packet),
    journey: { packet: summary, hops, fate, replies: [] },
    steps,
    endDevice: steps.at(-1)!.device,
    endNs: frames.timeNs[last] - shown.startNs,
    isLastSeen,
  };
}
