/** The library's `bench`. */

import { checkNotInHandler } from "../engine/api/context.ts";
import type { Lab } from "../lab/lab.ts";
import type { Judgement } from "../lab/verdict.ts";
import { defaultSource, defaultTarget } from "../questions/bench/defaults.ts";
import { measureNetwork } from "../questions/bench/network.ts";
import type { BenchFigures } from "../questions/bench/types.ts";
import { namespaceName, sourceOf, targetOf, targetText } from "../questions/ends.ts";
import { aString, partialOptions } from "../util/arguments.ts";

const benchOptions = partialOptions({ from: aString, to: aString });

export function benchLab(lab: Lab, callOptions: unknown): BenchFigures & Partial<Pick<Judgement, "doubts">> {
  checkNotInHandler(lab, "bench");
  const given = benchOptions(callOptions, "bench");
  const from = sourceOf(lab, given.from ?? defaultSource(lab));
  const to = given.to ?? defaultTarget(lab, from.kernel.name);
  const target = targetOf(lab, to, from);
  const since = lab.notes.mark();
  const figures = measureNetwork({ lab, from, target }, () => {});
  const doubts = lab.doubts("delivered", since);
  return {
    from: namespaceName(from),
    to,
    address: targetText(target),
    ...figures,
    ...(doubts.length > 0 && { doubts }),
  };
}
