/**
 * Keeps the lab's links and shapers from holding back the traffic that times the emulator. A packet still passes each of
 * them, and their rates do not affect its CPU time.
 */

import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { SEGMENT_DEFAULTS } from "../../engine/drivers/segment.ts";
import { Fifo } from "../../engine/sched/fifo.ts";
import { Fq } from "../../engine/sched/fq.ts";
import { FqCodel } from "../../engine/sched/fq-codel.ts";
import { Htb } from "../../engine/sched/htb.ts";
import { Netem } from "../../engine/sched/netem.ts";
import type { Qdisc } from "../../engine/sched/qdisc.ts";
import { Tbf } from "../../engine/sched/tbf.ts";
import type { Lab } from "../../lab/lab.ts";

/** A slower link holds a batch for so long that control traffic times out. */
const MIN_BITS_PER_SECOND = 10e6;
/** At this rate, a full frame takes a nanosecond. */
const SHAPER_BYTES_PER_SECOND = 1e12;
/** In bytes or packets. A batch waits in a qdisc while the link is busy. */
const QUEUE_LIMIT = 2 ** 29;

export function speedUpLinks({ segments }: Lab): void {
  for (const { options } of segments.values())
    if (options.bitsPerSecond > 0)
      options.bitsPerSecond = Math.max(options.bitsPerSecond, MIN_BITS_PER_SECOND);
}

function liftLimit(qdisc: Qdisc): void {
  const [rate, limit] = [SHAPER_BYTES_PER_SECOND, QUEUE_LIMIT];
  if (qdisc instanceof Tbf) qdisc.change({ ...qdisc.options, rate, peakRate: 0, limit });
  else if (qdisc instanceof Fifo) qdisc.limit = limit;
  else if (qdisc instanceof Fq) qdisc.change({ maxRate: 0 });
  // CoDel would take the wait of a batch for a standing queue.
  else if (qdisc instanceof FqCodel) qdisc.change({ limit, memoryLimit: limit, targetNs: Infinity });
  else if (qdisc instanceof Htb)
    for (const one of qdisc.classes.values()) one.options = { ...one.options, rate, ceil: rate };
  else if (qdisc instanceof Netem) {
    qdisc.limit = limit;
    // A delay would hold the packets of a whole round, so that the rest of the path would not be timed.
    qdisc.rate = qdisc.latencyNs = qdisc.jitterNs = 0;
  }
}

/** Lets whole batches pass, at the pace of the slowest link. Losses at random and by rules remain. */
export function liftShapers(lab: Lab): void {
  for (const qdisc of lab.devices().flatMap((dev) => qdiscsOf(dev))) liftLimit(qdisc);
  for (const { options } of lab.segments.values())
    options.queueBytes = Math.max(options.queueBytes, SEGMENT_DEFAULTS.queueBytes);
}
