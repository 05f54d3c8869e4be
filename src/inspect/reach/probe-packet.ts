/** Builds the packets of a probe: a TCP handshake, or two small datagrams. */

import { ethTypeTrans } from "../../engine/core/dev.ts";
import { DROP } from "../../engine/core/drop-reason.ts";
import { RTN_LOCAL } from "../../engine/core/dst.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Skb } from "../../engine/core/skb.ts";
import { vlanPushInside } from "../../engine/core/vlan.ts";
import { ip6BuildHeader } from "../../engine/inet/ip6-header.ts";
import { ipBuildHeader, ipLocalOut } from "../../engine/ipv4/ip-output.ts";
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { inetAddrType, ipRouteOutputKey, skbSetRoute } from "../../engine/ipv4/route/route.ts";
import { skbXfrmLookup } from "../../engine/ipv4/route/route-xfrm.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { ETH_HLEN, setEthDst, setEthSrc, setEthType } from "../../engine/wire/ethernet.ts";
import { ipHeaderLen, ipProtocol, ipTotLen, l4ChecksumSet } from "../../engine/wire/inet.ts";
import { ipNeedsZone } from "../../engine/wire/ip-address.ts";
import { ALL_ADDRESSES, familyOfNumber, type IpNumber, ipOfNumber } from "../../engine/wire/ip-number.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { TCP_ACK, TCP_HLEN, TCP_SYN, writeTcp } from "../../engine/wire/tcp.ts";
import { UDP_HLEN, writeUdp } from "../../engine/wire/udp.ts";
import type { Inlet } from "../../lab/import/entrances.ts";
import { OUTSIDE_MAC } from "../../lab/import/outside.ts";
import { DESTINATION } from "../../lab/rules/ranges.ts";

const SEQUENCE = 1000;
const PAYLOAD = [0, 0, 0, 0];
/** Firewalls drop a SYN that looks forged, so a probe has the window and the options of Linux: MSS, SACK, timestamps and scaling. */
export const SYN_WINDOW = 64_240;
export const SYN_OPTIONS = [2, 4, 0x05, 0xb4, 4, 2, 8, 10, 0, 0, 0, 1, 0, 0, 0, 0, 1, 3, 3, 7];
/** Two NOPs, and the timestamps. */
const ACK_OPTIONS = [1, 1, 8, 10, 0, 0, 0, 1, 0, 0, 0, 1];

const SEGMENTS = {
  request: { flags: TCP_SYN, seq: SEQUENCE, ack: 0, options: SYN_OPTIONS },
  reply: { flags: TCP_SYN | TCP_ACK, seq: SEQUENCE, ack: SEQUENCE + 1, options: SYN_OPTIONS },
  ack: { flags: TCP_ACK, seq: SEQUENCE + 1, ack: SEQUENCE + 1, options: ACK_OPTIONS },
};
export type Step = keyof typeof SEGMENTS;

/** Reports whether a packet of the probe is outside all tunnels. `data` is at its IP header. */
export const isBareProbe = ({ view, data }: Skb): boolean =>
  // No tunnel uses TCP, and TCPMSS can lengthen a SYN.
  ipProtocol(view, data) === IPPROTO_TCP ||
  ipTotLen(view, data) === ipHeaderLen(view, data) + UDP_HLEN + PAYLOAD.length;

/** Fills an empty packet. `header` has the source, destination, source port and port. */
export function buildProbe(
  skb: Skb,
  protocol: number,
  header: readonly IpNumber[],
  step: Step,
  ttl: number,
): void {
  const [saddr, daddr, sport, dport] = header.map(ipOfNumber);
  const { flags, seq, ack, options } = SEGMENTS[step];
  const [fixed, rest] = protocol === IPPROTO_TCP ? [TCP_HLEN, options] : [UDP_HLEN, PAYLOAD];
  const length = fixed + rest.length;
  const off = skb.put(length);
  const { view } = skb;
  if (protocol !== IPPROTO_TCP) writeUdp(view, off, sport, dport, length);
  else writeTcp(view, off, sport, dport, seq, ack, length, flags, SYN_WINDOW);
  skb.bytes.set(rest, off + fixed);
  if (familyOfNumber(header[0]) === 6) ip6BuildHeader(skb, saddr, daddr, protocol, 0, ttl, false);
  else ipBuildHeader(skb, saddr, daddr, protocol, 0, ttl, true, 0);
  l4ChecksumSet(view, skb.data);
}

/** Hands a probe to a host as a frame for its device `dev`, whatever the destination address is. */
export function receiveProbe(skb: Skb, dev: NetDevice, { port, vlans }: Inlet): void {
  const off = skb.push(ETH_HLEN);
  setEthDst(skb.view, off, dev.addrHi, dev.addrLo);
  setEthSrc(skb.view, off, OUTSIDE_MAC.hi, OUTSIDE_MAC.lo);
  setEthType(skb.view, off, skb.protocol);
  for (const { protocol, id } of vlans.toReversed()) {
    skb.vlanProto = protocol;
    skb.vlanTci = id;
    vlanPushInside(skb);
  }
  ethTypeTrans(skb, port);
  port.ns.kernel.netifRx(skb);
}

/** Routes a probe as a socket of `ns` would, through `dev` if that is given. Returns false if there is no route. */
export function routeProbe(
  skb: Skb,
  ns: NetNs,
  dev: NetDevice | null,
  protocol: number,
  header: readonly IpNumber[],
): boolean {
  const [saddr, daddr, sport, dport] = header.map(ipOfNumber);
  const net = ipv4Of(ns);
  const source = inetAddrType(ns, saddr) === RTN_LOCAL ? saddr : 0;
  const flow = net.fl4
    .initOutput(daddr, source, dev?.ifindex ?? 0, skb.mark, 0)
    .setTransport(protocol, sport, dport);
  // Routing would take `::` for 0.0.0.0.
  const dst = header[DESTINATION] === ALL_ADDRESSES[6][0] ? null : ipRouteOutputKey(net, flow);
  if (dst !== null) skbSetRoute(skb, dst, daddr);
  return dst !== null;
}

/** Sends a probe as `sock` would. `zone` is the link of a link-local destination. */
export function sendProbe(
  skb: Skb,
  sock: Sock,
  protocol: number,
  header: readonly IpNumber[],
  zone: NetDevice | null,
): void {
  const { ns } = sock;
  skb.sk = sock;
  const dev = sock.boundDev ?? (ipNeedsZone(ipOfNumber(header[DESTINATION])) ? zone : null);
  if (!routeProbe(skb, ns, dev, protocol, header)) {
    skb.drop(DROP.IP_NOROUTE);
    return;
  }
  skbXfrmLookup(ns, skb);
  ipLocalOut(ns, skb);
}
