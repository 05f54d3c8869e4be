/** Finds the long flows of a capture, and decides which of their packets become the models of later ones. */
import type { PacketTrace, TraceRecord } from "../core/trace.ts";
import { isSameStep, TRACE_LOCAL, TRACE_RETRANSMIT } from "../core/trace.ts";
import { InnermostHeaders } from "../packet/headers.ts";
import { ipDaddr, ipIsFragment, ipSaddr } from "../wire/inet.ts";
import { l4Ports } from "../wire/ports.ts";
import { TCP_FIN, TCP_RST, TCP_SYN, tcpFlags } from "../wire/tcp.ts";
import { type FrameLog, NO_FRAME } from "./frame-log.ts";
import { etherTypeOf, linkHeaderOf } from "./link-header.ts";
import type { IndexedPacket } from "./packet-index.ts";
import type { Model, Repeater } from "./steady-packet.ts";

/** A shorter flow gets no model, which costs as much as a few packets. */
const LONG_PACKETS = 6;
/** After the sinks have declined a model, they are asked again at least this often, in packets. */
const RETRY_PACKETS = 128;
/** With more flows, all are forgotten. The long ones soon return. */
const MAX_FLOWS = 1 << 14;
const NO_RECORDS: readonly TraceRecord[] = [];

/** The packets that have the same innermost addresses and ports at the same first interface. */
export class Flow {
  model: Model | null = null;
  /** The interface and the protocol. */
  readonly place: number;
  readonly saddr: number;
  readonly daddr: number;
  readonly ports: number;
  private packets = 0;
  /** The records of the previous packet if it differed from the model, and the number of packets before it that had them. */
  private records = NO_RECORDS;
  private alike = 0;

  constructor(place: number, saddr: number, daddr: number, ports: number) {
    this.place = place;
    this.saddr = saddr;
    this.daddr = daddr;
    this.ports = ports;
  }

  /** Reports whether the packet with this first frame, which has ended and is plain, repeats a current model. */
  repeats(log: FrameLog, first: number, version: number): boolean {
    const { model } = this;
    if (model === null || model.version !== version) return false;
    if (!haveSameSteps(model.records, log.trace(first).records) || !hasStops(log, first, model.stops))
      return false;
    this.records = NO_RECORDS;
    return true;
  }

  /** Counts any other such packet, and reports whether it should become the model. */
  proposes(trace: PacketTrace): boolean {
    if (++this.packets < LONG_PACKETS || !isUneventful(trace)) return false;
    this.alike = haveSameSteps(this.records, trace.records) ? this.alike + 1 : 0;
    this.records = trace.records;
    return this.alike % RETRY_PACKETS === 1;
  }

  setModel({ frames }: IndexedPacket, version: number, repeaters: readonly Repeater[]): void {
    const stops = frames.flatMap(({ sighting }) => [
      sighting.interfaceId * 8 + sighting.type,
      sighting.traceCount,
    ]);
    // TCP can still add a drop to the packet's own records.
    this.model = { stops, records: this.records.slice(), version, repeaters };
    this.records = NO_RECORDS;
  }
}

export class SteadyFlows {
  /** By a hash of their keys. Of two flows with the same hash, the later one stays. */
  private readonly flows = new Map<number, Flow>();
  private readonly headers = new InnermostHeaders();

  /**
   * Returns the flow of the frame `view[off, end)`. Only whole UDP datagrams have one, and TCP segments that neither open
   * nor close a connection. A SYN ends the flow of an earlier connection with its ports.
   */
  of(interfaceId: number, linkType: number, view: DataView, off: number, end: number): Flow | null {
    const headers = this.headers;
    const link = linkHeaderOf(linkType)!;
    if (end - off <= link.length) return null;
    headers.read(view, etherTypeOf(link, view, off), off + link.length, end);
    const { ip, name, last } = headers;
    const isTcp = name === "tcp";
    if ((!isTcp && name !== "udp") || ipIsFragment(view, ip)) return null;
    const place = 2 * interfaceId + Number(isTcp);
    const saddr = ipSaddr(view, ip);
    const daddr = ipDaddr(view, ip);
    const ports = l4Ports(view, last);
    const hash = mixed(mixed(mixed(place, saddr), daddr), ports) >> 2;
    const flags = isTcp ? tcpFlags(view, last) : 0;
    if ((flags & TCP_SYN) !== 0) this.flows.delete(hash);
    if ((flags & (TCP_SYN | TCP_FIN | TCP_RST)) !== 0) return null;
    const known = this.flows.get(hash);
    if (known?.place === place && known.saddr === saddr && known.daddr === daddr && known.ports === ports)
      return known;
    if (this.flows.size >= MAX_FLOWS) this.flows.clear();
    const flow = new Flow(place, saddr, daddr, ports);
    this.flows.set(hash, flow);
    return flow;
  }
}

function mixed(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Reports whether a packet has stayed one buffer, and is no background traffic, whose contents captures decode. A label differs from packet to packet. */
export const isPlain = (trace: PacketTrace): boolean =>
  !trace.origin.isReshaped &&
  trace.daemon === null &&
  trace.origin.label === null &&
  trace.icmpError === null;

const isUneventful = (trace: PacketTrace): boolean =>
  trace.records.at(-1)?.kind === TRACE_LOCAL && trace.records.every(({ kind }) => kind !== TRACE_RETRANSMIT);

function haveSameSteps(a: readonly TraceRecord[], b: readonly TraceRecord[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++)
    if (a[i] !== b[i] && (a[i].ref !== b[i].ref || !isSameStep(a[i], b[i]))) return false;
  return true;
}

function hasStops(log: FrameLog, first: number, stops: readonly number[]): boolean {
  let number = first;
  for (let i = 0; i < stops.length; i += 2) {
    if (number === NO_FRAME || log.tag(number) !== stops[i] || log.traceCount(number) !== stops[i + 1])
      return false;
    number = log.nextOfPacket(number);
  }
  return number === NO_FRAME;
}
