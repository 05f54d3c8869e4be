/** UDP output (udp_sendmsg and udp_send_skb in net/ipv4/udp.c; __ip_make_skb in net/ipv4/ip_output.c). */

import { SysError } from "../../util/errors.ts";
import type { WmemOwner } from "../core/net-device.ts";
import { NETIF_F_HW_CSUM } from "../core/netdev-features.ts";
import { skbChecksumDefer } from "../core/skb-checksum.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import { inetOfAddr } from "../inet/inet-net.ts";
import { ipOptionsBuild, ipOptionsHop } from "../ipv4/ip-options.ts";
import { ipSendSkb } from "../ipv4/ip-output.ts";
import { skbSetRoute } from "../ipv4/route/route.ts";
import { dstMtu } from "../ipv4/route/route-exception.ts";
import { csumFold, csumPartial, pseudoHeaderSum } from "../wire/checksum.ts";
import { ipBaseHeaderLen } from "../wire/inet.ts";
import { isIp6 } from "../wire/ip-address.ts";
import { IP_HLEN, IPPROTO_UDP } from "../wire/ipv4.ts";
import { setUdpCheck, UDP_HLEN, writeUdp } from "../wire/udp.ts";
import { IP_PMTUDISC_DO, IP_PMTUDISC_PROBE, type Sock, type SockError } from "./sock.ts";
import {
  ipDontFragment,
  skBuildHeader,
  skDestination,
  skRouteDst,
  skSource,
  skXfrmLookup,
} from "./sock-route.ts";

/**
 * Builds and sends one datagram. Throws EMSGSIZE if it is too long and the socket forbids fragmentation,
 * EPERM if a netfilter rule drops it, or a routing error.
 */
export function udpSendSkb(
  sk: Sock & {
    broadcast: boolean;
    recvErr: boolean;
    sendBuffer?: WmemOwner | null;
    pushError(error: SockError): void;
  },
  data: Uint8Array,
  to: number,
  dport: number,
): void {
  const { opt } = sk;
  const daddr = skDestination(sk, to);
  const hop = ipOptionsHop(opt, daddr);
  const optlen = opt === null ? 0 : opt.optlen;
  const dst = skXfrmLookup(sk, skRouteDst(sk, hop, sk.broadcast, dport), hop, sk.sport, dport);
  const source = skSource(sk, dst, hop);
  const udpLen = data.length + UDP_HLEN;
  // In transport mode, IPv6 compares a datagram with the MTU outside ESP (ip6_setup_cork).
  const mtu =
    sk.pmtuDisc === IP_PMTUDISC_PROBE ? dst.dev.mtu : dstMtu(sk.ns, isIp6(daddr) ? dst.plain : dst, daddr);
  const fits = udpLen + ipBaseHeaderLen(daddr) + optlen <= mtu;
  if (!fits && sk.pmtuDisc >= IP_PMTUDISC_DO) {
    sk.pushError({ errno: "EMSGSIZE", type: 0, code: 0, info: mtu - optlen, offender: 0, ttl: 0, dport });
    throw new SysError("EMSGSIZE");
  }
  const df = fits && ipDontFragment(sk, dst, hop);
  const skb = sk.ns.kernel.pool.alloc(udpLen + IP_HLEN + optlen);
  skb.data += IP_HLEN + optlen;
  skb.tail = skb.data;
  const off = skb.put(udpLen);
  const view = skb.view;
  writeUdp(view, off, sk.sport, dport, udpLen);
  skb.bytes.set(data, off + UDP_HLEN);
  const defers = (dst.dev.features & NETIF_F_HW_CSUM) !== 0 && fits && opt === null && !isIp6(daddr);
  if (!defers) {
    const sum = csumPartial(view, off, udpLen, pseudoHeaderSum(source, daddr, IPPROTO_UDP, udpLen));
    setUdpCheck(view, off, csumFold(sum));
  }
  skb.csumLevel = 1;
  skb.sender = sk.sendBuffer ?? null;
  skb.isMeasured = sk.isMeasured;
  skbSetRoute(skb, dst, hop);
  skBuildHeader(sk, skb, source, daddr, hop, df, df && sk.pmtuDisc >= IP_PMTUDISC_DO);
  if (opt !== null) ipOptionsBuild(sk.ns, skb, opt, daddr);
  if (defers) skbChecksumDefer(skb);
  ipSendSkb(sk.ns, skb, sk.recvErr);
  snmpInc(inetOfAddr(sk.ns, daddr), MIB.UdpOutDatagrams);
}
