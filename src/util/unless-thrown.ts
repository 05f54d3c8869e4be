/** Turns the failures that a caller expects into a value. */

type ErrorClass = abstract new (...args: never[]) => Error;

/** Returns the result of `work`, or `otherwise` if it throws one of the `expected` errors. */
export function unlessThrown<T, F = undefined>(
  expected: ErrorClass | readonly ErrorClass[],
  work: () => T,
  otherwise?: F,
): T | F {
  try {
    return work();
  } catch (error) {
    if ([expected].flat().some((type) => error instanceof type)) return otherwise as F;
    throw error;
  }
}

/** Like {@link unlessThrown}, for the system calls and libraries whose errors have no class of their own. */
export function ignoringErrors<T, F = undefined>(work: () => T, otherwise?: F): T | F {
  try {
    return work();
  } catch {
    return otherwise as F;
  }
}
