/** The boundary that keeps a bug in the work after a verdict, such as the search for a fix, from costing that verdict. */

/** Returns true if it will report the error later. */
type Keeper = (error: unknown) => boolean;

let keeper: Keeper | null = null;

/** Lets `keep` take the errors of {@link afterVerdict} during `work`. The library and the tests have no keeper, so they get every error. */
export function withKeeper<T>(keep: Keeper, work: () => T): T {
  const outer = keeper;
  keeper = keep;
  try {
    return work();
  } finally {
    keeper = outer;
  }
}

/** Runs `work`. If the keeper takes its error, the answer goes on with the result of `without`. */
export function afterVerdict(work: () => void): void;
export function afterVerdict<T>(work: () => T, without: () => T): T;
export function afterVerdict<T>(work: () => T, without?: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (keeper?.(error) !== true) throw error;
    return without?.();
  }
}
