/**
 * The rule behind every verdict: it is true only if it was checked. Whatever was not examined is recorded as a `Doubt`,
 * and leaves the verdict undecided if it could change it.
 */

import type { Doubt } from "../util/doubt.ts";
import { distinct } from "../util/group-by.ts";
import { wrap } from "../util/wrap.ts";

export type { Doubt };

export type Verdict = "true" | "false" | "undecided";

export interface Judgement {
  /** A string, so even "false" is truthy. Compare it with "true". */
  readonly verdict: Verdict;
  /** The doubts that could change the answer. A true verdict has none. */
  readonly doubts: readonly Doubt[];
}

/** What the check of a cluster takes for granted. Unlike a doubt, it leaves the verdict decided. */
export interface Assumption {
  /** The guessed router, or the gateway of the security group. */
  readonly machine: string;
  /** A clause. */
  readonly what: string;
}

/**
 * `isRefuted` says that a counterexample was observed, which decides whatever else is in doubt. Pass only the doubts
 * that could change the answer.
 */
export function judge(isRefuted: boolean, doubts: readonly Doubt[]): Judgement {
  const verdict = isRefuted ? "false" : doubts.length > 0 ? "undecided" : "true";
  return { verdict, doubts: distinct(doubts, ({ what }) => what) };
}

/** A doubt has no identity but its sentence, and only this file compares that. */
export const hasDoubt = (known: readonly Doubt[], { what }: Doubt): boolean =>
  known.some((one) => one.what === what);

/** The exit status of a command, by its verdict. */
export const VERDICT_STATUS = { true: 0, false: 1, undecided: 2 } as const satisfies Record<Verdict, number>;

export const doubtText = ({ what, remedy }: Doubt): string => `Undecided: ${what}. To decide, ${remedy}.`;

/** A paragraph for each doubt, each ending in a newline. */
export function formatDoubts(doubts: readonly Doubt[]): string {
  return doubts.map((one) => `${wrap(doubtText(one))}\n`).join("");
}

export const caveatText = ({ what, remedy }: Doubt): string => `Caveat: ${what}. To settle it, ${remedy}.`;

/** As {@link formatDoubts}, for a command whose status is 0, because it claims nothing that they could change. */
export const formatCaveats = (doubts: readonly Doubt[]): string =>
  doubts.map((one) => `${wrap(caveatText(one))}\n`).join("");

export const RECOLLECT = "collect the dump again as root, with all tools installed";

export const skipped = (what: string, remedy: string): Doubt => ({ kind: "skipped", what, remedy });

export const guessed = (what: string, remedy: string): Doubt => ({ kind: "guessed", what, remedy });
