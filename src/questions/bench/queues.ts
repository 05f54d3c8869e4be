/** Finds the link where packets wait longest, from samples of all queues. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { Netem } from "../../engine/sched/netem.ts";
import type { Qdisc } from "../../engine/sched/qdisc.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import type { Lab } from "../../lab/lab.ts";
import { devicesOf } from "../conditions/links.ts";
import { deviceName } from "../ends.ts";
import type { LoadedFigures } from "./types.ts";

/** A wait below that for this many full frames is no queue: a frame often meets another that is being sent. */
const MIN_FRAMES = 0.5;
const MIN_WAIT_NS = 10_000;
/** The samples give the time in netem only roughly, so a small excess over its delay proves no wait. */
const DELAY_MARGIN = 1.1;

interface Shaper {
  readonly dev: NetDevice;
  readonly root: Qdisc;
  /** The delay of netem stands for distance, and is no wait. */
  readonly delayNs: number;
  readonly startBytes: number;
  backlogBytes: number;
}

export class QueueWatch {
  private readonly lab: Lab;
  private readonly startNs: number;
  private readonly shapers: readonly Shaper[];
  /** The sums of the waits at each NIC's link, in both directions. */
  private readonly waitsNs = new Map<NetDevice, number>();
  private samples = 0;

  constructor(lab: Lab) {
    this.lab = lab;
    this.startNs = lab.sim.now;
    this.shapers = devicesOf(lab).flatMap((dev) => {
      const all = qdiscsOf(dev);
      const delayNs = Math.max(0, ...all.map((one) => (one instanceof Netem ? one.latencyNs : 0)));
      return all.slice(0, 1).map((root) => ({ dev, root, delayNs, startBytes: root.bytes, backlogBytes: 0 }));
    });
  }

  sample(): void {
    const { now } = this.lab.sim;
    this.samples++;
    for (const shaper of this.shapers) shaper.backlogBytes += shaper.root.backlogBytes;
    for (const { ports } of this.lab.segments.values()) {
      const [busiest, second] = ports.toSorted((a, b) => b.txFreeNs - a.txFreeNs);
      for (const port of ports) {
        // A frame reserves the receiver's link while it still waits at its sender.
        const arrivalNs = Math.max(now, (port === busiest ? second : busiest)?.txFreeNs ?? now);
        const waitNs = Math.max(0, port.txFreeNs - now, port.rxFreeNs - arrivalNs);
        this.waitsNs.set(port.dev, (this.waitsNs.get(port.dev) ?? 0) + waitNs);
      }
    }
  }

  longest(): Pick<LoadedFigures, "bottleneck" | "queueMs"> {
    const waits = new Map<NetDevice, number>();
    for (const { ports, options } of this.lab.segments.values())
      for (const { dev } of ports) {
        const meanNs = (this.waitsNs.get(dev) ?? 0) / this.samples;
        if (meanNs * options.bitsPerSecond > MIN_FRAMES * 8 * options.mtu * SEC) waits.set(dev, meanNs);
      }
    const elapsedNs = this.lab.sim.now - this.startNs;
    for (const { dev, root, delayNs, startBytes, backlogBytes } of this.shapers) {
      // Little's law.
      const stayNs = ((backlogBytes / this.samples) * elapsedNs) / (root.bytes - startBytes);
      if (root.bytes > startBytes && stayNs > DELAY_MARGIN * delayNs + MIN_WAIT_NS)
        waits.set(dev, (waits.get(dev) ?? 0) + stayNs - delayNs);
    }
    const [longest] = [...waits].sort((a, b) => b[1] - a[1]);
    return longest === undefined
      ? { bottleneck: null, queueMs: null }
      : { bottleneck: deviceName(longest[0]), queueMs: longest[1] / MS };
  }
}
