/** Receives what each layer reads from a probe, and narrows the probe's class accordingly. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Opaque } from "../../../engine/core/opaque.ts";
import type { Reads } from "../../../engine/core/reads.ts";
import type { Skb } from "../../../engine/core/skb.ts";
import type { PacketTrace } from "../../../engine/core/trace.ts";
import { ctOf } from "../../../engine/netfilter/conntrack/conntrack-net.ts";
import { transportOffset } from "../../../engine/netfilter/xt/packet.ts";
import { ipDaddr, ipSaddr, isIp6Header } from "../../../engine/wire/inet.ts";
import { type IpNumber, ipNumber } from "../../../engine/wire/ip-number.ts";
import { l4Dport, l4Sport } from "../../../engine/wire/ports.ts";
import {
  DESTINATION,
  has,
  overlaps,
  type Partition,
  PORT,
  type Range,
  type Ranges,
  SOURCE,
  SOURCE_PORT,
  subtract,
} from "../../../lab/rules/ranges.ts";
import { CT_ORIGINAL, isPortField, NEVER, PacketClass, type Term } from "../packet-class.ts";
import type { ReachRule } from "../types.ts";
import type { AddressList } from "./address-lists.ts";

const TUPLE_KEYS = [
  ...(["origSrc", "origDst", "origSport", "origDport"] as const),
  ...(["replSrc", "replDst", "replSport", "replDport"] as const),
];

/** Returns a field of a packet with `data` at its IP header, or -1 if the packet lacks it. */
export function fieldOf(skb: Skb, field: number): IpNumber {
  const family = isPortField(field) || !isIp6Header(skb.view, skb.data) ? 4 : 6;
  if (field === SOURCE) return ipNumber(ipSaddr(skb.view, skb.data), family);
  if (field === DESTINATION) return ipNumber(ipDaddr(skb.view, skb.data), family);
  if (field === SOURCE_PORT) return l4Sport(skb.view, transportOffset(skb));
  if (field === PORT) return l4Dport(skb.view, transportOffset(skb));
  const conn = ctOf(skb);
  return conn === null ? -1 : ipNumber(conn[TUPLE_KEYS[field - CT_ORIGINAL]], family);
}

export const headerOf = (skb: Skb): IpNumber[] =>
  [SOURCE, DESTINATION, SOURCE_PORT, PORT].map((field) => fieldOf(skb, field));

/** A rule that `--shadowed` keeps track of. */
export interface WatchedRule {
  readonly term: Term;
  isReached: boolean;
  /** Whether a packet that an earlier rule matched satisfies this one too. */
  couldMatch: boolean;
  /** Tests the conditions that are not in `term`, without side effects. */
  accepts(skb: Skb, inDev: NetDevice | null, outDev: NetDevice | null): boolean;
  describe(): ReachRule;
}

/** A condition whose result does not follow from the addresses and ports. */
export interface Uncertainty {
  readonly cause: string;
  readonly reads: Reads | undefined;
  readonly opaque?: Opaque;
}

export interface Decision {
  /** The chain and the text of the rule. */
  readonly rule: string;
  readonly conditions: readonly Uncertainty[];
  readonly matches: boolean;
}

/** One probe and its reply. */
export class Attempt {
  /** The trace of the packet in flight. */
  origin: PacketTrace | null = null;
  isReply = false;
  readonly entered = new Set<NetNs>();
  /** The packets that a REJECT target has dropped. */
  readonly rejected = new Set<PacketTrace>();
  /** The ports that were chosen at random or by a hash, with the ranges that they came from. */
  readonly randomPorts = new Map<IpNumber, Range>();
  /** The hits that the probe has added to each list of `-m recent`. */
  readonly recentHits = new Map<string, number>();
  /** The next hop that the probe takes on each multipath route. */
  readonly nextHops = new Map<object, number>();
  /** The conditions that did not give their usual result. */
  readonly reversed: Uncertainty[] = [];
  /** The uncertain rules that the probe met, in order. */
  readonly decisions: Decision[] = [];
  /** The functions that remove the probe's state. */
  readonly cleanups: (() => void)[] = [];
  /** The INPUT rule that would have dropped the request without DNAT. */
  bypassed: { readonly ns: NetNs; readonly rule: ReachRule } | null = null;
}

/** The number of attempts after which the remaining alternatives of a class are left out. */
const MAX_ALTERNATIVES = 1024;

