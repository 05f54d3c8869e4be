/**
 * Makes an iptables table report what its rules read. The engine still walks the table, but in a recompiled copy in
 * which one match per rule compares the addresses and ports. The ordinary packet path therefore needs no watcher.
 */

import { interfaceMatches } from "../../../engine/core/interface-pattern.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Skb } from "../../../engine/core/skb.ts";
import * as ipt from "../../../engine/netfilter/rule-spec.ts";
import type { Rule, Table } from "../../../engine/netfilter/x-tables.ts";
import {
  MATCH_NO,
  MATCH_YES,
  type MatchFn,
  type MatchResult,
  matchIf,
} from "../../../engine/netfilter/xt/extension.ts";
import { modelledRule } from "../../../engine/netfilter/xt/find.ts";
import type { MatchSpec } from "../../../engine/netfilter/xt/matches.ts";
import type { CompiledMatch } from "../../../engine/netfilter/xt/run.ts";
import type { RecordIndex } from "../../../engine/netfilter/xt-chain-index.ts";
import * as xt from "../../../engine/netfilter/xt-compile.ts";
import { ipProtocol } from "../../../engine/wire/inet.ts";
import { ALL_ADDRESSES, type IpNumber, parseIpNumber, parseIpSpan } from "../../../engine/wire/ip-number.ts";
import { intersect, MAX_ADDRESS, MAX_PORT, maskedRange, type Range } from "../../../lab/rules/ranges.ts";
import { type Condition, conditionOf, conditionsOf } from "../../../lab/rules/tuple-conditions.ts";
import { override } from "../../snapshot/in-snapshot.ts";
import { isPortField, type Term } from "../packet-class.ts";
import { iptablesRule } from "../traced-rules.ts";
import type { ReachRule } from "../types.ts";
import { type AddressList, listsByRule, type RuleKind, widened } from "./address-lists.ts";
import { RuleBounds } from "./bounds.ts";
import { isConstant, readsOf, watchMatch } from "./matches.ts";
import { isSkipped, watchTarget } from "./targets.ts";
import { fieldOf, type WatchedRule, type Watcher } from "./watcher.ts";

type Device = NetDevice | null;

/** Joins the conditions on each field, and omits those that always hold. */
export function termOf(conditions: readonly Condition[]): Term {
  const sets = new Map<number, Condition["set"]>();
  for (const { field, set } of conditions) sets.set(field, intersect(sets.get(field) ?? set, set));
  return [...sets]
    .map(([field, set]) => ({ field, set }))
    .filter(({ field, set }) => set[0] !== 0 || set[1] < (isPortField(field) ? MAX_PORT : MAX_ADDRESS))
    .filter(({ set }) => set[0] !== ALL_ADDRESSES[6][0] || set[1] !== ALL_ADDRESSES[6][1]);
}

/** Reports whether a match may change the results of later matches for the same probe. */
const hasEffect = (spec: MatchSpec): boolean =>
  spec.name === "recent" ? spec.op !== "rcheck" && spec.hitCount < 2 : readsOf(spec) === undefined;

/** Reports whether a rule, and any chain that it jumps to, at most logs. */
function onlyLogs({ spec: { target, matches }, chain }: Rule, known: Map<string, boolean>): boolean {
  if (matches.some(hasEffect)) return false;
  if (target === null) return true;
  if (target.name !== "chain") return !ipt.isVerdict(target) && isSkipped(target);
  if (!known.has(target.chain)) {
    const { rules } = chain.table.chain(target.chain)!;
    // The kernel accepts a loop of chains that no hook reaches.
    known.set(target.chain, false);
    known.set(
      target.chain,
      rules.every((rule) => rule.spec.target?.name === "RETURN" || onlyLogs(rule, known)),
    );
  }
  return !target.goto && known.get(target.chain)!;
}

interface AddressTest {
  /** Null if the mask is not contiguous. */
  readonly range: Range | null;
  readonly isInverted: boolean;
  contains(value: IpNumber): boolean;
}

