/** The tcpmss match (libxt_tcpmss.c, net/netfilter/xt_tcpmss.c) tests a segment's MSS option. */

import type { Skb } from "../../../core/skb.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { numberRangeOption } from "../../../libxtables/values.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import { tcpDoff } from "../../../wire/tcp.ts";
import { requireProtocol } from "../checks.ts";
import { MATCH_HOTDROP, type MatchResult, matchIf, type XtMatch } from "../extension.ts";
import { not, type Range, rangeText, transportOffset } from "../packet.ts";
import { findTcpOption } from "../tcp-option.ts";

export interface TcpmssMatch {
  readonly name: "tcpmss";
  readonly range: Range;
  readonly invert: boolean;
}

const TCPOPT_MSS = 2;
const TCPOLEN_MSS = 4;

function matches({ range, invert }: TcpmssMatch, skb: Skb): MatchResult {
  const off = transportOffset(skb);
  const { view } = skb;
  if (skb.tail - off < 20) return MATCH_HOTDROP;
  const headerLen = tcpDoff(view, off);
  if (headerLen < 20 || skb.tail - off < headerLen) return MATCH_HOTDROP;
  const at = findTcpOption(view, off, headerLen, TCPOPT_MSS);
  if (at < 0 || at + TCPOLEN_MSS > off + headerLen || view.getUint8(at + 1) !== TCPOLEN_MSS)
    return matchIf(invert);
  const mss = view.getUint16(at + 2);
  return matchIf((mss >= range[0] && mss <= range[1]) !== invert);
}

export const TCPMSS_MATCH: XtMatch<TcpmssMatch> = {
  name: "tcpmss",
  family: "both",
  options: [{ name: "mss", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "tcpmss", range: [0, 0xffff], invert: false }),
  parse: (opt) => {
    const range = numberRangeOption("tcpmss", opt, 0xffff);
    if (range[1] < range[0]) parameterProblem("tcpmss: invalid range given");
    return { range, invert: opt.invert };
  },
  reads: () => "client",
  save: ({ range, invert }) => `${not(invert)} --mss ${rangeText(range)}`,
  print: ({ range, invert }) => ` tcpmss match ${invert ? "!" : ""}${rangeText(range)}`,
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_TCP, "tcpmss"),
  run: (spec) => (skb) => matches(spec, skb),
};
