/** Finds the rules that count packets or connections. Only an experiment shows whether they apply to a path. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import type { NftStatement } from "../../engine/netfilter/nft/nft-rule.ts";
import { NftConnLimit } from "../../engine/netfilter/nft/nft-test.ts";
import { Tbf } from "../../engine/sched/tbf.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { hasShrunk, type RuleAllowance, readAllowances } from "../../inspect/state/allowances.ts";
import type { Lab } from "../../lab/lab.ts";
import { RATES, tests } from "../../lab/rules/conditions.ts";
import { everyRule, type RuleView, tableFamilyOf } from "../../lab/rules/view.ts";
import { skipped } from "../../lab/verdict.ts";

/** A limit can be in any table, also on a DNAT rule or on a device. kube-proxy only remembers clients, for their affinity. */
const filtersOf = (ns: NetNs, family: IpFamily): RuleView[] =>
  everyRule(ns).filter(
    (rule) =>
      tableFamilyOf(rule) !== (family === 4 ? "ip6" : "ip") &&
      !(rule.stage === "nat" && (rule.chain.startsWith("KUBE-") || rule.table === "kube-proxy")),
  );

export const mayLimitRate = (ns: NetNs, family: IpFamily): boolean =>
  filtersOf(ns, family).some((rule) => tests(rule, ...RATES, "recent"));

/** Reports whether a path's rules drop by a rate limit, and none by chance. A tunnel can have the other family. */
export function isOnlyPoliced(devices: readonly NetDevice[]): boolean {
  const rules = devices.flatMap(({ ns }) => [...filtersOf(ns, 4), ...filtersOf(ns, 6)]);
  return rules.some((rule) => tests(rule, ...RATES)) && !rules.some((rule) => tests(rule, "statistic"));
}

/** This bounds the CPU time for which a watch prolongs a transfer. */
export const MAX_EXTRA_BYTES = 600_000_000;

/** Tells when a transfer no longer lives on the burst of a rate limit. A policer of bytes starts with a whole second. */
export class BurstWatch {
  private readonly lab: Lab;
  private readonly devices: readonly NetDevice[];
  private earlier: readonly RuleAllowance[];
  private nextBytes: number;

  /** Create it before the transfer starts. `devices` are those of its path. */
  constructor(lab: Lab, devices: readonly NetDevice[]) {
    this.lab = lab;
    this.devices = devices;
    this.earlier = this.read();
    const buckets = devices.flatMap(qdiscsOf).filter((qdisc) => qdisc instanceof Tbf);
    this.nextBytes = 2 * Math.max(0, ...buckets.map(({ options }) => options.burst));
  }

  /** Reports whether a burst has shrunk since the last call. After too many bytes, it adds a doubt and reports false. */
  shrinks(sentBytes: number): boolean {
    const { earlier } = this;
    this.earlier = this.read();
    const shrinks = this.earlier.some((one) => hasShrunk(one, earlier));
    if (!shrinks || sentBytes < MAX_EXTRA_BYTES) return shrinks;
    this.lab.notes.doubt(
      skipped(
        "the burst of a rate limit outlasted the warm-up, so the long-term goodput is lower",
        "give that limit a smaller burst in the lab",
      ),
    );
    return false;
  }

  /** Like {@link shrinks}, for frequent calls: it first looks after twice the burst of any tbf, and again when the transfer has doubled. */
  mayShrink(sentBytes: number): boolean {
    if (sentBytes < this.nextBytes) return true;
    this.nextBytes = Math.min(2 * sentBytes, MAX_EXTRA_BYTES);
    return this.shrinks(sentBytes);
  }

  private read(): RuleAllowance[] {
    return readAllowances(this.lab).filter(
      ({ rule }) => tests(rule, ...RATES) && this.devices.some(({ ns }) => ns === rule.ns),
    );
  }
}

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
