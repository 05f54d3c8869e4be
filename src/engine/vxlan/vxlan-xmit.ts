/** The VXLAN transmit path (vxlan_xmit and vxlan_xmit_one in drivers/net/vxlan/vxlan_core.c). */

import { CloudMulticast, cloudOf, type MulticastUse } from "../core/cloud-multicast.ts";
import { countRx, countTx } from "../core/dev.ts";
import { DROP } from "../core/drop-reason.ts";
import { type Dst, RTN_LOCAL, RTN_MULTICAST } from "../core/dst.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { udpFlowSrcPort } from "../core/flow-dissector.ts";
import { skbFinishOffloads } from "../core/gso.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { PACKET_HOST, type Skb } from "../core/skb.ts";
import { skbChecksumEncap, skbEncapSum } from "../core/skb-checksum.ts";
import { skbScrubPacket } from "../core/skb-scrub.ts";
import { TRACE_PMTUD, TRACE_VXLAN_ENCAP } from "../core/trace.ts";
import { isVlanProtocol, VLAN_HLEN } from "../core/vlan.ts";
import { ip6BuildHeader } from "../inet/ip6-header.ts";
import { innerHeaderLen, udpTunnelPrepare } from "../inet/udp-tunnel.ts";
import { ipSelectIdent } from "../ipv4/ip-ident.ts";
import { ipBuildHeader, ipDefaultTtl } from "../ipv4/ip-output.ts";
import { ipTunnelOut } from "../ipv4/ip-tunnel-out.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import { routeSource, skbSetRoute } from "../ipv4/route/route.ts";
import { dstMtu, skbUpdatePmtu } from "../ipv4/route/route-exception.ts";
import { ipRouteOutputFlow } from "../ipv4/route/route-xfrm.ts";
import { csumFold, pseudoHeaderSum } from "../wire/checksum.ts";
import { ipTunnelEcnEncap } from "../wire/ecn.ts";
import {
  ETH_HLEN,
  ETH_P_ARP,
  ETH_P_IP,
  ETH_P_IPV6,
  ethDstHi,
  ethDstLo,
  ethType,
  ethTypeBefore,
} from "../wire/ethernet.ts";
import { ipDaddr, ipTos, ipTtl, isIp6Header } from "../wire/inet.ts";
import { IP6_LOOPBACK, ipIsMulticast, ipNeedsZone } from "../wire/ip-address.ts";
import { IP_DF, IPPROTO_UDP, ipFragOff } from "../wire/ipv4.ts";
import { setUdpCheck, UDP_HLEN, writeUdp } from "../wire/udp.ts";
import { VXLAN_HLEN, vxlanWrite } from "../wire/vxlan.ts";
import { EncapStep } from "./shared-steps.ts";
import type { VxlanRdst } from "./vxlan-fdb.ts";
import { iptunnelPmtudBuildIcmp, iptunnelPmtudCheckIcmp } from "./vxlan-pmtu.ts";
import { type VxlanDev, vxlanHeadroom, vxlanNetOf, vxlanSockKey } from "./vxlan-private.ts";
import { arpReduce, neighReduce } from "./vxlan-proxy.ts";
import { vxlanSnoop } from "./vxlan-snoop.ts";

const VXLAN_DF_SET = 1;
const VXLAN_DF_INHERIT = 2;
const INADDR_LOOPBACK = 0x7f000001;

const GROUP: MulticastUse = {
  what: "VXLAN's multicast",
  effect: "filters",
  remedy: "list the peers with `bridge fdb append`",
};

