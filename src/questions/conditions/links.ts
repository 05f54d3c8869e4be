/** Describes the segments and qdiscs that shape the traffic of interfaces. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import type { Segment } from "../../engine/drivers/segment.ts";
import { Fifo } from "../../engine/sched/fifo.ts";
import { Fq } from "../../engine/sched/fq.ts";
import { Htb } from "../../engine/sched/htb.ts";
import { ALWAYS, Netem } from "../../engine/sched/netem.ts";
import type { Qdisc } from "../../engine/sched/qdisc.ts";
import { Tbf } from "../../engine/sched/tbf.ts";
import { MS } from "../../engine/sim/sim.ts";
import type { Lab } from "../../lab/lab.ts";
import { deviceName } from "../ends.ts";
import type { LinkCondition } from "./types.ts";

const PLAIN = { bitsPerSecond: null, latencyMs: 0, jitterMs: 0, loss: 0, reorder: 0 };

function segmentCondition({ name, options }: Segment): LinkCondition {
  const { bitsPerSecond, latencyNs, jitterNs, loss, reorder, queueBytes, mtu } = options;
  const rate = bitsPerSecond === 0 ? { bitsPerSecond: null } : { bitsPerSecond, queueBytes };
  return {
    name,
    kind: "segment",
    ...rate,
    latencyMs: latencyNs / MS,
    jitterMs: jitterNs / MS,
    loss,
    reorder,
    mtu,
  };
}

/** Undoes the rounding of a probability to 32 bits. */
const fractionOf = (scaled: number): number => Number(Math.min(1, scaled / ALWAYS).toPrecision(4));

function qdiscSettings(qdisc: Qdisc): Partial<LinkCondition> {
  if (qdisc instanceof Netem)
    return {
      bitsPerSecond: 8 * qdisc.rate || null,
      latencyMs: qdisc.latencyNs / MS,
      jitterMs: qdisc.jitterNs / MS,
      loss: fractionOf(qdisc.loss + qdisc.corrupt.probability),
      reorder: qdisc.gap === 0 ? 0 : fractionOf(qdisc.reorder.probability),
      queuePackets: qdisc.limit,
    };
  if (qdisc instanceof Tbf) {
    const hasOwnQueue = qdisc.children()[0].handle === 0;
    return { bitsPerSecond: 8 * qdisc.options.rate, ...(hasOwnQueue && { queueBytes: qdisc.options.limit }) };
  }
  if (qdisc instanceof Fq && qdisc.options.pacing)
    return { bitsPerSecond: 8 * qdisc.options.maxRate || null };
  if (qdisc instanceof Htb)
    return {
      bitsPerSecond:
        8 * Math.max(0, ...[...qdisc.classes.values()].map(({ options }) => options.ceil)) || null,
    };
  if (!(qdisc instanceof Fifo)) return {};
  return qdisc.kind === "pfifo" ? { queuePackets: qdisc.limit } : { queueBytes: qdisc.limit };
}

/** Returns the kind and the limit of the innermost qdisc that has carried most of an interface's traffic, or null. */
export function queueOf(dev: NetDevice): (Pick<LinkCondition, "kind"> & Partial<LinkCondition>) | null {
  const all = qdiscsOf(dev);
  const ownBytes = (qdisc: Qdisc): number =>
    qdisc.children().reduce((bytes, child) => bytes - (all.includes(child) ? child.bytes : 0), qdisc.bytes);
  const [busiest] = all.toSorted((a, b) => ownBytes(b) - ownBytes(a));
  return busiest === undefined ? null : { kind: busiest.kind, ...qdiscSettings(busiest) };
}

/** These keep their packets in a FIFO, as a link does. */
const DROP_TAIL = ["pfifo", "bfifo", "pfifo_fast", "tbf", "htb", "netem", "prio"];

/** Returns the kinds of queue that the interfaces have. */
export function queueKindsAt(devices: readonly NetDevice[]): string[] {
  const kinds = devices.flatMap((dev) => queueOf(dev)?.kind ?? (dev.ops.kind === "nic" ? "pfifo" : []));
  return [...new Set(kinds.map((kind) => (DROP_TAIL.includes(kind) ? "drop-tail" : kind)))].sort();
}

/** A link with the interfaces whose traffic passes it. */
export interface Link {
  readonly devices: readonly NetDevice[];
  readonly condition: LinkCondition;
  /** Present for a segment whose latency depends on the pair of machines. */
  readonly uneven?: Segment;
}

/** Returns all segments, and then all qdiscs, as they are now. */
export const linksOf = (lab: Lab): Link[] => [
  ...[...lab.segments.values()].map((segment) => ({
    devices: segment.ports.map(({ dev }) => dev),
    condition: segmentCondition(segment),
    ...(segment.distances !== null && { uneven: segment }),
  })),
  ...lab.devices().flatMap((dev) =>
    qdiscsOf(dev).map((qdisc) => ({
      devices: [dev],
      condition: { name: deviceName(dev), kind: qdisc.kind, ...PLAIN, ...qdiscSettings(qdisc) },
    })),
  ),
];

/** Returns the conditions of the links that some of the interfaces use. */
export const linksAt = (links: readonly Link[], used: ReadonlySet<NetDevice>): LinkCondition[] =>
  links.flatMap(({ devices, condition, uneven }) => {
    if (!devices.some((dev) => used.has(dev))) return [];
    const latencyNs = uneven?.longestLatencyNs(uneven.ports.filter(({ dev }) => used.has(dev)));
    return latencyNs === undefined ? condition : { ...condition, latencyMs: latencyNs / MS };
  });

/** Reports whether the seed decides what a link does to a packet. */
export const isRandom = ({ loss, jitterMs, reorder }: LinkCondition): boolean =>
  loss > 0 || jitterMs > 0 || reorder > 0;
