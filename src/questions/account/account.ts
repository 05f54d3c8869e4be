/**
 * Divides the time of a transfer. The busiest resource on the path was either sending, which takes the time that its rate
 * dictates, or idle. The idle time goes to whatever the senders were waiting for meanwhile.
 */

import { MS, US } from "../../engine/sim/sim.ts";
import { numberText } from "../../util/number-text.ts";
import { sum } from "../../util/sum.ts";
import { deviceName, shortNamespaceName } from "../ends.ts";
import type { Activity, SenderLog, TcpBuffer, Wait } from "./senders.ts";
import type { TimeAccount, TimePart } from "./types.ts";
import type { Recording, ResourceUse } from "./watch.ts";

/** A resource that is busy for this fraction of the time is the limit. */
const FULL = 0.9;
/** Resources whose loads are this close carry the same traffic at the same rate. */
const EQUAL_LOAD = 0.95;
/** Datagrams at the rate of the bottleneck form no queue that would mark it, but every resource has counted them all. */
const EQUAL_DATAGRAM_LOAD = 0.998;
/** A resource that carries less than this fraction of one sender's payload is on the return path. */
const MAX_ACK_FRACTION = 0.25;
const MIN_SHARE = 0.01;
/** Slow start sends more than an initial window in each of so many round trips. */
const INITIAL_WINDOW_BYTES = 14_000;
const MIN_DIALOGUE_ROUNDS = 6;
/** More than the headers of a segment in two tunnels, and of its acknowledgement. Traffic beyond that is not the transfer's. */
const MAX_HEADER_BYTES = 400;

/** The steps from the first activity of a sender after `sinceNs` to the last, or all. */
function activeSteps({ stepsNs, senders }: Recording, sinceNs = -Infinity): number[] {
  const ends = senders.flatMap(({ activities }) => {
    const first = activities.find(({ endNs }) => endNs > sinceNs);
    return first === undefined ? [] : [first.step, activities.at(-1)!.step];
  });
  const [first, last] = [Math.min(...ends), Math.max(...ends)];
  return [...stepsNs.keys()].filter((step) => senders.length === 0 || (step >= first && step <= last));
}

/** Returns the time that an account divides, in ns. */
export const activeNs = (recording: Recording, steps: readonly number[] = activeSteps(recording)): number =>
  sum(steps, (step) => recording.stepsNs[step]);

/** Among equally busy resources, the bottleneck is the one with the queue, or else the one that sends. */
function bottleneckOf(
  recording: Recording,
  steps: readonly number[],
  equalLoad = EQUAL_LOAD,
): ResourceUse | undefined {
  const { resources, queues } = recording;
  const totalNs = activeNs(recording, steps);
  const loads = resources.map(({ busyNs }) =>
    Math.min(
      totalNs,
      sum(steps, (step) => busyNs[step]),
    ),
  );
  const waitNs = ({ resource }: ResourceUse): number =>
    queues.find(({ dev }) => dev === resource.dev)?.meanNs ?? 0;
  return resources
    .filter((_, i) => loads[i] > equalLoad * Math.max(...loads))
    .sort((a, b) => waitNs(b) - waitNs(a) || Number(a.resource.isInbound) - Number(b.resource.isInbound))[0];
}

/** A proxy's short connection is often busy beside its long one, but holds nothing up. A handshake has no round trip yet. */
const weightOf = ({ busyNs, rttNs }: Activity): number => busyNs * Math.max(rttNs, MS);

/** Returns the time in which the transfer did not use the bottleneck, by what its senders waited for. */
function idleTimes(
  { stepsNs, senders }: Recording,
  steps: readonly number[],
  ownNs: (step: number) => number,
): Map<Wait, number> {
  const idle = new Map<Wait, number>();
  const add = (wait: Wait, ns: number): unknown => idle.set(wait, (idle.get(wait) ?? 0) + ns);
  // A proxy stops reading because its other connection is slow, so a program counts only if no sender waits for more.
  const waiting = senders
    .flatMap(({ activities }) => activities)
    .filter(({ wait }) => wait !== "application");
  const byStep = Map.groupBy(waiting, ({ step }) => step);
  for (const step of steps) {
    const activities = byStep.get(step) ?? [];
    const busyNs = sum(activities, (one) => one.busyNs);
    const networkNs = Math.min(busyNs, stepsNs[step]);
    add("application", stepsNs[step] - (activities.length === 0 ? ownNs(step) : networkNs));
    const total = sum(activities, weightOf);
    for (const one of activities) add(one.wait, ((networkNs - ownNs(step)) * weightOf(one)) / total);
  }
  // A link counts a frame when it queues it. So a burst exceeds its step, and the steps that send it only look idle.
  const times = [...idle.values()];
  const factor = Math.max(0, sum(times)) / sum(times, (ns) => Math.max(0, ns)) || 0;
  return new Map([...idle].map(([wait, ns]) => [wait, factor * Math.max(0, ns)]));
}