/** Transmits a frame with `data` at the inner Ethernet header (ndo_start_xmit). Consumes the packet. */
export function vxlanXmit(skb: Skb, dev: NetDevice): void {
  const vxlan = dev.priv as VxlanDev;
  const { view, data } = skb;
  if (vxlan.cfg.proxy && ethType(view, data) === ETH_P_ARP) {
    arpReduce(vxlan, skb);
    return;
  }
  const is6 = dev.ns.ipv6 !== null && ethType(view, data) === ETH_P_IPV6;
  if (is6 && vxlan.cfg.proxy && neighReduce(vxlan, skb)) return;
  const { sim } = dev.ns.kernel;
  const dstHi = ethDstHi(view, data);
  const entry = vxlan.fdb.findMac(dstHi, ethDstLo(view, data), sim) ?? vxlan.fdb.findMac(0, 0, sim);
  if (entry === null) {
    if (vxlan.cfg.l2miss && (dstHi & 0x100) === 0) vxlan.l2Misses++;
    dev.txDropped++;
    skb.drop(DROP.VXLAN_NO_REMOTE);
    return;
  }
  const { remotes } = entry;
  if ((dstHi & 0x100) !== 0 || ipIsMulticast(remotes[0].ip)) watchGroup(vxlan, remotes);
  if (vxlan.cloudGroup !== null && (dstHi & 0x100) === 0) vxlan.cloudGroup.meet();
  for (let i = 1; i < remotes.length; i++) vxlanXmitOne(vxlan, skb.clone(), remotes[i]);
  vxlanXmitOne(vxlan, skb, remotes[0]);
}

/** Unicast frames depend on what a flood has taught the device and its hosts, however long ago that was. */
function watchGroup(vxlan: VxlanDev, remotes: readonly VxlanRdst[]): void {
  const lower = remotes[0].via ?? vxlan.cfg.lower;
  if (remotes.length === 1 && ipIsMulticast(remotes[0].ip) && lower !== null && cloudOf(lower) !== null)
    vxlan.cloudGroup ??= new CloudMulticast(lower, GROUP);
  else vxlan.cloudGroup = null;
}

/** Encapsulates a frame for one VTEP and sends it in the underlay. Consumes the packet. */
function vxlanXmitOne(vxlan: VxlanDev, skb: Skb, rdst: VxlanRdst): void {
  const { dev, cfg, net } = vxlan;
  const isComplete = vlanInetPrepare(net, skb);
  if (!isComplete || rdst.ip === 0) {
    dev.txDropped++;
    skb.drop(isComplete ? DROP.VXLAN_NO_REMOTE : DROP.PKT_TOO_SMALL);
    return;
  }
  const srcPort = vxlanSrcPort(vxlan, skb, rdst);
  const dst = rdstRoute(vxlan, rdst, skb.mark, srcPort);
  if (dst === null || dst.dev === dev) {
    vxlan.txErrors++;
    if (dst === null && ipv4Of(net).fl4.error === "ENETUNREACH") vxlan.txCarrierErrors++;
    skb.drop(dst === null ? DROP.IP_NOROUTE : DROP.LOOP);
    return;
  }
  if (dst.type === RTN_LOCAL && rdst.port === cfg.dstPort) {
    encapBypassIfLocal(vxlan, skb, rdst);
    return;
  }
  const mtu = dstMtu(net, dst, rdst.ip) - vxlanHeadroom(cfg.family);
  const length = skb.length - skb.gsoExcess - ETH_HLEN;
  if (rec !== null) rec.limitLength(mtu - length);
  if (length > mtu && tunnelTooBig(vxlan, skb, mtu)) return;
  udpTunnelPrepare(skb);
  if (cfg.family === 6 && skb.csumStart !== 0) buildWithoutOffloads(vxlan, skb, rdst, dst, srcPort);
  else vxlanBuildSkb(vxlan, skb, rdst, dst, srcPort);
}

/** IPv6 has no offloads, so those of an inner IPv4 packet end here. */
function buildWithoutOffloads(vxlan: VxlanDev, skb: Skb, rdst: VxlanRdst, dst: Dst, srcPort: number): void {
  if (rec !== null) rec.abort("an offload that a tunnel over IPv6 lacks");
  skbFinishOffloads(skb, skb.netOff, null, (frame) => vxlanBuildSkb(vxlan, frame, rdst, dst, srcPort));
}

/**
 * Returns the route to a VTEP (vxlan_get_route). It is cached unless a mark, a TOS or an IPsec
 * policy could affect it.
 */
