/** Finds the part of a plan that causes an outage only to avoid fragments, although every request works without it. */

import type { Finding } from "../../check/duties/finding.ts";
import type { LabCheck } from "../../check/verdict/check-lab.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import { isKind } from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";
import { Baseline, type Failing } from "../gate/baseline.ts";
import { Search, type Tried } from "../search.ts";
import { type Move, withChanges } from "../trial/goal.ts";
import { ClusterGoal, type ClusterState } from "./goal.ts";
import { changesOf } from "./items.ts";
import type { Survey } from "./survey.ts";

const onlyFragments = ({ link }: Finding): boolean => link?.state === "fragments";

/** The goal of `check`, except that full-size packets may arrive in fragments. */
class RequestsGoal extends ClusterGoal {
  private tolerated: Fault[] = [];

  protected override checkLater(lab: Lab): LabCheck {
    const check = super.checkLater(lab);
    this.tolerated = check.findings.filter(onlyFragments).map(({ cause }) => cause);
    return {
      ...check,
      findings: check.findings.filter((one) => !onlyFragments(one)),
      links: check.links.filter(({ state }) => state !== "fragments"),
    };
  }

  clusterFaults(): { remaining: Fault[]; added: Fault[] } {
    return { remaining: this.tolerated, added: [] };
  }
}

const disrupts = ({ remedy }: Move): boolean => remedy.disruption !== undefined;

/** A move that fits the MTU starts with the interfaces, which restarts nothing. */
function withoutOutage(move: Move): Move[] {
  if (!disrupts(move)) return [move];
  const all = changesOf([move]);
  const changes = all.slice(
    0,
    all.findIndex(({ disruption, steps }) => disruption || !steps.every((one) => isKind(one, "interface"))),
  );
  return changes.length === 0 ? [] : [withChanges({ ...move, remedy: { steps: [] } }, changes)];
}

/** Returns the titles of those changes. The others must pass a trial of their own, with the gate and the restarts. */
export function optionalTitles(
  failing: Failing,
  survey: Survey,
  { moves, completed }: Tried<ClusterState>,
  onTry: (tries: number, moves: readonly Move[]) => void,
): string[] {
  const outages = moves.filter(disrupts);
  if (outages.length === 0 || outages.some(({ fault }) => fault.code !== "mtu")) return [];
  const goal = new RequestsGoal(failing.lab, survey, survey.deployment);
  const small = new Search(new Baseline(failing, goal), goal, onTry).tryOut(moves.flatMap(withoutOutage));
  if (!small?.verified || small.harm !== undefined || small.breaksRequest) return [];
  const [all, needed] = [completed, small.completed].map((some) => changesOf(some).map(({ title }) => title));
  return needed.every((title) => all.includes(title)) ? all.filter((title) => !needed.includes(title)) : [];
}
