/** Finds the addresses at which NAT rules serve a lab's machines, although no interface has them. */

import { NF_INET_POST_ROUTING } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { FAMILIES, type IpNumber, ipNumber, ipOfNumber } from "../../engine/wire/ip-number.ts";
import type { Lab } from "../../lab/lab.ts";
import { lists, onlyValue } from "../../lab/rules/conditions.ts";
import {
  intersect,
  ofFamilies,
  pairsOf,
  type Range,
  type Ranges,
  rangesOf,
  single,
  subtract,
  union,
} from "../../lab/rules/ranges.ts";
import { type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { namespacesOf } from "../sandbox/sandbox.ts";
import { translatedSets } from "./hosts/translated.ts";
import { ownAddresses } from "./watch/routes.ts";

/** A range of up to this many addresses may be a pool of DNAT rules, and is cheap to probe whole. */
const SMALL_RANGE = 16n;

const mapsPrefix = ({ action, origin }: RuleView): boolean =>
  origin.tool === "nft"
    ? origin.rule!.statements.some((one) => one.kind === "nat" && one.isPrefix)
    : action === "NETMAP";

/** Returns the addresses of a prefix that have the host bits of an address in `served`. */
function withHostBits([first, last]: Range, served: Ranges): Range[] {
  const mask = BigInt(last) - BigInt(first);
  if (mask < SMALL_RANGE || (mask & (mask + 1n)) !== 0n) return [[first, last]];
  const aliasOf = (addr: IpNumber): IpNumber => {
    const sum = BigInt(first) + (BigInt(addr) & mask);
    return typeof first === "number" ? Number(sum) : sum;
  };
  return pairsOf(served).flatMap(([low, high]): Range[] => {
    if (BigInt(high) - BigInt(low) > mask) return [[first, last]];
    const [from, to] = [aliasOf(low), aliasOf(high)];
    return from <= to
      ? [[from, to]]
      : [
          [from, last],
          [first, to],
        ];
  });
}

/**
 * Returns the addresses in a NETMAP rule's target. One without any may lead to a NAT rule that names no destination, which can
 * serve all of `known`.
 */
function servedBy({ nat }: RuleView, known: Ranges, aliases: Ranges): Ranges {
  const all = union([known, aliases]);
  const inside = nat === null ? all : intersect(all, [ipNumber(nat.minAddr), ipNumber(nat.maxAddr)]);
  return inside.length > 0 ? inside : known;
}

/**
 * Returns the destinations that a namespace translates. NETMAP needs a probe for each address, so its prefixes are reduced
 * to those that can lead to an address in `known`, or to one of the `aliases` of a further NAT.
 */
export function aliasesIn(ns: NetNs, known: Ranges, aliases: Ranges): Ranges {
  return rangesOf(
    FAMILIES.flatMap((family) => {
      const ranges = translatedSets(ns, family).flatMap(pairsOf);
      const rules = rulesOf(ns, "nat", family).filter(({ hook }) => hook !== NF_INET_POST_ROUTING);

      const served = ofFamilies(
        union(rules.filter(mapsPrefix).map((rule) => servedBy(rule, known, aliases))),
        family,
      );
      if (served.length === 0) return ranges;
      const isPlain = ([first]: Range): boolean =>
        rules.some(
          (rule) =>
            rule.action === "DNAT" &&
            !mapsPrefix(rule) &&
            lists(rule, { dst: ipOfNumber(first) }) &&
            onlyValue(rule, "dst") === undefined,
        );
      return ranges.flatMap((range) => (isPlain(range) ? [range] : withHostBits(range, served)));
    }),
  );
}

/** Returns the addresses of a lab's interfaces and services, and on request their aliases. */
export function labAddresses(lab: Lab, hasAliases: boolean): Ranges {
  const namespaces = namespacesOf(lab);
  const known = rangesOf(
    [...namespaces.flatMap(ownAddresses), ...lab.orchestrators.virtualAddresses()].map(single),
  );
  if (!hasAliases) return known;
  // An alias can lead to another, so each round follows one more NAT.
  let aliases: Ranges = [];
  for (;;) {
    const found = union(namespaces.map((ns) => aliasesIn(ns, known, aliases)));
    const all = union([known, aliases]);
    if (subtract(found, all).length === 0) return all;
    aliases = union([aliases, found]);
  }
}
