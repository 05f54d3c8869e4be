/** Rejects most rules of a long table with a few comparisons: those that no packet of the class can match. */

import type { Skb } from "../../../engine/core/skb.ts";
import { isIp6Header } from "../../../engine/wire/inet.ts";
import { IP6_SADDR } from "../../../engine/wire/ipv6.ts";
import { PORT, type Ranges, SOURCE_PORT } from "../../../lab/rules/ranges.ts";
import type { PacketClass, Term } from "../packet-class.ts";
import { isBareProbe } from "../probe-packet.ts";
import { fieldOf, type Watcher } from "./watcher.ts";

const FIELDS = 4;
/** The offsets of the addresses and the ports in a probe, which has no IP options. */
const WORDS = [12, 16, 20];
const WORDS6 = Array.from({ length: 9 }, (_, i) => IP6_SADDR + 4 * i);

const wordsOf = ({ view, data }: Skb): number[] => (isIp6Header(view, data) ? WORDS6 : WORDS);

/** Rounding keeps the order of IPv6 addresses, so it only excludes fewer rules. */
const boundsOf = (set: Ranges): number[] => [Number(set[0]), Number(set.at(-1))];

export class RuleBounds {
  private readonly watcher: Watcher;
  /** For each rule and field, the lowest and highest value that it accepts. */
  private readonly rules: Float64Array;
  /** For each rule, the first one from it on that has a term. */
  private readonly next: Int32Array;
  private lastSet = -1;
  /** The lowest and highest values of the class. The class only shrinks, so older bounds stay valid. */
  private readonly bounds = new Float64Array(2 * FIELDS);
  private readonly header = new Int32Array(WORDS6.length);
  private packets: PacketClass | null = null;
  /** A random port could have had another value, so only the addresses can then exclude a rule. */
  private hasRandomPort = false;

  constructor(watcher: Watcher, count: number) {
    this.watcher = watcher;
    this.rules = new Float64Array(2 * FIELDS * count);
    this.next = new Int32Array(count + 1).fill(count);
  }

  /** Takes the rules in ascending order. One that is left out is never a candidate. */
  set(rule: number, term: Term): void {
    this.next.fill(rule, this.lastSet + 1, rule + 1);
    this.lastSet = rule;
    for (let field = 0; field < FIELDS; field++) this.rules[2 * (FIELDS * rule + field) + 1] = Infinity;
    for (const { field, set } of term) this.rules.set(boundsOf(set), 2 * (FIELDS * rule + field));
  }

  /** Returns the first rule from `from` on that is within the bounds, or the number of rules. */
  nextCandidate(from: number, skb: Skb): number {
    const count = this.rules.length / (2 * FIELDS);
    let rule = this.next[from];
    if (this.update(skb)) while (rule < count && this.isOutside(rule)) rule = this.next[rule + 1];
    return rule;
  }

  /** Makes `bounds` those of a packet's class. Returns false if the packet has none. */
  private update(skb: Skb): boolean {
    const { header, watcher } = this;
    if (!watcher.follows(skb)) return false;
    const hasRandomPort = watcher.attempt.randomPorts.size > 0;
    let isKnown = this.packets === watcher.packets && this.hasRandomPort === hasRandomPort;
    this.hasRandomPort = hasRandomPort;
    const words = wordsOf(skb);
    for (let i = 0; i < words.length; i++) isKnown &&= header[i] === skb.view.getInt32(skb.data + words[i]);
    if (!isKnown) this.read(skb);
    return true;
  }

  private isOutside(rule: number): boolean {
    const { rules, bounds } = this;
    const at = 2 * FIELDS * rule;
    // The destination port is the last field, but excludes the most rules.
    if (rules[at + 2 * PORT] > bounds[2 * PORT + 1] || rules[at + 2 * PORT + 1] < bounds[2 * PORT])
      return true;
    for (let i = 0; i < 2 * PORT; i += 2)
      if (rules[at + i] > bounds[i + 1] || rules[at + i + 1] < bounds[i]) return true;
    return false;
  }

  private read(skb: Skb): void {
    const { packets } = this.watcher;
    this.packets = packets;
    this.header.set(wordsOf(skb).map((offset) => skb.view.getInt32(skb.data + offset)));
    for (let field = 0; field < FIELDS; field++) {
      const isRead = field < SOURCE_PORT || (!this.hasRandomPort && isBareProbe(skb));
      const value = isRead ? fieldOf(skb, field) : -1;
      const variable = isRead ? packets.variableOf(field, value) : -1;
      const set = variable >= 0 ? packets.box[variable] : isRead ? [value] : [0, Infinity];
      this.bounds.set(boundsOf(set), 2 * field);
    }
  }
}
