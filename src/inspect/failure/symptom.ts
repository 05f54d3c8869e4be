/** Describes what happened to a failed request whose root cause is not known. */

import { packetText } from "../../analysis/trace/packet-text.ts";
import { LINKTYPE_ETHERNET } from "../../engine/pcap/link-type.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { eventsOf } from "../../engine/trace/events.ts";
import type { Journey } from "../../engine/trace/journey.ts";
import type { PacketDrop } from "../../engine/trace/packet-fate.ts";
import { ruleStepOf } from "../../engine/trace/rule-step.ts";
import { TUNNEL_TYPES } from "../../engine/trace/tunnels.ts";
import { placeText } from "../../util/place-text.ts";
import type { Symptom } from "../types.ts";
import type { Failure } from "./failure.ts";
import { omittedPackets } from "./omitted.ts";
import { isBroken, type MarkedPacket, wasLost } from "./outcome.ts";

/** A failed connection, with the packet that shows the failure and its journey. */
type Facts = Pick<Failure, "connection" | "packets" | "outcome" | "packet" | "journey"> & {
  /** The capture may have omitted some of its packets. */
  readonly isSample?: boolean;
};

export const capitalize = (text: string): string => `${text[0].toUpperCase()}${text.slice(1)}`;

export function connectionSymptom(facts: Facts): Symptom {
  const drop = facts.packet.path.end;
  // No single host is responsible for a frame to an unknown MAC address.
  if (drop === null || drop.cause === "OTHERHOST") return symptomWithoutDrop(facts);
  if (["lossy", "abandoned", "aborted", "failed"].includes(facts.outcome)) return lossSymptom(facts, drop);
  return { headline: headlineOf(facts, drop), reason: reasonOf(facts.packet, drop) };
}

/**
 * Describes a failed command that lost no packet. `lateNs` is the time from its end to the reply, or null if it sent
 * nothing.
 */
export function commandSymptom(tookNs: number, lateNs: number | null): Symptom {
  if (lateNs === null) return { headline: "The command failed before it sent a packet", reason: "" };
  if (lateNs <= 0) return { headline: "The command failed, although it received replies", reason: "" };
  const seconds = (ns: number) => `${(ns / SEC).toFixed(1)} s`;
  return {
    headline: "The reply arrived too late",
    reason: `The command timed out after ${seconds(tookNs)}, and the reply arrived ${seconds(lateNs)} later`,
  };
}

function reasonOf({ path }: MarkedPacket, { verdict, reason }: PacketDrop): string {
  if (verdict === null) return capitalize(reason);
  const rule =
    ruleStepOf(verdict)!.number === 0
      ? `No rule accepts it, so the ${reason.replace(/;|$/, " applies$&")}`
      : `It matches ${reason}`;
  const tunnel = eventsOf(path.trace.records, "tunnel").at(-1);
  return tunnel?.isEncap
    ? `${rule}. The packet is in a tunnel (${TUNNEL_TYPES[tunnel.type].label}), so the firewall sees the outer packet`
    : rule;
}

/** Returns the predicate of a headline, such as `was dropped at r1`. */
function fateText({ fate }: Journey, { cause, verdict }: PacketDrop): string {
  const at = placeText(fate);
  switch (cause) {
    case "NETFILTER_DROP": {
      const isRejected = verdict !== null && ruleStepOf(verdict)!.target.startsWith("REJECT");
      return `was ${isRejected ? "rejected" : "dropped"} by the firewall ${fate.netns === "host" ? "on" : "in"} ${at}`;
    }
    case "CABLE_LOSS":
      return `was lost on the link after ${at}`;
    case "PKT_TOO_BIG":
      return `exceeded the MTU at ${at}`;
    case "MTU":
      return `exceeded the MTU of the link after ${at}`;
    case "TTL_EXPIRED":
      return `exceeded its TTL at ${at}`;
    default:
      return `was dropped at ${at}`;
  }
}

function headlineOf(
  { connection, outcome, packet: { isReply, summary }, journey }: Facts,
  drop: PacketDrop,
): string {
  const at = placeText(journey.fate);
  const { tunnel, after } = journey.hops.at(-1)!;
  if (drop.byReceiver && isBroken(outcome))
    return isReply && at === placeText(connection.at) && after.saddr !== connection.address
      ? `The connection was established, but a later reply reached ${at} from another address, ${after.src}`
      : `The connection was established, but ${at} no longer has state for it`;
  if (drop.byReceiver && drop.cause === "NO_SOCKET" && tunnel !== undefined && tunnel.edge === undefined)
    return `The tunnel's packet arrived at ${at}, but nothing listens on port ${tunnel.after.dport} there`;
  if (drop.byReceiver && drop.cause === "NO_SOCKET" && !isReply)
    return `The request arrived at ${at}, but nothing listens on port ${after.dport} there`;
  if (drop.byReceiver) return `The ${isReply ? "reply" : "request"} was rejected at ${at}`;
  const fate = fateText(journey, drop);
  if (isBroken(outcome))
    return `The connection was established, but ${summary.tcp?.dataBytes === 0 ? "a later segment" : "its data"} ${fate}`;
  return isReply ? `The request arrived, but the reply ${fate}` : `The request ${fate}`;
}