function rdstRoute({ dev, cfg, net }: VxlanDev, rdst: VxlanRdst, mark: number, srcPort: number): Dst | null {
  const underlay = ipv4Of(net);
  const { routeGeneration } = underlay;
  const isCacheable = mark === 0 && cfg.tos === 0 && underlay.xfrm === null;
  if (isCacheable && rdst.dst !== null && rdst.dstGeneration === routeGeneration) return rdst.dst;
  const zone = ipNeedsZone(rdst.ip) ? (cfg.lower?.ifindex ?? 0) : 0;
  const oif = rdst.via !== null && cfg.family === 4 ? rdst.via.ifindex : zone;
  const fl4 = underlay.fl4
    .initOutput(rdst.ip, cfg.local, oif, mark, 0)
    .setTransport(IPPROTO_UDP, srcPort, rdst.port);
  const dst = ipRouteOutputFlow(underlay, fl4);
  if (dst !== null && cfg.family === 6 && (cfg.local || routeSource(dst, rdst.ip)) === 0) return null;
  if (isCacheable && dst !== null && dst.dev !== dev) {
    rdst.dst = dst;
    rdst.dstGeneration = routeGeneration;
  }
  return dst;
}

/** Returns the outer source port, which is derived from the inner flow hash. */
function vxlanSrcPort({ dev, cfg, net }: VxlanDev, skb: Skb, rdst: VxlanRdst): number {
  const { localPortRange } = ipv4Of(dev.ns);
  const ranged = cfg.portMin < cfg.portMax;
  const min = ranged ? cfg.portMin : localPortRange[0];
  const max = ranged ? cfg.portMax : localPortRange[1];
  if (cfg.family === 6) rec?.shared?.abort("a tunnel over IPv6");
  rec?.shared?.add(new EncapStep(skb, net.kernel.hashKey, min, max, rdst.port));
  return udpFlowSrcPort(skb, ethType(skb.view, skb.data), net.kernel.hashKey, min, max);
}

/**
 * Handles a packet that is too big for the underlay (skb_tunnel_check_pmtu). Returns true if it was turned
 * into an ICMP error.
 */
function tunnelTooBig(vxlan: VxlanDev, skb: Skb, mtu: number): boolean {
  const { dev } = vxlan;
  const off = skb.data + ETH_HLEN;
  const isIp = innerHeaderLen(dev.ns, ethType(skb.view, skb.data)) !== 0;
  if (isIp) skbUpdatePmtu(skb, dev, ipDaddr(skb.view, off), mtu);
  if (dev.bridgePort === null) return false;
  if (skb.pktType === PACKET_HOST && !dev.ns.kernel.tunnelReportsMtuToHost) return false;
  if (!isIp || !iptunnelPmtudCheckIcmp(skb, off, mtu)) return false;
  if (skb.trace !== null) skb.trace.add(TRACE_PMTUD, mtu, isIp6Header(skb.view, off) ? 1 : 0, null);
  // The buffer becomes the error, so nothing else reports that its data is lost.
  skb.pool.onDrop?.(skb, DROP.PKT_TOO_BIG);
  iptunnelPmtudBuildIcmp(skb, mtu);
  vxlanEncapBypass(vxlan, vxlan, skb, false);
  return true;
}

/**
 * Pushes the VXLAN, UDP and IP headers and sends the packet (vxlan_build_skb, udp_tunnel_xmit_skb,
 * iptunnel_xmit).
 */
