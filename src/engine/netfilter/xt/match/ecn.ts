/** The ecn match (libxt_ecn.c, net/netfilter/xt_ecn.c) tests the ECN bits of the IP and TCP headers. */

import type { Skb } from "../../../core/skb.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { ipTos } from "../../../wire/inet.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import { TCP_CWR, TCP_ECE, TCP_HLEN, tcpFlags } from "../../../wire/tcp.ts";
import { requireProtocol } from "../checks.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not, transportOffset } from "../packet.ts";

export interface EcnMatch {
  readonly name: "ecn";
  /** The TCP flags to test, and those among them that must be clear. */
  readonly flags: number;
  readonly notFlags: number;
  /** The IP ECN codepoint, or null to match any. */
  readonly ect: number | null;
  readonly notEct: boolean;
}

function matches({ flags, notFlags, ect, notEct }: EcnMatch, skb: Skb): boolean {
  const { view, data, tail } = skb;
  if (ect !== null && ((ipTos(view, data) & 3) === ect) === notEct) return false;
  if (flags === 0) return true;
  const off = transportOffset(skb);
  return tail - off >= TCP_HLEN && (tcpFlags(view, off) & flags) === (flags & ~notFlags);
}

export const ECN_MATCH: XtMatch<EcnMatch> = {
  name: "ecn",
  family: "both",
  options: [
    { name: "ecn-tcp-cwr", arg: false, invert: true },
    { name: "ecn-tcp-ece", arg: false, invert: true },
    { name: "ecn-ip-ect", arg: true, invert: true },
  ],
  noOptionError: "ECN match: some option required",
  init: () => ({ name: "ecn", flags: 0, notFlags: 0, ect: null, notEct: false }),
  parse: (opt, { flags, notFlags }) => {
    if (opt.name === "ecn-ip-ect") return { ect: numberOption("ecn", opt, 0, 3), notEct: opt.invert };
    const bit = opt.name === "ecn-tcp-cwr" ? TCP_CWR : TCP_ECE;
    return { flags: flags | bit, notFlags: notFlags | (opt.invert ? bit : 0) };
  },
  pure: true,
  cacheable: true,
  reads: () => "client",
  save: ({ flags, notFlags, ect, notEct }) =>
    ((flags & TCP_ECE) === 0 ? "" : `${not((notFlags & TCP_ECE) !== 0)} --ecn-tcp-ece`) +
    ((flags & TCP_CWR) === 0 ? "" : `${not((notFlags & TCP_CWR) !== 0)} --ecn-tcp-cwr`) +
    (ect === null ? "" : `${not(notEct)} --ecn-ip-ect ${ect}`),
  print: ({ flags, notFlags, ect, notEct }) =>
    " ECN match" +
    ((flags & TCP_ECE) === 0 ? "" : ` ${(notFlags & TCP_ECE) === 0 ? "" : "!"}ECE`) +
    ((flags & TCP_CWR) === 0 ? "" : ` ${(notFlags & TCP_CWR) === 0 ? "" : "!"}CWR`) +
    (ect === null ? "" : ` ${notEct ? "!" : ""}ECT=${ect}`),
  check: ({ flags }, ctx) => {
    if (flags !== 0)
      requireProtocol(ctx, IPPROTO_TCP, "ecn", "xt_ecn: cannot match TCP bits for non-tcp packets");
  },
  run: (spec) => (skb) => matchIf(matches(spec, skb)),
};
