/** Restarts the daemons of a repaired cluster and reboots some of its machines, because a plan must outlast both. */

import type { Deployment } from "../../check/deployment/deployment.ts";
import type { Finding } from "../../check/duties/finding.ts";
import { focusOn, isLarge } from "../../check/duties/focus.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import { CONVERGE_S, isKind, type PlanStep, step, wait } from "../../inspect/fix/remedy.ts";
import { experimentWait } from "../../lab/experiment-wait.ts";
import { applianceOn } from "../../lab/network/underlay.ts";
import { shortList } from "../../util/list-text.ts";
import { clusterEndOf, newFaults } from "../trial/end-state.ts";
import { type Effects, type Move, remarks, stepsOf } from "../trial/goal.ts";
import { holdUpkeep } from "../trial/settle.ts";
import { RECOVERY_S, type Trial } from "../trial/trial.ts";
import { typedLinesOf } from "../trial/typed-lines.ts";
import { firstChange, isPlan } from "./losses.ts";

/** Chooses a manager, a worker, and the changed machines outside the cluster. Those that the plan changed come first. */
function chooseMachines(trial: Trial, { members }: Deployment, changed: readonly string[]) {
  const inOrder = members.toSorted(
    (a, b) => Number(changed.includes(b.name)) - Number(changed.includes(a.name)),
  );
  const groups = [
    ...[true, false].map((role) =>
      inOrder.filter(({ isManager }) => isManager === role).map(({ name }) => name),
    ),
    ...changed
      .filter((name) => !members.some((one) => one.name === name) && !applianceOn(trial.lab, name))
      .map((name) => [name]),
  ].filter(({ length }) => length > 0);
  const chosen = groups.map((group) => group.find((name) => typedLinesOf(trial.run, name).length === 0));
  return {
    rebooted: chosen.filter((name) => name !== undefined),
    spared: groups.flatMap((group, i) => (chosen[i] === undefined ? group[0] : [])),
  };
}

const reboot = (deployment: Deployment, name: string): PlanStep[] => [
  ...step("hardware", name, "power", `crash ${name}`, `boot ${name}`),
  ...deployment.afterBoot(name),
  ...wait(CONVERGE_S),
];

/** A UDP client that goes on sending leaves a stale conntrack entry at each restart, whatever the plan was. */
const mayBeOfPlan = ({ cause: { code, object } }: Finding): boolean =>
  code !== "nat-no-mapping" || object.kind !== "conntrack";

/** Returns what is wrong after the restarts, as a clause. `known` are the faults that the cluster had before them. */
function faultAfter(
  trial: Trial,
  before: Deployment,
  touched: readonly string[],
  known: readonly Fault[],
): string | undefined {
  const unpinned = before.unpinned();
  const contents = before.contents();
  const worsening = (): string | undefined => {
    const focus = focusOn(trial.lab, [before.members[0].name, ...touched]);
    const [added] = newFaults(clusterEndOf(trial.lab, focus, undefined, mayBeOfPlan).faults, known);
    if (added !== undefined) return `\`meshwire check\` reports: ${added.message}`;
    const lost = firstChange(contents, trial.deployment()?.contents(), (key) => unpinned.includes(key));
    return lost && `${lost} is not as it was`;
  };
  const steps = [
    ...before.restartManagers(),
    ...wait(CONVERGE_S),
    ...touched.flatMap((name) => reboot(before, name)),
  ];
  holdUpkeep(trial.lab, false);
  const error = trial.apply(steps);
  if (error !== null) return error;
  // Each second of a large cluster is costly, so it gets the whole time only if it needs that.
  if (isLarge(trial.lab) && worsening() === undefined) return undefined;
  experimentWait(trial.lab, (RECOVERY_S - CONVERGE_S) * SEC, "the recovery from a restart");
  return worsening();
}

/**
 * Returns null unless all moves are items of a plan for a cluster that the lab has built. `known` are the faults that the
 * cluster still has.
 */
export function restartCluster(
  trial: Trial,
  moves: readonly Move[],
  known: readonly Fault[],
): Pick<Effects, "harm" | "notes"> | null {
  const steps = stepsOf(moves).filter((one) => !isKind(one, "wait", "condition"));
  const deployment = steps.length > 0 && isPlan(moves) ? trial.deployment() : null;
  if (deployment === null) return null;
  const changed = [...new Set(steps.map(({ machine }) => machine))];
  const { rebooted, spared } = chooseMachines(trial, deployment, changed);
  const fault = faultAfter(trial, deployment, rebooted, known);
  const text = `The trial did not reboot ${shortList(spared)}, because that would undo commands of the lab file.`;
  return { harm: fault && `after a restart, ${fault}`, notes: remarks(spared.length === 0 ? [] : [text]) };
}
