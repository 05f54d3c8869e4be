/** Converts between the repairs of a cluster, the moves that a search tries, and the numbered items of a plan. */

import type { Change, Deployment } from "../../check/deployment/deployment.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import {
  commandsOf,
  isKind,
  notesOf,
  onlyWaits,
  type PlanStep,
  type Remedy,
  type StepKind,
} from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";
import { distinct } from "../../util/group-by.ts";
import type { Design } from "../design/designs.ts";
import { type Repair, remedyRepair } from "../design/repairs.ts";
import { guarded } from "../shell/guarded.ts";
import { lastingChanges } from "../shell/lasting.ts";
import { type Move, stepsOf, withChanges } from "../trial/goal.ts";
import { numbersOf, plainLine } from "./plain.ts";
import type { PlanCommand, PlanItem } from "./types.ts";

export const designFault = ({ code, machine, message }: Repair): Fault =>
  fault(code, objectAt(machine, "design"), message);

export function remedyOf(changes: readonly Change[]): Remedy {
  const disruption = changes.find((change) => change.disruption !== undefined)?.disruption;
  return { steps: changes.flatMap(({ steps }) => steps), ...(disruption && { disruption }) };
}

export function moveOf(repair: Repair, basis: Move["basis"]): Move {
  const { changes } = repair;
  return { fault: designFault(repair), remedy: remedyOf(changes), basis, changes };
}

export const changesOf = (moves: readonly Move[]): Change[] =>
  moves.flatMap(({ fault, remedy, changes }) => changes ?? remedyRepair(fault, remedy).changes);

export const designMoves = ({ repairs, closings }: Design): Move[] =>
  repairs.map((repair) => ({ ...moveOf(repair, "design"), closings, isConsequence: repair.isConsequence }));

/** The kinds of step that no plan has typed on real machines. The transcripts in test/truth/plans have the others. */
const UNPROVEN: Partial<Record<StepKind, string>> = {
  ip6tables: "the rules for ip6tables",
  nft: "the rules for nftables",
  firewalld: "the rules for firewalld",
  module: "loading a module",
  interface: "changing the MTU or another setting of a NIC or bridge",
  entry: "replacing neighbour or conntrack entries",
  wireguard: "changing a WireGuard peer",
  ipsec: "changing IPsec",
  ipvs: "changing IPVS",
};

function marked(change: Change, deployment: Deployment | null): Change {
  const kinds = distinct([change.unproven, ...change.steps.map(({ kind }) => UNPROVEN[kind])]);
  return { ...change, unproven: deployment?.unproven ?? (kinds.filter(Boolean).join(", ") || undefined) };
}

/** Puts the deployment's prelude before the first move that is part of a design, or disrupts anything. */
export function withPrelude(deployment: Deployment | null, moves: readonly Move[]): readonly Move[] {
  const first = moves.find(({ basis, remedy }) => basis === "design" || remedy.disruption !== undefined);
  const { prelude = [] } = deployment ?? {};
  return moves.map((move) => (move === first ? withChanges(move, [...prelude, ...changesOf([move])]) : move));
}

const closingsOf = (moves: readonly Move[]): readonly Change[] =>
  moves.find((move) => move.closings !== undefined)?.closings ?? [];

/** Returns the steps of moves, and then those that close the unused ports. */
export const closedSteps = (moves: readonly Move[]): PlanStep[] => [
  ...stepsOf(moves),
  ...closingsOf(moves).flatMap(({ steps }) => steps),
];

/** Returns the moves of a plan, the first of which compares the cluster and names endangered data, and the last of which closes ports and makes all steps permanent. `lab` is the one before the plan. */
export function completedPlan(lab: Lab, deployment: Deployment | null, tried: readonly Move[]): Move[] {
  const moves = withPrelude(deployment, tried);
  const ending = [...closingsOf(moves), ...lastingChanges(lab, closedSteps(moves))];
  const last = moves.findLastIndex(({ remedy }) => !onlyWaits(remedy));
  const start = deployment?.safeguards?.(changesOf(moves)) ?? [];
  const groups = moves.map((move, i) => [
    ...(i === 0 ? start : []),
    ...changesOf([move]),
    ...(i === last ? ending : []),
  ]);
  return (deployment === null ? groups : guarded(lab, deployment, groups)).map((changes, i) =>
    withChanges(
      moves[i],
      changes.map((change) => marked(change, deployment)),
    ),
  );
}

function planCommand(step: PlanStep, isListed: boolean): PlanCommand {
  const plain = isListed ? plainLine(step) : null;
  return {
    ...commandsOf({ steps: [step] })[0],
    ...(step.binds !== undefined && { output: `<${step.binds}>` }),
    ...(plain !== null && { plain }),
  };
}

export function planItems(moves: readonly Move[]): PlanItem[] {
  const changes = changesOf(moves);
  const numbers = numbersOf(changes);
  return changes.map(({ title, steps, note, unproven, isForBoot }, i) => {
    const number = numbers[i];
    return {
      ...(number !== undefined && { number }),
      title,
      machines: distinct(
        steps.filter((one) => !isKind(one, "wait", "condition")).map(({ machine }) => machine),
      ),
      commands: steps.map((step) => planCommand(step, number !== undefined)),
      ...(note !== undefined && { note }),
      ...(unproven !== undefined && { unproven }),
      ...(steps.some(({ needsScript }) => needsScript) && { needsScript: true }),
      ...(isForBoot && { isForBoot }),
    };
  });
}

/** Returns what moves delete, as clauses that follow "it". */
export const lossClauses = (moves: readonly Move[]): string[] =>
  changesOf(moves).flatMap(({ loses = [] }) =>
    loses.length === 0 ? [] : `loses ${distinct(loses).join(", ")}`,
  );

/** Returns what a trial in the lab cannot prove about moves, and where to get the values of their placeholders, in sentences. */
export function caveatsOf(moves: readonly Move[]): string[] {
  const unproven = distinct(changesOf(moves).flatMap((one) => one.unproven ?? []));
  return [
    ...(unproven.length === 0
      ? []
      : [`Verified only in the lab, and never on the real program: ${unproven.join(", ")}.`]),
    ...notesOf({ steps: stepsOf(moves) }),
    ...distinct(
      moves.flatMap(
        ({ remedy }) =>
          ((remedy.effect ?? remedy.isRestoration ?? remedy.isWorkaround) && remedy.remainder) || [],
      ),
    ),
  ];
}

export function remedyMove(cause: Fault, remedy: Remedy): Move {
  // Every plan is followed by a wait.
  const steps = remedy.steps.slice(0, remedy.steps.findLastIndex((one) => !isKind(one, "wait")) + 1);
  const typed = steps.length === 0 || remedy.disruption !== undefined ? remedy : { ...remedy, steps };
  return withChanges({ fault: cause, remedy, basis: "detector" }, remedyRepair(cause, typed).changes);
}