/** A probe and its reply cost about as much as this many evaluations of a rule. */
const ATTEMPT_WORK = 200;

/** The differences between packets that a search need not find. */
export interface Shortcuts {
  /** The addresses whose rules join no address list, or null for all. */
  readonly spared: Ranges | null;
  /** The sources that routing tells apart, or null to take them from the routes. */
  readonly sourceCells: Partition | null;
}

export class Watcher {
  /** The class of the current probe. */
  packets = new PacketClass(Array(4).fill([0, 0]), []);
  attempt = new Attempt();
  approximations = new Set<string>();
  /** The hashes that were treated as choices. They make the class approximate if its outcomes differ. */
  hashes = new Set<string>();
  /** True while rules give their usual results, and make nothing approximate. */
  isMuted = false;
  /** The work so far, in evaluations of a rule. */
  work = 0;
  /** All rules, or null unless shadowed rules are wanted. */
  readonly rules: WatchedRule[] | null;
  readonly shortcuts: Shortcuts;
  /** The number of the last rule of each address list, by the JSON of its first rule. */
  private readonly listEnds = new Map<string, number>();
  private candidates: [WatchedRule, code: number][] = [];
  private choices: number[] = [];
  /** The first choices of the remaining attempts. Those that reverse a condition run last. */
  private usualAttempts: number[][] = [];
  private otherAttempts: number[][] = [];
  /** The uncertain conditions of the current rule, with their usual results. */
  private readonly supposed: [Uncertainty, boolean][] = [];
  private rule: WatchedRule | null = null;
  private choicesMade = 0;
  private readonly values: IpNumber[] = [];

  constructor(findsShadowed: boolean, shortcuts: Shortcuts = { spared: null, sourceCells: null }) {
    this.shortcuts = shortcuts;
    this.rules = findsShadowed ? [] : null;
  }

  /** Adds a rule, which stands for all of `list` if it has one. */
  add(rule: WatchedRule, list: AddressList | undefined): void {
    this.rules?.push(rule);
    if (list !== undefined) this.listEnds.set(JSON.stringify(rule.describe()), list.members.at(-1)! + 1);
  }

  /** Adds `lastRule` to a rule that stands for an address list. */
  withListEnd(rule: ReachRule): ReachRule {
    const lastRule = this.listEnds.size === 0 ? undefined : this.listEnds.get(JSON.stringify(rule));
    return lastRule === undefined ? rule : { ...rule, lastRule };
  }

  /** Yields an attempt for each combination of choices, and removes its state before the next. */
  *attemptsFor(packets: PacketClass): Generator<Attempt> {
    this.packets = packets;
    this.approximations = new Set();
    this.hashes = new Set();
    this.candidates = [];
    this.usualAttempts = [[]];
    this.otherAttempts = [];
    for (let count = 0; count < MAX_ALTERNATIVES; count++) {
      const next = this.usualAttempts.pop() ?? this.otherAttempts.shift();
      if (next === undefined) return;
      this.choices = next;
      this.choicesMade = 0;
      yield this.attempt;
      this.work += ATTEMPT_WORK;
      for (const cleanup of this.attempt.cleanups) cleanup();
      this.attempt = new Attempt();
    }
    if (this.usualAttempts.length + this.otherAttempts.length > 0) this.approximations.add("alternatives");
  }

  /** Evaluates the shadowed rules once the class is final. */
  end(): void {
    for (const [rule, code] of this.candidates) rule.couldMatch ||= this.packets.overlaps(rule.term, code);
  }

  /** Reports whether a packet is the probe, its reply or a copy of them, rather than ARP, ICMP or a handshake. */
  follows(skb: Skb): boolean {
    return skb.trace !== null && skb.trace.origin === this.attempt.origin;
  }

  /** Reports whether a packet satisfies a term, and removes the packets from the class that differ in that. */
  split(skb: Skb, term: Term): boolean {
    this.work++;
    const { values, packets } = this;
    for (let i = 0; i < term.length; i++) values[i] = fieldOf(skb, term[i].field);
    if (!this.follows(skb)) return term.every(({ set }, i) => has(set, values[i]));
    if (this.attempt.randomPorts.size > 0) this.checkRandomPorts(skb, term);
    return packets.split(term, packets.encode(term, values));
  }

  splitAll(skb: Skb, terms: readonly Term[]): void {
    for (let i = 0; i < terms.length; i++) this.split(skb, terms[i]);
  }

