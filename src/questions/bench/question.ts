/** `bench`: the figures of one path that are the same on every computer. The program adds CPU times. */

import type { Fault } from "../../lab/diagnosis/failure.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { isOpen } from "../../lab/reach/wording.ts";
import { aBoolean } from "../../util/arguments.ts";
import {
  clientNs,
  type Endpoints,
  FROM,
  namespaceName,
  outcomesOf,
  parseDestination,
  type Resolution,
  resolve,
  type Target,
  targetText,
  toOption,
} from "../ends.ts";
import type { Option, Values } from "../options.ts";
import { findFaults } from "../path/check-path.ts";
import type { Question } from "../question.ts";
import { defaultTarget } from "./defaults.ts";
import { faultOf } from "./figures.ts";
import { type ExactFigures, measureNetwork, NoPathError } from "./network.ts";
import type { BenchFigures } from "./types.ts";

const OPTIONS = {
  from: FROM,
  to: toOption("the server (default: the only published port)"),
};

export interface Measured extends Pick<BenchFigures, "from" | "to" | "address"> {
  /** Null if no request reaches a server. */
  readonly figures: ExactFigures | null;
  /** Why requests fail, at all backends or at some. */
  readonly faults: readonly Fault[];
}

/** Returns the ends of a benchmark. It measures the first address, which works if any does. Throws EndpointError. */
export function benchEnds(
  live: LiveLab,
  options: Values<typeof OPTIONS>,
): Resolution & Pick<Endpoints, "from"> & { to: string } {
  const from = clientNs(live.lab, options.from);
  const to = options.to ?? parseDestination(defaultTarget(live.lab, from));
  const { targets, fault } = resolve(live, from, to);
  const works = (target: Target): boolean => outcomesOf({ lab: live.lab, from, target }).some(isOpen);
  const first = targets.length > 1 ? targets.find(works) : undefined;
  return {
    from,
    to: to.text,
    fault,
    targets: first ? [first, ...targets.filter((one) => one !== first)] : targets,
  };
}

export const BENCH: Question<typeof OPTIONS & { isPaced: Option<boolean> }, Measured> = {
  name: "bench",
  help: {
    group: "measure",
    summary: "measure a path's throughput, latency and overhead",
    description:
      "Run a lab file, then measure the path between two endpoints (rules, translations, tunnel overhead), its goodput and request latency, and the emulator's CPU time. With several values in --set, it compares them, and measures CPU time only with --json, --bytes or --capture-cost. The exit status is 1 if the path is broken or worse than the baseline, and 2 if that is undecided.",
    example: "my-lab.md --set seed=1..3 --report bench.html",
  },
  options: {
    ...OPTIONS,
    isPaced: { help: "false fills the queues, as for old baselines", check: aBoolean, only: "library" },
  },
  claim: "delivered",

  ask({ live }, options, { progress }) {
    const { lab } = live;
    const { from, to, targets, fault } = benchEnds(live, options);
    const [target] = targets;
    const ends = { from: namespaceName(from), to, address: target ? targetText(target) : to };
    const findings = (figures: ExactFigures | null, faults: readonly Fault[]) => ({
      result: { ...ends, figures, faults },
      isRefuted:
        faults.some(({ undecided }) => !undecided) || (figures !== null && faultOf(figures) !== null),
      doubts: faults.flatMap(({ undecided }) => undecided ?? []),
    });
    if (fault !== null) return findings(null, [fault]);
    if (targets.length > 1)
      lab.notes.add(`${to} has ${targets.length} addresses; the figures are those of ${ends.address}`);
    try {
      const figures = measureNetwork({ lab, from, target }, progress, options.isPaced);
      // Random loss also fails requests, and UDP needs no response.
      const { failedRequests, requests } = figures.network;
      const isInDoubt = failedRequests > 0 && (target.protocol === "tcp" || failedRequests < requests);
      return findings(figures, findFaults(lab, from, isInDoubt ? targets : targets.slice(1)));
    } catch (error) {
      const faults = error instanceof NoPathError ? findFaults(lab, from, targets) : [];
      if (faults.length === 0) throw error;
      return findings(null, faults);
    }
  },
};
