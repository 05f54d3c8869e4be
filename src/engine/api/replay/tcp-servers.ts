/** Adapts recorded TCP segments to the emulated servers, which choose their own sequence numbers, MSS and windows. */
import type { NetDevice } from "../../core/net-device.ts";
import type { EmulatedNetwork } from "../../network.ts";
import { viewOf } from "../../packet/decode.ts";
import type { Recorder } from "../../pcap/recorder.ts";
import { MS, SEC } from "../../sim/sim.ts";
import { tcpFlagsAt } from "../../trace/frame-fate.ts";
import { endpointsAt, innermostIp, reversed } from "../../trace/inner-packet.ts";
import { csumReplace4 } from "../../wire/checksum.ts";
import { ipHeaderLen, ipTotLen } from "../../wire/inet.ts";
import {
  TCP_ACK,
  TCP_CHECK,
  TCP_FIN,
  TCP_HLEN,
  TCP_RST,
  TCP_SYN,
  tcpAckSeq,
  tcpDoff,
  tcpFlags,
  tcpSeq,
  tcpWindow,
} from "../../wire/tcp.ts";
import { parseTcpOptions, TCPOPT_NOP, TCPOPT_SACK, TcpOptions } from "../../wire/tcp-options.ts";
import { flowOf } from "./clients.ts";
import type { Recorded } from "./recording.ts";

/** How long a segment waits for the server, when the network is slower than the recording. */
const WAIT_NS = SEC;
/** Nothing retransmits a replayed segment, so a fast recording must not overflow a link's default queue. */
const MAX_UNACKED_BYTES = 256 * 1024;
const TCP_ACK_SEQ = 8;

const dataBytes = (view: DataView, ip: number, tcp: number): number =>
  ip + ipTotLen(view, ip) - tcp - tcpDoff(view, tcp);

/** Returns the offsets of the sequence numbers in a segment's SACK option. */
function sackEdges(view: DataView, tcp: number): number[] {
  const end = Math.min(tcp + tcpDoff(view, tcp), view.byteLength);
  for (let off = tcp + TCP_HLEN; off + 2 <= end;) {
    const lenBytes = view.getUint8(off) === TCPOPT_NOP ? 1 : Math.max(2, view.getUint8(off + 1));
    if (view.getUint8(off) === TCPOPT_SACK && off + lenBytes <= end)
      return Array.from({ length: (lenBytes - 2) >> 2 }, (_, i) => off + 2 + 4 * i);
    off += lenBytes;
  }
  return [];
}

/** What the server of one connection has sent, as far as one part of the network has seen it. */
class Replies {
  readonly synOptions = new TcpOptions();
  /** The acknowledgement that the SYN-ACK asks for; null before it. */
  first: number | null = null;
  /** The highest acknowledgement that is due, and the end of the receive window. */
  sent = 0;
  windowEnd = 0;
  hasFin = false;
  hasAny = false;
  /** The latest window is too small for a full segment. */
  isFull = false;

  add(view: DataView, ip: number, tcp: number): void {
    const flags = tcpFlags(view, tcp);
    const isSyn = (flags & TCP_SYN) !== 0;
    const next =
      (tcpSeq(view, tcp) + dataBytes(view, ip, tcp) + Number(isSyn || (flags & TCP_FIN) !== 0)) | 0;
    const window = tcpWindow(view, tcp) << (isSyn ? 0 : Math.max(0, this.synOptions.wscale));
    const windowEnd = (tcpAckSeq(view, tcp) + Math.min(window, MAX_UNACKED_BYTES)) | 0;
    const isFirst = isSyn && this.first === null;
    // Each router may clamp the MSS, so the last frame counts.
    if (isSyn) parseTcpOptions(view, tcp, this.synOptions);
    if ((flags & TCP_FIN) !== 0) this.hasFin = true;
    this.hasAny = true;
    this.isFull = (flags & TCP_RST) === 0 && window < this.synOptions.mss;
    if (isFirst) this.first = next;
    if (isFirst || ((next - this.sent) | 0) > 0) this.sent = next;
    if (isFirst || ((windowEnd - this.windowEnd) | 0) > 0) this.windowEnd = windowEnd;
  }
}

interface Connection {
  /** The replies that have left the replaying namespace, and those on any interface. */
  readonly returned: Replies;
  readonly anywhere: Replies;
  /** One of the two. Replies can take another path, or have no client to go to. */
  replies: Replies;
  /** The acknowledgement that the recorded SYN-ACK asked for. */
  recorded?: number;
  /** The end of a window that did not open in time. Later segments do not wait for it again. */
  stalledAt?: number;
  /** The client's sequence number when the server last sent less than was recorded. Only a new request waits again. */
  unansweredAt?: number;
}

/** Returns the segments after which their client acknowledges more. */
function earlyAcks(packets: readonly Recorded[]): Set<Recorded> {
  const early = new Set<Recorded>();
  const lastAcks = new Map<string, number>();
  for (const packet of packets.toReversed()) {
    const { view, ip, tcp } = packet;
    if (tcp < 0) continue;
    const flow = flowOf(endpointsAt(view, ip));
    if ((tcpFlags(view, tcp) & TCP_SYN) !== 0) lastAcks.delete(flow);
    if ((tcpFlags(view, tcp) & TCP_ACK) === 0) continue;
    const ack = tcpAckSeq(view, tcp);
    if (lastAcks.getOrInsert(flow, ack) !== ack) early.add(packet);
  }
  return early;
}

export class TcpServers {
  private readonly network: EmulatedNetwork;
  private readonly recorder: Recorder;
  private readonly dev: NetDevice;
  /** By the client's flow. */
  private readonly connections = new Map<string, Connection>();
  private readonly early: ReadonlySet<Recorded>;
  private framesRead = 0;

