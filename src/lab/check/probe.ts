/** Sends the probes of `meshwire check`, and diagnoses those that fail. An orchestrator supplies probes and expectations. */

import type { DropReasonName } from "../../engine/core/drop-reason.ts";
import { conntrackDelete } from "../../engine/ctl/conntrack.ts";
import { natGatewayOf } from "../../engine/nat-gateway/gateway.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { eventsOf } from "../../engine/trace/events.ts";
import { type Place, placeOf } from "../../engine/trace/packet-fate.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP } from "../../engine/wire/ipv4.ts";
import type { SysError } from "../../util/errors.ts";
import { groupBy } from "../../util/group-by.ts";
import { fragmentationFault, mtuFault } from "../diagnosis/causes/mtu.ts";
import { hasFlag, isIcmpError } from "../diagnosis/connections.ts";
import { Diagnoser, type Observed, unroutedFault } from "../diagnosis/diagnoser.ts";
import type { Detector, Fault } from "../diagnosis/failure.ts";
import { lastVni } from "../diagnosis/wire-packet.ts";
import type { Lab } from "../lab.ts";
import { headerBytes, type ProbePacket, sendProbe } from "./probe-packet.ts";

export { DISCARD_PORT } from "../diagnosis/wire-packet.ts";

/** An address on the internet (TEST-NET-2). */
export const REMOTE = parseIp4("198.51.100.1")!;

export interface Probe extends ProbePacket {
  /** Replaces the whole judgement, for a probe that is expected to end in a drop. */
  readonly judge?: (observed: Observed) => Deviation | null;
  /** Judges a probe of which no packet was lost. Returns null if it went where it should. */
  readonly expect?: (observed: Observed) => Deviation | null;
}

/** Where and why a probe or its reply went wrong. */
export interface Deviation {
  /** null if the packet reached no interface. */
  readonly place: Place | null;
  /** A description without a final period. */
  readonly reason: string;
  readonly cause: DropReasonName | "OTHER_MACHINE" | "OTHER_SENDER" | "NOT_FORWARDED" | "FRAGMENTED";
  /** The index of the packet that shows it. */
  readonly keyPacket: number;
  /** Finds what only a probe can tell: that the packet which it stands for would have been lost. */
  readonly detector?: Detector;
}

export interface ProbeLoss extends Deviation {
  readonly isReply: boolean;
  /** The probe and its replies; none if it could not be sent. */
  readonly packets: Observed["packets"];
  /** The root cause. */
  readonly fault: Fault;
}

/** A loss whose root cause is found only on demand, which must be before the lab changes. */
export interface UndiagnosedLoss extends Omit<ProbeLoss, "fault"> {
  diagnose(): Fault;
}

/**
 * Each probe has an ID, used as source port and IP ID. IDs lie between the ports of control planes and the node ports,
 * and move on so that no old conntrack entry applies.
 */
const FIRST_ID = 11_000;
const IDS = 16_000;
const BATCH = 2000;
/** More probes at once from one machine could overflow the queue of a neighbour whose address is being resolved. */
const BURST = 64;
const BURST_GAP_NS = SEC / 8;
/** Time to wait for replies and for ARP resolution to fail. */
const WAIT_NS = 4 * SEC;

/** The gap between the probes that are repeated after a full queue. A link of 1 Mbit/s sends a full-size one in 12 ms. */
const PACE_NS = SEC / 50;
const QUEUE_DROPS: readonly string[] = ["CABLE_QUEUE_FULL", "QDISC_DROP"] satisfies DropReasonName[];

/** Drops that show that the probe arrived. Probes carry no valid payload, so the receiver discards them. */
const RECEIVED: ReadonlySet<DropReasonName> = new Set<DropReasonName>([
  "NO_SOCKET",
  "TCP_INVALID",
  "TCP_CLOSED",
  "TCP_RESET",
  "VXLAN_BAD_HEADER",
  "VXLAN_UNKNOWN_VNI",
  "XFRM_STATE",
  "IP_NOPROTO",
  // IPVS matched the reused source port to an earlier connection.
  "IPVS_DEST_GONE",
]);

