/** Finds a link that a load fills. It delays requests long before it drops one, so no failure need show it. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Lab } from "../../lab/lab.ts";
import { linksOf } from "../conditions/links.ts";
import { deviceName } from "../ends.ts";
import type { LoadResult } from "./types.ts";

const FULL_PERCENT = 80;

/** Returns a function that finds the busiest link since this call. */
export function watchLinks(lab: Lab): () => LoadResult["fullLink"] {
  const startNs = lab.sim.now;
  const meter = (dev: NetDevice, counter: "txBytes" | "rxBytes", bitsPerSecond: number) => {
    const before = dev[counter];
    return () => {
      const rate = (8 * (dev[counter] - before) * SEC) / (lab.sim.now - startNs);
      return {
        at: deviceName(dev),
        bitsPerSecond,
        percent: Math.min(100, Math.round((100 * rate) / bitsPerSecond)),
      };
    };
  };
  const meters = linksOf(lab).flatMap(({ devices, condition: { kind, bitsPerSecond } }) => {
    // A qdisc limits only what its interface sends.
    const counters = kind === "segment" ? (["txBytes", "rxBytes"] as const) : (["txBytes"] as const);
    return bitsPerSecond === null
      ? []
      : counters.flatMap((one) => devices.map((dev) => meter(dev, one, bitsPerSecond)));
  });
  return () =>
    meters
      .map((read) => read())
      .filter(({ percent }) => percent >= FULL_PERCENT)
      .sort((a, b) => b.percent - a.percent)[0];
}
