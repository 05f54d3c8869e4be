/** Indexes a long iptables chain by the addresses and ports in its rules. */
import type { Skb } from "../core/skb.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { MIN_RULES, type RuleCondition, RuleIndex } from "./rule-index.ts";
import { IPT_INV_DSTIP, IPT_INV_PROTO, IPT_INV_SRCIP, type RuleSpec } from "./rule-spec.ts";
import type { Rule } from "./x-tables.ts";
import { matchOf } from "./xt/find.ts";
import type { MatchSpec } from "./xt/matches.ts";
import { INV_DPORT, INV_SPORT } from "./xt/ports.ts";

/** Field numbers for {@link RuleCondition}. A port value includes the protocol in its upper bits. */
const BY_SOURCE = 0;
const BY_DESTINATION = 1;
const BY_SPORT = 2;
const BY_DPORT = 3;

const EXACT = -1;

/** Skips the records of a chain that cannot match a packet. `reach` has its own, which reads `skb`. */
export interface RecordIndex {
  nextUnindexed(n: number): number;
  nextIndexed(
    n: number,
    src: number,
    dst: number,
    proto: number,
    sport: number,
    dport: number,
    skb: Skb,
  ): number;
}

export class ChainIndex implements RecordIndex {
  private readonly index: RuleIndex;
  /** Index of the chain's first record. */
  private readonly start: number;

  private constructor(index: RuleIndex, start: number) {
    this.index = index;
    this.start = start;
  }

  static of(rules: readonly Rule[], start: number): ChainIndex | null {
    if (rules.length < MIN_RULES) return null;
    const index = RuleIndex.of(rules.map(({ spec }) => conditionsOf(spec)));
    return index === null ? null : new ChainIndex(index, start);
  }

  /** Returns the first unindexed record at or after `n`, or the chain's final record. */
  nextUnindexed(n: number): number {
    return this.start + this.index.nextUnindexed[n - this.start];
  }

  /**
   * Returns the first indexed record at or after `n` that may match, or the chain's final record. Must not be
   * used for TCP or UDP packets with an incomplete header, which some matches drop.
   */
  nextIndexed(n: number, src: number, dst: number, proto: number, sport: number, dport: number): number {
    const from = n - this.start;
    let first = this.index.nextUnindexed.length - 1;
    for (const table of this.index.tables) {
      let value = src;
      if (table.field === BY_DESTINATION) value = dst;
      else if (table.field === BY_SPORT) value = portValue(proto, sport);
      else if (table.field === BY_DPORT) value = portValue(proto, dport);
      first = table.next(value, from, first);
    }
    return this.start + first;
  }
}

function portValue(proto: number, port: number): number {
  return (proto << 16) | port;
}

function conditionsOf({ ip, matches }: RuleSpec): RuleCondition[] {
  const conditions: RuleCondition[] = [];
  if (ip.srcMask !== 0 && (ip.invert & IPT_INV_SRCIP) === 0)
    conditions.push({ field: BY_SOURCE, mask: ip.srcMask, values: [ip.src] });
  if (ip.dstMask !== 0 && (ip.invert & IPT_INV_DSTIP) === 0)
    conditions.push({ field: BY_DESTINATION, mask: ip.dstMask, values: [ip.dst] });
  const hasPorts =
    (ip.proto === IPPROTO_TCP || ip.proto === IPPROTO_UDP) && (ip.invert & IPT_INV_PROTO) === 0;
  if (!hasPorts) return conditions;
  for (const match of matches) {
    conditions.push(...portConditions(match, ip.proto));
    // Skipping the rule on a later match would also skip this match's side effects.
    if (matchOf(match).pure !== true && !comparesPorts(match)) break;
  }
  return conditions;
}

function comparesPorts({ name }: MatchSpec): boolean {
  return name === "udp" || name === "multiport";
}

/** Returns the port conditions of a match that lists single ports. */
function portConditions(match: MatchSpec, proto: number): RuleCondition[] {
  if (match.name === "multiport") {
    if (match.invert || match.which === "ports" || match.ranges.some(([low, high]) => low !== high))
      return [];
    const values = [...new Set(match.ranges.map(([port]) => portValue(proto, port)))];
    return [{ field: match.which === "sports" ? BY_SPORT : BY_DPORT, mask: EXACT, values }];
  }
  if (match.name !== "tcp" && match.name !== "udp") return [];
  const { invert, sports, dports } = match;
  const conditions: RuleCondition[] = [];
  if ((invert & INV_SPORT) === 0 && sports[0] === sports[1])
    conditions.push({ field: BY_SPORT, mask: EXACT, values: [portValue(proto, sports[0])] });
  if ((invert & INV_DPORT) === 0 && dports[0] === dports[1])
    conditions.push({ field: BY_DPORT, mask: EXACT, values: [portValue(proto, dports[0])] });
  return conditions;
}
