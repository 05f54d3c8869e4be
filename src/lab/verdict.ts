/**
 * The rule behind every verdict: it is true only if it was checked. Whatever was not examined is recorded as a `Doubt`,
 * and leaves the verdict undecided if it could change it.
 */
import { wrap } from "../util/wrap.ts";

/** Something that meshwire did not examine. */
export interface Doubt {
  /**
   * - `failed`: a step that the answer relies on failed, such as a command of the lab file.
   * - `skipped`: a part of the question or of the input was left out.
   * - `guessed`: meshwire assumed a fact, such as the ports of an image.
   * - `not-modelled`: the answer depends on something that meshwire does not simulate.
   */
  readonly kind: "failed" | "skipped" | "guessed" | "not-modelled";
  /** What was not examined, and where. It is a clause without a full stop. */
  readonly what: string;
  /** What would decide it. It is an imperative without a full stop, such as `declare the image`. */
  readonly remedy: string;
}

export type Verdict = "true" | "false" | "undecided";

export interface Judgement {
  readonly verdict: Verdict;
  /** The doubts that could change the answer. A true verdict has none. */
  readonly doubts: readonly Doubt[];
}

/**
 * `isRefuted` says that a counterexample was observed, which decides whatever else is in doubt. Pass only the doubts
 * that could change the answer.
 */
export function judge(isRefuted: boolean, doubts: readonly Doubt[]): Judgement {
  const distinct = [...new Map(doubts.map((doubt) => [doubt.what, doubt])).values()];
  if (isRefuted) return { verdict: "false", doubts: distinct };
  return { verdict: distinct.length > 0 ? "undecided" : "true", doubts: distinct };
}

/** The exit status of a command, by its verdict. */
export const VERDICT_STATUS = { true: 0, false: 1, undecided: 2 } as const satisfies Record<Verdict, number>;

/** A paragraph for each doubt, each ending in a newline. */
export function formatDoubts(doubts: readonly Doubt[]): string {
  return doubts.map(({ what, remedy }) => `${wrap(`Undecided: ${what}. To decide, ${remedy}.`)}\n`).join("");
}