/** Describes a connection that worked despite packet loss. */
function lossSymptom({ connection, packets, journey, isSample }: Facts, drop: PacketDrop): Symptom {
  const lost = packets.filter((packet) => wasLost(packet) && packet.mark !== "icmp error");
  const count = (n: number, maximumSignificantDigits = 21) =>
    n.toLocaleString("en-US", { maximumSignificantDigits });
  const isTcp = connection.protocol === "tcp";
  const acks = lost.filter(
    ({ summary }) => summary.tcp?.dataBytes === 0 && !/[SFR]/.test(summary.tcp.flags),
  ).length;
  const omitted = omittedPackets(packets);
  const total =
    omitted > 0
      ? `about ${count(packets.length + omitted, 2)}`
      : `${isSample && !isTcp ? "at least " : ""}${count(packets.length)}`;
  const sentences = [
    `${lost.length > 1 ? "The first" : "It"} was dropped at ${placeText(journey.fate)}: ${drop.reason}`,
    ...(acks > 0
      ? [
          `TCP does not retransmit an ACK without data, and ${count(acks)} of the losses ${acks === 1 ? "was one" : "were such ACKs"}`,
        ]
      : []),
    ...(omitted > 0
      ? [`The total is an estimate, because the capture holds only ${count(packets.length)} of the packets`]
      : []),
  ];
  return {
    headline: `${count(lost.length)} of ${total} packets ${lost.length === 1 ? "was" : "were"} lost`,
    reason: sentences.join(". "),
  };
}

/** Describes a request that received no reply although no packet was dropped. */
function symptomWithoutDrop({ connection, outcome, packet: { path, isReply }, journey }: Facts): Symptom {
  const { protocol, target } = connection;
  const last = path.stops.at(-1)!;
  const place = placeText(last.at);
  if (protocol === "arp")
    return {
      headline: `No ARP reply from ${target}`,
      reason: `${placeText(connection.at)} sent ARP requests for that address, and no host on the segment replied`,
    };
  if (protocol === "ndp")
    return {
      headline: `No neighbour advertisement from ${target}`,
      reason: `${placeText(connection.at)} sent neighbour solicitations for that address, and no host on the segment replied`,
    };
  if (outcome === "refused")
    return {
      headline: `The request was rejected by ${placeText((isReply ? path.stops[0] : last).at)}`,
      reason: `The ${isReply ? "response" : "request"} was: ${packetText(path.bytes)}`,
    };
  if (outcome === "unknown")
    return {
      headline: "The capture has no reply",
      reason: "It omits interfaces, or stopped too early to show the cause",
    };
  if (outcome === "aborted" || outcome === "reset") {
    const ending = outcome === "reset" ? "the connection was reset" : "the server closed the connection";
    return { headline: `The request arrived at ${place}, but ${ending}`, reason: "No data was sent back" };
  }
  if (path.trace.origin.isTimeout)
    return { headline: "The connection timed out", reason: "Its keepalive probes got no reply" };
  // A packet can also wait in a WireGuard device, for a handshake that never completes.
  if (journey.fate.kind === "pending" && last.outgoing && last.at.linkType === LINKTYPE_ETHERNET)
    return {
      headline: `The ${isReply ? "reply" : "request"} was still on its way from ${place} when the client gave up`,
      reason: "Nothing dropped it, so the path is slower than the client's timeout allows",
    };
  if (outcome === "stalled")
    return {
      headline: `The request arrived at ${place}, but no process replied`,
      reason: "The connection was established and the data arrived, but no data was sent back",
    };
  const subject = isReply ? "The request arrived, but the reply" : "The request";
  return last.outgoing && !path.arrived
    ? { headline: `${subject} left ${place}, and no host accepted it`, reason: "No rule dropped it" }
    : {
        headline: isReply ? "The reply was lost" : `The request arrived at ${place}, but there was no reply`,
        reason: `The last packet to ${target} was captured at ${place}; no rule dropped it`,
      };
}