function vxlanBuildSkb(vxlan: VxlanDev, skb: Skb, rdst: VxlanRdst, dst: Dst, srcPort: number): void {
  const { dev, cfg, net } = vxlan;
  const { view } = skb;
  const inner = skb.data;
  const { netOff } = skb;
  const macLen = netOff - inner;
  const innerTos = innerHeaderLen(net, ethTypeBefore(view, netOff)) !== 0 ? ipTos(view, netOff) : 0;
  const df = cfg.df === VXLAN_DF_INHERIT ? innerDf(net, skb, inner) : cfg.df === VXLAN_DF_SET;
  const tos = ipTunnelEcnEncap(cfg.tos === 1 ? innerTos : cfg.tos, innerTos);
  const chosenTtl = cfg.ttlInherit ? innerTtl(net, skb) : cfg.ttl || (dst.type === RTN_MULTICAST ? 1 : 0);
  const ttl = chosenTtl || ipDefaultTtl(dst, rdst.ip);
  const saddr = cfg.local !== 0 ? cfg.local : routeSource(dst, rdst.ip);
  const innerLength = skb.length - macLen;
  skbScrubPacket(skb, net !== dev.ns);
  skbChecksumEncap(skb);
  vxlanWrite(view, skb.push(VXLAN_HLEN), rdst.vni);
  const udp = skb.push(UDP_HLEN);
  const length = skb.length;
  writeUdp(view, udp, srcPort, rdst.port, length);
  if (cfg.family === 6 ? !cfg.zeroCsum6Tx : cfg.udpCsum) {
    const sum = pseudoHeaderSum(saddr, rdst.ip, IPPROTO_UDP, length);
    // Around a GSO packet, the checksum stays unfinished until the packet is segmented (udp_set_csum).
    const check = skb.gsoSize !== 0 ? ~csumFold(sum) & 0xffff : csumFold(skbEncapSum(skb, udp, netOff, sum));
    setUdpCheck(view, udp, check);
  }
  if (cfg.family === 6) {
    // The receiver decides whether a missing checksum is valid.
    if (cfg.zeroCsum6Tx) skb.csumLevel = 0;
    ip6BuildHeader(skb, saddr, rdst.ip, IPPROTO_UDP, tos, ttl, false);
  } else {
    const id = ipSelectIdent(net, saddr, rdst.ip, IPPROTO_UDP, skb.gsoSegs);
    ipBuildHeader(skb, saddr, rdst.ip, IPPROTO_UDP, tos, ttl, df, id);
  }
  if (rec !== null) rec.encap(skb.data);
  if (skb.trace !== null) skb.trace.add(TRACE_VXLAN_ENCAP, rdst.ip, rdst.vni, dev);
  skb.macOff = -1;
  skb.dev = dst.dev;
  skbSetRoute(skb, dst, rdst.ip);
  if (ipTunnelOut(net, skb)) countTx(dev, innerLength);
  else dev.txDropped++;
}

/**
 * Sets `netOff` to after any VLAN tags (skb_vlan_inet_prepare). Returns false if the IP header is truncated.
 */
function vlanInetPrepare(ns: NetNs, skb: Skb): boolean {
  const { view, tail } = skb;
  let off = skb.data + ETH_HLEN;
  while (isVlanProtocol(ethTypeBefore(view, off)) && off + VLAN_HLEN <= tail) off += VLAN_HLEN;
  skb.netOff = off;
  return off + innerHeaderLen(ns, ethTypeBefore(view, off)) <= tail;
}

/** Returns 0 for a frame that is not IP. */
function innerTtl(ns: NetNs, { view, netOff }: Skb): number {
  if (rec !== null) rec.abort("an inherited TTL");
  return innerHeaderLen(ns, ethTypeBefore(view, netOff)) === 0 ? 0 : ipTtl(view, netOff);
}

function innerDf(ns: NetNs, { view }: Skb, inner: number): boolean {
  if (ethType(view, inner) === ETH_P_IPV6) return ns.ipv6 !== null;
  return ethType(view, inner) === ETH_P_IP && (ipFragOff(view, inner + ETH_HLEN) & IP_DF) !== 0;
}

/** Delivers a frame for a local VTEP directly to the device with its VNI (encap_bypass_if_local). */
function encapBypassIfLocal(vxlan: VxlanDev, skb: Skb, rdst: VxlanRdst): void {
  const to = vxlanNetOf(vxlan.net).socks.get(vxlanSockKey(vxlan.cfg))?.devs.get(rdst.vni);
  if (to === undefined) {
    vxlan.txErrors++;
    skb.drop(DROP.VXLAN_UNKNOWN_VNI);
    return;
  }
  vxlanEncapBypass(vxlan, to, skb, true);
}

/**
 * Makes `to` receive a frame without encapsulation (vxlan_encap_bypass). `data` is at the Ethernet header.
 */
function vxlanEncapBypass(from: VxlanDev, to: VxlanDev, skb: Skb, snoop: boolean): void {
  skb.pktType = PACKET_HOST;
  skb.dev = to.dev;
  skb.macOff = skb.data;
  skb.protocol = ethType(skb.view, skb.data);
  skb.data += ETH_HLEN;
  skb.dst = null;
  if (snoop && to.cfg.learning) vxlanSnoop(to, skb, to.cfg.family === 6 ? IP6_LOOPBACK : INADDR_LOOPBACK);
  countTx(from.dev, skb.length);
  countRx(to.dev, skb.length);
  to.dev.ns.kernel.netifRx(skb);
}
