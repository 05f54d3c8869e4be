/**
 * The SYNPROXY target (libxt_SYNPROXY.c, net/ipv4/netfilter/ipt_SYNPROXY.c) answers SYNs on behalf of a
 * server.
 */

import { numberOption } from "../../../libxtables/values.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { type SynproxyOffer, synproxyEnable, synproxyReceive } from "../../synproxy.ts";
import { FWD, IN, requireProtocol } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface SynproxyTarget extends SynproxyOffer {
  readonly name: "SYNPROXY";
}

const MAX = 0xffffffff;

/** Returns the options in print order, without dashes. */
function optionList({ sackPerm, timestamp, wscale, mss, ecn }: SynproxyTarget): string[] {
  return [
    sackPerm ? "sack-perm" : "",
    timestamp ? "timestamp" : "",
    wscale === null ? "" : `wscale ${wscale}`,
    mss === null ? "" : `mss ${mss}`,
    ecn ? "ecn" : "",
  ].filter((word) => word !== "");
}

export const SYNPROXY: XtTarget<SynproxyTarget> = {
  name: "SYNPROXY",
  family: "both",
  lacksIpv6: () => true,
  options: [
    { name: "sack-perm", arg: false },
    { name: "timestamp", arg: false },
    { name: "wscale", arg: true },
    { name: "mss", arg: true },
    { name: "ecn", arg: false },
  ],
  init: () => ({ name: "SYNPROXY", sackPerm: false, timestamp: false, ecn: false, wscale: null, mss: null }),
  parse: (opt) => {
    if (opt.name === "sack-perm") return { sackPerm: true };
    if (opt.name === "timestamp") return { timestamp: true };
    if (opt.name === "ecn") return { ecn: true };
    const value = numberOption("SYNPROXY", opt, 0, MAX);
    return opt.name === "wscale" ? { wscale: value & 0xff } : { mss: value & 0xffff };
  },
  save: (spec) =>
    optionList(spec)
      .map((word) => ` --${word}`)
      .join(""),
  print: (spec) =>
    ` SYNPROXY ${optionList(spec)
      .map((word) => `${word} `)
      .join("")}`,
  hooks: IN | FWD,
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_TCP, "SYNPROXY"),
  holds: () => HOLDS_CONNTRACK,
  start: (_, ns) => synproxyEnable(ns),
  run: (spec) => (skb, ns) => synproxyReceive(ns, skb, spec) ?? XT_CONTINUE,
};
