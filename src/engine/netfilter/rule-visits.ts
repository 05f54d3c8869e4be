/**
 * Says which conditions of a rule a packet has failed. A packet filter stops at the first, so this runs all of the rule's
 * compiled tests on the same packet, except those that keep state.
 */

import { interfaceMatches } from "../core/interface-pattern.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { Reads } from "../core/reads.ts";
import { ip6NetHandles } from "../libxtables/ip6-hosts.ts";
import { ipDaddr, ipFragOff, ipProtocol, ipSaddr } from "../wire/inet.ts";
import { IP_OFFSET } from "../wire/ipv4.ts";
import { ipMaskedEqual } from "./address-mask.ts";
import { lookup, nftEval } from "./nft/nft-chain.ts";
import {
  CONDITIONS,
  type NftExpr,
  X_LOOKUP,
  X_SET_CT_MARK,
  X_SET_FIELD,
  X_SET_MARK,
} from "./nft/nft-compile.ts";
import type { NftRule } from "./nft/nft-table.ts";
import { NftAddressMatch, NftMasked } from "./nft/nft-test.ts";
import {
  IPT_INV_DSTIP,
  IPT_INV_FRAG,
  IPT_INV_PROTO,
  IPT_INV_SRCIP,
  IPT_INV_VIA_IN,
  IPT_INV_VIA_OUT,
} from "./rule-spec.ts";
import type { HookState, RuleWatcher } from "./rule-watch.ts";
import type { Rule } from "./x-tables.ts";
import { MATCH_HOTDROP, MATCH_YES } from "./xt/extension.ts";
import { matchOf } from "./xt/find.ts";
import { type CompiledTable, R_MATCH_ALL, R_MATCH_ALL_END, R_STRIDE } from "./xt-compile.ts";

/** A condition in the header of an iptables rule, or the index of a match or of an nftables statement. */
export type RulePart = "src" | "dst" | "in" | "out" | "protocol" | "fragment" | number;

/** A packet has arrived at a rule. */
export interface RuleVisit {
  readonly rule: Rule | NftRule;
  readonly failed: readonly RulePart[];
  /** The conditions that depend on earlier packets, on chance, or on bytes in which the packets of a connection differ. */
  readonly unread: readonly RulePart[];
}

/** The result of a condition; null if it was not read. */
type Result = readonly [RulePart, boolean | null];

const isStateless = (reads: Reads | undefined): boolean =>
  reads === "path" || reads === "tuple" || reads === "client";

const visitOf = (rule: RuleVisit["rule"], results: readonly Result[]): RuleVisit => ({
  rule,
  failed: results.flatMap(([part, holds]) => (holds === false ? part : [])),
  unread: results.flatMap(([part, holds]) => (holds === null ? part : [])),
});

function iptablesVisit(
  state: HookState,
  { rules, matches }: CompiledTable,
  r: number,
  rule: Rule,
): RuleVisit {
  const { ns, skb, inDev, outDev } = state;
  const { view, data } = skb;
  const { ip } = rule.spec;
  const holds = (inversion: number, isEqual: boolean): boolean => isEqual === ((ip.invert & inversion) === 0);
  const isIn = (addr: number, [net, mask]: readonly number[]): boolean =>
    mask === 0 || ipMaskedEqual(addr, net, mask);
  const isVia = (pattern: string, dev: NetDevice | null): boolean =>
    pattern === "" || interfaceMatches(pattern, dev?.name ?? "");
  const src = ip.hosts6 === null ? [ip.src, ip.srcMask] : ip6NetHandles(ip.hosts6.src);
  const dst = ip.hosts6 === null ? [ip.dst, ip.dstMask] : ip6NetHandles(ip.hosts6.dst);
  const hasProtocol = ip.proto === 0 || holds(IPT_INV_PROTO, ipProtocol(view, data) === ip.proto);
  const extensions = matches
    .slice(rules[r + R_MATCH_ALL], rules[r + R_MATCH_ALL_END])
    .map(({ spec, test }): Result => {
      const index = rule.spec.matches.indexOf(spec);
      if (!isStateless(matchOf(spec).reads?.(spec))) return [index, null];
      const result = test(skb, ns, inDev, outDev);
      return [index, result === MATCH_HOTDROP ? null : result === MATCH_YES];
    });
  return visitOf(rule, [
    ["src", holds(IPT_INV_SRCIP, isIn(ipSaddr(view, data), src))],
    ["dst", holds(IPT_INV_DSTIP, isIn(ipDaddr(view, data), dst))],
    ["in", holds(IPT_INV_VIA_IN, isVia(ip.inIface, inDev))],
    ["out", holds(IPT_INV_VIA_OUT, isVia(ip.outIface, outDev))],
    ["protocol", hasProtocol],
    ["fragment", !ip.fragment || holds(IPT_INV_FRAG, (ipFragOff(view, data) & IP_OFFSET) !== 0)],
    ...extensions,
  ]);
}

/** Returns whether an expression lets its rule go on, without its side effects. */
function exprResult({ ns, skb, inDev, outDev }: HookState, expr: NftExpr): boolean | null {
  const { kind, selector, second, keys, test, store } = expr;
  if (store === null && !CONDITIONS.has(kind)) return true;
  const inputs =
    test instanceof NftMasked || test instanceof NftAddressMatch
      ? [test.selector]
      : [selector, second, test, ...keys];
  if (!inputs.every((one) => one === null || isStateless(one.reads))) return null;
  if (store !== null && kind !== X_LOOKUP) return Boolean(lookup(expr, ns, skb, inDev, outDev));
  return nftEval(expr, ns, skb, inDev, outDev) === 0;
}

function nftablesVisit(state: HookState, rule: NftRule, exprs: readonly NftExpr[]): RuleVisit {
  // A condition after a statement that changes the packet would see another packet.
  const change = exprs.findIndex(({ kind }) => [X_SET_MARK, X_SET_CT_MARK, X_SET_FIELD].includes(kind));
  const isLate = ({ kind, store }: NftExpr, i: number): boolean =>
    change >= 0 && i > change && (store !== null || CONDITIONS.has(kind));
  return visitOf(
    rule,
    exprs.map((expr, i) => [i, isLate(expr, i) ? null : exprResult(state, expr)]),
  );
}

/** Returns a watcher that reports each arrival of a traced packet at a wanted rule. */
export function ruleVisitor(
  isWanted: (rule: RuleVisit["rule"], state: HookState) => boolean,
  report: (visit: RuleVisit, state: HookState) => void,
): RuleWatcher {
  return {
    iptables(state, program, first, last) {
      for (let r = first; r <= last; r += R_STRIDE) {
        const { rule } = program.origins[r / R_STRIDE];
        if (rule !== null && isWanted(rule, state)) report(iptablesVisit(state, program, r, rule), state);
      }
    },
    nftables(state, { rules }, program, first, last) {
      for (let i = first; i <= last && i < rules.length; i++)
        if (isWanted(rules[i], state)) report(nftablesVisit(state, rules[i], program[i]), state);
    },
  };
}
