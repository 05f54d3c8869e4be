/**
 * The xfrm interface (net/xfrm/xfrm_interface_core.c), for route-based IPsec. Packets that are routed to it
 * use the policies and states with its ID. xfrm/xfrm-input.ts has the receive path.
 */

import { SysError } from "../../util/errors.ts";
import { countTx } from "../core/dev.ts";
import { DROP, type DropReason } from "../core/drop-reason.ts";
import { Dst, RTN_UNICAST } from "../core/dst.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { type DeviceOps, IFF_NOARP, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { dropsIpv6 } from "../core/opaque.ts";
import type { Skb } from "../core/skb.ts";
import { skbScrubPacket } from "../core/skb-scrub.ts";
import { snmpInc } from "../core/snmp.ts";
import { icmpSendOptions } from "../ipv4/icmp.ts";
import { xfrmPostRouting } from "../ipv4/ip-output.ts";
import { skbUpdatePmtu } from "../ipv4/route/route-exception.ts";
import { ETH_P_IP } from "../wire/ethernet.ts";
import { ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED, ICMP_HOST_UNREACH } from "../wire/icmp.ts";
import { IP_DF, IP_HLEN, ipDaddr, ipFragOff } from "../wire/ipv4.ts";
import { xfrmLookup } from "../xfrm/xfrm-lookup.ts";
import { xfrmOf } from "../xfrm/xfrm-net.ts";
import { decodeSession } from "../xfrm/xfrm-selector.ts";
import { icmpNdoSend } from "./ip-tunnel-xmit.ts";

/** The private state of the device (struct xfrm_if). */
export interface XfrmInterface {
  /** The namespace with the policies and states: the one in which the device was created. */
  readonly net: NetNs;
  readonly ifId: number;
  /** Stands in for the route of a frame that was written directly to the device. */
  readonly linkRoute: Dst;
  rxErrors: number;
  txErrors: number;
  txCarrierErrors: number;
}

const xfrmiOps: DeviceOps = {
  kind: "xfrm",
  reads: "path",
  keepsDst: true,
  xmit: xfrmiXmit,
  uninit: xfrmiUninit,
};

/**
 * Creates an xfrm interface in the down state. `lower` is only displayed. Throws EINVAL if `ifId` is 0, and
 * EEXIST if the name or the ID is in use.
 */
export function xfrmiNewlink(
  ns: NetNs,
  name: string,
  ifId: number,
  lower: NetDevice | null,
  ifindex: number,
): NetDevice {
  if (ifId === 0) throw new SysError("EINVAL", "Error: if_id must be non zero.");
  const { interfaces } = xfrmOf(ns);
  if (interfaces.has(ifId)) throw new SysError("EEXIST", name);
  const dev = ns.addDevice(name, xfrmiOps, IFF_NOARP, 1500, ifindex);
  dev.hardHeaderLen = 0;
  dev.operState = "UNKNOWN";
  dev.linkNs = ns;
  dev.linkIndex = lower?.ifindex ?? 0;
  const linkRoute = new Dst(RTN_UNICAST, dev, 0, 0);
  dev.priv = {
    net: ns,
    ifId,
    linkRoute,
    rxErrors: 0,
    txErrors: 0,
    txCarrierErrors: 0,
  } satisfies XfrmInterface;
  interfaces.set(ifId, dev);
  ns.exits.push(() => dev.ns.removeDevice(dev));
  return dev;
}

/** Returns a device's xfrm state, or null if it is not an xfrm interface. */
export function xfrmiOf(dev: NetDevice): XfrmInterface | null {
  return dev.ops === xfrmiOps ? (dev.priv as XfrmInterface) : null;
}

function xfrmiUninit(dev: NetDevice): void {
  const { net, ifId } = dev.priv as XfrmInterface;
  xfrmOf(net).interfaces.delete(ifId);
}

/** Applies the interface's policies to a packet (xfrm_lookup_with_ifid). */
function lookUp({ net, ifId, linkRoute }: XfrmInterface, skb: Skb, dev: NetDevice): Dst {
  const xfrm = xfrmOf(net);
  decodeSession(xfrm.flow, skb, skb.mark, dev.linkIndex);
  return xfrmLookup(xfrm, skb.dst ?? linkRoute, ifId);
}

/** Encrypts and consumes a packet with `data` at the IP header (xfrmi_xmit, xfrmi_xmit2). */
function xfrmiXmit(skb: Skb, dev: NetDevice): void {
  const xi = dev.priv as XfrmInterface;
  if (dropsIpv6(dev.ns, skb, "an xfrm interface")) return;
  if (skb.protocol !== ETH_P_IP || skb.length < IP_HLEN) {
    dropTx(xi, skb, DROP.UNHANDLED_PROTO);
    return;
  }
  skb.netOff = skb.data;
  const dst = lookUp(xi, skb, dev);
  const refusal = dst.xfrm?.refusal;
  if (dst.xfrm === null || refusal) {
    if (refusal) snmpInc(xi.net, refusal.counter);
    xi.txCarrierErrors++;
    icmpSendOptions(dev.ns, skb, ICMP_DEST_UNREACH, ICMP_HOST_UNREACH, 0, null);
    dropTx(xi, skb, refusal?.reason ?? DROP.XFRM_STATE);
    return;
  }
  if (dst.dev === dev) {
    dropTx(xi, skb, DROP.LOOP);
    return;
  }
  const daddr = ipDaddr(skb.view, skb.data);
  const mtu = dst.xfrm.mtu(daddr);
  if (rec !== null) rec.limitLength(mtu - skb.length);
  if (skb.length > mtu) {
    skbUpdatePmtu(skb, dev, daddr, mtu);
    if ((ipFragOff(skb.view, skb.data) & IP_DF) !== 0) {
      icmpNdoSend(skb, ICMP_FRAG_NEEDED, mtu);
      dropTx(xi, skb, DROP.PKT_TOO_BIG, mtu);
      return;
    }
  }
  const { length, ipvsProperty } = skb;
  skbScrubPacket(skb, xi.net !== dev.ns);
  // Unlike other tunnels, this one keeps the flag (xfrmi_scrub_packet).
  skb.ipvsProperty = ipvsProperty && xi.net === dev.ns;
  skb.macOff = -1;
  skb.dev = dst.dev;
  skb.dst = dst;
  if (xfrmPostRouting(skb, dst.dev)) countTx(dev, length);
  else xi.txErrors++;
}

function dropTx(xi: XfrmInterface, skb: Skb, reason: DropReason, exceededMtu = 0): void {
  xi.txErrors++;
  skb.dev!.txDropped++;
  skb.drop(reason, exceededMtu);
}
