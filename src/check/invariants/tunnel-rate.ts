/** A limit that suits a login port passes every single probe, and starves a tunnel. This check sends a steady stream. */

import { MS } from "../../engine/sim/sim.ts";
import { IPPROTO_ESP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import { causeKey } from "../../inspect/failure/mismatch.ts";
import { type Probe, paced, type Sender, sendProbes, traceOnce } from "../../inspect/probe/probe.ts";
import { sendProbe } from "../../inspect/probe/probe-packet.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import type { Evidence } from "../duties/duties.ts";
import type { Finding } from "../duties/finding.ts";
import { orderedPairs } from "../duties/focus.ts";
import { type Counted, countedProbes, FLIGHT_NS } from "./counting-rules.ts";

/** The stream has 10,000 packets per second, or 80 Mbit/s, which one modest transfer exceeds. */
const PER_MS = 10;
const PACKET_BYTES = 1000;
/** The first packets use up a rule's burst. Only the last ones are judged. */
const LEAD_MS = 400;
const JUDGED = 300;

interface Stream extends Probe {
  readonly ends: Finding["ends"];
}

function streamsTo(from: ClusterNode, to: ClusterNode, hasEsp: boolean, vni: number): Stream[] {
  const stream = {
    ends: [from.name, to.name] as const,
    from: from.machine.hostNs,
    address: to.dataPath,
    lengthBytes: PACKET_BYTES,
  };
  const tunnel = to.wireguardPort === undefined ? vni : "wireguard";
  const udp: Stream = { ...stream, proto: IPPROTO_UDP, port: to.wireguardPort ?? to.dataPort, tunnel };
  return hasEsp ? [udp, { ...stream, proto: IPPROTO_ESP, port: 0 }] : [udp];
}

const steadily = paced(MS, PER_MS);

/** Sends each probe many times, as one flow. */
const asOneFlow: Sender = (lab, probes, firstId) =>
  probes.map((probe, i) => {
    for (let sent = 1; sent < JUDGED; sent++) {
      sendProbe(probe, firstId + i);
      lab.wait(MS);
    }
    return sendProbe(probe, firstId + i);
  });

/** `contrast` is the sentence that says what passes, and what does not. */
const throttling = ({ ends }: Stream, problem: string, cause: Fault, contrast: string): Finding[] => [
  { ends, problem, cause: { ...cause, message: `${cause.message}. ${contrast}` } },
];

/** Returns the finding if a firewall cuts a flow of a tunnel that is longer than an exchange. */
function checkLongFlow(lab: Lab, stream: Stream): Finding[] {
  const [{ loss }] = traceOnce(lab, [stream], asOneFlow, FLIGHT_NS);
  if (loss?.cause !== "NETFILTER_DROP") return [];
  const problem = `a flow of ${JUDGED} packets is cut after ${loss.keyPacket}: ${loss.reason}`;
  return throttling(stream, problem, loss.diagnose(), "Short flows pass, but long ones lose packets");
}

/** Returns the finding if a firewall drops a part of a stream. A full queue only shows the speed of a link. */
function checkStream(lab: Lab, stream: Stream): Finding[] {
  for (let ms = 0; ms < LEAD_MS; ms++) {
    // One flow, so that no table of connections fills.
    for (let i = 0; i < PER_MS; i++) sendProbe(stream, stream.port || 1);
    lab.wait(MS);
  }
  const losses = traceOnce(lab, Array<Probe>(JUDGED).fill(stream), steadily, FLIGHT_NS).flatMap(({ loss }) =>
    loss?.cause === "NETFILTER_DROP" ? loss : [],
  );
  // ESP has no ports, so its stream was one flow.
  if (losses.length === 0) return stream.proto === IPPROTO_ESP ? [] : checkLongFlow(lab, stream);
  const share = `${Math.max(1, Math.round((100 * losses.length) / JUDGED))} %`;
  const problem = `${share} of a stream of ${PER_MS * 1000} packets per second are dropped: ${losses[0].reason}`;
  return throttling(stream, problem, losses[0].diagnose(), "Single packets pass, but a stream loses packets");
}

/** Sends the streams of which a single packet passes. The other checks report the rest. */
function checkOpenStreams(lab: Lab, counted: readonly Counted<Stream>[]): Finding[] {
  const streams = counted.map(({ probe }) => probe);
  const losses = sendProbes(lab, streams);
  return streams.flatMap((stream, i) =>
    losses[i]?.cause === "NETFILTER_DROP" ? [] : checkStream(lab, stream),
  );
}

/** Sends a stream wherever a single packet between two nodes meets a rule that counts. `hasEsp` adds IPsec. Virtual time passes. */
export function checkTunnelRate(
  lab: Lab,
  nodes: readonly ClusterNode[],
  vni: number,
  hasEsp = false,
): Evidence {
  if (nodes.length < 2) return { duty: "rate", scope: "unused" };
  const counted = countedProbes(lab, () =>
    orderedPairs(nodes).flatMap(([from, to]) => streamsTo(from, to, hasEsp, vni)),
  );
  const findings = groupBy(counted, ({ kind }) => kind).flatMap((alike) => {
    const [first, ...others] = distinct(alike, ({ machines }) => machines);
    const found = checkOpenStreams(lab, [first]);
    return found.length === 0 ? [] : [...found, ...checkOpenStreams(lab, others)];
  });
  return { duty: "rate", scope: "whole", findings: distinct(findings, causeKey) };
}
