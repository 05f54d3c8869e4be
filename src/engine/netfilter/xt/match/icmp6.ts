/** The ip6tables icmp6 match (libip6t_icmp6.c, net/netfilter/xt_tcpudp.c). */

import { ICMP_HLEN, icmpCode, icmpType } from "../../../wire/icmp.ts";
import { IPPROTO_ICMPV6 } from "../../../wire/ipv4.ts";
import { requireProtocol } from "../checks.ts";
import type { XtMatch } from "../extension.ts";
import { MATCH_HOTDROP, MATCH_NO, matchIf } from "../extension.ts";
import { fragmentOffset, not, type Range, transportOffset } from "../packet.ts";
import { type IcmpNames, icmpListing, icmpOperands } from "./icmp.ts";

export interface Icmp6Match {
  readonly name: "icmp6";
  readonly type: number;
  readonly codes: Range;
  readonly invert: boolean;
}

export const ICMP6_NAMES: IcmpNames = [
  ["destination-unreachable", 1, 0, 255],
  ["no-route", 1, 0, 0],
  ["communication-prohibited", 1, 1, 1],
  ["beyond-scope", 1, 2, 2],
  ["address-unreachable", 1, 3, 3],
  ["port-unreachable", 1, 4, 4],
  ["failed-policy", 1, 5, 5],
  ["reject-route", 1, 6, 6],
  ["packet-too-big", 2, 0, 255],
  ["time-exceeded", 3, 0, 255],
  ["ttl-exceeded", 3, 0, 255],
  ["ttl-zero-during-transit", 3, 0, 0],
  ["ttl-zero-during-reassembly", 3, 1, 1],
  ["parameter-problem", 4, 0, 255],
  ["bad-header", 4, 0, 0],
  ["unknown-header-type", 4, 1, 1],
  ["unknown-option", 4, 2, 2],
  ["echo-request", 128, 0, 255],
  ["ping", 128, 0, 255],
  ["echo-reply", 129, 0, 255],
  ["pong", 129, 0, 255],
  ["router-solicitation", 133, 0, 255],
  ["router-advertisement", 134, 0, 255],
  ["neighbour-solicitation", 135, 0, 255],
  ["neighbor-solicitation", 135, 0, 255],
  ["neighbour-advertisement", 136, 0, 255],
  ["neighbor-advertisement", 136, 0, 255],
  ["redirect", 137, 0, 255],
];

export const ICMP6: XtMatch<Icmp6Match> = {
  name: "icmp6",
  family: "ip6",
  options: [{ name: "icmpv6-type", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "icmp6", type: 0, codes: [0, 255], invert: false }),
  parse: ({ value, invert }) => ({ ...icmpOperands(value, ICMP6_NAMES, "ICMPv6"), invert }),
  save: ({ type, codes: [low, high], invert }) =>
    `${not(invert)} --icmpv6-type ${type}${low === 0 && high === 255 ? "" : `/${low}`}`,
  print: (spec, numeric) => ` ipv6-icmp${icmpListing(spec, ICMP6_NAMES, numeric)}`,
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_ICMPV6, "icmp6"),
  reads: () => "path",
  run:
    ({ type, codes: [low, high], invert }) =>
    (skb) => {
      if (fragmentOffset(skb) !== 0) return MATCH_NO;
      const off = transportOffset(skb);
      if (skb.tail - off < ICMP_HLEN) return MATCH_HOTDROP;
      const code = icmpCode(skb.view, off);
      return matchIf((icmpType(skb.view, off) === type && code >= low && code <= high) !== invert);
    },
};
