/** The MTU of a provider's gateway, which can be below that of its links. */

import { DROP } from "../core/drop-reason.ts";
import { Dst, RTN_UNICAST } from "../core/dst.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { tracedHeaders, traceHeaderChanges } from "../core/header-trace.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { icmpSend } from "../ipv4/icmp.ts";
import { tcpmssMangle } from "../netfilter/xt/target/tcpmss-mangle.ts";
import { ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED } from "../wire/icmp.ts";
import { IP_DF, IP_HLEN, IPPROTO_TCP, ipFragOff, ipHeaderLen, ipProtocol } from "../wire/ipv4.ts";
import { TCP_HLEN, TCP_SYN, tcpDoff, tcpFlags } from "../wire/tcp.ts";

function clampMss(ns: NetNs, skb: Skb, mss: number): void {
  const { view, netOff, tail } = skb;
  const tcp = netOff + ipHeaderLen(view, netOff);
  if (tcp + TCP_HLEN > tail || (tcpFlags(view, tcp) & TCP_SYN) === 0) return;
  if (rec !== null) rec.abort("MSS clamping");
  const headers = tracedHeaders(skb, netOff);
  if (tcpDoff(view, tcp) > TCP_HLEN) tcpmssMangle(ns, skb, mss);
  if (headers !== null) traceHeaderChanges(skb, netOff, headers);
}

/** Clamps the MSS of TCP, and rejects other packets with DF that exceed `mtu`. Returns false if it dropped the packet. */
export function enforceMtu(ns: NetNs, skb: Skb, mtu: number): boolean {
  if (ipProtocol(skb.view, skb.netOff) === IPPROTO_TCP) {
    clampMss(ns, skb, mtu - IP_HLEN - TCP_HLEN);
    return true;
  }
  if (rec !== null) rec.limitLength(mtu - wireLength(skb));
  return wireLength(skb) <= mtu || !hasDf(skb) || rejectTooBig(ns, skb, mtu);
}

/** Applies the MTU of `dev` to a packet that has no route yet, as if it left there. Returns false if it dropped the packet. */
export function crossLink(skb: Skb, dev: NetDevice): boolean {
  const { ns, mtu } = dev;
  if (rec !== null) rec.limitLength(mtu - wireLength(skb));
  if (wireLength(skb) <= mtu) return true;
  if (rec !== null) rec.abort("a hairpin above the MTU");
  if (hasDf(skb)) {
    // Only a routed packet gets an ICMP error.
    skb.dst = new Dst(RTN_UNICAST, dev, 0, 0);
    return rejectTooBig(ns, skb, mtu);
  }
  // The output path fragments it to this size, like a packet that was reassembled.
  skb.fragMaxSize = mtu;
  return true;
}

const wireLength = (skb: Skb): number => skb.fragMaxSize || skb.tail - skb.gsoExcess - skb.netOff;

const hasDf = ({ view, netOff }: Skb): boolean => (ipFragOff(view, netOff) & IP_DF) !== 0;

function rejectTooBig(ns: NetNs, skb: Skb, mtu: number): false {
  icmpSend(ns, skb, ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED, mtu);
  skb.drop(DROP.PKT_TOO_BIG, mtu);
  return false;
}
