/**
 * The VXLAN receive path, which decapsulates datagrams from the underlay socket (vxlan_rcv in
 * drivers/net/vxlan/vxlan_core.c).
 */

import { countRx, ethTypeTrans } from "../core/dev.ts";
import { DROP } from "../core/drop-reason.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import type { Skb } from "../core/skb.ts";
import { skbChecksumDecap } from "../core/skb-checksum.ts";
import { skbScrubPacket } from "../core/skb-scrub.ts";
import { TRACE_VXLAN_DECAP } from "../core/trace.ts";
import { innerHeaderLen } from "../inet/udp-tunnel.ts";
import type { UdpSock } from "../socket/udp-sock.ts";
import { ipEcnDecapsulate } from "../wire/ecn.ts";
import { ETH_HLEN, ethSrcHi, ethSrcLo } from "../wire/ethernet.ts";
import { ipSaddr, ipTos } from "../wire/inet.ts";
import { UDP_HLEN, udpCheck } from "../wire/udp.ts";
import { VXLAN_HF_VNI, VXLAN_HLEN, vxlanFlags, vxlanReserved, vxlanVni } from "../wire/vxlan.ts";
import { DECAP_STEP } from "./shared-steps.ts";
import type { VxlanSock } from "./vxlan-private.ts";
import { dropFromWrongVtep, vxlanSnoop } from "./vxlan-snoop.ts";

/** The socket's encap_rcv handler. `data` is at the UDP header. Always consumes the packet. */
export function vxlanRcv(sk: UdpSock, skb: Skb): boolean {
  const { view, netOff } = skb;
  const off = skb.transOff + UDP_HLEN;
  if (skb.tail < off + VXLAN_HLEN + ETH_HLEN || (vxlanFlags(view, off) & VXLAN_HF_VNI) === 0) {
    skb.drop(DROP.VXLAN_BAD_HEADER);
    return true;
  }
  const vni = vxlanVni(view, off);
  const vxlan = (sk.userData as VxlanSock).devs.get(vni);
  if (vxlan === undefined) {
    skb.drop(DROP.VXLAN_UNKNOWN_VNI);
    return true;
  }
  // No extensions are configured, so all other flags and reserved bits must be 0.
  if (vxlanFlags(view, off) !== VXLAN_HF_VNI || vxlanReserved(view, off) !== 0) {
    skb.drop(DROP.VXLAN_BAD_HEADER);
    return true;
  }
  const { dev } = vxlan;
  rec?.shared?.add(DECAP_STEP);
  if (rec !== null) rec.decap(off + VXLAN_HLEN + ETH_HLEN);
  const srcIp = ipSaddr(view, netOff);
  const outerTos = ipTos(view, netOff);
  skbScrubPacket(skb, vxlan.net !== dev.ns);
  skb.hash = 0;
  skbChecksumDecap(skb, udpCheck(view, off - UDP_HLEN) !== 0);
  skb.data = off + VXLAN_HLEN;
  ethTypeTrans(skb, dev);
  const headerLen = innerHeaderLen(dev.ns, skb.protocol);
  if (ethSrcHi(view, skb.macOff) === dev.addrHi && ethSrcLo(view, skb.macOff) === dev.addrLo) {
    skb.drop(DROP.VXLAN_SOURCE_MAC);
    return true;
  }
  if (vxlan.cfg.learning && vxlanSnoop(vxlan, skb, srcIp)) {
    dropFromWrongVtep(vxlan, skb, srcIp);
    return true;
  }
  if (headerLen !== 0 && skb.length >= headerLen && !ipEcnDecapsulate(view, skb.data, outerTos)) {
    vxlan.rxFrameErrors++;
    vxlan.rxErrors++;
    skb.drop(DROP.VXLAN_BAD_HEADER);
    return true;
  }
  if (skb.trace !== null) skb.trace.add(TRACE_VXLAN_DECAP, srcIp, vni, dev);
  countRx(dev, skb.length);
  dev.ns.kernel.netifRx(skb);
  return true;
}
