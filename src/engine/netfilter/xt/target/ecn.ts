/** The ECN target (libipt_ECN.c, net/ipv4/netfilter/ipt_ECN.c) sets or clears ECN bits. */

import { NF_DROP } from "../../../core/hooks.ts";
import type { Skb } from "../../../core/skb.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { csumReplace2 } from "../../../wire/checksum.ts";
import { IPPROTO_TCP, ipProtocol, ipTos } from "../../../wire/ipv4.ts";
import { TCP_CHECK, TCP_CWR, TCP_ECE, TCP_HLEN, tcpFlags } from "../../../wire/tcp.ts";
import { requireProtocol } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";
import { transportOffset } from "../packet.ts";
import { changeTos } from "./tos.ts";

export interface EcnTarget {
  readonly name: "ECN";
  /** The TCP flags to write, and their new values. */
  readonly mask: number;
  readonly flags: number;
  /** The IP ECN codepoint, or null to leave it unchanged. */
  readonly ect: number | null;
}

const BOTH = TCP_ECE | TCP_CWR;

/** Rewrites the TCP flags. Returns false if the header is truncated. */
function changeFlags(skb: Skb, mask: number, flags: number): boolean {
  const off = transportOffset(skb);
  if (skb.tail - off < TCP_HLEN) return false;
  const now = (tcpFlags(skb.view, off) & ~mask) | flags;
  const old = skb.view.getUint16(off + 12);
  const word = (old & 0xff00) | now;
  if (word === old) return true;
  skb.view.setUint16(off + 12, word);
  csumReplace2(skb.view, off + TCP_CHECK, old, word);
  return true;
}

export const ECN: XtTarget<EcnTarget> = {
  name: "ECN",
  family: "ip",
  options: [
    { name: "ecn-tcp-remove", arg: false, excludes: ["ecn-tcp-cwr", "ecn-tcp-ece"] },
    { name: "ecn-tcp-cwr", arg: true, excludes: ["ecn-tcp-remove"] },
    { name: "ecn-tcp-ece", arg: true, excludes: ["ecn-tcp-remove"] },
    { name: "ecn-ip-ect", arg: true },
  ],
  noOptionError: "ECN target: An operation is required",
  init: () => ({ name: "ECN", mask: 0, flags: 0, ect: null }),
  parse: (option, { mask, flags }) => {
    if (option.name === "ecn-tcp-remove") return { mask: BOTH, flags: 0 };
    if (option.name === "ecn-ip-ect") return { ect: numberOption("ECN", option, 0, 3) };
    const bit = option.name === "ecn-tcp-ece" ? TCP_ECE : TCP_CWR;
    const set = numberOption("ECN", option, 0, 1) === 1;
    return { mask: mask | bit, flags: flags | (set ? bit : 0) };
  },
  cacheable: true,
  reads: () => "path",
  save: ({ mask, flags, ect }) => {
    if (mask === BOTH && flags === 0 && ect === null) return " --ecn-tcp-remove";
    return (
      ((mask & TCP_ECE) === 0 ? "" : ` --ecn-tcp-ece ${(flags & TCP_ECE) === 0 ? 0 : 1}`) +
      ((mask & TCP_CWR) === 0 ? "" : ` --ecn-tcp-cwr ${(flags & TCP_CWR) === 0 ? 0 : 1}`) +
      (ect === null ? "" : ` --ecn-ip-ect ${ect}`)
    );
  },
  print: ({ mask, flags, ect }) => {
    if (mask === BOTH && flags === 0 && ect === null) return " ECN TCP remove";
    return (
      " ECN" +
      ((mask & TCP_ECE) === 0 ? "" : ` ECE=${(flags & TCP_ECE) === 0 ? 0 : 1}`) +
      ((mask & TCP_CWR) === 0 ? "" : ` CWR=${(flags & TCP_CWR) === 0 ? 0 : 1}`) +
      (ect === null ? "" : ` ECT codepoint=${ect}`)
    );
  },
  table: "mangle",
  check: ({ mask }, ctx) => {
    if (mask !== 0) requireProtocol(ctx, IPPROTO_TCP, "ECN", "ipt_ECN: cannot use operation on non-tcp rule");
  },
  run:
    ({ mask, flags, ect }) =>
    (skb) => {
      const { view, data } = skb;
      if (ect !== null) changeTos(skb, (ipTos(view, data) & ~3) | ect);
      if (mask !== 0 && ipProtocol(view, data) === IPPROTO_TCP && !changeFlags(skb, mask, flags))
        return NF_DROP;
      return XT_CONTINUE;
    },
};
