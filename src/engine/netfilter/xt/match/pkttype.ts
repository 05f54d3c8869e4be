/** The pkttype match (libxt_pkttype.c, net/netfilter/xt_pkttype.c) tests the link-layer destination type. */

import { PACKET_BROADCAST, PACKET_LOOPBACK, PACKET_MULTICAST, type Skb } from "../../../core/skb.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { ipDaddr, isIp6Header } from "../../../wire/inet.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface PkttypeMatch {
  readonly name: "pkttype";
  /** One of PACKET_*. */
  readonly type: number;
  readonly invert: boolean;
}

/** Type names, indexed by PACKET_*. */
const NAMES: readonly string[] = ["unicast", "broadcast", "multicast", "otherhost"];
const SHORT: Readonly<Record<string, string>> = { bcast: "broadcast", mcast: "multicast", host: "unicast" };

/** Returns the packet type. A looped-back packet is classified by its destination address. */
function packetType({ pktType, view, data }: Skb): number {
  if (pktType !== PACKET_LOOPBACK) return pktType;
  return isIp6Header(view, data) || ipDaddr(view, data) >>> 28 === 0xe ? PACKET_MULTICAST : PACKET_BROADCAST;
}

export const PKTTYPE: XtMatch<PkttypeMatch> = {
  name: "pkttype",
  family: "both",
  options: [{ name: "pkt-type", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "pkttype", type: 0, invert: false }),
  parse: ({ value, invert }) => {
    const word = value.toLowerCase();
    const type = NAMES.indexOf(SHORT[word] ?? word);
    if (type < 0) parameterProblem(`Bad packet type '${value}'`);
    return { type, invert };
  },
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: ({ type, invert }) => `${not(invert)} --pkt-type ${NAMES[type]}`,
  print: ({ type, invert }) => ` PKTTYPE ${invert ? "!=" : "="} ${NAMES[type]}`,
  run:
    ({ type, invert }) =>
    (skb) =>
      matchIf((packetType(skb) === type) !== invert),
};
