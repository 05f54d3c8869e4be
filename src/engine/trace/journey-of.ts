/** Converts packet paths, which refer to kernel objects, into journeys, which are plain data. */

import { RTN_LOCAL } from "../core/dst.ts";
import type { SkbPool } from "../core/skb-pool.ts";
import type { PacketTrace, TraceRecord } from "../core/trace.ts";
import { tcpFlagLetters, viewOf } from "../packet/decode.ts";
import { ARP_LEN } from "../wire/arp.ts";
import { ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED, ICMP_HLEN, icmpCode, icmpMtu, icmpType } from "../wire/icmp.ts";
import { ICMPV6_PKT_TOOBIG } from "../wire/icmpv6.ts";
import { ipFragOff, ipHeaderLen, ipTotLen, isIp6Header } from "../wire/inet.ts";
import { formatIp, type IpAddr, ipFamily } from "../wire/ip-address.ts";
import { IP_OFFSET, IPPROTO_ICMP, IPPROTO_ICMPV6, IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { TCP_HLEN, tcpAckSeq, tcpDoff, tcpFlags, tcpSeq } from "../wire/tcp.ts";
import { protoName, traceLines } from "./comment.ts";
import type { Conversation } from "./conversations.ts";
import { eventsOf, kindOf, type TraceEvent, type Translation } from "./events.ts";
import { hopsOf, type PathHop } from "./hops.ts";
import { type Endpoints, endText, PROTO_ARP } from "./inner-packet.ts";
import type {
  Decision,
  Fate,
  Headers,
  Hop,
  Journey,
  PacketSummary,
  RuleDecision,
  TranslationDecision,
  TunnelDecision,
} from "./journey.ts";
import { isOtherHost, type PacketDrop } from "./packet-fate.ts";
import type { PacketPath } from "./packet-paths.ts";
import { ruleStepOf } from "./rule-step.ts";

/** Adds the addresses as numbers. They stay out of JSON, because an IPv6 handle means nothing in another process. */
export const withAddresses = (
  text: Omit<Headers, "saddr" | "daddr">,
  saddr: IpAddr,
  daddr: IpAddr,
): Headers => Object.defineProperties(text as Headers, { saddr: { value: saddr }, daddr: { value: daddr } });

/** Adds the next hop, or a tunnel's other end, as a number, which stays out of JSON for the same reason. */
const withNextHop = <T extends Fate | Decision>(text: T, hopAddr: IpAddr): T =>
  Object.defineProperty(text, "hopAddr", { value: hopAddr });

function headersOf({ proto, saddr, daddr, ttl, sport, dport }: Endpoints): Headers {
  const hasPorts = (proto === IPPROTO_TCP || proto === IPPROTO_UDP) && (sport !== 0 || dport !== 0);
  const family = ipFamily(daddr || saddr);
  const [src, dst] = [formatIp(saddr, family), formatIp(daddr, family)];
  return withAddresses({ src, dst, ttl, ...(hasPorts ? { sport, dport } : {}) }, saddr, daddr);
}

function ruleDecision(event: TraceEvent<"rule" | "policy" | "nft-rule" | "nft-drop">): RuleDecision {
  const { chain, packets, bytes } = event;
  const { number, target } = ruleStepOf(event)!;
  const where = {
    kind: number === 0 ? "policy" : "rule",
    table: chain.table.name,
    chain: chain.name,
    ...(number === 0 ? {} : { rule: number }),
    target: target === "no target" ? "" : target.split(" ")[0],
  } as const;
  if (event.kind === "policy") return { ...where, spec: `-P ${chain.name} ${target}`, packets, bytes };
  if (event.kind === "rule") return { ...where, spec: `-A ${chain.name} ${event.rule.text}`, packets, bytes };
  const spec = event.rule?.text() ?? `policy ${target.toLowerCase()}`;
  return { ...where, family: event.chain.table.family, spec, packets, bytes };
}

function changeOf({ isSource, from, to }: Translation, proto: number): Omit<TranslationDecision, "kind"> {
  return { field: isSource ? "src" : "dst", from: endText(...from, proto), to: endText(...to, proto) };
}

function tunnelDecision({ type, isEncap, remote, vni, esp }: TraceEvent<"tunnel">): TunnelDecision {
  return {
    kind: "tunnel",
    type,
    action: isEncap ? "encap" : "decap",
    remote: formatIp(remote),
    ...(vni === undefined ? {} : { vni }),
    ...(esp === undefined ? {} : { spi: esp.state.spec.spi >>> 0 }),
  };
}

/** Journeys are plain data, so their link to the kernel's rules is kept here. */
const ruleEvents = new WeakMap<Decision, TraceEvent>();

/** Returns the event that the decision of a rule or policy describes. */
export const eventBehind = (decision: Decision): TraceEvent | undefined => ruleEvents.get(decision);

const paths = new WeakMap<Fate, PacketPath>();

/** Returns the path of a journey that {@link journeyOf} has made. */
export const pathBehind = ({ fate }: Journey): PacketPath | undefined => paths.get(fate);

function decisionOf(event: TraceEvent, text: string, proto: number): Decision {
  switch (event.kind) {
    case "rule":
    case "policy":
    case "nft-rule":
    case "nft-drop": {
      const decision = { ...ruleDecision(event), text };
      ruleEvents.set(decision, event);
      return decision;
    }
    case "route": {
      const { dst, nextHop } = event;
      if (dst.type === RTN_LOCAL) return { kind: "route", dev: dst.dev.name, text };
      return withNextHop({ kind: "route", dev: dst.dev.name, via: formatIp(nextHop), text }, nextHop);
    }
    case "gateway": {
      const { change, ...outcome } = event.decision;
      return { kind: "gateway", ...outcome, ...(change === undefined ? {} : changeOf(change, proto)), text };
    }
    case "nat":
    case "ipvs":
      return { kind: event.kind, ...changeOf(event.change, proto), text };
    case "tunnel":
      return withNextHop({ ...tunnelDecision(event), text }, event.remote);
    case "conntrack":
    case "forward":
    case "bridge":
    case "deliver":
      return { kind: event.kind, text };
    case "drop":
    case "cause":
      return { kind: "drop", text };
    default:
      return { kind: "other", text };
  }
}

/** Returns the decisions of a packet of IP protocol `proto`. */
export function decisionsOf(records: readonly TraceRecord[], proto: number): Decision[] {
  return traceLines(records).map(({ event, text, name }) => {
    const decision = decisionOf(event, text, proto);
    return name === null ? decision : Object.assign(decision, { step: name });
  });
}

function vniOf({ stops, records, tunnel }: PathHop, trace: PacketTrace): number | undefined {
  const lastVxlan = (some: readonly TraceRecord[]): TraceEvent<"tunnel"> | undefined =>
    eventsOf(some, "tunnel").findLast(({ type }) => type === "vxlan");
  const seen = lastVxlan(records) ?? stops.findLast(({ vni }) => vni !== undefined);
  if (seen !== undefined || tunnel === null) return seen?.vni;
  // Encryption hides the header from the frames.
  const earlier = lastVxlan(trace.records.slice(0, stops[0].count));
  return earlier?.isEncap ? earlier.vni : undefined;
}

function hopOf(hop: PathHop, trace: PacketTrace): Hop {
  const { machine, netns, stops, records, before, after, tunnel } = hop;
  const mark = records.findLast((record) => record.mark !== undefined)?.mark ?? 0;
  const vni = vniOf(hop, trace);
  const names = stops.map(({ at }) => at.name);
  return {
    machine,
    netns,
    timeNs: stops[0].timeNs,
    interfaces: names.filter((name, i) => name !== "" && name !== names[i - 1]),
    before: headersOf(before),
    after: headersOf(after),
    ...(tunnel === null
      ? {}
      : { tunnel: { ...tunnel, before: headersOf(tunnel.before), after: headersOf(tunnel.after) } }),
    ...(mark === 0 ? {} : { mark: mark >>> 0 }),
    ...(vni === undefined ? {} : { vni }),
    decisions: decisionsOf(
      records,
      (tunnel === null || tunnel.edge !== undefined ? before : tunnel.before).proto,
    ),
  };
}

/** Returns the protocol fields of a packet, without the cost of building its journey. */
export function summaryOf({ bytes, stops }: PacketPath): PacketSummary {
  const { proto } = stops[0].ends;
  return proto === PROTO_ARP ? { protocol: "arp", length: ARP_LEN } : ipSummaryOf(bytes, proto);
}

/** The same for the bytes of an IP packet with the protocol `proto`. */
export function ipSummaryOf(bytes: Uint8Array, proto: number): PacketSummary {
  const view = viewOf(bytes);
  const l4 = ipHeaderLen(view, 0);
  const is6 = isIp6Header(view, 0);
  const summary = {
    ...(is6 ? { family: "ipv6" as const } : {}),
    protocol: protoName(proto),
    length: ipTotLen(view, 0),
  };
  if ((ipFragOff(view, 0) & IP_OFFSET) !== 0) return summary;
  if (proto === IPPROTO_TCP && bytes.length >= l4 + TCP_HLEN) {
    const [seq, ack] = [tcpSeq(view, l4) >>> 0, tcpAckSeq(view, l4) >>> 0];
    const dataBytes = Math.max(0, summary.length - l4 - tcpDoff(view, l4));
    return { ...summary, tcp: { flags: tcpFlagLetters(tcpFlags(view, l4)), seq, ack, dataBytes } };
  }
  if (proto !== (is6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP) || bytes.length < l4 + ICMP_HLEN) return summary;
  const [type, code] = [icmpType(view, l4), icmpCode(view, l4)];
  const hasMtu = is6 ? type === ICMPV6_PKT_TOOBIG : type === ICMP_DEST_UNREACH && code === ICMP_FRAG_NEEDED;
  return { ...summary, icmp: { type, code, ...(hasMtu ? { mtu: icmpMtu(view, l4) } : {}) } };
}

/** Returns the traces of the packets that are still on a link or in a queue. */
export function liveTraces(pool: SkbPool): Set<PacketTrace> {
  const traces = new Set<PacketTrace>();
  pool.eachLive(({ trace }) => void (trace !== null && traces.add(trace)));
  return traces;
}

function dropFate(end: PacketDrop, last: Pick<Hop, "machine" | "netns">): Fate {
  const { place, cause, reason, verdict, byReceiver, nextHop } = end;
  const where = place === null ? last : { machine: place.machine, netns: place.netns, interface: place.name };
  const fate = {
    kind: "dropped",
    ...where,
    reason: cause,
    message: reason,
    ...(byReceiver ? { byReceiver } : {}),
    ...(cause.startsWith("NEIGH_") ? { nextHop: formatIp(nextHop) } : {}),
  } as const;
  if (verdict === null) return fate;
  const rule = verdict.kind === "policy" || verdict.number === 0 ? {} : { rule: verdict.number };
  return { ...fate, table: verdict.chain.table.name, chain: verdict.chain.name, ...rule };
}

/** Returns the fate of a packet; `live` is the result of {@link liveTraces}. */
export function fateOf(path: PacketPath, live: ReadonlySet<PacketTrace>): Fate {
  const { at, outgoing } = path.stops.at(-1)!;
  const last = { machine: at.machine, netns: at.netns };
  const waitsFor = kindOf(path.trace.records.at(-1));
  if (path.arrived) return { kind: "arrived", ...last };
  if (path.end !== null) {
    const dropped = dropFate(path.end, last);
    const { reason: _, ...waiting } = dropped;
    const fate: Fate = waitsFor === "neighbour-wait" ? { ...waiting, kind: "pending" } : dropped;
    return fate.nextHop === undefined ? fate : withNextHop(fate, path.end.nextHop);
  }
  if (live.has(path.trace))
    return {
      kind: "pending",
      ...last,
      message: waitsFor === "defrag-wait" ? "waiting for other fragments" : "in transit",
    };
  // The packet was freed without a drop record: the kernel consumed it, or no NIC on the segment wanted it.
  if (!outgoing && !isOtherHost(path.trace)) return { kind: "arrived", ...last };
  return {
    kind: "dropped",
    ...last,
    interface: at.name,
    reason: "OTHERHOST",
    message: "no host that received the frame has its destination MAC address",
  };
}

/** Returns the journey of one packet; `live` is the result of {@link liveTraces}. */
export function journeyOf(path: PacketPath, live: ReadonlySet<PacketTrace>): Journey {
  const hops = hopsOf(path).map((hop) => hopOf(hop, path.trace));
  const fate = fateOf(path, live);
  paths.set(fate, path);
  const last = hops.at(-1)!;
  if (fate.machine !== last.machine || fate.netns !== last.netns) {
    // The underlay namespace of a tunnel can drop a packet before any of its interfaces captures it.
    const decisions = last.decisions.splice(
      last.decisions.findLastIndex(({ kind }) => kind === "tunnel") + 1 || last.decisions.length,
    );
    const { machine, netns } = fate;
    // The last mark is then that of the outer packet.
    const { mark, ...overlay } = last;
    hops.splice(-1, 1, overlay, {
      machine,
      netns,
      timeNs: last.timeNs,
      interfaces: [],
      before: last.after,
      after: last.after,
      ...(mark === undefined ? {} : { mark }),
      ...(last.vni === undefined ? {} : { vni: last.vni }),
      decisions,
    });
  }
  return { packet: summaryOf(path), hops, fate, replies: [] };
}

/** Returns a journey for each packet from the side that started a conversation, with the replies that followed it. */
export function journeysOf({ packets }: Conversation, make: (path: PacketPath) => Journey): Journey[] {
  const journeys: Journey[] = [];
  for (const { path, isReply } of packets)
    ((isReply && journeys.at(-1)?.replies) || journeys).push(make(path));
  return journeys;
}
