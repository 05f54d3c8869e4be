/** A load makes its own requests, so a failed test in the lab file cannot change its figures. A failed set-up can. */

import { type Claim, omissionDoubt, threatens } from "../../lab/claims.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Doubt } from "../../lab/verdict.ts";

/** As `Lab.doubts`, without the failed tests. */
export const labDoubts = (lab: Lab, claim: Claim, since: number, hasPassed = false): Doubt[] =>
  lab
    .omissions(since, hasPassed)
    .filter((omission) => !omission.isTest && threatens(omission, claim))
    .map(omissionDoubt);

export const failedTestNotes = (lab: Lab): string[] =>
  lab.omissions().flatMap(({ isTest, what }) => (isTest ? `${what}; the load does not depend on it` : []));
