/** What a search for a repair is given, and what it returns. */

import type { Change } from "../../check/deployment/deployment.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import { type PlanStep, type Remedy, stepsKey } from "../../inspect/fix/remedy.ts";
import type { ReachChange } from "../../inspect/reach/types.ts";
import type { FixCommand } from "../../inspect/types.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Ranges } from "../../lab/rules/ranges.ts";
import type { Recheck, Trial } from "./trial.ts";

/** A fault, and the remedy that is tried for it. */
export interface Move {
  readonly fault: Fault;
  readonly remedy: Remedy;
  /**
   * It is the `correction` of a mistyped line, exchanges have `proven` the fault, a `detector` named it, it is part of a `design` of the cluster, or it is an `unusual` or an ordinary `suspect`.
   * A `root` would explain the failure better than those, and a `rival` would only compete with them. The goal does not
   * need a move for `check`, but the cluster does after the other moves. A `restart` can cure, but proves no cause.
   */
  readonly basis:
    | "correction"
    | "proven"
    | "detector"
    | "design"
    | "unusual"
    | "suspect"
    | "check"
    | "restart"
    | "root"
    | "rival";
  /** The steps of `remedy` as items of a plan. Those must replace no file, and survive a restart. */
  readonly changes?: readonly Change[];
  /** It only repeats what a fault has stopped, such as a join. After another move, it has no cause of its own. */
  readonly isConsequence?: true | undefined;
  /** For a part of a design: the changes that close the ports which that design does not use. */
  readonly closings?: readonly Change[];
}

/** What a goal has found in a lab. It is met if there is no fault. */
export interface Examination {
  readonly faults: readonly Fault[];
  /** Returns the connections that the goal opened, if it is a request. */
  trails(): readonly Trail[];
}

/** One request, or all checks of a cluster. */
export interface Goal<Found extends Examination> {
  /** The machine that runs the request; null for a cluster. */
  readonly client: string | null;
  /** What it finds without a repair. */
  readonly initial: Found;
  /** The most fresh runs of a search. */
  readonly maxTries: number;
  /** Adds what must follow all moves, such as the permanent form of their steps. */
  complete?(moves: readonly Move[]): readonly Move[];
  /** Returns working moves without the `excess` for which the gate has rejected them. They have run in `after`. */
  narrow?(moves: readonly Move[], excess: Excess, after: Lab): readonly Move[];
  /** Called before the steps of `moves` run in a trial. */
  prepare?(trial: Trial, moves: readonly Move[]): void;
  /** Examines a trial after the steps. Returns null if they have only avoided the question. */
  examine(trial: Trial, moves: readonly Move[]): Found | null;
  /** Examines a trial that has met the goal again, in case that was chance. */
  repeat?(trial: Trial): Found | null;
  /** Returns the cluster's faults after a trial, and those among them that the repair must remove too. */
  clusterFaults?(trial: Trial, moves: readonly Move[]): { remaining: Fault[]; added: Fault[] };
  /** Returns the moves that may remove each of the faults to repair next, the narrowest first. */
  choices(found: Found): Move[][];
  /** Reports whether a checked command of the lab file only records the failure that is being repaired. */
  isSymptom(check: Recheck): boolean;
}

/** What a narrower form must leave out: the `sources` that are no nodes, or the `bans` that an exception overtakes. */
export type Excess = "sources" | "bans";

/** Why the gate rejects a repair. */
export interface Refusal {
  /** As a clause. */
  readonly harm: string;
  /** Present if the repair only opens too much. */
  readonly excess?: Excess;
}

export const refusal = (harm: string | undefined): Refusal | undefined => (harm ? { harm } : undefined);

/**
 * Sentences about a repair. Their kind decides where they are printed.
 *   gain: what it opens to the hosts that the lab lacks.
 *   one-client: a second client in the same subnet still fails.
 *   traffic: working traffic that it changes under an exemption.
 *   passed-over: why a smaller change is not offered.
 *   unmeasured: the gate cannot tell which ports it opens.
 *   limit: another measurement is incomplete.
 *   detail: what `diff` says about its own search. Only `-v` prints it.
 *   remaining: a fault that the cluster still has.
 */
export interface Note {
  readonly kind:
    | "gain"
    | "one-client"
    | "traffic"
    | "passed-over"
    | "unmeasured"
    | "limit"
    | "detail"
    | "remaining"
    | "remark";
  readonly text: string;
}

export const note = (kind: Note["kind"], text: string): Note => ({ kind, text });

export const remarks = (texts: readonly string[]): Note[] => texts.map((text) => note("remark", text));

export const textsOf = (notes: readonly Note[], ...kinds: Note["kind"][]): string[] =>
  notes.filter(({ kind }) => kinds.length === 0 || kinds.includes(kind)).map(({ text }) => text);

/** What a repair does besides its purpose. With a `harm`, it must not be offered. */
export interface Effects extends Partial<Refusal> {
  /** The name of the gate's rule that has found the `harm`. */
  readonly rule?: string;
  /** The checked commands of the lab file that no longer give their expected result. */
  readonly breaks: readonly FixCommand[];
  /** The other connections that work after it. */
  readonly opens: readonly ReachChange[];
  /** If the called service admits only some sources: the network of the client, which is all that a fix is meant to add. */
  readonly clientNetwork?: Ranges | undefined;
  /** What was not measured, and the faults that remain. */
  readonly notes: readonly Note[];
  /** The gate has failed, so the repair is neither known to be harmless nor a proof. */
  readonly isUnmeasured?: true;
  /** The clients outside the lab that it may cut off, as in "it cuts ...". */
  readonly disruptions?: readonly string[];
}

/** The result of one trial. */
export interface Outcome extends Effects {
  readonly moves: readonly Move[];
  /** The goal was met. `faults` can still have those of a repetition. */
  readonly verified: boolean;
  readonly faults: readonly Fault[];
}

/** Proposes lists of moves to follow `moves`, after which the goal has found `found`. */
export type Proposer<Found> = (found: Found, moves: readonly Move[]) => Iterable<readonly Move[]>;

export const stepsOf = (moves: readonly Move[]): PlanStep[] => moves.flatMap(({ remedy }) => remedy.steps);

/** Reports whether `earlier` moves have all commands of a move already. */
export function isRepeat({ remedy }: Move, earlier: readonly Move[]): boolean {
  const used = stepsOf(earlier).map((one) => stepsKey(one));
  return remedy.steps.every((one) => used.includes(stepsKey(one)));
}

/** Returns the connections whose failure the moves are meant to cure. */
export const failedTrails = (moves: readonly Move[]): Trail[] =>
  moves.flatMap(({ fault }) => fault.trails ?? []);

export const withChanges = (move: Move, changes: readonly Change[]): Move => ({
  ...move,
  changes,
  remedy: { ...move.remedy, steps: changes.flatMap(({ steps }) => steps) },
});

/** Edits the steps of a move, in each of its items if it has any. */
export function withSteps(move: Move, edit: (steps: readonly PlanStep[]) => PlanStep[]): Move {
  const changes = move.changes?.map((change) => ({ ...change, steps: edit(change.steps) }));
  if (changes !== undefined) return withChanges(move, changes);
  return { ...move, remedy: { ...move.remedy, steps: edit(move.remedy.steps) } };
}

export const isExperiment = ({ basis }: Pick<Move, "basis">): boolean =>
  !["correction", "detector", "design", "check"].includes(basis);

export const hasDesign = (moves: readonly Move[]): boolean => moves.some(({ basis }) => basis === "design");
