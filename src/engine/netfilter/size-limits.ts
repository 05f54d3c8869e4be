/** Limits on rule sets and sets. Linux has none, but larger input would exhaust the emulator's memory. */
import { UsageError } from "../../util/errors.ts";

/** Maximum number of elements that commands put in one IP set or nftables set. */
export const MAX_SET_ELEMENTS = 1_000_000;
/** Maximum number of rules in one input of `nft` or `iptables-restore`. */
export const MAX_RULES = 500_000;

/** Throws UsageError if a set of `count` elements is too large. */
export function checkSetSize(count: number): void {
  if (count > MAX_SET_ELEMENTS)
    throw new UsageError(
      `meshwire: a set has more than ${MAX_SET_ELEMENTS} elements; merge them into prefixes`,
      1,
    );
}

/** Throws UsageError if an input of `count` rules is too large. */
export function checkRuleCount(count: number): void {
  if (count > MAX_RULES)
    throw new UsageError(
      `meshwire: the input has more than ${MAX_RULES} rules; move addresses into a set`,
      1,
    );
}
