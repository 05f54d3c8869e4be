/** Finds the addresses that a host's rules translate or divert, although it may not own them. */

import { NF_INET_PRE_ROUTING } from "../../../engine/core/hooks.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import * as nft from "../../../engine/netfilter/nft/nft-compile.ts";
import type { NftStatement } from "../../../engine/netfilter/nft/nft-rule.ts";
import { type Selector, tupleIndexOf } from "../../../engine/netfilter/nft/nft-selector.ts";
import { elementsOf, lookupOf } from "../../../engine/netfilter/nft/nft-set.ts";
import { type NftTable, nftOf } from "../../../engine/netfilter/nft/nft-table.ts";
import { NftAddressMatch } from "../../../engine/netfilter/nft/nft-test.ts";
import { type Rule, xtOf } from "../../../engine/netfilter/x-tables.ts";
import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import { translates } from "../../../lab/rules/action.ts";
import {
  DESTINATION,
  ofFamilies,
  pairsOf,
  type Ranges,
  rangesOf,
  single,
  sizeOf,
  union,
} from "../../../lab/rules/ranges.ts";
import { conditionsOf } from "../../../lab/rules/tuple-conditions.ts";
import { headerAddresses } from "../watch/iptables.ts";
import { termsOf } from "../watch/matches.ts";
import { programOf, rangeOfPart } from "../watch/nftables.ts";

/** A larger set is a negation or a wildcard, which the host's own addresses stand for. */
const MAX_SIZE = { 4: 2 ** 24, 6: 2 ** 96 };

export function ruleDestinations({ spec: rule, chain }: Rule): Ranges[] {
  const { range, isInverted } = headerAddresses(rule)[DESTINATION];
  const conditions = rule.matches.flatMap(
    (spec) => conditionsOf(spec) ?? termsOf(spec, chain.table.ns)?.flat() ?? [],
  );
  return [
    isInverted ? [] : (range ?? []),
    ...conditions.filter(({ field }) => field === DESTINATION).map(({ set }) => set),
  ];
}

function iptablesDestinations(ns: NetNs): Ranges[] {
  const found: Ranges[] = [];
  for (const table of xtOf(ns).tables.filter(({ name }) => name === "nat")) {
    const names = new Set(["PREROUTING"]);
    for (const name of names)
      for (const rule of table.chain(name)?.rules ?? []) {
        const { target } = rule.spec;
        if (target?.name === "chain") names.add(target.chain);
        if (target?.name === "chain" || translates(target?.name, "destination"))
          found.push(...ruleDestinations(rule));
      }
  }
  return found;
}

export function exprDestinations(table: NftTable, expr: nft.NftExpr, statement: NftStatement): Ranges {
  const isDestination = (selector: Selector | null): boolean =>
    selector !== null && tupleIndexOf(selector) === DESTINATION;
  const use = lookupOf(statement);
  const index = use?.keys.findIndex(isDestination) ?? -1;
  if (expr.test instanceof NftAddressMatch)
    return isDestination(expr.test.selector) && !expr.test.negate
      ? rangesOf(expr.test.ranges.map(rangeOfPart))
      : [];
  if (expr.negate) return [];
  if (index >= 0) return rangesOf(elementsOf(table, use!).map(({ key }) => rangeOfPart(key[index])));
  if (isDestination(expr.second)) return single(expr.secondValue);
  if (!nft.COMPARISONS.has(expr.kind) || !isDestination(expr.selector)) return [];
  return expr.kind === nft.X_RANGES ? rangesOf(pairsOf([...expr.ranges])) : single(expr.value);
}

function nftablesDestinations(table: NftTable, family: IpFamily): Ranges[] {
  const found: Ranges[] = [];
  const bases = table.chains.filter(({ base }) => base?.type === "nat" && base.hook === NF_INET_PRE_ROUTING);
  const reached = new Set(bases);
  const isDestinationNat = ({ target }: nft.NftExpr): boolean => translates(target?.spec.name, "destination");
  // A verdict map may lead to any regular chain, so their own NAT rules count too.
  const visit = (chain: NftTable["chains"][number], followsJumps: boolean): void => {
    for (const [i, exprs] of programOf(chain, family).entries()) {
      const jumps = followsJumps
        ? exprs.filter((expr) => expr.chain !== null || expr.kind === nft.X_VMAP)
        : [];
      for (const jump of jumps) if (jump.chain !== null) reached.add(jump.chain);
      if (jumps.length > 0 || exprs.some(isDestinationNat))
        found.push(...exprs.map((expr, n) => exprDestinations(table, expr, chain.rules[i].statements[n])));
    }
  };
  for (const chain of reached) visit(chain, true);
  if (reached.size > 0)
    for (const chain of table.chains) if (chain.base === null && !reached.has(chain)) visit(chain, false);
  return found;
}

/** Returns the destinations of each rule. */
const translatedSets = (ns: NetNs, family: IpFamily): Ranges[] =>
  [...iptablesDestinations(ns), ...nftOf(ns).tables.flatMap((table) => nftablesDestinations(table, family))]
    .map((set) => ofFamilies(set, family))
    .filter((set) => sizeOf(set) <= MAX_SIZE[family]);

export const translatedAddresses = (ns: NetNs, family: IpFamily): Ranges => union(translatedSets(ns, family));
