/**
 * Finds the set definitions and updates that the kernel rejects (nf_tables_newset, nft_dynset_init). Each function
 * returns the reason, or null. The engine can run them, so the parser tolerates them.
 */
import { hasTimeouts, type NftStatefulExpr } from "../../../../engine/netfilter/nft/nft-dynamic-set.ts";
import type { NftElement, NftSetSpec } from "../../../../engine/netfilter/nft/nft-set.ts";

export interface SetUpdate {
  readonly timeout: number;
  readonly states: readonly NftStatefulExpr[];
}

export function definitionFault({ constant, interval, life }: NftSetSpec, gcInterval: number): string | null {
  if (constant && hasTimeouts(life)) return "a constant set cannot have timeouts";
  if (interval && life?.dynamic) return "a set cannot have both the flags `interval` and `dynamic`";
  if (gcInterval > 0 && !hasTimeouts(life)) return "`gc-interval` needs `flags timeout`";
  return null;
}

export function updateFault({ constant, interval, life }: NftSetSpec, update: SetUpdate): string | null {
  if (constant) return "a rule cannot update a constant set";
  if (interval) return "a rule cannot update a set with `flags interval`";
  if (!hasTimeouts(life)) return update.timeout > 0 ? "the set needs `flags timeout`" : null;
  const countsConnections = update.states.some(({ text }) => text.startsWith("ct count"));
  return countsConnections ? "`ct count` needs a set without timeouts" : null;
}

/** The engine checks the elements of named maps when it adds them. */
export function anonymousMapFault(elements: readonly NftElement[]): string | null {
  const values = new Map<string, string>();
  for (const { key, data } of elements) {
    const value = JSON.stringify(data);
    const earlier = values.get(String(key));
    if (earlier !== undefined && earlier !== value) return "the map has two values for one key";
    values.set(String(key), value);
  }
  return null;
}
