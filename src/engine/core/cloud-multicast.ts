/**
 * A cloud's network delivers no multicast or broadcast, but the segment that stands for it does. Each user of those
 * reports the traffic that depends on them, so that other traffic raises no doubt.
 */
import type { Effect } from "../../util/setting-table.ts";
import { rec } from "./flow-cache/recorder.ts";
import type { NetDevice } from "./net-device.ts";
import type { Meetings } from "./notes.ts";
import { PACKET_BROADCAST, PACKET_MULTICAST, type Skb } from "./skb.ts";

/** Returns the preset of the cloud that a device's frames enter without a tunnel, or null. */
export function cloudOf(dev: NetDevice): string | null {
  const { ops, lower, link } = dev;
  if (ops.kind === "macvlan" || ops.kind === "vlan") return lower && cloudOf(lower);
  if (ops.kind === "veth") return link?.master ? cloudOf(link.master) : null;
  if (ops.kind !== "bridge") return ops.cloud?.(dev) ?? null;
  for (const port of dev.ns.devices()) {
    const cloud = port.master === dev && port.ops.cloud?.(port);
    if (cloud) return cloud;
  }
  return null;
}

export interface MulticastUse {
  /** A noun phrase. */
  readonly what: string;
  readonly effect: Effect;
  /** An imperative. */
  readonly remedy: string;
}

/** One use of multicast on a device in a cloud. It gets its note at the latest when traffic depends on it. */
export class CloudMulticast {
  private readonly dev: NetDevice;
  private readonly use: MulticastUse;
  private meetings: Meetings | null = null;

  constructor(dev: NetDevice, use: MulticastUse) {
    this.dev = dev;
    this.use = use;
  }

  /** Prints the note, but raises no doubt. */
  announce(): void {
    const cloud = this.meetings === null ? cloudOf(this.dev) : null;
    if (cloud === null) return;
    const { what, effect, remedy } = this.use;
    this.meetings = this.dev.ns.kernel.noteIfMet(
      `the loss of ${what} behind ${cloud}`,
      "the lab delivers it, but a cloud does not",
      effect,
      remedy,
    );
  }

  /** Reports that the present packet depends on it. */
  meet(): void {
    rec?.abort("traffic that depends on multicast in a cloud");
    if (cloudOf(this.dev) === null) return;
    this.announce();
    this.meetings!.meet();
  }
}

const DATAGRAMS: MulticastUse = { what: "multicast and broadcast", effect: "filters", remedy: "use unicast" };

/** Reports that a received packet has an effect, which counts if a cloud would not have flooded its frame. */
export function noteFlooded({ pktType, dev }: Skb, use: MulticastUse = DATAGRAMS): void {
  if ((pktType === PACKET_BROADCAST || pktType === PACKET_MULTICAST) && cloudOf(dev!) !== null)
    new CloudMulticast(dev!, use).meet();
}
