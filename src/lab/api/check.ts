/** The library's `check`. */
import { checkNotInHandler } from "../../engine/api/context.ts";
import { aBoolean, aNumber, aString, partialOptions } from "../../util/arguments.ts";
import { causeOf } from "../diagnosis/index.ts";
import type { Lab } from "../lab.ts";
import { checkPath } from "../path/check-path.ts";
import { planPath } from "../path/plan.ts";
import type { PathCheck } from "../path/types.ts";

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
