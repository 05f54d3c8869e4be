/** Tries candidates in fresh runs, in one order for every goal. If one removes a fault and reveals another, it goes on from there. */

import { type Fault, isSameFault } from "../inspect/failure/failure.ts";
import { onlyWaits } from "../inspect/fix/remedy.ts";
import { BusyError } from "../lab/experiment-wait.ts";
import { NotModelledError, UsageError } from "../util/errors.ts";
import { type Candidate, type Gate, type Measured, UNMEASURED } from "./gate/gate.ts";
import { answersItself, isPossible, narrowed } from "./gate/overreach.ts";
import { widened } from "./gate/second-client.ts";
import { fillArpCaches } from "./trial/arp-caches.ts";
import {
  type Examination,
  type Goal,
  hasDesign,
  isExperiment,
  isRepeat,
  type Move,
  note,
  type Outcome,
  type Proposer,
  stepsOf,
  withChanges,
} from "./trial/goal.ts";
import { Trial } from "./trial/trial.ts";

/** The fractions of a search's tries after which it starts no remedy of a detector, and no experiment. */
const DETECTOR_FRACTION = 0.45;
const EXPERIMENT_FRACTION = 0.6;
/** The most faults that are repaired one after another. */
const MAX_DEPTH = 8;
/** How often a repair is completed with the remedies for the faults that it adds to the cluster. */
const COMPLETIONS = 2;
/** A trial in which a wait reaches its limit takes seconds. The next candidate may need no wait, so one does not end the search. */
const MAX_BUSY_TRIALS = 2;

export interface Tried<Found> extends Outcome, Measured {
  readonly found: Found;
  /** The moves as they ran, with what the goal has added to them. */
  readonly completed: readonly Move[];
  /** The command that each step became. */
  readonly applied: Trial["applied"];
  /** The virtual time that the steps took. */
  readonly tookNs: number;
}

/** The first criterion that differs decides, and the higher value wins. Among equals, the earliest trial wins. */
const CRITERIA: readonly ((outcome: Outcome) => number | boolean)[] = [
  ({ verified }) => verified,
  ({ moves }) => moves.at(0)?.basis !== "rival",
  ({ harm }) => harm === undefined,
  ({ isUnmeasured }) => !isUnmeasured,
  ({ faults }) => faults.length === 0,
  ({ breaks }) => -breaks.length,
  ({ moves, harm }) => moves.at(0)?.basis === "root" && harm === undefined,
  ({ verified, moves }) => verified && moves.every(({ remedy }) => onlyWaits(remedy)),
  // The shortest fix, or the partial one that got furthest.
  ({ verified, moves }) => (verified ? -moves.length : moves.length),
];

export const ranked = <T extends Outcome>(outcomes: Iterable<T>): T[] =>
  [...outcomes].sort((a, b) => CRITERIA.map((of) => Number(of(b)) - Number(of(a))).find(Boolean) ?? 0);

export const bestOf = <T extends Outcome>(outcomes: Iterable<T>): T | undefined => ranked(outcomes)[0];

const keyOf = (moves: readonly Move[]): string =>
  JSON.stringify(moves.map(({ basis, remedy }) => [basis, remedy.steps]));

const withoutRepeats = (moves: readonly Move[]): Move[] =>
  moves.filter((move, i) => !isRepeat(move, moves.slice(0, i)));

/** Adds the item of a plan in which a trial has stopped to its error, since that plan is not printed. */
function inItem(error: string, moves: readonly Move[], { applied }: Trial): string {
  const last = [...applied.keys()].at(-1)!;
  const item = moves.flatMap(({ changes = [] }) => changes).find(({ steps }) => steps.includes(last));
  return item === undefined ? error : `in the step "${item.title}", ${error}`;
}

export const UNTESTED_OVERLAY =
  "The plan ends without a test of the overlay, because its pings get no answer in this lab. Send a request of your own.";

/** That test would end a trial which has removed only one of several faults. */
const withoutFinalTest = (moves: readonly Move[]): Move[] =>
  moves.map((move) => {
    const changes = move.changes?.filter(({ steps }) => !steps.some(({ isFinal }) => isFinal));
    return changes && changes.length < move.changes!.length ? withChanges(move, changes) : move;
  });