  /** Returns the variable that a field stands for, or -1. */
  variableOf(skb: Skb, field: number): number {
    return this.follows(skb) ? this.packets.variableOf(field, fieldOf(skb, field)) : -1;
  }

  /** Reduces the class to the probe's value of a field. */
  pin(skb: Skb, field: number): void {
    this.packets.pin(this.variableOf(skb, field));
  }

  approximate(skb: Skb, cause: string): void {
    if (!this.isMuted && this.follows(skb)) this.approximations.add(cause);
  }

  /** Returns one of `count` alternatives. The probe is repeated for the others. */
  choose(count: number, reverses = this.attempt.reversed.length > 0): number {
    if (count < 2 || this.isMuted || this.attempt.origin === null) return 0;
    if (this.choicesMade === this.choices.length) {
      const attempts = reverses ? this.otherAttempts : this.usualAttempts;
      for (let i = 1; i < count && attempts.length <= MAX_ALTERNATIVES; i++)
        attempts.push([...this.choices, i]);
      this.choices.push(0);
    }
    return Math.min(this.choices[this.choicesMade++], count - 1);
  }

  /** Forgets the uncertain conditions of the previous rule. */
  beginRule(rule: WatchedRule): void {
    this.rule = rule;
    if (this.supposed.length > 0) this.supposed.length = 0;
  }

  /**
   * Returns whether a rule goes on after an uncertain condition. For a probe it does, until {@link decide}. A rule thus
   * costs one more attempt however many such conditions it has, and none if another condition fails.
   */
  suppose(skb: Skb, uncertainty: Uncertainty, usual: boolean): boolean {
    const { cause, reads } = uncertainty;
    if (this.isMuted || !this.follows(skb) || (reads === "client" && this.attempt.isReply)) return usual;
    if (reads === undefined) this.approximations.add(cause);
    this.supposed.push([uncertainty, usual]);
    return true;
  }

  /** Returns whether the rule's uncertain conditions hold. The probe is repeated for the other result. */
  decide(): boolean {
    if (this.supposed.length === 0) return true;
    const supposed = this.supposed.splice(0);
    const usual = supposed.every(([, result]) => result);
    const isUsual = this.choose(2, true) === 0;
    const { at, table, chain, spec } = this.rule!.describe();
    this.attempt.decisions.push({
      rule: `${at} ${table} ${chain} ${spec}`,
      conditions: supposed.map(([{ cause, reads }]) => ({ cause, reads })),
      matches: usual === isUsual,
    });
    if (isUsual) return usual;
    for (const [uncertainty, result] of supposed)
      if (result === usual) this.attempt.reversed.push(uncertainty);
    return !usual;
  }

  /** Runs rules without exploring their choices. */
  muted<T>(work: () => T): T {
    const { isMuted } = this;
    this.isMuted = true;
    const result = work();
    this.isMuted = isMuted;
    return result;
  }

  /** Notes that a packet matched rule `index` of a chain, which may keep it from the later rules. */
  matched(
    chain: readonly WatchedRule[],
    index: number,
    skb: Skb,
    inDev: NetDevice | null,
    outDev: NetDevice | null,
  ): void {
    if (this.rules === null || this.isMuted) return;
    chain[index].isReached = true;
    if (!this.follows(skb) || this.attempt.isReply) return;
    for (const rule of chain.slice(index + 1)) {
      if (rule.isReached || rule.couldMatch) continue;
      for (const [i, { field }] of rule.term.entries()) this.values[i] = fieldOf(skb, field);
      const code = this.packets.encode(rule.term, this.values);
      if (code === NEVER || !this.packets.overlaps(rule.term, code)) continue;
      if (this.muted(() => rule.accepts(skb, inDev, outDev))) this.candidates.push([rule, code]);
    }
  }

  /** Marks the class as approximate if the result of a term depends on which random port was chosen. */
  private checkRandomPorts(skb: Skb, term: Term): void {
    let depends = false;
    for (const [i, { field, set }] of term.entries()) {
      const value = this.values[i];
      const range = isPortField(field) ? this.attempt.randomPorts.get(value) : undefined;
      if (range !== undefined) {
        if (!overlaps(range, set)) return;
        depends ||= subtract(range, set).length > 0;
      } else if (!has(set, value) && this.packets.variableOf(field, value) < 0) return;
    }
    if (depends) this.approximate(skb, "random port");
  }
}
