/** The TCPMSS target (libxt_TCPMSS.c, net/netfilter/xt_TCPMSS.c). */

import { NF_DROP } from "../../../core/hooks.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import type { RuleSpec } from "../../rule-spec.ts";
import { forbidHooks, IN, PRE, rejectRuleWithLog, requireProtocol } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";
import { INV_FLAGS } from "../match/tcp.ts";
import { CLAMP, tcpmssMangle } from "./tcpmss-mangle.ts";

export interface TcpmssTarget {
  readonly name: "TCPMSS";
  /** The MSS, or {@link CLAMP} to derive it from the path MTU. */
  readonly mss: number;
}

/** The largest IP packet, minus its header. */
const MAX_SET_MSS = 0xffff - 20;
const SYN = 0x02;
const CLAMP_HOOKS_ERROR =
  "xt_TCPMSS: path-MTU clamping only supported in FORWARD, OUTPUT and POSTROUTING hooks";

/** Reports whether the rule matches only segments with SYN set. */
function matchesSyn({ matches }: RuleSpec): boolean {
  return matches.some(
    (match) => match.name === "tcp" && (match.flagCmp & SYN) !== 0 && (match.invert & INV_FLAGS) === 0,
  );
}

export const TCPMSS: XtTarget<TcpmssTarget> = {
  name: "TCPMSS",
  family: "both",
  options: [
    { name: "set-mss", arg: true },
    { name: "clamp-mss-to-pmtu", arg: false },
  ],
  noOptionError: "TCPMSS target: At least one parameter is required",
  init: () => ({ name: "TCPMSS", mss: 0 }),
  parse: (opt) => ({ mss: opt.name === "set-mss" ? numberOption("TCPMSS", opt, 0, MAX_SET_MSS) : CLAMP }),
  reads: () => "path",
  save: ({ mss }) => (mss === CLAMP ? " --clamp-mss-to-pmtu" : ` --set-mss ${mss}`),
  print: ({ mss }) => (mss === CLAMP ? " TCPMSS clamp to PMTU" : ` TCPMSS set ${mss}`),
  check: ({ mss }, ctx) => {
    requireProtocol(ctx, IPPROTO_TCP, "TCPMSS");
    if (mss === CLAMP) forbidHooks(ctx, PRE | IN, "TCPMSS", CLAMP_HOOKS_ERROR);
    if (!matchesSyn(ctx.spec)) rejectRuleWithLog(ctx, "TCPMSS", "xt_TCPMSS: Only works on TCP SYN packets");
  },
  run:
    ({ mss }) =>
    (skb, ns) =>
      tcpmssMangle(ns, skb, mss) ? XT_CONTINUE : NF_DROP,
};