/** A short download ends before its sender has received any ACK. */
const sentBytes = ({ sk }: SenderLog): number => sk.bytesAcked + ((sk.sndNxt - sk.sndUna) | 0);

type PartText = Pick<TimePart, "machine" | "cause" | "label">;

function bufferCause(sender: SenderLog, full: TcpBuffer, roundTrip: string): PartText {
  const { machine, cause } = sender.buffer(full);
  const other = full === "send-buffer" ? "receive-window" : "send-buffer";
  const [name, otherName] = [full, other].map((one) => one.replace("-", " "));
  return sender.isNearlyFull(other)
    ? {
        machine,
        label: `${name}, ${otherName}`,
        cause: `${cause} and ${sender.buffer(other).cause} on ${roundTrip}`,
      }
    : { machine, label: `${name} of ${machine}`, cause: `${cause} on ${roundTrip}` };
}

function causeOf(wait: Wait, idleNs: number, { senders, drops }: Recording): PartText {
  const waitedNs = ({ activities }: SenderLog): number =>
    sum(activities, (one) => (one.wait === wait ? weightOf(one) : 0));
  // A client waits for its handshake, but the slow start is that of the end with the data.
  const rank = (one: SenderLog): number => waitedNs(one) * (wait === "round-trips" ? sentBytes(one) : 1);
  const [sender] = senders.toSorted((a, b) => rank(b) - rank(a));
  const { ns, minRttUs, congestionControl, reordSeen } = sender.sk;
  const machine = ns.kernel.name;
  const roundTrip = `a round trip of ${numberText((minRttUs * US) / MS)} ms`;
  const limit = senders.find(({ programLimit }) => programLimit?.text)?.programLimit;
  if (wait === "application" && limit?.text)
    return {
      machine: limit.sk.ns.kernel.name,
      label: "built-in limit",
      cause: `the programs, with ${numberText(limit.heldNs / MS)} ms at ${limit.text}`,
    };
  if (wait === "application")
    return {
      machine,
      label: "the programs",
      cause: `the programs at the ends of the connection of ${shortNamespaceName(ns)}`,
    };
  if (wait === "round-trips") {
    const rounds = idleNs / Math.max(minRttUs * US, MS);
    if (rounds > MIN_DIALOGUE_ROUNDS && sum(senders, sentBytes) < rounds * INITIAL_WINDOW_BYTES)
      return { machine, label: "round trips", cause: `handshakes and exchanges, each with ${roundTrip}` };
    const phase = congestionControl === "bbr" ? "probing" : "slow start from initcwnd";
    return {
      machine,
      label: congestionControl === "bbr" ? "probing of bbr" : "slow start",
      cause: `the handshake and ${phase} (${congestionControl} on ${shortNamespaceName(ns)}) on ${roundTrip}`,
    };
  }
  if (wait !== "loss") return bufferCause(sender, wait, roundTrip);
  const isSpurious = sum(drops, (one) => one.packets) < sum(senders, (one) => one.retransmissions) / 2;
  if (drops.length > 0 && !(reordSeen && isSpurious))
    return { machine: drops[0].machine, label: drops[0].label, cause: drops[0].text };
  const signal = reordSeen ? "reordered packets" : "delayed or ECN-marked packets";
  return {
    machine,
    label: reordSeen ? "reordering" : "delay or ECN marks",
    cause: `${signal}, which ${congestionControl} on ${shortNamespaceName(ns)} takes for losses`,
  };
}

