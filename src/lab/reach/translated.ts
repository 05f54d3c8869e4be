/** Finds the addresses that a host's rules translate or divert, although it may not own them. */

import { NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import * as nft from "../../engine/netfilter/nft/nft-compile.ts";
import type { NftStatement } from "../../engine/netfilter/nft/nft-rule.ts";
import { type Selector, tupleIndexOf } from "../../engine/netfilter/nft/nft-selector.ts";
import { elementsOf, lookupOf } from "../../engine/netfilter/nft/nft-set.ts";
import { type NftTable, nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { IPT_INV_DSTIP } from "../../engine/netfilter/rule-spec.ts";
import { type Rule, xtOf } from "../../engine/netfilter/x-tables.ts";
import {
  DESTINATION,
  maskedRange,
  pairsOf,
  type Range,
  type Ranges,
  rangesOf,
  single,
  sizeOf,
  union,
} from "./ranges.ts";
import { conditionsOf, termsOf } from "./watch/matches.ts";

const TRANSLATES = /^(?:DNAT|REDIRECT|NETMAP)$/;
/** A larger set is a negation or a wildcard, which the host's own addresses stand for. */
const MAX_SIZE = 2 ** 24;

function ruleDestinations({ spec: { ip, matches }, chain }: Rule): Ranges[] {
  const conditions = matches.flatMap(
    (spec) => conditionsOf(spec) ?? termsOf(spec, chain.table.ns)?.flat() ?? [],
  );
  return [
    (ip.invert & IPT_INV_DSTIP) === 0 ? (maskedRange(ip.dst, ip.dstMask) ?? []) : [],
    ...conditions.filter(({ field }) => field === DESTINATION).map(({ set }) => set),
  ];
}

function iptablesDestinations(ns: NetNs): Ranges[] {
  const found: Ranges[] = [];
  for (const table of xtOf(ns).tables.filter(({ family, name }) => family === "ip" && name === "nat")) {
    const names = new Set(["PREROUTING"]);
    for (const name of names)
      for (const rule of table.chain(name)?.rules ?? []) {
        const { target } = rule.spec;
        if (target?.name === "chain") names.add(target.chain);
        if (target?.name === "chain" || TRANSLATES.test(target?.name ?? ""))
          found.push(...ruleDestinations(rule));
      }
  }
  return found;
}

function exprDestinations(table: NftTable, expr: nft.NftExpr, statement: NftStatement): Ranges {
  const isDestination = (selector: Selector | null): boolean =>
    selector !== null && tupleIndexOf(selector) === DESTINATION;
  const use = lookupOf(statement);
  const index = use?.keys.findIndex(isDestination) ?? -1;
  if (expr.negate) return [];
  if (index >= 0) return rangesOf(elementsOf(table, use!).map(({ key }) => key[index] as Range));
  if (isDestination(expr.second)) return single(expr.secondValue);
  if (!nft.COMPARISONS.has(expr.kind) || !isDestination(expr.selector)) return [];
  return expr.kind === nft.X_RANGES ? rangesOf(pairsOf([...expr.ranges])) : single(expr.value);
}

function nftablesDestinations(table: NftTable): Ranges[] {
  const found: Ranges[] = [];
  const bases = table.chains.filter(({ base }) => base?.type === "nat" && base.hook === NF_INET_PRE_ROUTING);
  const reached = new Set(bases);
  const translates = ({ target, index }: nft.NftExpr): boolean =>
    TRANSLATES.test((target ?? index?.targets[0])?.spec.name ?? "");
  // A verdict map may lead to any regular chain, so their own NAT rules count too.
  const visit = (chain: NftTable["chains"][number], followsJumps: boolean): void => {
    for (const [i, exprs] of (chain.program ?? nft.compileChain(chain)).entries()) {
      const jumps = followsJumps
        ? exprs.filter((expr) => expr.chain !== null || expr.kind === nft.X_VMAP)
        : [];
      for (const jump of jumps) if (jump.chain !== null) reached.add(jump.chain);
      if (jumps.length > 0 || exprs.some(translates))
        found.push(...exprs.map((expr, n) => exprDestinations(table, expr, chain.rules[i].statements[n])));
    }
  };
  for (const chain of reached) visit(chain, true);
  if (reached.size > 0)
    for (const chain of table.chains) if (chain.base === null && !reached.has(chain)) visit(chain, false);
  return found;
}

export const translatedAddresses = (ns: NetNs): Ranges =>
  union(
    [...iptablesDestinations(ns), ...nftOf(ns).tables.flatMap(nftablesDestinations)].filter(
      (set) => sizeOf(set) <= MAX_SIZE,
    ),
  );
