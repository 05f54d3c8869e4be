/**
 * Connects a gateway to the packet path. Destinations are translated before all netfilter tables and sources after
 * them, so iptables rules and conntrack on the gateway see only inside addresses.
 */
import { DROP } from "../core/drop-reason.ts";
import {
  type HookEntry,
  NF_ACCEPT,
  NF_INET_LOCAL_OUT,
  NF_INET_POST_ROUTING,
  NF_INET_PRE_ROUTING,
  NF_IP_PRI_CONNTRACK_CONFIRM,
  NF_IP_PRI_RAW_BEFORE_DEFRAG,
  NF_STOLEN,
  type Verdict,
} from "../core/hooks.ts";
import { IFF_LOOPBACK, type NetDevice } from "../core/net-device.ts";
import { IPSKB_XFRM_TRANSFORMED, type Skb } from "../core/skb.ts";
import { ipRouteMeHarder } from "../ipv4/ip-output.ts";
import { IPPROTO_ICMP, ipDaddr, ipIsFragment, ipProtocol, ipSaddr } from "../wire/ipv4.ts";
import { dropPacket } from "./decision.ts";
import { crossLink, enforceMtu } from "./mtu.ts";
import { rewriteEnd } from "./packet.ts";
import { screen } from "./screen.ts";
import type { SessionTable } from "./session-table.ts";
import { Translator } from "./translator.ts";

const FIRST = NF_IP_PRI_RAW_BEFORE_DEFRAG - 1;
const LAST = NF_IP_PRI_CONNTRACK_CONFIRM;

export class GatewayHooks {
  private readonly table: SessionTable;
  private readonly outside: NetDevice;
  private readonly translator: Translator;
  /** The packet that PRE_ROUTING has admitted. It reaches POST_ROUTING before any other packet arrives. */
  private admitted: Skb | null = null;
  /**
   * The public source of the admitted packet if it is a hairpin, otherwise 0. It is written after routing, which
   * rejects a local address as the source.
   */
  private hairpinAddr = 0;
  private hairpinPort = 0;

  constructor(table: SessionTable, outside: NetDevice) {
    this.table = table;
    this.outside = outside;
    this.translator = new Translator(table, outside);
  }

  /** Returns the entries to register in the gateway's namespace. */
  entries(): HookEntry[] {
    const shared = { name: "nat_gateway", reads: "mappings" } as const;
    return [
      {
        ...shared,
        hook: NF_INET_PRE_ROUTING,
        priority: FIRST,
        fn: (_ns, skb, _hook, inDev) => this.preRouting(skb, inDev!),
      },
      { ...shared, hook: NF_INET_LOCAL_OUT, priority: FIRST, fn: (_ns, skb) => this.localOut(skb) },
      {
        ...shared,
        hook: NF_INET_POST_ROUTING,
        priority: LAST,
        fn: (_ns, skb, _hook, inDev, outDev) => this.postRouting(skb, inDev, outDev!),
      },
    ];
  }

  private isPublic(addr: number): boolean {
    return addr === this.translator.sharedAddr || this.translator.oneToOne(addr, false) !== 0;
  }

  private preRouting(skb: Skb, inDev: NetDevice): Verdict {
    this.admitted = null;
    this.hairpinAddr = 0;
    if (skb.secPath !== null && inDev === this.outside) return NF_ACCEPT;
    if ((inDev.flags & IFF_LOOPBACK) !== 0 || !this.isPublic(ipDaddr(skb.view, skb.netOff))) return NF_ACCEPT;
    const verdict = inDev === this.outside ? this.cross(skb, false) : this.hairpin(skb);
    if (verdict === NF_ACCEPT) this.admitted = skb;
    return verdict;
  }

  /** Returns the gateway's own ICMP error about a packet that it has already translated to that packet's sender. */
  private localOut(skb: Skb): Verdict {
    const { translator } = this;
    const { view, netOff } = skb;
    if (ipProtocol(view, netOff) !== IPPROTO_ICMP || !this.isPublic(ipDaddr(view, netOff))) return NF_ACCEPT;
    if (!translator.flow.read(skb, netOff, false) || !translator.flow.isIcmpError) return NF_ACCEPT;
    if (this.cross(skb, false) !== NF_ACCEPT) return NF_STOLEN;
    if (ipRouteMeHarder(this.outside.ns, skb)) return NF_ACCEPT;
    skb.drop(DROP.IP_NOROUTE);
    return NF_STOLEN;
  }