/** Makes all stateful firewalls forget the ESP packets that they have seen. */
export function forgetEsp(lab: Lab): void {
  for (const { isOn, hostNs } of lab.machines.values()) {
    if (!isOn) continue;
    conntrackDelete(hostNs, { proto: IPPROTO_ESP }, 0);
    // This deletion is the check's own, so it must not become the cause of a lost probe.
    hostNs.history.disown(IPPROTO_ESP);
    natGatewayOf(hostNs)?.flushMembers(IPPROTO_ESP);
  }
}

/** Returns the drop of a packet, or else the place where it was last seen. */
export function endOf({ packets }: Observed, keyPacket: number): Deviation {
  const { end, stops } = packets[keyPacket].path;
  return {
    ...(end ?? { place: stops.at(-1)!.at, reason: "it goes no further", cause: "NOT_FORWARDED" }),
    keyPacket,
  };
}

/** Finds the loss of the probe or its reply. The ICMP errors and resets that follow them are not needed. */
function dropOf({ proto, vni, lengthBytes }: Probe, observed: Observed): Deviation | null {
  const keyPacket = observed.packets.findIndex(({ path: { end }, summary, isReply }) => {
    if (end === null || isIcmpError(summary) || (!isReply && hasFlag(summary, "R"))) return false;
    // The VXLAN probe of an encrypted overlay becomes valid ESP.
    return end.cause === "XFRM_STATE" && vni && proto !== IPPROTO_ESP
      ? true
      : end.cause !== "NAT_REDIRECT" && !RECEIVED.has(end.cause);
  });
  if (keyPacket < 0) return null;
  const detector: Detector = (failure) => (lengthBytes && vni ? mtuFault({ ...failure, vni }) : null);
  return { ...endOf(observed, keyPacket), detector };
}

function fragmentation(probe: Probe, { packets: [{ path }] }: Observed): Deviation | null {
  const event = eventsOf(path.trace.records, "fragment").at(-1);
  const vni = probe.vni ?? lastVni(path);
  const isInWireguard = eventsOf(path.trace.records, "tunnel").some(({ type }) => type === "wireguard");
  if (event === undefined || (vni === undefined && !isInWireguard)) return null;
  const { dev, mtu } = event;
  // The probe's socket fragments a packet that a VXLAN device with an IPv6 underlay would drop.
  const isLost = isIp6(probe.address) && (probe.lengthBytes ?? 0) > mtu && dev.ns === probe.from;
  return {
    place: placeOf(dev),
    reason: `it exceeds ${dev.mtu > mtu ? "the path MTU" : "MTU"} ${mtu}`,
    cause: isLost ? "PKT_TOO_BIG" : "FRAGMENTED",
    keyPacket: 0,
    detector: (failure) => fragmentationFault({ ...failure, vni }, isLost ? probe.lengthBytes : undefined),
  };
}

function unsent(diagnoser: Diagnoser, { from, address }: Probe, { message }: SysError): UndiagnosedLoss {
  const place = { machine: from.kernel.name, netns: from.name, name: "" };
  const diagnose = () => unroutedFault(diagnoser, from, address);
  return { place, reason: message, cause: "IP_NOROUTE", keyPacket: 0, isReply: false, packets: [], diagnose };
}

/** Sends probes with consecutive IDs, and returns the result of `sendProbe` for each. */
export type Sender = (lab: Lab, probes: readonly Probe[], firstId: number) => (SysError | null)[];

/** Sends the probes of all machines side by side. */
export function sendAll(lab: Lab, probes: readonly Probe[], firstId: number): (SysError | null)[] {
  const queues = groupBy([...probes.keys()], (i) => probes[i].from.kernel.name);
  const errors: (SysError | null)[] = [];
  for (let sent = 0; queues.some(({ length }) => length > sent); sent += BURST) {
    if (sent > 0) lab.wait(BURST_GAP_NS);
    for (const i of queues.flatMap((queue) => queue.slice(sent, sent + BURST)))
      errors[i] = sendProbe(probes[i], firstId + i);
  }
  return errors;
}

