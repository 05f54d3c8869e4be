/** Keeps the verdict and its suspected causes if the search for a repair cannot finish. */

import { BusyError, RunBudget } from "../../lab/experiment-wait.ts";
import type { Lab } from "../../lab/lab.ts";
import { afterVerdict } from "../../util/after-verdict.ts";

/** That of the search which is running. */
let budget: RunBudget | null = null;

/** Runs a lab file in a new lab. During a search, it throws BusyError if the earlier runs have cost too much. */
export function freshRun(lab: Lab, run: () => void): void {
  if (budget === null) run();
  else budget.spend(lab, run);
}

/** Runs a search. `without` gets the reason for its end, as a sentence without its full stop. */
export function searchOr<T>(search: () => T, without: (reason: string) => T): T {
  const outer = budget;
  budget ??= new RunBudget();
  try {
    return afterVerdict(search, () => without("The search for a fix ended with an internal error"));
  } catch (error) {
    if (!(error instanceof BusyError)) throw error;
    return without(`The search for a fix stopped, because ${error.message}`);
  } finally {
    budget = outer;
  }
}
