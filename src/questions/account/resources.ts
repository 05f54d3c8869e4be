/** The places that serve packets at a limited rate: links, qdiscs, and CPUs that decrypt. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { type Segment, wireBytes } from "../../engine/drivers/segment.ts";
import { Fq } from "../../engine/sched/fq.ts";
import { Htb } from "../../engine/sched/htb.ts";
import { Netem } from "../../engine/sched/netem.ts";
import { majorOf, minorOf, type Qdisc } from "../../engine/sched/qdisc.ts";
import { Tbf } from "../../engine/sched/tbf.ts";
import { SEC, US } from "../../engine/sim/sim.ts";
import { ETH_HLEN } from "../../engine/wire/ethernet.ts";
import type { Lab } from "../../lab/lab.ts";
import { numberText } from "../../util/number-text.ts";
import { rateText } from "../conditions/text.ts";
import { deviceName } from "../ends.ts";

/** With offloads, a NIC counts these headers only once for many frames. */
const SEGMENT_HEADER_BYTES = 66;

export interface Counters {
  readonly bytes: number;
  readonly packets: number;
}

export interface Resource {
  readonly kind: "rate" | "encryption";
  readonly dev: NetDevice;
  /** Whether it serves the packets that `dev` receives. */
  readonly isInbound: boolean;
  counters(): Counters;
  /** Returns the time that it needed for the traffic of `flows` senders between two readings of its counters. */
  busyNs(traffic: Counters, flows: number): number;
  /** Names it in a few words. */
  readonly label: string;
  /** Returns a noun phrase with its setting. */
  text(): string;
}

function portResources({ name, options }: Segment, dev: NetDevice): Resource[] {
  const { kthreads } = dev.ns.kernel;
  const received = (): Counters => ({ bytes: dev.rxBytes, packets: dev.rxPackets });
  const link = {
    kind: "rate",
    dev,
    busyNs({ bytes, packets }: Counters): number {
      const frames = Math.max(packets, bytes / (dev.mtu + ETH_HLEN));
      if (options.bitsPerSecond === 0 || frames === 0) return 0;
      const total = frames * wireBytes(bytes / frames) + (frames - packets) * SEGMENT_HEADER_BYTES;
      return (8 * total * SEC) / options.bitsPerSecond;
    },
    label: `rate of ${name}`,
    text: () => `the bandwidth of ${name} (${rateText(options.bitsPerSecond)}) at ${deviceName(dev)}`,
  } as const;
  return [
    { ...link, isInbound: false, counters: () => ({ bytes: dev.txBytes, packets: dev.txPackets }) },
    { ...link, isInbound: true, counters: received },
    {
      kind: "encryption",
      dev,
      isInbound: true,
      counters: received,
      busyNs: ({ packets }) => (kthreads.isPending ? packets * kthreads.frameNs : 0),
      label: `IPsec on ${dev.ns.kernel.name}`,
      text: () =>
        `IPsec on ${dev.ns.kernel.name} (\`encryption-cost\`, ${numberText(kthreads.frameNs / US)} µs per packet)`,
    },
  ];
}

function shaperResources(dev: NetDevice, qdisc: Qdisc): Resource[] {
  const shaper = (setting: string, bytesPerSecond: number, sent: Counters = qdisc): Resource => ({
    kind: "rate",
    dev,
    isInbound: false,
    counters: () => ({ bytes: sent.bytes, packets: sent.packets }),
    busyNs: ({ bytes }) => (bytes * SEC) / bytesPerSecond,
    label: `${qdisc.kind} at ${deviceName(dev)}`,
    text: () => `the ${setting} (${rateText(8 * bytesPerSecond)}) at ${deviceName(dev)}`,
  });
  if (qdisc instanceof Tbf) return [shaper("rate of tbf", qdisc.options.rate)];
  if (qdisc instanceof Netem && qdisc.rate > 0) return [shaper("rate of netem", qdisc.rate)];
  if (qdisc instanceof Fq && qdisc.options.pacing && qdisc.options.maxRate > 0) {
    const perFlow = shaper("maxrate of fq", qdisc.options.maxRate);
    return [{ ...perFlow, busyNs: (traffic, flows) => perFlow.busyNs(traffic, 1) / flows }];
  }
  if (!(qdisc instanceof Htb)) return [];
  return [...qdisc.classes.values()].map((one) => {
    const name = `htb class ${majorOf(one.id).toString(16)}:${minorOf(one.id).toString(16)}`;
    // Only a class with a parent can borrow.
    const key = one.parent === null ? "rate" : "ceil";
    return shaper(`${key} of ${name}`, one.options[key], one);
  });
}

export const resourcesOf = (lab: Lab): Resource[] => [
  ...lab.devices().flatMap((dev) => qdiscsOf(dev).flatMap((qdisc) => shaperResources(dev, qdisc))),
  ...[...lab.segments.values()].flatMap((one) => one.ports.flatMap(({ dev }) => portResources(one, dev))),
];
