/** Settings that are not modelled, and that would give a machine other name servers for as long as a device exists. */

import type { Kernel } from "../../engine/core/kernel.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { Meetings } from "../../engine/core/notes.ts";

const settings = new WeakMap<Kernel, Map<NetDevice, Meetings>>();

export function doubtNameServers(dev: NetDevice, meetings: Meetings): void {
  const { kernel } = dev.ns;
  settings.set(kernel, (settings.get(kernel) ?? new Map()).set(dev, meetings));
}

/** Reports that a program asks the machine's name servers. With `isKept`, later traffic depends on the result too. */
export function meetNameServers(kernel: Kernel, isKept: boolean = false): void {
  for (const [dev, meetings] of settings.get(kernel) ?? []) {
    if (dev.ns.device(dev.name) !== dev) continue;
    if (isKept) meetings.meetAlways();
    else meetings.meet();
  }
}
