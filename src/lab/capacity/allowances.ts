/** Reads the bursts, hit counts and quotas of firewall rules, and calculates when steady traffic uses them up. */
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Allowance } from "../../engine/netfilter/allowance.ts";
import { nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { NftLimit, NftQuota } from "../../engine/netfilter/nft/nft-test.ts";
import { xtOf } from "../../engine/netfilter/x-tables.ts";
import type { Lab } from "../lab.ts";
import { iptablesView, type RuleView, rulesIn } from "../rules/view.ts";
import { HORIZON_NS } from "./forecast.ts";
import { realNamespaces } from "./pools.ts";

/** A limit on another action, such as LOG, loses no request. */
const DECIDING_ACTIONS = ["ACCEPT", "DROP", "REJECT", "RETURN", "chain"];
/** Growth of up to one packet between two readings can be chance. */
const CHANCE_GROWTH = { packets: 1, bytes: 1500 } as const;

export interface RuleAllowance extends Allowance {
  /** It is the same in every reading, until the match is reset. */
  readonly id: object;
  readonly rule: RuleView;
  readonly readNs: number;
}

function iptablesAllowances(ns: NetNs, readNs: number): RuleAllowance[] {
  return xtOf(ns)
    .tables.flatMap((table) => table.compiled?.allowances ?? [])
    .flatMap(({ rule, read }) => {
      const allowance = read(readNs);
      const view = iptablesView(rule.chain, rule, rule.chain.rules.indexOf(rule) + 1);
      return allowance === null ? [] : { ...allowance, id: read, rule: view, readNs };
    });
}

function nftablesAllowances(ns: NetNs, readNs: number): RuleAllowance[] {
  const chains = nftOf(ns).tables.flatMap((table) => table.chains);
  return chains.flatMap((chain) =>
    chain.rules.flatMap(({ statements }, i) =>
      statements
        .flatMap((one) => (one.kind === "test" ? one.test : []))
        .filter((test) => test instanceof NftLimit || test instanceof NftQuota)
        .map((test) => ({ ...test.allowance(readNs), id: test, rule: rulesIn(ns, chain)[i], readNs })),
    ),
  );
}

export function readAllowances(lab: Lab): RuleAllowance[] {
  return realNamespaces(lab)
    .flatMap((ns) => [...iptablesAllowances(ns, lab.sim.now), ...nftablesAllowances(ns, lab.sim.now)])
    .filter(({ rule }) => DECIDING_ACTIONS.includes(rule.action));
}

/** Returns the time from the reading `last` until nothing is left, or null if it lasts for 24 hours. */
export function usedUpAfterNs(last: RuleAllowance, earlier: readonly RuleAllowance[]): number | null {
  const { id, unit, size, used, readNs, windowNs = Infinity } = last;
  const first = earlier.find((one) => one.id === id);
  if (first === undefined || used >= size || used - first.used <= CHANCE_GROWTH[unit]) return null;
  const perNs = (used - first.used) / (readNs - first.readNs);
  const afterNs = (size - used) / perNs;
  return perNs * windowNs >= size && afterNs < HORIZON_NS ? afterNs : null;
}
