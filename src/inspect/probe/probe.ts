/** Sends the single packets with which `meshwire check` tests the paths between nodes, and diagnoses those that are lost. */

import type { DropReasonName } from "../../engine/core/drop-reason.ts";
import { forgetLearned } from "../../engine/forget.ts";
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import type { Recorder } from "../../engine/pcap/recorder.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import { protoName } from "../../engine/trace/comment.ts";
import { eventsOf } from "../../engine/trace/events.ts";
import { type Place, placeOf } from "../../engine/trace/packet-fate.ts";
import { tunnelDepthAt } from "../../engine/trace/tunnels.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { formatIp, formatIpPort, isIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP, IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { NAT_T_PORT } from "../../engine/xfrm/udp-encap.ts";
import type { Lab } from "../../lab/lab.ts";
import { lastVni } from "../../lab/network/wire-packet.ts";
import { conditionsOn, onlyValue } from "../../lab/rules/conditions.ts";
import { has, rangesOf } from "../../lab/rules/ranges.ts";
import { everyRule } from "../../lab/rules/view.ts";
import { RANK, sampled } from "../../lab/samples.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import type { SysError } from "../../util/errors.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { fragmentationFault, mtuFault } from "../causes/mtu.ts";
import { repeatLostCalls } from "../causes/tunnel-call.ts";
import { Diagnoser, type Observed, observe, unroutedFault } from "../diagnosis/diagnoser.ts";
import { type ConnectionPacket, connectionOf, hasFlag, isIcmpError } from "../failure/connections.ts";
import type { Detector, Fault } from "../failure/failure.ts";
import { hasUnexpectedSource, type MarkedPacket } from "../failure/outcome.ts";
import { diagnosesOf } from "../registry.ts";
import { Arrivals, isComplete, type WatchedProbe } from "./arrivals.ts";
import { Fates } from "./fates.ts";
import { ANSWER_NS, idOf, RECEIVED, sendProbe, takeIds } from "./probe-packet.ts";
import { isScreenable, screen } from "./screen.ts";

/** An address on the internet (TEST-NET-2). */
export const REMOTE = parseIp4("198.51.100.1")!;