const SEARCH_LIMIT_TEXT = "Further fixes were not examined, because the search reached its limit";

/** Where a branch of the search stands. */
interface Branch<Found> {
  readonly moves: readonly Move[];
  readonly found: Found;
  readonly depth: number;
}

/** The candidates that only one kind of goal has. */
export interface Candidates<Found> {
  /** Designs of the whole cluster, the least disruptive first. */
  readonly designs: Iterable<readonly Move[]>;
  /** Reports whether the latest design replaces the network that exists. Default: none does. */
  readonly isReplacement?: () => boolean;
  /** Precede the remedies. They disrupt nothing. */
  readonly first?: Proposer<Found>;
  /** Follow all remedies. */
  readonly last?: Proposer<Found>;
}

export class Search<Found extends Examination> {
  tries = 0;
  /** A candidate was left out, because its tries were used up, or it lay behind too many faults. */
  isAtLimit = false;
  /** The trials that met the goal, or in which a detector's fault went away. */
  readonly outcomes = new Set<Tried<Found>>();
  /** The latest trial, or why its steps failed, as a clause. */
  latest: Tried<Found> | string | null = null;
  /** The errors of the trials that the lab's own traffic has stopped. */
  private readonly busy: BusyError[] = [];
  readonly gate: Gate;
  readonly goal: Goal<Found>;
  /** By {@link keyOf}: the branch that each list of moves has opened, or null. A later phase repeats no trial. */
  private readonly branches = new Map<string, Branch<Found> | null>();
  private readonly onTry: (tries: number, moves: readonly Move[]) => void;

  constructor(gate: Gate, goal: Goal<Found>, onTry: Search<Found>["onTry"]) {
    this.gate = gate;
    this.goal = goal;
    this.onTry = onTry;
  }

  /** The best repair so far that meets the goal and does no harm. */
  get fix(): Tried<Found> | undefined {
    const best = bestOf(this.outcomes);
    return best?.verified && best.harm === undefined ? best : undefined;
  }

  /** Says that the search has stopped at its limit, as a sentence without its full stop. */
  get limitText(): string {
    return this.busy.length === 0 ? SEARCH_LIMIT_TEXT : `${SEARCH_LIMIT_TEXT}: ${this.busy[0].message}`;
  }

  /** Tries remedies that disrupt nothing, then designs, and then disruptive remedies, until one leaves nothing to improve. */
  repair({
    designs,
    isReplacement = () => false,
    first = () => [],
    last = () => [],
  }: Candidates<Found>): void {
    const root = { moves: [], found: this.goal.initial, depth: 0 };
    const harmless = [first, this.remedies(false)];
    const all = [...harmless, this.remedies(true), last];
    if (this.goal.client === null ? this.extendBriefly(root, harmless) : this.extend(root, harmless)) return;
    const begun = [...this.branches.values()].findLast((branch) => branch !== null);
    for (const design of designs) {
      if (begun !== undefined && isReplacement() && this.extendBriefly(begun, all)) return;
      if (this.advance(root, design, all)) return;
    }
    this.extend(root, all);
  }

  /** Keeps half of the tries for designs, because the remedies of several faults have many orders. */
  private extendBriefly(begun: Branch<Found>, proposers: readonly Proposer<Found>[]): boolean {
    const hasTries = (): boolean => this.tries < this.goal.maxTries / 2;
    const limited = (propose: Proposer<Found>): Proposer<Found> =>
      function* (found, moves) {
        for (const added of propose(found, moves)) if (hasTries()) yield added;
      };
    return this.extend(begun, proposers.map(limited));
  }

  /** Proposes the narrowest remedy of every fault, then the next ones. A workaround follows the disruptive ones. */
  private remedies(isDisruptive: boolean): Proposer<Found> {
    return (found, moves) => {
      const used = moves.map(({ remedy }) => JSON.stringify(remedy.steps));
      const choices = this.goal
        .choices(found)
        .map((all) =>
          all.filter(
            ({ remedy: { disruption, isWorkaround = false, steps } }) =>
              (disruption !== undefined || isWorkaround) === isDisruptive &&
              !used.includes(JSON.stringify(steps)),
          ),
        );
      // Each remedy that replaces a network assumes that no other has run.
      if (isDisruptive) return choices.flat().map((move) => [move]);
      const rounds = Math.max(0, ...choices.map(({ length }) => length));
      const together = Array.from({ length: rounds }, (_, i) =>
        withoutRepeats(choices.flatMap((all) => all[i] ?? [])),
      );
      // One remedy that cannot run must not take the others with it.
      return [...together, ...choices.flat().map((move) => [move])];
    };
  }

