/**
 * Selects each packet of a capture once, where the client of its connection saw it: a request on its first interface,
 * and a reply on its last interface in the client's namespace. Wireshark can analyse these frames like one real capture.
 */
import { PACKET_OUTGOING } from "../core/skb.ts";
import { viewOf } from "../packet/decode.ts";
import type { ClientFlow, IndexedFrame } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import { ICMPV6_ECHO_REPLY } from "../wire/icmpv6.ts";
import { TCP_ACK, TCP_SYN } from "../wire/tcp.ts";
import { eventOf, kindOf } from "./events.ts";
import { tcpFlagsAt } from "./frame-fate.ts";
import { leadsTo, pathThrough } from "./frame-path.ts";
import {
  type Endpoints,
  endpointsAt,
  flowKey,
  icmpv6TypeAt,
  innermostIp,
  quotedIp,
  reversed,
} from "./inner-packet.ts";

/** A flow is forgotten if it stays idle while this many others, or up to twice as many, are added. */
const MAX_RECENT_FLOWS = 1 << 17;
/** The start of Linux's default `ip_local_port_range`. */
const FIRST_EPHEMERAL_PORT = 32768;

const isOutgoing = ({ sighting }: IndexedFrame): boolean => sighting.type === PACKET_OUTGOING;

export interface ViewedCapture {
  readonly recorder: { readonly interfaces: readonly RecordedInterface[] };
  readonly hasAllInterfaces: boolean;
}

export class ClientView {
  private readonly capture: ViewedCapture;
  private readonly interfaces: readonly RecordedInterface[];
  /** For each interface, the number of the first interface of its namespace. */
  private readonly namespaces: number[] = [];
  /** The flows by namespace and endpoints, at both ends of their connections. */
  private recent = new Map<string, ClientFlow>();
  private older = new Map<string, ClientFlow>();

  constructor(capture: ViewedCapture) {
    this.capture = capture;
    this.interfaces = capture.recorder.interfaces;
  }

  /** Must see all frames in order. At the first frame of a packet, it sets the packet's `flow`. */
  selects(frame: IndexedFrame): boolean {
    const { packet } = frame.copy!;
    if (packet.frames[0] === frame) packet.flow = this.classify(frame);
    return this.shows(frame);
  }

  /** Like {@link selects}, for any frame of a packet whose first frame has been there. */
  shows(frame: IndexedFrame): boolean {
    const { flow } = frame.copy!.packet;
    return flow !== null && (flow.isReply ? this.isArrival(frame, flow) : isDeparture(frame));
  }

  /** Reports whether a frame of a reply is in the client's namespace, and travels toward the client. */
  isAtClient(frame: IndexedFrame, { client }: ClientFlow): boolean {
    return this.namespaceOf(frame) === client.namespace && isOutgoing(frame) === client.isUpstream;
  }

  private isArrival(frame: IndexedFrame, flow: ClientFlow): boolean {
    if (!this.isAtClient(frame, flow) || this.isPastNat(frame, flow)) return false;
    const { frames } = frame.copy!.packet;
    // Later frames on the same interface can be further fragments or segments.
    let isLastInterface = false;
    for (let i = frames.length - 1; frames[i] !== frame; i--) {
      const later = frames[i];
      if (!this.isAtClient(later, flow) || this.isPastNat(later, flow)) continue;
      isLastInterface ||= later.sighting.interfaceId === frame.sighting.interfaceId;
      if (!isLastInterface || leadsTo(frame, later)) return false;
    }
    return true;
  }

  /** With br_netfilter, a bridge shows a reply with SNAT undone. Only the frame on its port then matches the request. */
  private isPastNat(frame: IndexedFrame, flow: ClientFlow): boolean {
    const { frames } = frame.copy!.packet;
    for (let i = 0; frames[i] !== frame; i++) {
      const earlier = frames[i];
      if (earlier.sighting.interfaceId === frame.sighting.interfaceId) continue;
      if (this.isAtClient(earlier, flow) && leadsTo(earlier, frame) && this.mirrorsRequest(earlier))
        return !this.mirrorsRequest(frame);
    }
    return false;
  }

  private mirrorsRequest(frame: IndexedFrame): boolean {
    const ends = this.endpointsOf(frame);
    return ends !== null && this.find(flowKey(this.namespaceOf(frame), reversed(ends)))?.isReply === false;
  }

