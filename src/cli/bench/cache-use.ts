/** Measures the hit rate of the flow cache, and finds the reasons for its misses. */
import { MissLog } from "../../engine/core/flow-cache/miss-log.ts";
import type { Lab } from "../../lab/lab.ts";

/** The lookups that missed at one place for one reason. */
export interface CacheMiss {
  /** Where and why. The place is the machine, followed by the namespace and the rule if an iptables rule is the cause. */
  readonly place: string;
  readonly reason: string;
  /** The fraction of all lookups, from 0 to 1. */
  readonly share: number;
}

export interface CacheUse {
  /** The fraction of lookups that were hits, from 0 to 1. A packet is looked up at least once on each machine. */
  readonly hitRate: number;
  readonly misses: readonly CacheMiss[];
}

/** Rarer reasons are omitted. They come from background traffic. */
const MIN_SHARE = 0.005;

/** Runs `work` and counts its lookups on all machines. */
export function countLookups(lab: Lab, work: () => void): { hits: number; lookups: number } {
  const caches = [...lab.kernels.values()].map(({ flowCache }) => flowCache);
  const total = (key: "replayed" | "missed"): number => caches.reduce((sum, cache) => sum + cache[key], 0);
  const [replayed, missed] = [total("replayed"), total("missed")];
  work();
  const hits = total("replayed") - replayed;
  return { hits, lookups: Math.max(1, hits + total("missed") - missed) };
}

/** Runs `work` for the hit rate and, if there are misses, again with a miss log, which changes what the cache records. */
export function measureCacheUse(lab: Lab, work: () => void): CacheUse {
  const plain = countLookups(lab, work);
  const hitRate = plain.hits / plain.lookups;
  if (1 - hitRate < MIN_SHARE) return { hitRate, misses: [] };
  const logs = [...lab.kernels.values()].map((kernel) => ({ kernel, log: new MissLog() }));
  for (const { kernel, log } of logs) kernel.flowCache.missLog = log;
  const { lookups } = countLookups(lab, work);
  for (const { kernel } of logs) kernel.flowCache.missLog = null;
  const misses = logs.flatMap(({ kernel: { name }, log }) =>
    log.misses.map(({ reason, rule, count }) => ({
      place: rule === "" ? name : `${name}/${rule}`,
      reason,
      share: count / lookups,
    })),
  );
  return {
    hitRate,
    misses: misses.filter(({ share }) => share >= MIN_SHARE).sort((a, b) => b.share - a.share),
  };
}
