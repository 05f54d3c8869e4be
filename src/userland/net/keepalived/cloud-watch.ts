/** Finds the traffic that depends on an election by multicast, which would fail in a cloud. */

import { CloudMulticast, type MulticastUse } from "../../../engine/core/cloud-multicast.ts";
import {
  type HookEntry,
  NF_ACCEPT,
  NF_INET_PRE_ROUTING,
  NF_IP_PRI_RAW_BEFORE_DEFRAG,
} from "../../../engine/core/hooks.ts";
import { usesAddresses } from "./block-traffic.ts";
import type { InstanceConfig } from "./config.ts";

const ELECTION: MulticastUse = {
  what: "VRRP's multicast",
  effect: "blocks",
  remedy: "set `unicast_peer` and move the address with the provider's API",
};

/** Returns a master's hook, which reports the packets that may have a virtual address as their destination or next hop. */
export function cloudWatch({ dev, addresses }: InstanceConfig): HookEntry {
  const election = new CloudMulticast(dev, ELECTION);
  // In a cloud, every instance would be the master, which matters even if no request shows it.
  election.announce();
  const isAffected = usesAddresses(addresses);
  return {
    name: "vrrp",
    hook: NF_INET_PRE_ROUTING,
    priority: NF_IP_PRI_RAW_BEFORE_DEFRAG,
    reads: "path",
    fn(ns, skb, _hook, inDev) {
      if (isAffected(ns, skb, inDev)) election.meet();
      return NF_ACCEPT;
    },
  };
}