function sendPaced(lab: Lab, probes: readonly Probe[], firstId: number): (SysError | null)[] {
  return probes.map((probe, i) => {
    lab.wait(PACE_NS);
    return sendProbe(probe, firstId + i);
  });
}

/** The number of IDs that each lab has used. */
const usedIds = new WeakMap<Lab, number>();

function takeIds(lab: Lab, count: number): number {
  const used = (usedIds.get(lab) ?? 0) % IDS;
  usedIds.set(lab, used + count);
  return FIRST_ID + used;
}

/** Sends at most 2,000 probes under a traced capture, and judges them `waitNs` after the last. */
export function traceOnce(
  lab: Lab,
  probes: readonly Probe[],
  sender: Sender,
  waitNs = WAIT_NS,
): (UndiagnosedLoss | null)[] {
  const firstId = takeIds(lab, probes.length);
  // An `Observation` may discard frames, and a probe without frames would pass.
  const capture = new NetworkCapture(lab, "check", { promiscuous: false, traces: true });
  const errors = sender(lab, probes, firstId);
  lab.wait(waitNs);
  capture.stop();
  const diagnoser = new Diagnoser(lab, capture.recorder, { isProbe: true });
  const byProbe = new Map<string, Observed>();
  for (const observed of diagnoser.observed.toReversed()) {
    const { stops, bytes } = observed.packets[0].path;
    const { at, ends } = stops[0];
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    const id = ends.proto === IPPROTO_ESP ? view.getUint32(headerBytes(ends.daddr)) : ends.sport;
    byProbe.set(`${at.machine} ${ends.proto} ${id}`, observed);
  }
  return probes.map((probe, i) => {
    const observed = byProbe.get(`${probe.from.kernel.name} ${probe.proto} ${firstId + i}`);
    if (observed === undefined) return errors[i] && unsent(diagnoser, probe, errors[i]);
    const deviation = probe.judge
      ? probe.judge(observed)
      : (dropOf(probe, observed) ?? probe.expect?.(observed) ?? fragmentation(probe, observed));
    if (deviation === null) return null;
    const { keyPacket, detector } = deviation;
    const { packets } = observed;
    const outcome = observed.keyPacket < 0 && detector === undefined ? "unanswered" : observed.outcome;
    const diagnose = () => diagnoser.faultOf({ ...observed, outcome, keyPacket }, detector);
    return { ...deviation, isReply: packets[keyPacket].isReply, packets, diagnose };
  });
}

/** The probes may have filled a queue themselves, so those that one has dropped are repeated one by one. */
function runBatch(lab: Lab, probes: readonly Probe[]): (UndiagnosedLoss | null)[] {
  const losses = traceOnce(lab, probes, sendAll);
  const crowded = [...losses.keys()].filter((i) => QUEUE_DROPS.includes(losses[i]?.cause ?? ""));
  if (crowded.length === 0) return losses;
  const again = crowded.map((i) => probes[i]);
  for (const [i, loss] of traceOnce(lab, again, sendPaced).entries()) losses[crowded[i]] = loss;
  return losses;
}

const batchesOf = (probes: readonly Probe[]): Probe[][] =>
  Array.from({ length: Math.ceil(probes.length / BATCH) }, (_, i) =>
    probes.slice(i * BATCH, (i + 1) * BATCH),
  );

/** Like {@link runProbes}, for a caller that needs few diagnoses. */
export const sendProbes = (lab: Lab, probes: readonly Probe[]): (UndiagnosedLoss | null)[] =>
  batchesOf(probes).flatMap((batch) => runBatch(lab, batch));

/** Returns the loss of each probe or its reply, or null if it passed. Virtual time passes. */
export function runProbes(lab: Lab, probes: readonly Probe[]): (ProbeLoss | null)[] {
  return batchesOf(probes).flatMap((batch) =>
    runBatch(lab, batch).map((loss) => loss && { ...loss, fault: loss.diagnose() }),
  );
}