  /** Returns null for background traffic, and for a request that the client sent before the capture. */
  private classify(first: IndexedFrame): ClientFlow | null {
    if (first.sighting.trace!.origin.daemon !== null) return null;
    const view = viewOf(first.sighting.data.bytes);
    const ip = innermostIp(view, this.interfaces[first.sighting.interfaceId].linkType);
    // The later ICMPv6 types are neighbour discovery and MLD.
    if (ip < 0 || icmpv6TypeAt(view, ip) > ICMPV6_ECHO_REPLY) return null;
    const quoted = quotedIp(view, ip);
    const ends = endpointsAt(view, quoted < 0 ? ip : quoted);
    if (quoted >= 0) return { client: this.clientAt(pathThrough(first).at(-1)!, true), isReply: true };
    const key = flowKey(this.namespaceOf(first), ends);
    const known = this.find(key);
    const isSyn = (tcpFlagsAt(view, ip) & (TCP_SYN | TCP_ACK)) === TCP_SYN;
    if (!(known?.isReply ?? isFromServer(ends)) && this.wasUnderWay(first)) return null;
    // A repeated SYN can reach a server that the first did not reach.
    if (known !== undefined) return isSyn && !known.isReply ? this.open(first, known) : known;
    if (isWireguardMessage(first)) return null;
    const last = pathThrough(first).at(-1)!;
    const arriving = this.endpointsOf(last);
    const atReceiver = arriving === null ? undefined : this.find(flowKey(this.namespaceOf(last), arriving));
    // NAT has changed the server's view of a known connection.
    if (atReceiver?.isReply === true) return this.remember(key, atReceiver);
    const isReply = !isSyn && isFromServer(ends) && kindOf(last.copy!.records.at(-1)) === "deliver";
    return this.open(first, { client: this.clientAt(isReply ? last : first, isReply), isReply });
  }

  private wasUnderWay(first: IndexedFrame): boolean {
    if (isOutgoing(first) || this.isLoopback(first)) return false;
    return this.capture.hasAllInterfaces || first.sighting.traceCount === 0;
  }

  /** A loopback device captures both directions on receipt. */
  private isLoopback({ sighting }: IndexedFrame): boolean {
    return this.interfaces[sighting.interfaceId].name === "lo";
  }

  private clientAt(frame: IndexedFrame, isReply: boolean): ClientFlow["client"] {
    return {
      namespace: this.namespaceOf(frame),
      isUpstream: !this.isLoopback(frame) && isOutgoing(frame) === isReply,
    };
  }

  /** Adds the flow of a packet, and the opposite flow as it will look at both ends of the packet's path. */
  private open(first: IndexedFrame, flow: ClientFlow): ClientFlow {
    const opposite = { client: flow.client, isReply: !flow.isReply };
    const last = pathThrough(first).at(-1)!;
    const arriving = this.endpointsOf(last);
    if (arriving !== null) this.remember(flowKey(this.namespaceOf(last), reversed(arriving)), opposite);
    const leaving = this.endpointsOf(first)!;
    this.remember(flowKey(this.namespaceOf(first), reversed(leaving)), opposite);
    return this.remember(flowKey(this.namespaceOf(first), leaving), flow);
  }

  private find(key: string): ClientFlow | undefined {
    const recent = this.recent.get(key);
    if (recent !== undefined) return recent;
    const older = this.older.get(key);
    return older && this.remember(key, older);
  }

  private remember(key: string, flow: ClientFlow): ClientFlow {
    if (this.recent.size >= MAX_RECENT_FLOWS) {
      this.older = this.recent;
      this.recent = new Map();
    }
    this.recent.set(key, flow);
    return flow;
  }

  private endpointsOf({ sighting: { data, interfaceId } }: IndexedFrame): Endpoints | null {
    const view = viewOf(data.bytes);
    const ip = innermostIp(view, this.interfaces[interfaceId].linkType);
    return ip < 0 ? null : endpointsAt(view, ip);
  }

  private namespaceOf({ sighting: { interfaceId } }: IndexedFrame): number {
    const { interfaces } = this;
    const namespaces = this.namespaces;
    while (namespaces.length <= interfaceId) {
      const { machine, netns } = interfaces[namespaces.length];
      namespaces.push(interfaces.findIndex((other) => other.machine === machine && other.netns === netns));
    }
    return namespaces[interfaceId];
  }
}

/** Reports whether a frame is the first of a request, or of one of its fragments. */
function isDeparture(frame: IndexedFrame): boolean {
  const { packet, records } = frame.copy!;
  const first = packet.frames[0];
  if (frame === first) return true;
  if (frame.sighting.interfaceId !== first.sighting.interfaceId) return false;
  // A tunnel turns a packet that is too big into the ICMP error, which the client sees too.
  if (isOutgoing(frame) !== isOutgoing(first)) return records.some((record) => kindOf(record) === "pmtud");
  return !packet.frames.some((earlier) => leadsTo(earlier, frame));
}

/** A handshake is encrypted before its first frame, whereas data first passes the tunnel device. */
function isWireguardMessage({ copy, sighting }: IndexedFrame): boolean {
  const tunnel = copy!.records
    .slice(0, sighting.traceCount)
    .findLast((record) => kindOf(record) === "tunnel");
  const event = eventOf(tunnel, "tunnel");
  return event?.type === "wireguard" && event.isEncap;
}

/** Tells the direction by the ports, for a connection that is older than the capture. */
const isFromServer = ({ sport, dport }: Endpoints): boolean =>
  sport < FIRST_EPHEMERAL_PORT && dport >= FIRST_EPHEMERAL_PORT;