  /** Tries the candidates that remain in a branch, depth first. Returns true once a repair leaves nothing to improve. */
  private extend(branch: Branch<Found>, proposers: readonly Proposer<Found>[]): boolean {
    if (branch.depth >= MAX_DEPTH) {
      this.isAtLimit = true;
      return false;
    }
    for (const propose of proposers)
      for (const added of propose(branch.found, branch.moves))
        if (this.advance(branch, added, proposers)) return true;
    return false;
  }

  private advance(
    branch: Branch<Found>,
    added: readonly Move[],
    proposers: readonly Proposer<Found>[],
  ): boolean {
    const moves = [...branch.moves, ...added];
    const key = keyOf(moves);
    if (!this.branches.has(key)) {
      if (!this.mayStart(added)) {
        this.isAtLimit = true;
        return false;
      }
      this.branches.set(key, null);
      const outcome = this.tryOut(moves);
      if (outcome === null) return false;
      // A design that breaks a request of the lab file yields to the next, and is offered only if none is better.
      if (outcome.faults.length === 0)
        return !outcome.harm && !outcome.isUnmeasured && !(hasDesign(moves) && outcome.breaksRequest);
      const useful = added.filter((move) => !isStuck(move, branch.found.faults, outcome.faults));
      if (useful.length < added.length) return useful.length > 0 && this.advance(branch, useful, proposers);
      // Almost any change gives a packet another fate, so an experiment counts only as part of a fix that works.
      if (!moves.some(isExperiment) && !hasDesign(moves) && moves.length > 0) this.outcomes.add(outcome);
      if (outcome.verified || !added.some(({ basis }) => basis === "suspect"))
        this.branches.set(key, { moves: outcome.moves, found: outcome.found, depth: branch.depth + 1 });
    }
    const next = this.branches.get(key);
    return next != null && this.extend(next, proposers);
  }

  /** A request keeps tries for its experiments, and for making a fix smaller. */
  private mayStart(added: readonly Move[]): boolean {
    const { client, maxTries } = this.goal;
    if (client === null || hasDesign(added) || added.some(({ basis }) => basis === "restart"))
      return this.tries < maxTries;
    return this.tries < maxTries * (added.some(isExperiment) ? EXPERIMENT_FRACTION : DETECTOR_FRACTION);
  }

  /** Returns all outcomes, or the best one with its effects if it is only a partial repair. */
  finish(): Tried<Found>[] {
    const best = bestOf(this.outcomes);
    if (best === undefined || best.verified) return [...this.outcomes];
    const { completed, found } = best;
    const trial = this.start(completed);
    trial.apply(stepsOf(completed));
    return [{ ...best, ...this.measure(trial, this.candidateOf(trial, completed, found)) }];
  }

  /** Tries moves, and completes them with the remedies for the faults that they add. Returns null if they prove nothing. */
  tryOut(moves: readonly Move[], completions: number = COMPLETIONS): Tried<Found> | null {
    this.isAtLimit ||= this.tries >= this.goal.maxTries;
    if (this.busy.length >= MAX_BUSY_TRIALS) return null;
    try {
      const outcome = this.tries < this.goal.maxTries ? this.run(moves) : null;
      if (outcome !== null) this.latest = outcome;
      if (!outcome?.verified) return outcome;
      this.outcomes.add(outcome);
      const more = outcome.added
        .filter(({ remedies }) => completions > 0 && remedies.length > 0)
        .map((fault): Move => ({ fault, remedy: fault.remedies[0], basis: "check" }));
      return (more.length > 0 && this.tryOut([...moves, ...more], completions - 1)) || outcome;
    } catch (error) {
      if (!(error instanceof UsageError || error instanceof NotModelledError)) throw error;
      if (error instanceof BusyError) {
        this.busy.push(error);
        this.isAtLimit = true;
      }
      this.latest = error instanceof BusyError ? null : error.message;
      return null;
    }
  }

