/** ICMPv6 input (icmpv6_rcv and icmpv6_notify in net/ipv6/icmp.c). */

import { noteFlooded } from "../core/cloud-multicast.ts";
import { DROP } from "../core/drop-reason.ts";
import { RTN_MULTICAST } from "../core/dst.ts";
import type { Skb } from "../core/skb.ts";
import { MIB, MIB_ICMP_IN, snmpInc } from "../core/snmp.ts";
import type { NetProtocol } from "../inet/inet-net.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import { ipv4UpdatePmtu } from "../ipv4/route/route-pmtu.ts";
import { ICMP_HLEN, icmpCode, icmpRest, icmpType } from "../wire/icmp.ts";
import { ICMPV6_ECHO_REQUEST, ICMPV6_PKT_TOOBIG, icmpv6IsError, isNdiscType } from "../wire/icmpv6.ts";
import { ipFragOff, ipHeaderLen, ipProtocol, isIp6Header, l4ChecksumOk } from "../wire/inet.ts";
import { IP_OFFSET } from "../wire/ipv4.ts";
import { IP6_HLEN } from "../wire/ipv6.ts";
import { icmpv6EchoReply } from "./icmpv6.ts";
import { type Ipv6Net, ipv6Of } from "./ipv6-net.ts";
import { ndiscRcv } from "./ndisc.ts";

function icmpv6Rcv(skb: Skb): void {
  const net = ipv6Of(skb.dev!.ns);
  const { view, data, length } = skb;
  skb.snapshot();
  snmpInc(net, MIB.IcmpInMsgs);
  const isIntact = l4ChecksumOk(view, skb.netOff, data, length);
  if (!isIntact || length < ICMP_HLEN) {
    if (!isIntact) snmpInc(net, MIB.IcmpInCsumErrors);
    snmpInc(net, MIB.IcmpInErrors);
    skb.drop(isIntact ? DROP.PKT_TOO_SMALL : DROP.BAD_CSUM);
    return;
  }
  const type = icmpType(view, data);
  snmpInc(net, MIB_ICMP_IN + type);
  if (isNdiscType(type)) {
    ndiscRcv(skb);
    return;
  }
  if (icmpv6IsError(type)) notify(net, skb, type);
  else if (type === ICMPV6_ECHO_REQUEST && answersEcho(net, skb)) {
    noteFlooded(skb);
    icmpv6EchoReply(net, skb);
  }
  skb.consume();
}

function answersEcho({ sysctls }: Ipv6Net, skb: Skb): boolean {
  return (
    sysctls.icmpEchoIgnoreAll === 0 &&
    (skb.dst!.type !== RTN_MULTICAST || sysctls.icmpEchoIgnoreMulticast === 0)
  );
}

/** Delivers an error to the transport of the quoted packet, and to raw sockets. */
function notify(net: Ipv6Net, skb: Skb, type: number): void {
  const { view, data, tail } = skb;
  const quoted = data + ICMP_HLEN;
  if (
    tail < quoted + IP6_HLEN ||
    !isIp6Header(view, quoted) ||
    tail < quoted + ipHeaderLen(view, quoted) + 8
  ) {
    snmpInc(net, MIB.IcmpInErrors);
    return;
  }
  if ((ipFragOff(view, quoted) & IP_OFFSET) !== 0) return;
  const code = icmpCode(view, data);
  const info = icmpRest(view, data);
  skb.data = quoted;
  net.protocols[ipProtocol(view, quoted)]?.err(skb, type, code, info);
  ipv4Of(net.ns).rawErr?.(skb, type, code, info);
  skb.data = data;
}

export const icmpv6Protocol: NetProtocol = {
  rcv: icmpv6Rcv,
  err(skb, type, _code, info) {
    if (type === ICMPV6_PKT_TOOBIG) ipv4UpdatePmtu(skb.dev!.ns, skb, info);
  },
};