/** Returns the tests of `-s` and `-d`. */
function headerAddresses({ ip }: ipt.RuleSpec): AddressTest[] {
  return (
    [
      [ip.src, ip.srcMask, ip.hosts6?.src, ipt.IPT_INV_SRCIP],
      [ip.dst, ip.dstMask, ip.hosts6?.dst, ipt.IPT_INV_DSTIP],
    ] as const
  ).map(([addr, mask, net6, bit]) => ({
    range: net6 === undefined ? maskedRange(addr, mask) : parseIpSpan(net6.addr + net6.mask),
    isInverted: (ip.invert & bit) !== 0,
    contains: (value) =>
      net6 === undefined
        ? (Number(value) & mask) === addr
        : (BigInt(value) & BigInt(parseIpNumber(net6.mask.slice(1))!)) === parseIpNumber(net6.addr),
  }));
}

class IptablesRule implements WatchedRule {
  readonly term: Term;
  isReached = false;
  couldMatch = false;
  private readonly watcher: Watcher;
  private readonly rule: Rule;
  private readonly ns: NetNs;
  private readonly constants: MatchFn[] = [];
  private readonly others: MatchFn[] = [];
  /** Whether a match before the last one has a side effect, so that the order of the matches counts. */
  private readonly isOrdered: boolean;

  constructor(watcher: Watcher, rule: Rule, matches: readonly CompiledMatch[], list?: AddressList) {
    this.watcher = watcher;
    this.rule = rule;
    this.ns = rule.chain.table.ns;
    const conditions = this.addressConditions();
    const firstEffect = matches.findIndex(({ name }) => name === "recent");
    this.isOrdered = firstEffect >= 0;
    for (const [i, match] of matches.entries()) {
      const own = conditionsOf(match.spec);
      if (this.isOrdered && i > firstEffect && own !== null) {
        const term = termOf(own);
        this.others.push((skb) => (watcher.split(skb, term) ? MATCH_YES : MATCH_NO));
      } else conditions.push(...(own ?? []));
      // Its own test knows only the first range of the list.
      if (list !== undefined && match.name === "iprange") continue;
      const isEarly = isConstant(match.spec) && !(this.isOrdered && i > firstEffect);
      (isEarly ? this.constants : this.others).push(watchMatch(watcher, rule, match));
    }
    this.term = widened(termOf(conditions), list);
  }

  /** Tests everything except the protocol and the interfaces, which stay in the table's record. */
  test(skb: Skb, inDev: Device, outDev: Device): MatchResult {
    // A rule that fails on the connection's state must not split the class.
    const result = this.run(this.constants, skb, inDev, outDev);
    if (result !== MATCH_YES) return result;
    if (!this.watcher.split(skb, this.term)) return MATCH_NO;
    this.watcher.beginRule(this);
    const rest = this.run(this.others, skb, inDev, outDev);
    return rest === MATCH_YES ? matchIf(this.watcher.decide()) : rest;
  }

  accepts(skb: Skb, inDev: Device, outDev: Device): boolean {
    const { ip, matches } = this.rule.spec;
    const holds = (isTrue: boolean, bit: number): boolean => isTrue === ((ip.invert & bit) === 0);
    const isAt = (pattern: string, dev: Device, bit: number): boolean =>
      pattern === "" || holds(interfaceMatches(pattern, dev?.name ?? ""), bit);
    const needsOthers = matches.some((spec) => spec.name === "tcp" && spec.flagMask !== 0);
    return (
      (ip.proto === 0 || holds(ip.proto === ipProtocol(skb.view, skb.data), ipt.IPT_INV_PROTO)) &&
      (!ip.fragment || holds(false, ipt.IPT_INV_FRAG)) &&
      isAt(ip.inIface, inDev, ipt.IPT_INV_VIA_IN) &&
      isAt(ip.outIface, outDev, ipt.IPT_INV_VIA_OUT) &&
      !this.isOrdered &&
      this.run(this.constants, skb, inDev, outDev) === MATCH_YES &&
      (!(needsOthers || matches.some((spec) => !isConstant(spec) && conditionsOf(spec) === null)) ||
        this.run(this.others, skb, inDev, outDev) === MATCH_YES)
    );
  }

  describe(): ReachRule {
    return iptablesRule(this.rule.chain, this.rule.chain.rules.indexOf(this.rule) + 1);
  }

  private run(matches: readonly MatchFn[], skb: Skb, inDev: Device, outDev: Device): MatchResult {
    for (let i = 0; i < matches.length; i++) {
      const result = matches[i](skb, this.ns, inDev, outDev);
      if (result !== MATCH_YES) return result;
    }
    return MATCH_YES;
  }

