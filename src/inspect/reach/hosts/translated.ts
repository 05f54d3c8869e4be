/** Finds the addresses that a host's rules translate or divert, although it may not own them. */

import { NF_INET_PRE_ROUTING } from "../../../engine/core/hooks.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { type NftChain, nftOf } from "../../../engine/netfilter/nft/nft-table.ts";
import { type Chain, xtOf } from "../../../engine/netfilter/x-tables.ts";
import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import { ALL_ADDRESSES, parseIpSpan } from "../../../engine/wire/ip-number.ts";
import { translates } from "../../../lab/rules/action.ts";
import { valuesWith } from "../../../lab/rules/clause.ts";
import { conditionsOn } from "../../../lab/rules/conditions.ts";
import {
  ofFamilies,
  type Range,
  type Ranges,
  rangesOf,
  sizeOf,
  subtract,
  union,
} from "../../../lab/rules/ranges.ts";
import { type RuleView, rulesIn } from "../../../lab/rules/view.ts";

/** A larger set is a negation or a wildcard, which the host's own addresses stand for. */
const MAX_SIZE = { 4: 2 ** 24, 6: 2 ** 96 };

const parsed = (texts: readonly string[]): Range[] => texts.map(parseIpSpan).filter((span) => span !== null);

/** Returns the destinations that each condition of a rule selects, also as the elements of a set or a map. */
export const destinationsOf = (rule: RuleView): Ranges[] =>
  conditionsOn(rule, "dst")
    .filter(({ isOriginal }) => !isOriginal)
    .map((clause) => {
      const listed = rangesOf(clause.ranges ?? parsed(valuesWith(clause, "dst")));
      return clause.isNegated ? subtract(union([ALL_ADDRESSES[4], ALL_ADDRESSES[6]]), listed) : listed;
    });

/** Returns the rules of some chains, and of all chains that they jump to. It follows no verdict map. */
export function rulesBehind(ns: NetNs, starts: readonly (Chain | NftChain)[]): RuleView[] {
  const found: RuleView[] = [];
  const chains = new Set(starts);
  for (const chain of chains)
    for (const rule of rulesIn(ns, chain)) {
      found.push(rule);
      const jump = rule.clauses.find(({ roles }) => roles[0] === "chain");
      if (jump !== undefined) chains.add(chain.table.chain(valuesWith(jump, "chain")[0])!);
    }
  return found;
}

const isEntry = ({ base }: NftChain): boolean => base?.type === "nat" && base.hook === NF_INET_PRE_ROUTING;
const isDestinationNat = ({ action }: RuleView): boolean => translates(action, "destination");
const mayJump = ({ clauses }: RuleView): boolean => clauses.some(({ roles }) => roles.includes("chain"));

export function translatedAddresses(ns: NetNs, family: IpFamily): Ranges {
  const nftChains = nftOf(ns).tables.flatMap(({ chains }) => (chains.some(isEntry) ? chains : []));
  const xtEntries = xtOf(ns).tables.flatMap((one) => (one.name === "nat" && one.chain("PREROUTING")) || []);
  const reached = rulesBehind(ns, [...xtEntries, ...nftChains.filter(isEntry)]);
  // A verdict map may lead to any regular chain, so their own NAT rules count too.
  const regular = nftChains.filter(({ base }) => base === null).flatMap((chain) => rulesIn(ns, chain));
  return union(
    [
      ...reached.filter((rule) => mayJump(rule) || isDestinationNat(rule)),
      ...regular.filter(isDestinationNat),
    ]
      .flatMap(destinationsOf)
      .map((set) => ofFamilies(set, family))
      .filter((set) => sizeOf(set) <= MAX_SIZE[family]),
  );
}
