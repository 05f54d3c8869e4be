/** Counts the packets that use a block of keepalived.conf, so that a doubt about the block spares all other traffic. */

import { RTN_UNICAST } from "../../../engine/core/dst.ts";
import {
  type Hook,
  type HookEntry,
  NF_ACCEPT,
  NF_INET_LOCAL_IN,
  NF_INET_LOCAL_OUT,
  NF_INET_PRE_ROUTING,
  NF_IP_PRI_NAT_DST,
  NF_IP_PRI_RAW_BEFORE_DEFRAG,
} from "../../../engine/core/hooks.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Skb } from "../../../engine/core/skb.ts";
import { inetAddrType } from "../../../engine/ipv4/route/route.ts";
import { ipDaddr, ipHeaderLen, ipIsFragment } from "../../../engine/wire/ipv4.ts";
import { tcpDport } from "../../../engine/wire/tcp.ts";
import type { VirtualAddress } from "./config.ts";

type Test = (ns: NetNs, skb: Skb, inDev: NetDevice | null) => boolean;

/** Accepts the packets that may have one of the addresses as their destination or next hop. */
export const usesAddresses =
  (addresses: readonly VirtualAddress[]): Test =>
  (ns, skb, inDev) => {
    const daddr = ipDaddr(skb.view, skb.netOff);
    for (const { local, dev } of addresses)
      if (daddr === local || (inDev === dev && inetAddrType(ns, daddr) === RTN_UNICAST)) return true;
    return false;
  };

export class BlockTraffic {
  /** The daemon registers these while it runs. */
  readonly hooks: readonly HookEntry[];
  private packets = 0;

  private constructor(input: Hook, priority: number, test: Test) {
    const fn: HookEntry["fn"] = (ns, skb, _hook, inDev) => {
      if (test(ns, skb, inDev)) this.packets++;
      return NF_ACCEPT;
    };
    this.hooks = [
      { name: "keepalived", hook: input, priority, reads: "path", fn },
      { name: "keepalived", hook: NF_INET_LOCAL_OUT, priority, reads: "path", fn },
    ];
  }

  static ofInstance(addresses: readonly VirtualAddress[]): BlockTraffic {
    return new BlockTraffic(NF_INET_PRE_ROUTING, NF_IP_PRI_RAW_BEFORE_DEFRAG, usesAddresses(addresses));
  }

  /** It looks after DNAT and before IPVS, which follows DNAT at once for local packets. Port 0 is any port. */
  static ofVirtualServer(addr: number, port: number): BlockTraffic {
    return new BlockTraffic(NF_INET_LOCAL_IN, NF_IP_PRI_NAT_DST + 1, (_ns, { view, netOff }) => {
      if (ipDaddr(view, netOff) !== addr) return false;
      const start = netOff + ipHeaderLen(view, netOff);
      return port === 0 || ipIsFragment(view, netOff) || tcpDport(view, start) === port;
    });
  }

  receivedPackets(): number {
    return this.packets;
  }
}
