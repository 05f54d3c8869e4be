/** The udp match (libxt_udp.c, net/netfilter/xt_tcpudp.c). */

import type { Skb } from "../../../core/skb.ts";
import { portRangeOption } from "../../../libxtables/values.ts";
import { IPPROTO_UDP } from "../../../wire/ipv4.ts";
import { udpDport, udpSport } from "../../../wire/udp.ts";
import { requireProtocol } from "../checks.ts";
import { MATCH_HOTDROP, MATCH_NO, type MatchResult, matchIf, type XtMatch } from "../extension.ts";
import { ANY_PORT, fragmentOffset, type Range, transportOffset } from "../packet.ts";
import { INV_DPORT, INV_SPORT, PORT_OPTIONS, portInRange, printPorts, savePorts } from "../ports.ts";

export interface UdpMatch {
  readonly name: "udp";
  readonly sports: Range;
  readonly dports: Range;
  /** XT_UDP_INV_*: {@link INV_SPORT}, {@link INV_DPORT}. */
  readonly invert: number;
}

function matches({ sports, dports, invert }: UdpMatch, skb: Skb): MatchResult {
  if (fragmentOffset(skb) !== 0) return MATCH_NO;
  const { view } = skb;
  const off = transportOffset(skb);
  if (skb.tail - off < 8) return MATCH_HOTDROP;
  return matchIf(
    portInRange(udpSport(view, off), sports, (invert & INV_SPORT) !== 0) &&
      portInRange(udpDport(view, off), dports, (invert & INV_DPORT) !== 0),
  );
}

export const UDP: XtMatch<UdpMatch> = {
  name: "udp",
  family: "both",
  options: PORT_OPTIONS,
  init: () => ({ name: "udp", sports: ANY_PORT, dports: ANY_PORT, invert: 0 }),
  parse: (opt, { invert }) =>
    opt.name === "source-port"
      ? { sports: portRangeOption("udp", opt), invert: invert | (opt.invert ? INV_SPORT : 0) }
      : { dports: portRangeOption("udp", opt), invert: invert | (opt.invert ? INV_DPORT : 0) },
  cacheable: true,
  sharedReads: ({ sports, dports }) => ({ sports: [sports], dports: [dports] }),
  reads: () => "tuple",
  save: ({ sports, dports, invert }) =>
    savePorts("sport", sports, (invert & INV_SPORT) !== 0) +
    savePorts("dport", dports, (invert & INV_DPORT) !== 0),
  print: ({ sports, dports, invert }, numeric) =>
    " udp" +
    printPorts("spt", sports, (invert & INV_SPORT) !== 0, "udp", numeric) +
    printPorts("dpt", dports, (invert & INV_DPORT) !== 0, "udp", numeric),
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_UDP, "udp"),
  run: (spec) => (skb) => matches(spec, skb),
};