  /** An error of the gate says nothing against a fix that works. Only a plan needs all its measurements, and reports the error. */
  private measure(trial: Trial, candidate: Candidate): Measured {
    try {
      return this.gate.measure(trial, candidate);
    } catch (error) {
      const isPlan = candidate.moves.some(({ changes }) => changes !== undefined);
      if (isPlan || !(error instanceof UsageError || error instanceof NotModelledError)) throw error;
      if (error instanceof BusyError) this.busy.push(error);
      const notes = [
        note("unmeasured", `The effects of the fix were not examined: ${error.message.replace(/\.$/, "")}.`),
      ];
      return { ...UNMEASURED, notes, isUnmeasured: true };
    }
  }

  private start(moves: readonly Move[]): Trial {
    const trial = new Trial(this.gate.failing.loaded);
    this.goal.prepare?.(trial, moves);
    return trial;
  }

  private candidateOf(trial: Trial, moves: readonly Move[], { trails }: Found): Candidate {
    return { before: this.gate.failing.lab, after: trial.lab, moves, trails };
  }

  private run(moves: readonly Move[], mayNarrow: boolean = true): Tried<Found> | null {
    this.onTry(++this.tries, moves);
    const whole = this.goal.complete?.(moves) ?? moves;
    const completed = withoutFinalTest(whole);
    const trial = this.start(moves);
    const startNs = trial.lab.sim.now;
    const error = trial.apply(stepsOf(completed));
    this.latest = error && inItem(error, completed, trial);
    if (error !== null) return null;
    const tookNs = trial.lab.sim.now - startNs;
    const applied = new Map(trial.applied);
    if (this.goal.client !== null && !hasDesign(moves)) fillArpCaches(trial.lab, completed);
    const found = this.goal.examine(trial, moves);
    if (found === null) return null;
    const candidate = this.candidateOf(trial, moves, found);
    if (!isPossible(candidate)) return null;
    const tried = { moves, completed, applied, tookNs, verified: found.faults.length === 0 };
    if (!tried.verified) return { ...tried, found, faults: found.faults, ...UNMEASURED };
    if (answersItself(candidate)) return null;
    const narrower = mayNarrow && this.tries < this.goal.maxTries ? narrowed(candidate) : [];
    const confined = narrower.length > 0 ? this.run(narrower, false) : null;
    if (confined?.verified) return confined;
    const wider = this.tries < this.goal.maxTries ? widened(candidate, this.goal.client) : [];
    const forAll = wider.length > 0 ? this.run(wider, false) : null;
    if (forAll?.verified && forAll.harm === undefined) return forAll;
    const isTested = trial.apply(stepsOf(whole).filter(({ isFinal }) => isFinal)) === null;
    const ending = isTested ? { completed: whole, applied: new Map(trial.applied) } : {};
    const again = this.goal.repeat?.(trial) ?? found;
    const measured = this.measure(trial, { ...candidate, moves: completed });
    const notes = isTested ? measured.notes : [...measured.notes, note("remark", UNTESTED_OVERLAY)];
    const outcome = { ...tried, ...ending, found: again, faults: again.faults, ...measured, notes };
    return this.withoutExcess(outcome, trial) ?? outcome;
  }

  /** Returns the trial of a narrower form of a repair that opens too much, if that works and passes the gate. */
  private withoutExcess({ moves, harm, excess }: Outcome, { lab }: Trial): Tried<Found> | null {
    const narrower = (excess && this.goal.narrow?.(moves, excess, lab)) ?? moves;
    if (keyOf(narrower) === keyOf(moves) || this.tries >= this.goal.maxTries) return null;
    const outcome = this.run(narrower, false);
    if (!outcome?.verified || outcome.harm !== undefined) return null;
    const reason = note("passed-over", `A smaller change works too, but ${harm}.`);
    return { ...outcome, notes: [reason, ...outcome.notes] };
  }
}

/** Reports whether the fault that a move was for is still there. An experiment is for the first one. */
function isStuck(move: Move, before: readonly Fault[], after: readonly Fault[]): boolean {
  const target = isExperiment(move) ? before[0] : move.fault;
  return move.basis !== "design" && move.basis !== "check" && after.some((one) => isSameFault(one, target));
}
