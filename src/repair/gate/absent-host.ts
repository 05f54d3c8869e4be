/** Lets probes enter a machine from a host that the lab lacks. */

import { type Hook, NF_INET_POST_ROUTING } from "../../engine/core/hooks.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Skb } from "../../engine/core/skb.ts";
import type { IpNumber } from "../../engine/wire/ip-number.ts";
import type { Entry, Header } from "../../inspect/reach/entry.ts";
import type { Flight } from "../../inspect/reach/flight.ts";
import { receiveProbe } from "../../inspect/reach/probe-packet.ts";
import { headerOf } from "../../inspect/reach/watch/watcher.ts";
import { entrancesOf, type Inlet } from "../../lab/import/entrances.ts";
import { hopText } from "../../lab/network/underlay.ts";
import { DESTINATION, SOURCE } from "../../lab/rules/ranges.ts";

/** Its packets arrive at `dev`, and its replies must leave there. With `takesAll`, every packet that the machine sends on ends with it. */
export class AbsentHost implements Entry {
  readonly ns: NetNs;
  readonly dev: NetDevice;
  /** The next hop and the interface by which the latest packet has left. */
  exit: string | undefined;
  private readonly inlet: Inlet;
  private readonly takesAll: boolean;
  private address: IpNumber = 0;

  constructor(dev: NetDevice, { takesAll = false } = {}) {
    const entrance = entrancesOf(dev.ns.kernel).find((one) => one.dev === dev);
    this.ns = dev.ns;
    this.dev = dev;
    this.inlet = entrance?.inlets[0] ?? { port: dev, vlans: [] };
    this.takesAll = takesAll;
  }

  transmit(skb: Skb, _: number, header: Header): void {
    this.address = header[SOURCE];
    receiveProbe(skb, this.dev, this.inlet);
  }

  endsAt(_: NetNs, hook: Hook, skb: Skb, flight: Flight): boolean {
    const dev = hook === NF_INET_POST_ROUTING ? skb.dst?.dev : undefined;
    if (dev === undefined || (dev !== this.dev && !this.takesAll)) return false;
    this.exit = hopText(dev, skb.nextHop);
    flight.sent = headerOf(skb);
    return this.takesAll || flight.sent[DESTINATION] === this.address;
  }

  hasReturned({ sent }: Flight, _: NetDevice | null, expected: Header): boolean {
    return sent.join() === expected.join();
  }
}
