/** Resolves the ends of a path as the commands do. */
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { benchEnds } from "../../src/questions/bench/question.ts";
import { type Endpoints, parseDestination } from "../../src/questions/ends.ts";

export function endpoints(live: LiveLab, client?: string, to?: string): Endpoints {
  const { from, targets } = benchEnds(live, {
    from: client,
    to: to === undefined ? to : parseDestination(to),
  });
  return { lab: live.lab, from, target: targets[0] };
}
