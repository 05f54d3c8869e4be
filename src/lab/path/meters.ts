/** Finds the rules that count packets or connections. Only an experiment shows what they allow. */
import type { NetNs } from "../../engine/core/net-ns.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import type { NftStatement } from "../../engine/netfilter/nft/nft-rule.ts";
import { NftConnLimit, NftLimit } from "../../engine/netfilter/nft/nft-test.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import type { Field } from "../rules/conditions.ts";
import { rulesOf } from "../rules/view.ts";

function hasRule(
  ns: NetNs,
  family: IpFamily,
  matches: readonly Field[],
  test: typeof NftLimit | typeof NftConnLimit,
): boolean {
  const mayCount = (one: NftStatement): boolean =>
    one.kind === "dynamic" || one.kind === "named" || (one.kind === "test" && one.test instanceof test);
  return [...rulesOf(ns, "filter", family), ...rulesOf(ns, "mangle", family)].some(
    ({ conditions, origin }) =>
      origin.tool === "nft"
        ? origin.rule!.statements.some(mayCount)
        : conditions.some(({ field }) => matches.includes(field)),
  );
}

export const mayLimitRate = (ns: NetNs, family: IpFamily): boolean =>
  hasRule(ns, family, ["limit", "hashlimit", "recent"], NftLimit);

export const mayLimitCount = (ns: NetNs, family: IpFamily): boolean =>
  hasRule(ns, family, ["connlimit"], NftConnLimit) ||
  (ns.ipvs !== null &&
    serviceList(ns).some(({ dests }) => dests.some(({ upperThreshold }) => upperThreshold > 0)));
