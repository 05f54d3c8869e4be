/** Keeps the verdict and its suspected causes if the search for a repair cannot finish. */

import { BusyError } from "../lab/experiment-wait.ts";
import { afterVerdict } from "../util/after-verdict.ts";

/** Runs a search. `without` gets the reason for its end, as a sentence without its full stop. */
export function searchOr<T>(search: () => T, without: (reason: string) => T): T {
  try {
    return afterVerdict(search, () => without("The search for a fix ended with an internal error"));
  } catch (error) {
    if (!(error instanceof BusyError)) throw error;
    return without(`The search for a fix stopped, because ${error.message}`);
  }
}