export interface Probe extends WatchedProbe {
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

const BATCH = 2000;
/** Fewer probes are traced at once, because the traced run for a single loss would cost more than screening saves. */
const MIN_SCREENED = 150;
/** How often a probe is repeated if its loss does not recur. A random balancer may have to choose the same backend again. */
const MAX_REPEATS = 200;
/** Time for a server's response to a datagram, after that has arrived. */
const RESPONSE_NS = 50 * MS;
/** More probes at once from one machine could overflow the queue of a neighbour whose address is being resolved. */
const BURST = 64;
const BURST_GAP_NS = SEC / 8;

/** The gap between the probes that are repeated after a full queue. A link of 1 Mbit/s sends a full-size one in 12 ms. */
const PACE_NS = SEC / 50;
const QUEUE_DROPS: readonly string[] = [
  "CABLE_QUEUE_FULL",
  "QDISC_DROP",
  "SOCKET_RCVBUFF",
] satisfies DropReasonName[];

/** Makes all stateful firewalls forget the ESP packets that they have seen. */
export function forgetEsp(lab: Lab): void {
  for (const { isOn, hostNs } of lab.machines.values()) if (isOn) forgetLearned(hostNs, ["esp"]);
}

/** Reports whether a rule of any host may tell the datagrams from a source port from those of a local port. */
export const isSingledOut = ({ machines }: Lab, sport: number): boolean =>
  [...machines.values()].some(({ hostNs }) =>
    everyRule(hostNs)
      .filter((rule) => onlyValue(rule, "protocol") !== IPPROTO_TCP)
      .flatMap((rule) => conditionsOn(rule, "sport"))
      .map(({ ranges }) => ranges && rangesOf(ranges))
      .some((set) => !set || has(set, sport) !== has(set, ipv4Of(hostNs).localPortRange[0])),
  );

/** A probe from a program's own port would pass by that program's conntrack entry, so it uses the port only if a rule asks for it. */
function asNewFlows(lab: Lab, probes: readonly Probe[]): Probe[] {
  const kept = distinct(probes.flatMap(({ sport }) => sport ?? [])).filter((port) => isSingledOut(lab, port));
  return probes.map((one) => (one.sport && !kept.includes(one.sport) ? { ...one, sport: undefined } : one));
}

/** Returns the drop of a packet, or else the place where it was last seen. */
export function endOf({ packets }: Observed, keyPacket: number): Deviation {
  const { end, stops } = packets[keyPacket].path;
  return {
    ...(end ?? { place: stops.at(-1)!.at, reason: "it goes no further", cause: "NOT_FORWARDED" }),
    keyPacket,
  };
}

/** Expects that a SYN arrives, and that the reply to a small one returns from the called address. */
export function unanswered({ lengthBytes }: Probe, observed: Observed): Deviation | null {
  const { connection, packets } = observed;
  const hasEnded = ({ path }: MarkedPacket): boolean => path.arrived || path.end?.byReceiver === true;
  if (!hasEnded(packets[0])) return endOf(observed, 0);
  if (lengthBytes !== undefined) return null;
  const index = packets.findIndex(({ isReply, summary }) => isReply && summary.tcp !== undefined);
  if (index < 0) return endOf(observed, 0);
  const reply = packets[index];
  const { at } = reply.path.stops.at(-1)!;
  const isBack = at.machine === connection.at.machine && at.netns === connection.at.netns;
  return isBack && hasEnded(reply) && !hasUnexpectedSource(connection, reply) ? null : endOf(observed, index);
}

/** Finds the loss of the probe or its reply. The ICMP errors and resets that follow them are not needed. */
function dropOf({ proto, port, vni, lengthBytes }: Probe, observed: Observed): Deviation | null {
  const keyPacket = observed.packets.findIndex(({ path: { end }, summary, isReply }) => {
    if (end === null || isIcmpError(summary) || (!isReply && hasFlag(summary, "R"))) return false;
    // An encrypted overlay or a tunnel turns a probe into valid ESP, unless the probe itself poses as ESP.
    if (end.cause === "XFRM_STATE") return proto !== IPPROTO_ESP && port !== NAT_T_PORT;
    if (end.cause === "IP_NOPROTO") return proto !== IPPROTO_ESP;
    return end.cause !== "NAT_REDIRECT" && !RECEIVED.has(end.cause);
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
function sendAll(lab: Lab, probes: readonly Probe[], firstId: number): (SysError | null)[] {
  const queues = groupBy([...probes.keys()], (i) => probes[i].from.kernel.name);
  const errors: (SysError | null)[] = [];
  for (let sent = 0; queues.some(({ length }) => length > sent); sent += BURST) {
    if (sent > 0) lab.wait(BURST_GAP_NS);
    for (const i of queues.flatMap((queue) => queue.slice(sent, sent + BURST)))
      errors[i] = sendProbe(probes[i], firstId + i);
  }
  return errors;
}

/** Returns a sender that waits for `gapNs` before each `burst` of probes. */
export function paced(gapNs: number, burst: number): Sender {
  return (lab, probes, firstId) =>
    probes.map((probe, i) => {
      if (i % burst === 0) lab.wait(gapNs);
      return sendProbe(probe, firstId + i);
    });
}

/** A VXLAN device that does not learn takes the inner frame. Its fate says nothing about the way there. */
function untilDecap(packet: ConnectionPacket): ConnectionPacket {
  const { stops, trace } = packet.path;
  if (tunnelDepthAt(trace.records, trace.records.length) >= 0) return packet;
  const outer = stops.filter(({ count }) => tunnelDepthAt(trace.records, count) >= 0);
  return { ...packet, path: { ...packet.path, stops: outer, end: null, arrived: true } };
}

const keyOf = ({ path: { stops, bytes } }: ConnectionPacket): string =>
  `${stops[0].at.machine} ${stops[0].ends.proto} ${idOf(viewOf(bytes), 0)}`;

/** Returns the connections by the sender, protocol and ID of their first packet. Probes with fixed ports, or none, share a conversation. */
function byProbe({ lab, observed }: Diagnoser, recorder: Recorder): Map<string, Observed> {
  const own = observed.flatMap((one) => {
    const { packets, sport, dport, protocol } = one.connection;
    const probes = packets.filter(({ path }) => idOf(viewOf(path.bytes), 0) >= 0);
    const groups = groupBy(probes, keyOf);
    const isShared = protocol !== "tcp" && (groups.length > 1 || sport === dport || probes[0] !== packets[0]);
    if (!isShared && untilDecap(packets[0]) === packets[0]) return [one];
    return groups.map((group) =>
      observe(
        lab,
        recorder,
        connectionOf(group.map((packet) => ({ ...untilDecap(packet), isReply: false }))),
      ),
    );
  });
  return new Map(own.toReversed().map((one) => [keyOf(one.packets[0]), one]));
}

export interface Traced {
  readonly loss: UndiagnosedLoss | null;
  /** The probe has arrived, and so has the reply to a SYN. */
  readonly isComplete: boolean;
}

/** Sends at most 2,000 probes under a traced capture. It judges them once all are complete, or `waitNs` after the last. */
export function traceOnce(
  lab: Lab,
  probes: readonly Probe[],
  sender: Sender,
  waitNs = ANSWER_NS,
  fates: Fates = new Fates(lab),
): Traced[] {
  const firstId = takeIds(lab, probes.length);
  // An `Observation` may discard frames, and a probe without frames would pass.
  const capture = new NetworkCapture(lab, "check", { promiscuous: false, traces: true });
  const arrivals = new Arrivals(lab, probes, firstId);
  repeatLostCalls(lab);
  const errors = sender(lab, probes, firstId);
  const waitedNs = arrivals.wait(waitNs);
  lab.wait(Math.min(waitNs - waitedNs, waitedNs + RESPONSE_NS));
  capture.stop();
  const diagnoser = new Diagnoser(lab, capture.recorder, { isProbe: true });
  const connections = byProbe(diagnoser, capture.recorder);
  const lossOf = (probe: Probe, i: number): UndiagnosedLoss | null => {
    const observed = connections.get(`${probe.from.kernel.name} ${probe.proto} ${firstId + i}`);
    if (observed === undefined && errors[i] === null) noteUnexplained(lab, probe, "left no trace");
    if (observed === undefined) return errors[i] && unsent(diagnoser, probe, errors[i]);
    const deviation = dropOf(probe, observed) ?? probe.expect?.(observed) ?? fragmentation(probe, observed);
    if (deviation === null) return null;
    const { keyPacket, detector } = deviation;
    const { packets } = observed;
    const outcome = observed.keyPacket < 0 && detector === undefined ? "unanswered" : observed.outcome;
    const diagnose = () =>
      diagnoser.faultOf({ ...observed, outcome, keyPacket }, detector, (detect) =>
        fates.faultOf(probe, observed, deviation, detect),
      );
    return { ...deviation, isReply: packets[keyPacket].isReply, packets, diagnose };
  };
  return probes.map((probe, i) => ({ loss: lossOf(probe, i), isComplete: isComplete(arrivals.states[i]) }));
}

/** Other deviations, such as a translation, can be harmless. */
function isDamaged({ loss }: Traced): boolean {
  const end = loss?.packets[loss.keyPacket]?.path.end;
  return loss?.cause === "FRAGMENTED" || (end != null && !RECEIVED.has(end.cause));
}

/** The probes may have filled a queue themselves, so those that one has dropped are repeated one by one. */
function traceBatch(lab: Lab, probes: readonly Probe[], fates: Fates): Traced[] {
  const results = sampled(
    lab,
    "lost-probes",
    () => traceOnce(lab, probes, sendAll, ANSWER_NS, fates),
    (all) =>
      all.some(isDamaged)
        ? { text: "single packets, of which some are dropped or fragmented", rank: RANK.weakness }
        : null,
  );
  const crowded = [...results.keys()].filter((i) => QUEUE_DROPS.includes(results[i].loss?.cause ?? ""));
  if (crowded.length === 0) return results;
  const again = crowded.map((i) => probes[i]);
  for (const [i, result] of traceOnce(lab, again, paced(PACE_NS, 1)).entries()) results[crowded[i]] = result;
  return results;
}

const batchesOf = <T>(all: readonly T[]): T[][] =>
  Array.from({ length: Math.ceil(all.length / BATCH) }, (_, i) => all.slice(i * BATCH, (i + 1) * BATCH));

/** The latest loss without an explanation in each lab, until `takeUnexplainedLosses` reads them. */
const unexplainedLosses = new WeakMap<Lab, Doubt>();

/** Returns a doubt if a probe was lost since the last call, and no trace shows where. */
export function takeUnexplainedLosses(lab: Lab): Doubt[] {
  const doubt = unexplainedLosses.get(lab);
  unexplainedLosses.delete(lab);
  return doubt === undefined ? [] : [doubt];
}

function noteUnexplained(lab: Lab, { from, address, proto, port }: Probe, fate: string): void {
  const target = port === 0 ? formatIp(address) : `${formatIpPort(address, port)}/${protoName(proto)}`;
  const what = `a probe from ${from.kernel.name} to ${target} ${fate}`;
  unexplainedLosses.set(lab, skipped(what, "run `meshwire explain` with many such requests"));
}

/** A balancer gives the probes of one machine for one address to its backends in turn, so they are traced together. */
const turnKey = ({ from, address, proto, port }: Probe): string =>
  `${from.kernel.name} ${address} ${proto} ${port}`;

/** Returns the indexes of the probes that need a trace, and of those among them that were lost. */
function screenAll(lab: Lab, probes: readonly Probe[]): { open: number[]; lost: number[] } {
  const all = [...probes.keys()];
  const plain = all.filter((i) => isScreenable(probes[i]));
  // The loss of a link is random, so only the first probe can show it.
  if (plain.length < MIN_SCREENED || [...lab.segments.values()].some(({ options }) => options.loss > 0))
    return { open: all, lost: [] };
  const states = batchesOf(plain.map((i) => probes[i])).flatMap((batch) => screen(lab, batch));
  const turns = new Set(plain.flatMap((i, n) => (states[n] === "passed" ? [] : turnKey(probes[i]))));
  return {
    open: all.filter((i) => !isScreenable(probes[i]) || (turns.size > 0 && turns.has(turnKey(probes[i])))),
    lost: plain.filter((_, n) => states[n] === "lost"),
  };
}

/** `finish` gets each loss before the next batch changes the lab. */
function probeAll<T>(lab: Lab, all: readonly Probe[], finish: (loss: UndiagnosedLoss) => T): (T | null)[] {
  const probes = asNewFlows(lab, all);
  const results = Array<T | null>(probes.length).fill(null);
  const { open, lost } = screenAll(lab, probes);
  const explained = new Set<string>();
  const fates = new Fates(lab);
  const trace = (indexes: readonly number[]): void => {
    for (const batch of batchesOf(indexes))
      for (const [n, { loss, isComplete }] of traceBatch(
        lab,
        batch.map((i) => probes[i]),
        fates,
      ).entries()) {
        if (loss !== null) results[batch[n]] ??= finish(loss);
        if (lost.length > 0 && (loss !== null || !isComplete)) explained.add(turnKey(probes[batch[n]]));
      }
  };
  const unexplained = (): number[] => lost.filter((i) => !explained.has(turnKey(probes[i])));
  trace(open);
  // Many unexplained losses show a fault after fewer repeats of each.
  const repeats = Math.max(1, Math.min(MAX_REPEATS, Math.floor(BATCH / unexplained().length)));
  trace(unexplained().flatMap((i) => Array<number>(repeats).fill(i)));
  const [first] = unexplained();
  if (first !== undefined) noteUnexplained(lab, probes[first], "was lost, but none of its repeats");
  return results;
}

/** Like {@link runProbes}, for a caller that needs few diagnoses. */
export const sendProbes = (lab: Lab, probes: readonly Probe[]): (UndiagnosedLoss | null)[] =>
  probeAll(lab, probes, (loss) => loss);

/** Returns the loss of each probe or its reply, or null if it passed. Virtual time passes. */
export const runProbes = (lab: Lab, probes: readonly Probe[]): (ProbeLoss | null)[] =>
  probeAll(lab, probes, (loss) => ({ ...loss, fault: loss.diagnose() }));

/** Probes the control ports of all nodes, for a capture that the caller has started. Virtual time passes. */
export function probeControlPorts(lab: Lab): void {
  for (const [{ kind }, nodes] of lab.orchestrators.clusters()) {
    const paths =
      diagnosesOf(lab)
        .find((one) => one.kind === kind)
        ?.controlPaths?.(nodes) ?? [];
    const probes = paths.map(
      (path): Probe => ({ ...path, daemon: "meshwire's diagnosis", passes: ({ ns }) => ns === path.to }),
    );
    sendProbes(lab, probes);
  }
}
