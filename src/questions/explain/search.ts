/** Collects trials for `rank.ts`. If a candidate removes one cause and reveals another, the search goes on from there. */

import { SEC } from "../../engine/sim/sim.ts";
import { type Fault, isSameFault } from "../../lab/diagnosis/failure.ts";
import { commandsOf, onlyWaits, remedy, wait } from "../../lab/diagnosis/remedy.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { Baseline, Effects } from "./baseline.ts";
import { type Candidate, isPossible, narrowed } from "./gate.ts";
import { bestOf, isExperiment, type Move, type Outcome } from "./rank.ts";
import type { Attempt } from "./trial.ts";
import type { ExplainProgress } from "./types.ts";

/** The most tries in all, and the try after which no remedy of a detector, or of a suspect, is started. */
const MAX_TRIES = 72;
const LAST_DETECTOR_TRY = 32;
const LAST_SUSPECT_TRY = 44;
const MAX_MOVES = 8;
/** A fixed request is repeated this often, so that it does not pass only by chance. */
const REPEATS = 5;

type Faults = Pick<Attempt, "faults" | "suspects">;
type Tried = Outcome & Faults & Effects & { readonly tookNs: number } & Pick<Candidate, "trails">;

export class Search {
  tries = 0;
  /** The trials after which the request worked, or in which a detector's cause went away. */
  readonly outcomes = new Set<Tried>();
  readonly baseline: Baseline;
  private readonly onProgress: (progress: ExplainProgress) => void;

  constructor(baseline: Baseline, onProgress: Search["onProgress"]) {
    this.baseline = baseline;
    this.onProgress = onProgress;
  }

  /** The moves of the best harmless fix so far; empty if there is none. */
  get fix(): readonly Move[] {
    const best = bestOf(this.outcomes);
    return best?.verified && !best.harm ? best.moves : [];
  }

  /** Tries the candidates that remain after `moves`, depth first. Returns true once a fix leaves nothing to improve. */
  extend(moves: readonly Move[], { faults, suspects }: Faults): boolean {
    const used = moves.map((move) => JSON.stringify(move.remedy));
    const tries = (basis: Move["basis"], fault: Fault) =>
      fault.remedies
        .filter((one) => moves.length < MAX_MOVES && !used.includes(JSON.stringify(one)))
        .sort((a, b) => Number(b.effect === "removes") - Number(a.effect === "removes"))
        .some((one) =>
          this.advance(moves, { fault, remedy: one, basis }, basis === "detector" ? fault : faults[0]),
        );
    const detected = faults.find(({ remedies }) => remedies.length > 0);
    return (
      suspects.some((one) => one.isUnusual && tries("unusual", one)) ||
      (detected !== undefined && tries("detector", detected)) ||
      (this.fix.length === 0 && suspects.some((one) => !one.isUnusual && tries("suspect", one)))
    );
  }

  private advance(moves: readonly Move[], move: Move, target: Fault): boolean {
    if (this.tries >= (isExperiment(move) ? LAST_SUSPECT_TRY : LAST_DETECTOR_TRY)) return false;
    const outcome = this.tryOut([...moves, move]);
    if (outcome === null || outcome.faults.some((fault) => isSameFault(fault, target))) return false;
    if (outcome.faults.length === 0) return !outcome.harm;
    // Almost any change gives a packet another fate, so an experiment counts only as part of a fix that works.
    if (!outcome.moves.some(isExperiment)) this.outcomes.add(outcome);
    return (outcome.verified || move.basis !== "suspect") && this.extend(outcome.moves, outcome);
  }

  /** Tries the best fix without each of its moves, and tries only waiting for as long as it takes. */
  simplify(): void {
    const best = bestOf(this.outcomes);
    if (!best?.verified || best.moves.every((move) => onlyWaits(move.remedy))) return;
    const needed = () => bestOf(this.outcomes)!.moves.filter(({ basis }) => basis !== "check");
    for (const spare of needed().slice(0, -1).reverse())
      this.tryOut(needed().filter((move) => move !== spare));
    this.tryOut([{ ...best.moves[0], remedy: remedy(wait(Math.max(1, Math.ceil(best.tookNs / SEC)))) }]);
  }

  /** Measures the best trial if it is only a partial fix, and returns all. */
  finish(): Outcome[] {
    const best = bestOf(this.outcomes);
    if (best === undefined || best.verified) return [...this.outcomes];
    const trial = this.baseline.fresh();
    trial.apply(best.moves.flatMap((move) => commandsOf(move.remedy)));
    const candidate = this.baseline.candidateOf(trial, best.moves, best.trails);
    return [{ ...best, ...this.baseline.effectsOf(trial, candidate) }];
  }

  /** Tries moves, and completes them with the remedies for what `check` finds. Returns null if they prove nothing. */
  tryOut(moves: readonly Move[], rounds = 2): Tried | null {
    try {
      const outcome = this.tries < MAX_TRIES ? this.run(moves) : null;
      if (!outcome?.verified) return outcome;
      this.outcomes.add(outcome);
      const more = outcome.findings
        .filter(({ remedies }) => rounds > 0 && remedies.length > 0)
        .map((fault): Move => ({ fault, remedy: fault.remedies[0], basis: "check" }));
      return (more.length > 0 && this.tryOut([...moves, ...more], rounds - 1)) || outcome;
    } catch (error) {
      if (error instanceof UsageError || error instanceof NotModelledError) return null;
      throw error;
    }
  }

  private run(moves: readonly Move[], mayNarrow: boolean = true): Tried | null {
    const commands = moves.flatMap((move) => commandsOf(move.remedy));
    this.onProgress({ tries: ++this.tries, maxTries: MAX_TRIES, commands });
    const trial = this.baseline.fresh();
    const startNs = trial.lab.sim.now;
    if (!trial.apply(commands)) return null;
    const tookNs = trial.lab.sim.now - startNs;
    const { faults, suspects, trails, command } = trial.attemptAll();
    const candidate = this.baseline.candidateOf(trial, moves, trails);
    if (!isPossible(candidate)) return null;
    const tried = { moves, trails, tookNs, faults, suspects, verified: faults.length === 0 };
    if (!tried.verified) return { ...tried, breaks: [], opens: [], notes: [], findings: [] };
    const isBypass = (move: Move) => this.baseline.isBypass(move, trails(command.machine));
    if (moves.filter(isExperiment).some(isBypass)) return null;
    const narrower = mayNarrow && this.tries < MAX_TRIES ? narrowed(candidate) : [];
    const confined = narrower.length > 0 ? this.run(narrower, false) : null;
    if (confined?.verified) return confined;
    return { ...tried, ...trial.repeat(REPEATS), ...this.baseline.effectsOf(trial, candidate) };
  }
}