  private postRouting(skb: Skb, inDev: NetDevice | null, outDev: NetDevice): Verdict {
    const { outside, translator } = this;
    // The cleartext of the gateway's own IPsec does not cross it. The ESP packets do, as its own traffic.
    if (translator.isReplying || skb.dst?.xfrm) return NF_ACCEPT;
    const isLocal = skb.iif === 0 || (skb.ipcb & IPSKB_XFRM_TRANSFORMED) !== 0;
    if (skb === this.admitted && !isLocal) {
      this.admitted = null;
      if (!this.fitsMtu(skb, ipDaddr(skb.view, skb.netOff))) return NF_STOLEN;
      if (this.hairpinAddr !== 0) rewriteEnd(skb, skb.netOff, true, this.hairpinAddr, this.hairpinPort);
      return NF_ACCEPT;
    }
    const isFromOutside = inDev === outside && skb.secPath === null;
    if (outDev !== outside) return !isLocal && isFromOutside ? this.cross(skb, false) : NF_ACCEPT;
    if (!isLocal && !isFromOutside && !this.fitsMtu(skb, ipSaddr(skb.view, skb.netOff))) return NF_STOLEN;
    return (isLocal ? this.isTrackedLocal(skb) : !isFromOutside) ? this.cross(skb, true) : NF_ACCEPT;
  }

  /**
   * Reports whether the gateway's own outbound packet needs a session. A firewall does not protect itself, so only
   * its errors about translated packets do. Replies to pings need none either.
   */
  private isTrackedLocal(skb: Skb): boolean {
    const { flow, sharedAddr } = this.translator;
    if (!flow.read(skb, skb.netOff, true)) return false;
    if (flow.isIcmpError) return this.translator.quotesInsideFlow(skb);
    return sharedAddr !== 0 && (flow.proto !== IPPROTO_ICMP || flow.isOpening);
  }

  /** Checks and translates a packet that crosses between the inside and the outside. */
  private cross(skb: Skb, isOutbound: boolean): Verdict {
    const { translator } = this;
    if (!this.screens(skb, isOutbound) || !translator.read(skb, isOutbound)) return NF_STOLEN;
    const { flow } = translator;
    const { addr, port } = flow;
    if ((isOutbound ? translator.outbound(skb) : translator.inbound(skb)) !== NF_ACCEPT) return NF_STOLEN;
    if (flow.addr !== addr || flow.port !== port)
      rewriteEnd(skb, skb.netOff, isOutbound, flow.addr, flow.port);
    return NF_ACCEPT;
  }

  /** Applies the provider's MTU, unless the host has its own address. Returns false if the packet is consumed. */
  private fitsMtu(skb: Skb, insideAddr: number): boolean {
    const { mtu } = this.table.settings.traits;
    if (mtu === null || this.translator.oneToOne(insideAddr, true) !== 0) return true;
    return enforceMtu(this.outside.ns, skb, mtu);
  }

  private screens(skb: Skb, isOutbound: boolean): boolean {
    const addr = isOutbound ? ipSaddr(skb.view, skb.netOff) : ipDaddr(skb.view, skb.netOff);
    const { translator } = this;
    const bypassesPreset =
      translator.unfiltered(addr, isOutbound) !== 0 || translator.publicLimits(addr, isOutbound) !== null;
    return screen(this.outside.ns, skb, this.table.settings, bypassesPreset) === NF_ACCEPT;
  }

  /** Sends a packet from the inside to a public address out and back in (RFC 4787 6). */
  private hairpin(skb: Skb): Verdict {
    const { translator } = this;
    const { flow } = translator;
    const { preset, hairpin, traits } = this.table.settings;
    if (ipIsFragment(skb.view, skb.netOff) && !this.screens(skb, true)) return NF_STOLEN;
    if (!translator.read(skb, false)) return NF_STOLEN;
    if (!(hairpin && flow.isIcmpError) && !translator.leadsInside()) return NF_ACCEPT;
    if (!hairpin) return dropPacket(skb, preset, "hairpin", { key: "hairpin" });
    if (traits.isCloud && !crossLink(skb, this.outside)) return NF_STOLEN;
    if (!this.screens(skb, true) || !translator.read(skb, true) || translator.outbound(skb) !== NF_ACCEPT)
      return NF_STOLEN;
    const { addr, port } = flow;
    // An ICMP identifier is one field for both ends, so the second translation starts from the result of the first.
    const isIcmp = flow.proto === IPPROTO_ICMP;
    flow.read(skb, skb.netOff, false);
    flow.remoteAddr = addr;
    if (isIcmp) flow.port = port;
    else flow.remotePort = port;
    if (translator.inbound(skb) !== NF_ACCEPT) return NF_STOLEN;
    rewriteEnd(skb, skb.netOff, false, flow.addr, flow.port);
    this.hairpinAddr = addr;
    this.hairpinPort = isIcmp ? flow.port : port;
    return NF_ACCEPT;
  }
}
