/** Formats qdiscs for `tc qdisc show` (iproute2 6.1). */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import { qdiscsOf } from "../../../engine/ctl/qdisc.ts";
import { Fifo } from "../../../engine/sched/fifo.ts";
import { Fq } from "../../../engine/sched/fq.ts";
import { FqCodel } from "../../../engine/sched/fq-codel.ts";
import { Htb } from "../../../engine/sched/htb.ts";
import { Netem } from "../../../engine/sched/netem.ts";
import { PRIOMAP, Prio } from "../../../engine/sched/prio.ts";
import { type Qdisc, ROOT } from "../../../engine/sched/qdisc.ts";
import { SFQ_DIVISOR, SFQ_LIMIT, type Sfq } from "../../../engine/sched/sfq.ts";
import { Tbf } from "../../../engine/sched/tbf.ts";
import { fqCodelStatistics, fqCodelText, fqStatistics, fqText } from "./fair.ts";
import { htbText } from "./htb.ts";
import { netemText } from "./netem.ts";
import { tbfText } from "./tbf.ts";
import { classIdText } from "./units.ts";

const bandsText = (bands: number, priomap: readonly number[]): string =>
  `bands ${bands} priomap ${priomap.join(" ")}`;

function optionsText(qdisc: Qdisc): string {
  if (qdisc instanceof Netem) return netemText(qdisc);
  if (qdisc instanceof Tbf) return tbfText(qdisc.options);
  if (qdisc instanceof Htb) return htbText(qdisc);
  if (qdisc instanceof Prio) return bandsText(qdisc.bands.length, qdisc.priomap);
  if (qdisc instanceof Fifo) return `limit ${qdisc.limit}${qdisc.kind === "pfifo" ? "p" : "b"}`;
  if (qdisc instanceof Fq) return fqText(qdisc);
  if (qdisc instanceof FqCodel) return fqCodelText(qdisc);
  const { quantum, perturbSec } = (qdisc as Sfq).options;
  const perturb = perturbSec === 0 ? "" : `perturb ${perturbSec}sec `;
  return `limit ${SFQ_LIMIT}p quantum ${quantum}b depth ${SFQ_LIMIT} divisor ${SFQ_DIVISOR} ${perturb}`;
}

const NO_COUNTS = {
  bytes: 0,
  packets: 0,
  dropped: 0,
  overlimits: 0,
  requeues: 0,
  backlogBytes: 0,
  backlogPackets: 0,
};

/** Formats the counters that `-s` adds. */
export function statistics(counts: typeof NO_COUNTS): string {
  const { bytes, packets, dropped, overlimits, requeues, backlogBytes, backlogPackets } = counts;
  return (
    ` Sent ${bytes} bytes ${packets} pkt (dropped ${dropped}, overlimits ${overlimits} requeues ${requeues}) \n` +
    ` backlog ${backlogBytes}b ${backlogPackets}p requeues ${requeues}\n`
  );
}

/** Formats the device's default qdisc. It never queues, so its counters are the device's TX counters. */
function defaultQdiscText(dev: NetDevice, devField: string, withStats: boolean): string {
  const isQueue = dev.qdisc !== "noqueue";
  const options = isQueue ? `${bandsText(3, PRIOMAP)}` : "";
  const counters = isQueue ? { ...NO_COUNTS, bytes: dev.txBytes, packets: dev.txPackets } : NO_COUNTS;
  return `qdisc ${dev.qdisc} 0: ${devField}root refcnt 2 ${options}\n${withStats ? statistics(counters) : ""}`;
}

/** Formats all qdiscs of a device. `withDevice` adds the device name to each line. */
export function qdiscText(dev: NetDevice, withDevice: boolean, withStats: boolean): string {
  const devField = withDevice ? `dev ${dev.name} ` : "";
  const all = qdiscsOf(dev);
  if (all.length === 0) return dev.qdiscAttached ? defaultQdiscText(dev, devField, withStats) : "";
  return all
    .map((one) => {
      const location = one.parent === ROOT ? "root refcnt 2" : `parent ${classIdText(one.parent)}`;
      const line = `qdisc ${one.kind} ${classIdText(one.handle)} ${devField}${location} ${optionsText(one)}\n`;
      return line + (withStats ? statistics(one) + fairText(one) : "");
    })
    .join("");
}

function fairText(qdisc: Qdisc): string {
  if (qdisc instanceof Fq) return fqStatistics(qdisc);
  return qdisc instanceof FqCodel ? fqCodelStatistics(qdisc) : "";
}
