/** Surrounds a plan with its comparison, its journal and its last test. */

import type { Change, Deployment, Protection } from "../../check/deployment/deployment.ts";
import { commandsOf, isForConsole, isKind, lastingUntil, type PlanStep } from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";
import { distinct } from "../../util/group-by.ts";
import { hashString } from "../../util/hash.ts";
import { addressesOf, askedInLab, Comparison, isAwake } from "./comparison.ts";
import { Journal } from "./journal.ts";
import { overlayTest } from "./overlay-test.ts";
import { changesCluster } from "./repetition.ts";

type Groups = readonly (readonly Change[])[];

const disrupts = ({ disruption, steps }: Change): boolean =>
  disruption !== undefined || steps.some((one) => isKind(one, "daemon"));

/** Such a step relies on its journal, which alone runs its guard and its test of completion. */
const needsGuards = ({ disruption, discards, steps }: Change): boolean =>
  (disruption ?? discards) !== undefined || steps.some(({ guard, done }) => (guard ?? done) !== undefined);

/** The operator may take days over a gateway or a failed test, so the first change to the cluster compares again, and so does each disruption. */
function comparedAgain(
  changes: readonly Change[],
  comparison: Comparison,
  prelude: readonly Change[],
): Change[] {
  const first = changes.findIndex(
    ({ title, steps }) => steps.some(changesCluster) && !prelude.some((one) => one.title === title),
  );
  const mayPause = changes
    .slice(0, first)
    .some(({ steps }) => steps.some((one) => isKind(one, "gateway", "condition")));
  return changes.map((one, i) => {
    const last = one.disruption && one.steps.findLast(({ alters }) => alters !== undefined)?.alters;
    const tests = [
      ...(i === first ? comparison.later(mayPause) : []),
      ...(last ? lastingUntil([last], comparison.midway()) : []),
    ];
    return { ...one, steps: [...tests, ...one.steps] };
  });
}

/**
 * `groups` are the changes of each move, and the result has as many. `lab` is the one before the plan. With a
 * `deployment`, the plan also compares the cluster's contents, and waits for its services.
 */
export function withGuards(
  lab: Lab,
  nodes: readonly string[],
  deployment: Deployment | null,
  groups: Groups,
  protection: Protection | undefined = deployment?.protection?.(groups.flat()),
): Groups {
  const own = groups.flat();
  const comparison = new Comparison(deployment && askedInLab(lab, deployment.premises(own)));
  const waits = (deployment?.awaitServices?.() ?? []).map((one): PlanStep => ({ ...one, isFinal: true }));
  const changes = [
    ...comparedAgain(own, comparison, deployment?.prelude ?? []),
    ...overlayTest(lab, nodes).map((one) => ({ ...one, steps: [...waits, ...one.steps] })),
  ];
  const steps = changes.flatMap((one) => one.steps).filter((one) => !isForConsole(one));
  const machines = distinct([...nodes, ...steps.map(({ machine }) => machine)]).filter((name) =>
    isAwake(lab, name),
  );
  const identity = JSON.stringify([
    own.map(commandsOf),
    machines.map((name) => [name, addressesOf(lab, name)]),
  ]);
  const journal = new Journal((hashString(identity) >>> 0).toString(16), machines, own.some(disrupts));
  const recorded = journal.recorded(changes);
  const start = [comparison.first(lab, journal, machines, steps, protection), journal.opening()];
  const result = groups.map(({ length }) => recorded.splice(0, length));
  result[0].unshift(...start);
  result.at(-1)!.push(...recorded, journal.ending());
  return result;
}

/** Adds the guards to the printed commands if those restart or remove something. Other plans are short enough to type. */
export function guarded(lab: Lab, deployment: Deployment, groups: Groups): Groups {
  const nodes = deployment.members.map(({ name }) => name);
  return groups.flat().some(needsGuards) ? withGuards(lab, nodes, deployment, groups) : groups;
}