/** Returns how much of a wait is due to other traffic at a full bottleneck, from 0 to 1. */
function queuedFraction(wait: Wait, { senders, drops }: Recording, queueNs: number): number {
  if (wait === "application") return 0;
  if (wait === "loss" && drops[0]?.isCongestion !== false) return 1;
  const timed = senders.flatMap(({ activities }) => activities).filter(({ rttNs }) => rttNs > 0);
  return Math.min(1, (queueNs * timed.length) / sum(timed, ({ rttNs }) => rttNs) || 0);
}

/** Scales the shares to a sum of 1, and puts the limit first. */
function ranked(parts: readonly TimePart[]): TimeAccount {
  const total = sum(parts, ({ share }) => Math.max(0, share));
  const rank = ({ kind, share }: TimePart): number =>
    (kind === "rate" || kind === "encryption") && share < FULL ? 0 : share;
  const [limit, ...rest] = parts
    .map((part) => ({ ...part, share: Number((part.share / total).toFixed(3)) }))
    .filter(({ share }) => share >= MIN_SHARE)
    .sort((a, b) => rank(b) - rank(a));
  return limit === undefined ? [] : [limit, ...rest.sort((a, b) => b.share - a.share)];
}

const partOf = ({ resource }: ResourceUse, share: number, carriesAcks = false): TimePart => ({
  kind: resource.kind,
  share,
  machine: resource.dev.ns.kernel.name,
  cause: `${resource.text()}${carriesAcks ? " for the ACKs" : ""}`,
  label: `${resource.label}${carriesAcks ? " (ACKs)" : ""}`,
  ...(carriesAcks && { carriesAcks }),
});

/** Returns the account of the recording's TCP senders, from the lab's time `sinceNs` on. It is empty if they had nothing to send. */
export function accountOf(recording: Recording, sinceNs = -Infinity): TimeAccount {
  const { senders, queues } = recording;
  const steps = activeSteps(recording, sinceNs);
  const totalNs = activeNs(recording, steps);
  const ackedBytes = ({ activities }: SenderLog): number =>
    sum(activities, ({ endNs, bytes }) => (endNs > sinceNs ? bytes : 0));
  const bottleneck = bottleneckOf(recording, steps);
  const total = (key: "busyNs" | "bytes"): number => sum(steps, (step) => bottleneck?.[key][step] ?? 0);
  const mostBytes = sum(
    senders,
    (one) =>
      (ackedBytes(one) / one.sk.mssCache + one.sk.queue.inFlight + one.retransmissions) *
      (one.sk.mssCache + MAX_HEADER_BYTES),
  );
  const own = Math.min(1, mostBytes / total("bytes") || 0);
  const carriesAcks = total("bytes") < MAX_ACK_FRACTION * Math.max(...senders.map(ackedBytes));
  const queue = own < 1 && total("busyNs") >= FULL * totalNs ? queues[0] : undefined;
  const parts = bottleneck === undefined ? [] : [partOf(bottleneck, own * total("busyNs"), carriesAcks)];
  let queuedNs = 0;
  for (const [wait, idleNs] of idleTimes(recording, steps, (step) => own * (bottleneck?.busyNs[step] ?? 0))) {
    const fraction = queue === undefined ? 0 : queuedFraction(wait, recording, queue.meanNs);
    queuedNs += fraction * idleNs;
    parts.push({ kind: wait, share: (1 - fraction) * idleNs, ...causeOf(wait, idleNs, recording) });
  }
  if (queue !== undefined)
    parts.push({
      kind: "queue",
      share: queuedNs,
      machine: queue.dev.ns.kernel.name,
      label: `other traffic at ${deviceName(queue.dev)}`,
      cause: `other traffic in ${queue.text}`,
    });
  return ranked(parts);
}

/** Returns the account of `sent` datagrams that were offered at the rate of the slowest link, and have left the path. */
export function datagramAccountOf(recording: Recording, sent: number): TimeAccount {
  const bottleneck = bottleneckOf(recording, activeSteps(recording), EQUAL_DATAGRAM_LOAD);
  const losses = recording.drops
    .filter(({ isCongestion }) => !isCongestion)
    .map(
      ({ machine, text, label, packets }): TimePart => ({
        kind: "loss",
        share: packets,
        machine,
        cause: text,
        label,
      }),
    );
  const rest = sent - sum(losses, ({ share }) => share);
  return ranked([...(bottleneck === undefined ? [] : [partOf(bottleneck, rest)]), ...losses]);
}