  private addressConditions(): Condition[] {
    return headerAddresses(this.rule.spec).flatMap(({ range, isInverted, contains }, field) => {
      if (range !== null) return [conditionOf(field, [range], isInverted)];
      this.others.push((skb) => {
        const usual = contains(fieldOf(skb, field)) !== isInverted;
        const varies = this.watcher.variableOf(skb, field) >= 0;
        return matchIf(
          varies ? this.watcher.suppose(skb, { cause: "mask", reads: "content" }, usual) : usual,
        );
      });
      return [];
    });
  }
}

function kindOf(rule: Rule, loggingChains: Map<string, boolean>): RuleKind {
  if (onlyLogs(rule, loggingChains)) return "inert";
  const { ip, matches, target } = modelledRule(rule.spec);
  if (target === null) return "fixed";
  const isFinal = ipt.isVerdict(target) || target.name === "REJECT";
  if (!isFinal && target.name !== "chain") return "fixed";
  const conditions: Condition[] = [];
  for (const [field, { range, isInverted }] of headerAddresses(rule.spec).entries()) {
    if (range === null) return "fixed";
    conditions.push(conditionOf(field, [range], isInverted));
  }
  for (const spec of matches.filter((one) => !isConstant(one))) {
    const own = readsOf(spec) === "tuple" ? conditionsOf(spec) : null;
    if (own === null) return "fixed";
    conditions.push(...own);
  }
  const others = matches.filter(({ name }) => name !== "comment" && name !== "iprange");
  return {
    term: termOf(conditions),
    conditions: JSON.stringify([ip.proto, ip.inIface, ip.outIface, ip.fragment, ip.invert, others]),
    action: JSON.stringify(target),
    isFinal,
  };
}

const matchOfTest = (test: MatchFn): CompiledMatch => ({
  name: "reach",
  spec: { name: "comment", text: "" },
  test,
  cacheable: false,
});

/** The index of the match of the rules that probes skip. */
const SKIPPED = 0;

export function watchTable(watcher: Watcher, table: Table): void {
  const program = xt.compileTable(table);
  const { rules: records } = program;
  const tests = [matchOfTest(() => MATCH_NO)];
  const bounds = new RuleBounds(watcher, program.origins.length);
  // The last record of a chain has no bounds, so the search ends there.
  const candidates: RecordIndex = {
    nextIndexed: (from, _src, _dst, _proto, _sport, _dport, skb) => bounds.nextCandidate(from, skb),
    nextUnindexed: () => program.origins.length,
  };
  const loggingChains = new Map<string, boolean>();
  let chain: IptablesRule[] = [];
  let lists: (AddressList | undefined)[] = [];
  for (const [i, { rule, number }] of program.origins.entries()) {
    if (rule === null) {
      bounds.set(i, []);
      continue;
    }
    if (number === 1) {
      const { rules } = rule.chain;
      chain = [];
      lists = listsByRule(rules.length, (n) => kindOf(rules[n], loggingChains), watcher.shortcuts.spared);
    }
    const list = lists[number - 1];
    const isLog = onlyLogs(rule, loggingChains);
    if ((isLog && watcher.rules === null) || (list !== undefined && list.members[0] !== number - 1)) {
      xt.replaceConditions(program, i, SKIPPED, candidates);
      continue;
    }
    const at = i * xt.R_STRIDE;
    const matches = program.matches.slice(records[at + xt.R_MATCH_ALL], records[at + xt.R_MATCH_ALL_END]);
    const watched = new IptablesRule(watcher, rule, matches, list);
    const siblings = chain;
    const index = siblings.push(watched) - 1;
    watcher.add(watched, list);
    bounds.set(i, watched.term);
    const test: MatchFn = (skb, _, inDev, outDev) => {
      const result = isLog
        ? watcher.muted(() => watched.test(skb, inDev, outDev))
        : watched.test(skb, inDev, outDev);
      if (result === MATCH_YES) watcher.matched(siblings, index, skb, inDev, outDev);
      return result;
    };
    xt.replaceConditions(program, i, tests.length, candidates);
    tests.push(matchOfTest(test));
  }
  override(program, {
    matches: tests,
    targets: program.targets.map((target) => watchTarget(watcher, target)),
  });
}
