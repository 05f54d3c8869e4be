/** The checks that need no session: protocols, fragments and UDP checksums. */
import { rec } from "../core/flow-cache/recorder.ts";
import { NF_ACCEPT, NF_STOLEN, type Verdict } from "../core/hooks.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { IP_DEFRAG_CONNTRACK_IN, ipDefrag } from "../inet/ip-fragment.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import { ICMP_HLEN, icmpIsError, icmpType } from "../wire/icmp.ts";
import {
  IP_OFFSET,
  IPPROTO_ICMP,
  IPPROTO_UDP,
  ipFragOff,
  ipHeaderLen,
  ipIsFragment,
  ipProtocol,
  l4ChecksumSet,
} from "../wire/ipv4.ts";
import { UDP_HLEN, udpCheck } from "../wire/udp.ts";
import { dropPacket } from "./decision.ts";
import type { GatewaySettings } from "./settings.ts";

function passesFragment(ns: NetNs, skb: Skb, fragments: GatewaySettings["fragments"]): boolean {
  const { view, netOff } = skb;
  if (fragments === "udp") return ipProtocol(view, netOff) === IPPROTO_UDP;
  if (fragments !== "in-order" || !ipIsFragment(view, netOff)) return fragments !== "drop";
  const receivedBytes = ipv4Of(ns).fragments.find(skb, IP_DEFRAG_CONNTRACK_IN).meat;
  return (ipFragOff(view, netOff) & IP_OFFSET) * 8 === receivedBytes;
}

/**
 * Checks a packet that crosses the gateway, and reassembles it if it is a fragment. Unless the result is NF_ACCEPT,
 * the packet is consumed. A cloud's one-to-one addresses bypass its NAT gateway, so with `bypassesPreset` only the
 * keys that the user has set apply, and the protocols of such an address.
 */
export function screen(ns: NetNs, skb: Skb, settings: GatewaySettings, bypassesPreset: boolean): Verdict {
  const { preset, options } = settings;
  const proto = ipProtocol(skb.view, skb.netOff);
  const isFragment = ipIsFragment(skb.view, skb.netOff);
  // Conntrack may have reassembled an outbound packet already.
  const wasFragmented = isFragment || skb.fragMaxSize !== 0;
  const fragments = bypassesPreset ? (options.fragments ?? "pass") : settings.fragments;
  if (wasFragmented && !passesFragment(ns, skb, fragments))
    return dropPacket(skb, preset, "fragment", { key: "fragments" });
  if (isFragment && !ipDefrag(ns, skb, IP_DEFRAG_CONNTRACK_IN)) return NF_STOLEN;
  const { view, netOff, tail } = skb;
  const l4 = netOff + ipHeaderLen(view, netOff);
  if (proto === IPPROTO_ICMP && l4 + ICMP_HLEN <= tail && icmpIsError(icmpType(view, l4)))
    return settings.errors ? NF_ACCEPT : dropPacket(skb, preset, "icmp-error", { key: "errors" });
  const protocols =
    bypassesPreset && options.protocols === undefined
      ? (settings.traits.publicLimits?.protocols ?? null)
      : settings.protocols;
  if (protocols !== null && !protocols.has(proto))
    return dropPacket(skb, preset, "protocol", { key: "protocols" });
  const zeroChecksum = settings["zero-checksum"];
  if (zeroChecksum === "keep" || proto !== IPPROTO_UDP || l4 + UDP_HLEN > tail || udpCheck(view, l4) !== 0)
    return NF_ACCEPT;
  if (zeroChecksum === "drop") return dropPacket(skb, preset, "zero-checksum", { key: "zero-checksum" });
  if (rec !== null) rec.abort("checksum over the payload");
  l4ChecksumSet(view, netOff);
  return NF_ACCEPT;
}
