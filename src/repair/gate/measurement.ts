/** What the rules of the gate read about one candidate. Each search runs when the first rule needs it. */

import type { Lab } from "../../lab/lab.ts";
import type { Ranges } from "../../lab/rules/ranges.ts";
import { type Move, type Note, stepsOf } from "../trial/goal.ts";
import type { Trial } from "../trial/trial.ts";
import { settledTrial } from "./baseline.ts";
import { exposureOf } from "./exposure.ts";
import type { Candidate, Gate } from "./gate.ts";
import { restartCluster } from "./restarts.ts";
import { workingTraffic } from "./working-traffic.ts";

const NO_FAULTS = { remaining: [], added: [] };

/** Returns a function that measures at its first call, and keeps the result. */
function once<T>(measure: () => T): () => T {
  let kept: [T] | undefined;
  return () => (kept ??= [measure()])[0];
}

export class Measurement implements Candidate {
  readonly gate: Gate;
  readonly trial: Trial;
  readonly before: Lab;
  readonly after: Lab;
  readonly moves: readonly Move[];
  readonly trails: Candidate["trails"];
  /** The machine that ran the request; null for a cluster. */
  readonly client: string | null;
  /** What the rules have to say about a repair that they let pass. */
  readonly notes = new Set<Note>();
  /** Set if the called service admits only some sources: the network of the client that asked. */
  clientNetwork: Ranges | undefined;
  readonly exposure = once(() => exposureOf(this.before, this.after, this.moves, this.client));
  /** The same, with the gate's reference in place of `before`. */
  readonly sinceReference = once(() => exposureOf(this.gate.reference, this.after, this.moves, this.client));
  readonly traffic = once(() => workingTraffic(this.exposure(), this.gate));
  readonly cluster = once(() => this.gate.goal.clusterFaults?.(this.trial, this.moves) ?? NO_FAULTS);
  /** Restarts the cluster of the trial. Null unless the repair is a plan. */
  readonly restart = once(() => restartCluster(this.trial, this.moves, this.cluster().remaining));

  constructor(gate: Gate, trial: Trial, { before, after, moves, trails }: Candidate) {
    this.gate = gate;
    this.trial = trial;
    this.before = before;
    this.after = after;
    this.moves = moves;
    this.trails = trails;
    this.client = gate.goal.client;
  }

  /** Another fault can stop all sources, and so hide a ban until its own move has run. A cluster's fresh run costs too much. */
  labWithout(move: Move): Lab {
    const others = this.moves.filter((one) => one !== move);
    if (others.length === 0 || this.before.orchestrators.nodes().length > 0) return this.before;
    const trial = settledTrial(this.gate.failing.loaded);
    return trial.apply(stepsOf(others)) === null ? trial.lab : this.before;
  }
}
