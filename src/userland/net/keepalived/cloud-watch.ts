/** Finds the traffic that depends on an election by multicast, which would fail in a cloud. */

import { CloudMulticast, type MulticastUse } from "../../../engine/core/cloud-multicast.ts";
import { RTN_UNICAST } from "../../../engine/core/dst.ts";
import {
  type HookEntry,
  NF_ACCEPT,
  NF_INET_PRE_ROUTING,
  NF_IP_PRI_RAW_BEFORE_DEFRAG,
} from "../../../engine/core/hooks.ts";
import { inetAddrType } from "../../../engine/ipv4/route/route.ts";
import { ipDaddr } from "../../../engine/wire/ipv4.ts";
import type { InstanceConfig } from "./config.ts";

const ELECTION: MulticastUse = {
  what: "VRRP's multicast",
  effect: "filters",
  remedy: "set `unicast_peer` and move the address with the provider's API",
};

/** Returns a master's hook, which reports the packets that may have a virtual address as their destination or next hop. */
export function cloudWatch({ dev, addresses }: InstanceConfig): HookEntry {
  const election = new CloudMulticast(dev, ELECTION);
  // In a cloud, every instance would be the master, which matters even if no request shows it.
  election.announce();
  return {
    name: "vrrp",
    hook: NF_INET_PRE_ROUTING,
    priority: NF_IP_PRI_RAW_BEFORE_DEFRAG,
    reads: "path",
    fn(ns, skb, _hook, inDev) {
      const daddr = ipDaddr(skb.view, skb.netOff);
      for (const address of addresses)
        if (daddr === address.local || (inDev === address.dev && inetAddrType(ns, daddr) === RTN_UNICAST))
          election.meet();
      return NF_ACCEPT;
    },
  };
}
