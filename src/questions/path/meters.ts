/** Finds the rules that count packets or connections. Only an experiment shows whether they apply to a path. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import type { NftStatement } from "../../engine/netfilter/nft/nft-rule.ts";
import { NftConnLimit } from "../../engine/netfilter/nft/nft-test.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { RATES, tests } from "../../lab/rules/conditions.ts";
import { everyRule, type RuleView, tableFamilyOf } from "../../lab/rules/view.ts";

/** A limit can be in any table, also on a DNAT rule or on a device. kube-proxy only remembers clients, for their affinity. */
const filtersOf = (ns: NetNs, family: IpFamily): RuleView[] =>
  everyRule(ns).filter(
    (rule) =>
      tableFamilyOf(rule) !== (family === 4 ? "ip6" : "ip") &&
      !(rule.stage === "nat" && (rule.chain.startsWith("KUBE-") || rule.table === "kube-proxy")),
  );

export const mayLimitRate = (ns: NetNs, family: IpFamily): boolean =>
  filtersOf(ns, family).some((rule) => tests(rule, ...RATES, "recent"));

function nftCounts(statement: NftStatement): number[] {
  const own = statement.kind === "test" ? [statement.test] : [];
  const tests = statement.kind === "dynamic" ? statement.change.states.map(({ make }) => make()) : own;
  return tests.flatMap((test) => (test instanceof NftConnLimit ? test.limit : []));
}

/** Returns the numbers of connections that rules and IPVS thresholds allow. */
export function countLimits(ns: NetNs, family: IpFamily): number[] {
  const ofRules = filtersOf(ns, family).flatMap(({ origin }) =>
    origin.tool === "nft"
      ? origin.rule!.statements.flatMap(nftCounts)
      : origin.rule!.spec.matches.flatMap((match) => (match.name === "connlimit" ? match.limit : [])),
  );
  const servers = ns.ipvs === null ? [] : serviceList(ns).flatMap(({ dests }) => dests);
  return [...ofRules, ...servers.map(({ upperThreshold }) => upperThreshold)];
}
