/** The library's `check`. */
import { checkNotInHandler } from "../engine/api/context.ts";
import { causeOf } from "../lab/diagnosis/index.ts";
import type { Lab } from "../lab/lab.ts";
import { checkPath } from "../questions/path/check-path.ts";
import { planPath } from "../questions/path/plan.ts";
import type { PathCheck } from "../questions/path/types.ts";
import { aBoolean, aNumber, aString, partialOptions } from "../util/arguments.ts";

const checkOptions = partialOptions({
  from: aString,
  to: aString,
  minIdle: aString,
  minConnections: aNumber(0),
  minRate: aNumber(0),
  keepsAddress: aBoolean,
});

export function checkLabPath(lab: Lab, callOptions: unknown): PathCheck {
  checkNotInHandler(lab, "check");
  const { faults, ...result } = checkPath(
    lab,
    planPath(checkOptions(callOptions, "check"), (key) => `\`${key}\``),
  );
  return { ...result, causes: faults.map(causeOf) };
}
