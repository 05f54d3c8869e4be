/**
 * Follows crafted packets through the network. A probe captures on every interface with traces, advances virtual
 * time until the packets and their replies have settled, and reads their journeys from the capture.
 */

import { aNumber, type Check } from "../../util/arguments.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { skbChecksumOk } from "../core/skb-checksum.ts";
import type { PacketTrace } from "../core/trace.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import type { EmulatedNetwork } from "../network.ts";
import { NetworkCapture } from "../network-capture.ts";
import { LINKTYPE_RAW } from "../pcap/link-type.ts";
import type { Recorder } from "../pcap/recorder.ts";
import { MS, SEC } from "../sim/sim.ts";
import { sockOf } from "../socket/sock.ts";
import { conversations } from "../trace/conversations.ts";
import { followDatagrams } from "../trace/datagrams.ts";
import { eventOf, kindOf } from "../trace/events.ts";
import { type Endpoints, endpointsAt } from "../trace/inner-packet.ts";
import type { Journey } from "../trace/journey.ts";
import { fateOf, liveTraces } from "../trace/journey-of.ts";
import { journeyMaker } from "../trace/journey-source.ts";
import { dropOfCopy } from "../trace/packet-fate.ts";
import { type PacketPath, packetPaths } from "../trace/packet-paths.ts";
import { ICMP_REDIRECT } from "../wire/icmp.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { checkNotInHandler } from "./context.ts";
import type { SendOptions } from "./types.ts";

export const SEND_OPTIONS: Record<keyof SendOptions, Check<number>> = {
  timeoutNs: aNumber(0),
  waitNs: aNumber(0),
};
const DEFAULT_TIMEOUT_NS = 5 * SEC;
/** A probe ends after this long without a new packet. It covers a program's response, but not TCP's timers. */
const QUIET_NS = 5 * MS;

/** A packet that the probe sent. */
interface Sent {
  readonly trace: PacketTrace;
  /** Its path, for as long as no interface has captured it. */
  readonly start: PacketPath | null;
}

/** A sent packet and its replies. */
type Exchange = readonly [request: PacketPath, ...replies: PacketPath[]];

const flowKey = (proto: number, saddr: number, sport: number, daddr: number, dport: number): string =>
  `${proto} ${saddr} ${sport} ${daddr} ${dport}`;

const isRedirect = ({ packet }: Journey): boolean => packet.icmp?.type === ICMP_REDIRECT;

export class Probe {
  private readonly network: EmulatedNetwork;
  private readonly capture: NetworkCapture;
  private readonly sent: Sent[] = [];
  /** The replies that each namespace leaves to the probe, by {@link flowKey}. */
  private readonly claims = new Map<NetNs, Set<string>>();
  private readonly cleanups: (() => void)[] = [];

  private constructor(network: EmulatedNetwork, call: string) {
    this.network = network;
    this.capture = new NetworkCapture(network, call, { promiscuous: false, traces: true, isLazy: true });
  }

  /**
   * Lets `send` send packets, and returns the journey of each that it tracked, unless that has no IP or ARP header to
   * follow. `call` names the caller in errors.
   */
  static run(
    network: EmulatedNetwork,
    call: string,
    options: SendOptions,
    send: (probe: Probe) => void,
  ): Journey[] {
    checkNotInHandler(network, call);
    const probe = new Probe(network, call);
    try {
      send(probe);
      return probe.finish(options);
    } finally {
      probe.capture.stop();
      for (const cleanup of probe.cleanups) cleanup();
    }
  }

  get recorder(): Recorder {
    return this.capture.recorder;
  }

  /** Follows a frame that an interface is about to receive. */
  track(skb: Skb): void {
    this.sent.push({ trace: skb.trace!, start: null });
  }

  /** Follows an IP packet that `ns` is about to send. */
  trackLocal(skb: Skb, ns: NetNs): void {
    const trace = skb.trace!;
    const at = { machine: ns.kernel.name, netns: ns.name, name: "", linkType: LINKTYPE_RAW };
    const stop = {
      at,
      outgoing: true,
      timeNs: this.network.sim.now,
      ends: endpointsAt(skb.view, skb.data),
      tunnel: null,
      count: 0,
      frame: -1,
    };
    const bytes = skb.bytes.slice(skb.data, skb.tail);
    this.sent.push({ trace, start: { stops: [stop], trace, end: null, arrived: false, bytes, frames: [] } });
  }

  /** Makes the probe receive the replies to a TCP or UDP packet in `ns`, as the socket that the packet lacks would. */
  claimReplies(ns: NetNs, { proto, saddr, sport, daddr, dport }: Endpoints): void {
    if ((proto !== IPPROTO_TCP && proto !== IPPROTO_UDP) || sockOf(ns).isBound(proto, sport)) return;
    if (!this.claims.has(ns)) {
      this.claims.set(ns, new Set());
      this.intercept(ns, IPPROTO_TCP);
      this.intercept(ns, IPPROTO_UDP);
    }
    this.claims.get(ns)!.add(flowKey(proto, daddr, dport, saddr, sport));
  }

