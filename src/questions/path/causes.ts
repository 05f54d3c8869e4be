/** Proves the causes of a path's faults by experiment, and passes their fixes through the gate of all repairs. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Fault } from "../../lab/diagnosis/failure.ts";
import type { LoadedLabFile } from "../../lab/file/run.ts";
import type { RequestCauses, Wanted } from "../../lab/search/request.ts";
import type { Target } from "../ends.ts";
import { Baseline, settledTrial } from "../repair/baseline.ts";
import { type Examination, type Goal, stepsOf } from "../repair/goal.ts";
import { bestOf, Search } from "../repair/search.ts";
import { checkedCommands, type Trial } from "../repair/trial.ts";
import { settle } from "../start.ts";

const MAX_TRIES = 8;

/** A cause, with the only remedy that may be printed. */
export interface PathFault extends Fault {
  /** The path worked after that remedy and those of the other causes, in a fresh run. */
  readonly isVerified?: true;
}

export const wantedOf = (from: NetNs, targets: readonly Target[]): Wanted[] =>
  targets.map(({ addr, port, protocol }) => ({ from, address: addr, port, protocol }));

/** Returns the proven causes if they explain all, and otherwise what the packets suggest. `seen` is from single connections. */
export function rootFaults(
  { losses, paths, proven, isComplete }: RequestCauses,
  seen: readonly Fault[],
): readonly Fault[] {
  if (isComplete && proven.length > 0) return proven.map(({ cause }) => cause);
  if (paths === "") return seen;
  return losses.map(({ suspicion }) => ({
    ...suspicion,
    message: `${suspicion.message}. Connections fail on ${paths}`,
  }));
}

/** `faultsIn` examines the path in another run of the lab. */
function goalOf(
  client: string,
  faults: readonly Fault[],
  faultsIn: (trial: Trial) => readonly Fault[],
): Goal<Examination> {
  return {
    client,
    maxTries: MAX_TRIES,
    initial: { faults, trails: () => [] },
    prepare: ({ lab }) => settle(lab),
    examine: (trial) => ({ faults: faultsIn(trial), trails: () => [] }),
    choices: (found) =>
      found.faults.map((fault) =>
        fault.remedies
          .filter(({ thirdParty }) => thirdParty === undefined)
          .map((remedy) => ({ fault, remedy, basis: "detector" })),
      ),
    isSymptom: ({ command, faults: own }) => command.machine === client && own.length > 0,
  };
}

/** Keeps only the remedies that work and do no harm. If no fresh run has the faults, nothing can be tried, and all stay. */
export function withTriedFixes(
  loaded: LoadedLabFile,
  client: string,
  faults: readonly Fault[],
  faultsIn: (trial: Trial) => readonly Fault[],
): readonly PathFault[] {
  if (faults.every(({ remedies }) => remedies.length === 0)) return faults;
  const before = settledTrial(loaded);
  if (faultsIn(before).length === 0) return faults;
  const goal = goalOf(client, faults, faultsIn);
  const failing = {
    loaded,
    lab: before.lab,
    checks: checkedCommands(loaded),
    deployment: () => before.deployment(),
  };
  const search = new Search(new Baseline(failing, goal), goal, () => {});
  search.repair({ designs: [] });
  const moves = search.fix?.moves ?? [];
  const harm = bestOf(search.outcomes)?.harm;
  const rejection = harm === undefined ? "" : `. A change that works is not offered, because ${harm}`;
  return faults.map((fault, i) => {
    // The first cause also gets the moves against what it had hidden.
    const own = moves.filter((move) => move.fault === fault || (i === 0 && !faults.includes(move.fault)));
    if (own.length === 0)
      return {
        ...fault,
        message: fault.message + rejection,
        remedies: fault.remedies.filter(({ thirdParty }) => thirdParty !== undefined),
      };
    const disruption = own.flatMap(({ remedy }) => remedy.disruption ?? []).join(" and ");
    return {
      ...fault,
      remedies: [{ steps: stepsOf(own), ...(disruption && { disruption }) }],
      isVerified: true,
    };
  });
}
