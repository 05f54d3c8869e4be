/** Samples how long packets wait at each interface: in its qdisc, or for its link in either direction. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import type { Segment } from "../../engine/drivers/segment.ts";
import { Netem } from "../../engine/sched/netem.ts";
import type { Qdisc } from "../../engine/sched/qdisc.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Lab } from "../../lab/lab.ts";
import { sum } from "../../util/sum.ts";
import { queueOf } from "../conditions/links.ts";
import { queueLimitText, queueSizeText } from "../conditions/text.ts";
import { deviceName } from "../ends.ts";

/** A wait below that for this many full frames is no queue: a frame often meets another that is being sent. */
const MIN_FRAMES = 0.5;
const MIN_WAIT_NS = 10_000;
/** The samples give the time in netem only roughly, so a small excess over its delay proves no wait. */
const DELAY_MARGIN = 1.1;

type Port = Segment["ports"][number];

/** A queue in which packets waited. */
export interface QueueUse {
  readonly dev: NetDevice;
  /** The wait at each sample, and its mean over time. */
  readonly waitsNs: readonly number[];
  readonly meanNs: number;
  /** A noun phrase with its place and its setting. */
  readonly text: string;
}

export const linkQueueText = ({ name, options }: Segment): string =>
  `drop-tail queue of ${name} (${queueSizeText(options.queueBytes)})`;

export function qdiscQueueText(dev: NetDevice): string {
  const queue = queueOf(dev);
  const limit = queue && queueLimitText(queue);
  return `queue of ${queue?.kind ?? "a qdisc"}${limit === null ? "" : ` (${limit})`}`;
}

export class QueueLog {
  readonly dev: NetDevice;
  readonly port: Port | undefined;
  private readonly root: Qdisc | undefined;
  private readonly startBytes: number;
  private readonly linkWaitsNs: number[] = [];
  /** How much longer packets waited in the switch than in the NIC, summed over the samples. */
  private inboundExcessNs = 0;
  private readonly backlogBytes: number[] = [];
  /** The counter of the qdisc at each sample. */
  private readonly sentBytes: number[] = [];

  constructor(dev: NetDevice, port: Port | undefined) {
    this.dev = dev;
    this.port = port;
    [this.root] = qdiscsOf(dev);
    this.startBytes = this.root?.bytes ?? 0;
  }

  sample(): void {
    const { port, root } = this;
    this.linkWaitsNs.push(port === undefined ? 0 : Math.max(port.txWaitNs, port.rxWaitNs));
    if (port !== undefined) this.inboundExcessNs += port.rxWaitNs - port.txWaitNs;
    this.backlogBytes.push(root?.backlogBytes ?? 0);
    this.sentBytes.push(root?.bytes ?? 0);
  }

  /** `stepsNs` has the time before each sample. Returns null if packets hardly waited. */
  use(stepsNs: readonly number[]): QueueUse | null {
    const { dev, port, root, linkWaitsNs } = this;
    const elapsedNs = sum(stepsNs);
    const meanOf = (values: readonly number[]): number =>
      sum(values, (one, i) => one * stepsNs[i]) / elapsedNs;
    const { bitsPerSecond = 0, mtu = 0 } = port?.segment.options ?? {};
    const linkNs = meanOf(linkWaitsNs) * bitsPerSecond > MIN_FRAMES * 8 * mtu * SEC ? meanOf(linkWaitsNs) : 0;
    // The delay of netem stands for distance, and is no wait.
    const delayNs = Math.max(0, ...qdiscsOf(dev).map((one) => (one instanceof Netem ? one.latencyNs : 0)));
    const sentBytes = (root?.bytes ?? 0) - this.startBytes;
    // Little's law.
    const staysNs = this.backlogBytes.map((bytes) => (sentBytes > 0 ? (bytes * elapsedNs) / sentBytes : 0));
    const qdiscNs = meanOf(staysNs) > DELAY_MARGIN * delayNs + MIN_WAIT_NS ? meanOf(staysNs) - delayNs : 0;
    if (linkNs + qdiscNs === 0) return null;
    const place = qdiscNs <= linkNs && this.inboundExcessNs > 0 ? "in the switch port of" : "at";
    const byteNs = this.byteNs(stepsNs);
    return {
      dev,
      waitsNs: linkWaitsNs.map(
        (ns, i) => ns + (qdiscNs > 0 ? Math.max(0, this.backlogBytes[i] * byteNs - delayNs) : 0),
      ),
      meanNs: linkNs + qdiscNs,
      text: `the ${qdiscNs > linkNs ? qdiscQueueText(dev) : linkQueueText(port!.segment)} ${place} ${deviceName(dev)}`,
    };
  }

  /** Returns the time that the qdisc took for a byte while it had a backlog. Idle steps say nothing about its rate. */
  private byteNs(stepsNs: readonly number[]): number {
    const { sentBytes, startBytes, backlogBytes } = this;
    const busy = [...stepsNs.keys()].filter((i) => backlogBytes[i] > 0);
    const bytes = sum(busy, (i) => sentBytes[i] - (sentBytes[i - 1] ?? startBytes));
    return bytes > 0 ? sum(busy, (i) => stepsNs[i]) / bytes : 0;
  }
}

/** Returns a log for each interface that has a link or a qdisc. */
export function queueLogsOf(lab: Lab): QueueLog[] {
  const ports = new Map([...lab.segments.values()].flatMap((one) => one.ports).map((one) => [one.dev, one]));
  return lab
    .devices()
    .filter((dev) => ports.has(dev) || qdiscsOf(dev).length > 0)
    .map((dev) => new QueueLog(dev, ports.get(dev)));
}