  private intercept(ns: NetNs, protocol: number): void {
    const { protocols } = ipv4Of(ns);
    const original = protocols[protocol]!;
    const rcv = (skb: Skb): void => {
      const { saddr, sport, daddr, dport } = endpointsAt(skb.view, skb.netOff);
      const isClaimed = this.claims.get(ns)!.has(flowKey(protocol, saddr, sport, daddr, dport));
      if (isClaimed && skbChecksumOk(skb, skb.netOff, skb.data, skb.length)) {
        skb.traceDelivery(null);
        skb.consume();
      } else original.rcv(skb);
    };
    protocols[protocol] = { rcv, err: (...args) => original.err(...args) };
    this.cleanups.push(() => (protocols[protocol] = original));
  }

  private finish({ timeoutNs = DEFAULT_TIMEOUT_NS, waitNs = 0 }: SendOptions): Journey[] {
    const { sim } = this.network;
    const startNs = sim.now;
    const endNs = startNs + Math.max(timeoutNs, waitNs);
    this.network.wait(waitNs);
    let exchanges = this.exchanges();
    while (sim.now < endNs) {
      const before = this.progress(exchanges);
      const activity = this.activity();
      // Longer steps later on keep the cost of a long wait low, because a step may analyse the whole capture.
      this.network.wait(Math.min(endNs - sim.now, Math.max(QUIET_NS, Math.round((sim.now - startNs) / 8))));
      if (this.activity() !== activity) exchanges = this.exchanges();
      if (this.progress(exchanges) === before && !this.isInFlight(exchanges.flat())) break;
    }
    const journeyOf = journeyMaker(this.network, this.capture);
    return exchanges.map(([request, ...replies]) => ({
      ...journeyOf(request),
      replies: replies.map(journeyOf).sort((a, b) => Number(isRedirect(a)) - Number(isRedirect(b))),
    }));
  }

  /** Returns a value that stays the same while no packet at all is created, captured, processed or freed. */
  private activity(): string {
    const { pool } = this.network;
    const steps = [...liveTraces(pool)].reduce((sum, { records }) => sum + records.length, 0);
    return `${pool.allocated} ${this.recorder.frameCount} ${steps} ${pool.outstanding}`;
  }

  /** Returns a number that grows whenever one of these packets moves, or another reply appears. */
  private progress(exchanges: readonly Exchange[]): number {
    return exchanges.flat().reduce((sum, { stops }) => sum + stops.length, 0);
  }

  private isInFlight(paths: readonly PacketPath[]): boolean {
    const live = liveTraces(this.network.pool);
    const isReassembling = ({ records }: PacketTrace): boolean => kindOf(records.at(-1)) === "defrag-wait";
    const isOnLink = (path: PacketPath): boolean =>
      fateOf(path, live).kind === "pending" && !isReassembling(path.trace);
    // A reply that waits for ARP in its own namespace is in no capture yet.
    const isReplyWaiting = (trace: PacketTrace): boolean => {
      const ns = eventOf(trace.records.at(-1), "neighbour-wait")?.dev.ns;
      if (trace.isCaptured || ns === undefined) return false;
      return paths.some(
        ({ stops }) => stops.at(-1)!.at.machine === ns.kernel.name && stops.at(-1)!.at.netns === ns.name,
      );
    };
    // A fragment that waits for reassembly has siblings that may still be on a link.
    const origins = new Set(paths.filter(({ arrived }) => !arrived).map(({ trace }) => trace.origin));
    const isSibling = (trace: PacketTrace): boolean => origins.has(trace.origin) && !isReassembling(trace);
    return paths.some(isOnLink) || [...live].some((trace) => isSibling(trace) || isReplyWaiting(trace));
  }

  /** Returns each sent packet with the packets of its conversation that went the other way before the next one. */
  private exchanges(): Exchange[] {
    const paths = packetPaths(this.recorder, true);
    const captured = new Set(paths.map(({ trace }) => trace.origin));
    for (const { trace, start } of this.sent) {
      if (start === null || captured.has(trace)) continue;
      // The packet, or its fragments, can still wait in the sender, for example for ARP.
      const copy = [...liveTraces(this.network.pool)].find(({ origin }) => origin === trace) ?? trace;
      paths.unshift({ ...start, trace: copy, end: dropOfCopy(copy) });
    }
    const byTrace = new Map<PacketTrace, PacketPath[]>(this.sent.map(({ trace }) => [trace, []]));
    const followed = followDatagrams(this.recorder, paths);
    const origins = new Map(followed.map((path, i) => [path, paths[i].trace.origin]));
    for (const { packets } of conversations(followed)) {
      let current: { exchange: PacketPath[]; isReply: boolean } | null = null;
      for (const { path, isReply } of packets) {
        const exchange = byTrace.get(origins.get(path)!);
        if (exchange !== undefined) current = { exchange, isReply };
        if (exchange !== undefined || current?.isReply === !isReply) current?.exchange.push(path);
      }
    }
    return [...byTrace.values()].flatMap(([request, ...replies]): Exchange[] =>
      request === undefined ? [] : [[request, ...replies]],
    );
  }
}
