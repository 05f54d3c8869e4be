/**
 * Finds the rules of a long chain, or the elements of a set, that can match a packet, so that the rest can be
 * skipped.
 *
 * This is tuple space search, as in the Open vSwitch classifier: rules that test the same field under the
 * same mask share a hash table. Rules without such a condition are always evaluated. Hash collisions are
 * possible, so the caller must still evaluate each candidate.
 */

/** A rule condition: the masked field equals one of `values`. The caller defines the field numbers. */
export interface RuleCondition {
  readonly field: number;
  readonly mask: number;
  readonly values: readonly number[];
}

/** Returns the mask of the prefix that covers exactly this range, or 0 if the range is not a prefix. */
export function prefixMask(from: number, to: number): number {
  const differing = from ^ to;
  const isPrefix = (differing & (differing + 1)) === 0 && (from & differing) === 0;
  return isPrefix ? ~differing : 0;
}

/** Below these sizes, a linear scan is as fast as a lookup. */
export const MIN_RULES = 16;
const MIN_RULES_PER_TABLE = 4;
const MAX_TABLES = 12;

/** A hash table of the rules that test one field under one mask. */
class IndexTable {
  readonly field: number;
  readonly mask: number;
  /** The start of each bucket in `rules`. Each bucket is in ascending order. */
  private readonly starts: Int32Array;
  private readonly rules: Int32Array;

  constructor({ field, mask }: RuleCondition, entries: Candidate["entries"]) {
    this.field = field;
    this.mask = mask;
    this.starts = new Int32Array(2 ** Math.ceil(Math.log2(entries.length)) + 1);
    const buckets = entries.map(({ value }) => this.bucketOf(value));
    for (const bucket of buckets) this.starts[bucket + 1]++;
    for (let i = 1; i < this.starts.length; i++) this.starts[i] += this.starts[i - 1];
    const ends = this.starts.slice();
    this.rules = new Int32Array(entries.length);
    entries.forEach(({ rule }, i) => {
      this.rules[ends[buckets[i]]++] = rule;
    });
  }

  /** Returns the first candidate for `value` at or after `from`, or `limit` if there is none before it. */
  next(value: number, from: number, limit: number): number {
    const { starts, rules } = this;
    const bucket = this.bucketOf(value & this.mask);
    const at = lowerBound(rules, starts[bucket], starts[bucket + 1], from);
    return at < starts[bucket + 1] && rules[at] < limit ? rules[at] : limit;
  }

  private bucketOf(value: number): number {
    const hash = Math.imul(value, 0x9e3779b1);
    return (hash ^ (hash >>> 15)) & (this.starts.length - 2);
  }
}

/** Returns the first index in the sorted range [start, end) whose value is at least `wanted`, or `end`. */
function lowerBound(list: Int32Array, start: number, end: number, wanted: number): number {
  let from = start;
  let to = end;
  while (from < to) {
    const middle = (from + to) >> 1;
    if (list[middle] < wanted) from = middle + 1;
    else to = middle;
  }
  return from;
}

/** A field and mask that may get a hash table. */
class Candidate {
  /** The number of rules that test for each value. */
  readonly counts = new Map<number, number>();
  /** The number of rules for which this table is the most selective. */
  votes = 0;
  readonly entries: { readonly value: number; readonly rule: number }[] = [];

  /** Returns the size of the largest bucket that a rule with this condition would be in. */
  bucketSize({ values }: RuleCondition): number {
    let size = 0;
    for (let i = 0; i < values.length; i++) size = Math.max(size, this.counts.get(values[i])!);
    return size;
  }
}

/** All candidate tables, by field and mask. */
class Candidates {
  private readonly byKey = new Map<number, Candidate>();

  constructor(rules: readonly (readonly RuleCondition[])[]) {
    for (const condition of rules.flat()) {
      const key = keyOf(condition);
      const candidate = this.byKey.get(key) ?? new Candidate();
      this.byKey.set(key, candidate);
      for (const value of condition.values)
        candidate.counts.set(value, (candidate.counts.get(value) ?? 0) + 1);
    }
    for (const conditions of rules) {
      const condition = this.best(conditions);
      if (condition !== null) this.of(condition)!.votes++;
    }
    const ranking = [...this.byKey].sort(([, a], [, b]) => b.votes - a.votes);
    for (const [i, [key, { votes }]] of ranking.entries())
      if (i >= MAX_TABLES || votes < MIN_RULES_PER_TABLE) this.byKey.delete(key);
  }

  of(condition: RuleCondition): Candidate | undefined {
    return this.byKey.get(keyOf(condition));
  }

  /** Returns a rule's most selective condition, or null if none of them has a table. */
  best(conditions: readonly RuleCondition[]): RuleCondition | null {
    let best: RuleCondition | null = null;
    let least = Number.POSITIVE_INFINITY;
    for (const condition of conditions) {
      const bucketSize = this.of(condition)?.bucketSize(condition) ?? Number.POSITIVE_INFINITY;
      if (bucketSize < least) best = condition;
      least = Math.min(least, bucketSize);
    }
    return best;
  }
}

function keyOf({ field, mask }: RuleCondition): number {
  return field * 2 ** 32 + (mask >>> 0);
}

export class RuleIndex {
  readonly tables: readonly IndexTable[];
  /** For each rule, the first unindexed rule at or after it. The last entry is the number of rules. */
  readonly nextUnindexed: Int32Array;

  private constructor(tables: readonly IndexTable[], nextUnindexed: Int32Array) {
    this.tables = tables;
    this.nextUnindexed = nextUnindexed;
  }

  /** Builds an index from each rule's conditions. Returns null if a linear scan is as fast. */
  static of(rules: readonly (readonly RuleCondition[])[]): RuleIndex | null {
    if (rules.length < MIN_RULES) return null;
    const candidates = new Candidates(rules);
    const chosen = new Map<Candidate, RuleCondition>();
    const nextUnindexed = Int32Array.from({ length: rules.length + 1 }, (_, rule) => rule);
    let indexed = 0;
    rules.forEach((conditions, rule) => {
      const condition = candidates.best(conditions);
      if (condition === null) return;
      indexed++;
      nextUnindexed[rule] = -1;
      const candidate = candidates.of(condition)!;
      chosen.set(candidate, condition);
      for (const value of condition.values) candidate.entries.push({ value, rule });
    });
    if (indexed < MIN_RULES) return null;
    for (let i = rules.length - 1; i >= 0; i--)
      if (nextUnindexed[i] < 0) nextUnindexed[i] = nextUnindexed[i + 1];
    const tables = [...chosen].map(([{ entries }, condition]) => new IndexTable(condition, entries));
    return new RuleIndex(tables, nextUnindexed);
  }
}