  constructor(network: EmulatedNetwork, recorder: Recorder, dev: NetDevice, packets: readonly Recorded[]) {
    this.early = earlyAcks(packets);
    this.network = network;
    this.recorder = recorder;
    this.dev = dev;
  }

  /**
   * Adjusts the acknowledgements of a client's segment in place. Virtual time advances until the server has sent that
   * data; if it sends less, the segment acknowledges less. Returns the longest packet that the server's MSS allows, in
   * bytes, or Infinity if that is unknown.
   */
  adapt(packet: Recorded, hasClient: boolean): number {
    const { view, ip, tcp } = packet;
    if (tcp < 0) return Number.POSITIVE_INFINITY;
    const flow = flowOf(endpointsAt(view, ip));
    const flags = tcpFlags(view, tcp);
    if ((flags & (TCP_SYN | TCP_ACK)) === TCP_SYN) this.open(flow);
    const connection = this.connections.get(flow);
    if (connection === undefined || (flags & TCP_ACK) === 0) return Number.POSITIVE_INFINITY;
    if (connection.recorded === undefined) this.awaitSynAck(connection, hasClient);
    const recorded = (connection.recorded ??= tcpAckSeq(view, tcp));
    const { replies } = connection;
    this.awaitResponse(connection, tcpSeq(view, tcp), tcpAckSeq(view, tcp) - recorded);
    if (replies.first === null) return Number.POSITIVE_INFINITY;
    // The acknowledgement of its FIN can end the server's socket, which would reset the remaining segments.
    const limit = replies.sent - Number(replies.hasFin && this.early.has(packet));
    for (const off of [tcp + TCP_ACK_SEQ, ...sackEdges(view, tcp)]) {
      const from = view.getInt32(off);
      const moved = (from + replies.first - recorded) | 0;
      const to = ((moved - limit) | 0) > 0 ? limit | 0 : moved;
      view.setInt32(off, to);
      csumReplace4(view, tcp + TCP_CHECK, from, to);
    }
    return tcp + TCP_HLEN + (replies.synOptions.mss || Number.POSITIVE_INFINITY);
  }

  /** Advances virtual time until the server has room for one of the segments of a packet. */
  awaitWindow({ ip, tcp }: Recorded, segment: Uint8Array): void {
    const view = viewOf(segment);
    const connection = tcp < 0 ? undefined : this.connections.get(flowOf(endpointsAt(view, ip)));
    if (connection === undefined) return;
    const { replies, stalledAt } = connection;
    if (replies.first === null || stalledAt === replies.windowEnd) return;
    const end = tcpSeq(view, tcp) + dataBytes(view, ip, tcp);
    if (!this.waitUntil(() => ((replies.windowEnd - end) | 0) >= 0)) connection.stalledAt = replies.windowEnd;
  }

  /** Returns why the server will reject a segment, if the segment's own journey cannot show that. */
  obstacleTo({ view, ip, tcp }: Recorded): string | null {
    const connection = tcp < 0 ? undefined : this.connections.get(flowOf(endpointsAt(view, ip)));
    if (connection === undefined || dataBytes(view, ip, tcp) === 0) return null;
    const { anywhere, replies, recorded, stalledAt } = connection;
    if (anywhere.hasFin) return "the server closed before this data, and may reset it; keep its socket open";
    if (anywhere.isFull && stalledAt === replies.windowEnd)
      return "the server's receive window is full, so it drops this data; read its socket with `onData`";
    return recorded !== undefined && !anywhere.hasAny
      ? "no SYN-ACK was sent before this data; if the SYN arrived, check the server's route and OUTPUT rules for the client"
      : null;
  }

  /** Waits until the server has sent `bytes` in all. `seq` is the client's sequence number. */
  private awaitResponse(connection: Connection, seq: number, bytes: number): void {
    const { replies, unansweredAt } = connection;
    const isOver = (): boolean =>
      replies.first === null ||
      replies.hasFin ||
      seq === unansweredAt ||
      ((replies.sent - replies.first - bytes) | 0) >= 0;
    if (!this.waitUntil(isOver)) connection.unansweredAt = seq;
  }

  private open(flow: string): void {
    this.readReplies();
    const anywhere = new Replies();
    this.connections.set(flow, { returned: new Replies(), anywhere, replies: anywhere });
  }

  /** An ACK that overtook the SYN-ACK would be invalid for each firewall between them. */
  private awaitSynAck(connection: Connection, hasClient: boolean): void {
    const replies = hasClient ? connection.returned : connection.anywhere;
    if (this.waitUntil(() => replies.first !== null)) connection.replies = replies;
  }

  private waitUntil(isDue: () => boolean): boolean {
    for (let waitedNs = 0; ; waitedNs += MS) {
      this.readReplies();
      if (isDue()) return true;
      if (waitedNs >= WAIT_NS) return false;
      this.network.wait(MS);
    }
  }

  private readReplies(): void {
    const recorder = this.recorder;
    const { ns } = this.dev;
    for (; this.framesRead < recorder.frameCount; this.framesRead++) {
      const { machine, netns, linkType } = recorder.interfaces[recorder.frameInterface(this.framesRead)];
      const view = viewOf(recorder.frameBytes(this.framesRead));
      const ip = innermostIp(view, linkType);
      if ((tcpFlagsAt(view, ip) & TCP_ACK) === 0) continue;
      const connection = this.connections.get(flowOf(reversed(endpointsAt(view, ip))));
      if (connection === undefined) continue;
      const tcp = ip + ipHeaderLen(view, ip);
      connection.anywhere.add(view, ip, tcp);
      if (machine === ns.kernel.name && netns === ns.name && recorder.frameOutgoing(this.framesRead))
        connection.returned.add(view, ip, tcp);
    }
  }
}
