/** Sends neighbour discovery messages (RFC 4861, net/ipv6/ndisc.c). */

import { mix32 } from "../../util/hash.ts";
import { DROP } from "../core/drop-reason.ts";
import { IFF_LOOPBACK, IFF_NOARP } from "../core/net-device.ts";
import type { Skb } from "../core/skb.ts";
import { KERNEL } from "../core/skb.ts";
import type { NeighOps } from "../inet/neigh-table.ts";
import { NUD_NOARP } from "../inet/neighbour.ts";
import { writeIcmp } from "../wire/icmp.ts";
import {
  ICMPV6_ADDR_UNREACH,
  ICMPV6_DEST_UNREACH,
  NDISC_NEIGHBOUR_ADVERTISEMENT,
  NDISC_NEIGHBOUR_SOLICITATION,
  NDISC_ROUTER_SOLICITATION,
} from "../wire/icmpv6.ts";
import { ipDaddr } from "../wire/inet.ts";
import { IP6_ALL_ROUTERS, type IpAddr, ip6Word, ipIsMulticast, writeIp6 } from "../wire/ip-address.ts";
import {
  NA_ROUTER,
  ND_OPT_NONCE,
  ND_OPT_SOURCE_LL_ADDR,
  ND_OPT_TARGET_LL_ADDR,
  ND_OPT_UNIT,
  ND_TARGET,
  NDISC_HOP_LIMIT,
  ndiscHeaderLen,
  solicitedNode,
} from "../wire/ndisc.ts";
import { icmpv6Push, icmpv6Send } from "./icmpv6.ts";
import { type Inet6Addr, type Inet6Device, in6DevOf, isTentative } from "./inet6-device.ts";
import { ipv6Of } from "./ipv6-net.ts";
import { ip6SelectSource } from "./source-address.ts";

const OPTIONS_ROOM = 5 * ND_OPT_UNIT;

export function newMessage({ dev }: Inet6Device, type: number, flags: number, target: IpAddr): Skb {
  const length = ndiscHeaderLen(type);
  const skb = dev.ns.kernel.pool.alloc(length + OPTIONS_ROOM);
  skb.daemon = KERNEL;
  const at = skb.put(length);
  skb.bytes.fill(0, at, at + length);
  writeIcmp(skb.view, at, type, 0, flags);
  if (target !== 0) writeIp6(skb.view, at + ND_TARGET, target);
  return skb;
}

function putOption(skb: Skb, type: number, hi: number, lo: number): void {
  const at = skb.put(ND_OPT_UNIT);
  skb.view.setInt32(at, (type << 24) | (1 << 16) | hi);
  skb.view.setInt32(at + 4, lo);
}

/** Sends a message on the link, whatever the routes say. `option` is the type under which it names the sender's MAC, or 0. */
export function ndiscSend(in6: Inet6Device, skb: Skb, saddr: IpAddr, daddr: IpAddr, option: number): void {
  const { dev, conf } = in6;
  if (option !== 0 && dev.hardHeaderLen !== 0) putOption(skb, option, dev.addrHi, dev.addrLo);
  icmpv6Push(
    skb,
    ipIsMulticast(daddr) ? in6.multicastDst : in6.onlinkDst,
    saddr,
    daddr,
    conf.ndiscTclass,
    NDISC_HOP_LIMIT,
  );
}

/** Asks whether another host has a tentative address. The nonce identifies a looped copy (RFC 7527). */
export function sendDadProbe(in6: Inet6Device, { local, nonce }: Inet6Addr): void {
  const skb = newMessage(in6, NDISC_NEIGHBOUR_SOLICITATION, 0, local);
  if (nonce !== 0) putOption(skb, ND_OPT_NONCE, mix32(nonce) & 0xffff, nonce);
  ndiscSend(in6, skb, 0, solicitedNode(local), 0);
}

export function sendRouterSolicitation(in6: Inet6Device): void {
  const skb = newMessage(in6, NDISC_ROUTER_SOLICITATION, 0, 0);
  ndiscSend(in6, skb, in6.linkLocal, IP6_ALL_ROUTERS, ND_OPT_SOURCE_LL_ADDR);
}

/** Advertises an own, anycast or proxied address (ndisc_send_na). `flags` are NA_SOLICITED and NA_OVERRIDE. */
export function sendAdvertisement(
  in6: Inet6Device,
  daddr: IpAddr,
  target: IpAddr,
  flags: number,
  withMac: boolean,
): void {
  const isOwn = in6.find(target) !== null;
  const saddr = isOwn ? target : ip6SelectSource(ipv6Of(in6.dev.ns), in6, daddr);
  if (saddr === 0) return;
  const isRouter = in6.conf.forwarding !== 0 && (isOwn || in6.anycasts.includes(target));
  const skb = newMessage(in6, NDISC_NEIGHBOUR_ADVERTISEMENT, flags | (isRouter ? NA_ROUTER : 0), target);
  ndiscSend(
    in6,
    skb,
    saddr,
    daddr,
    withMac || (isOwn && in6.conf.forceTllao !== 0) ? ND_OPT_TARGET_LL_ADDR : 0,
  );
}

export const NDISC_OPS: NeighOps = {
  family: 6,
  name: "ndisc_cache",
  construct(_ns, n) {
    const isMulticast = ipIsMulticast(n.ip);
    if (!isMulticast && (n.dev.flags & (IFF_NOARP | IFF_LOOPBACK)) === 0) return;
    n.haHi = isMulticast ? 0x3333 : n.dev.addrHi;
    n.haLo = isMulticast ? ip6Word(n.ip, 3) : n.dev.addrLo;
    n.nudState = NUD_NOARP;
  },
  solicit({ dev, ip, probes, parms }, packetSource) {
    const in6 = in6DevOf(dev)!;
    const own = in6.find(packetSource);
    const saddr = own === null || isTentative(own) ? in6.linkLocal : packetSource;
    const isUnicast = probes < parms.ucastSolicit;
    if (saddr === 0 || (!isUnicast && probes < parms.ucastSolicit + parms.appSolicit)) return;
    const skb = newMessage(in6, NDISC_NEIGHBOUR_SOLICITATION, 0, ip);
    ndiscSend(in6, skb, saddr, isUnicast ? ip : solicitedNode(ip), ND_OPT_SOURCE_LL_ADDR);
  },
  errorReport(skb) {
    icmpv6Send(skb.dev!.ns, skb, ICMPV6_DEST_UNREACH, ICMPV6_ADDR_UNREACH, 0);
    // The path MTU ends with its next hop (ip6_link_failure).
    if (skb.dst?.exceptions?.delete(ipDaddr(skb.view, skb.netOff))) ipv6Of(skb.dev!.ns).flushRoutes();
    skb.drop(DROP.NEIGH_FAILED);
  },
};
