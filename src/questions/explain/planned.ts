/** Gives a request that fails between the sites of a cluster the reasons and the plan of `check`. */

import { SEC } from "../../engine/sim/sim.ts";
import type { Fault } from "../../lab/diagnosis/failure.ts";
import type { LoadedLabFile } from "../../lab/file/run.ts";
import type { Lab } from "../../lab/lab.ts";
import { assess, surveyCluster } from "../plan/assess.ts";
import { positionsOf } from "../plan/sites.ts";
import { RECOVERY_S } from "../plan/trial.ts";
import { settle, subjectOf } from "../start.ts";
import type { Baseline } from "./baseline.ts";
import { persistenceOf } from "./persistence.ts";
import { Trial } from "./trial.ts";
import type { Explanation } from "./types.ts";

/** Reports whether anything but one plain link lies between the machines that run an orchestrator. */
function spansSites(lab: Lab): boolean {
  const positions = positionsOf(lab);
  const hosts = lab.spec.machines.flatMap(
    ({ name, orchestrator }) => (orchestrator && positions.get(name)) || [],
  );
  const isAtUplink = lab.orchestrators
    .nodes()
    .every(({ name, dataPath }) => positions.get(name)?.uplink.addr === dataPath);
  return !isAtUplink || new Set(hosts.map(({ site }) => site)).size > 1;
}

/** Returns null unless the cluster is broken between its nodes, and the request works after the plan. */
export function plannedFix(
  loaded: LoadedLabFile,
  baseline: Baseline,
  [fault]: readonly Fault[],
  progress: (text: string) => void,
): Pick<Explanation, "causes" | "fix"> | null {
  const { lab } = baseline.trial;
  if (lab.spec.machines.some(({ imported }) => imported) || lab.orchestrators.nodes().length === 0)
    return null;
  if (fault.code !== "node-address" && !spansSites(lab)) return null;
  const { live, results } = subjectOf(loaded, { err() {}, progress });
  const examined = { lab: live.lab, loaded, results };
  const survey = surveyCluster(examined);
  if (survey.mesh.links.flat().every((state) => state === "ok")) return null;
  const { plan, reasons, remedy } = assess(examined, survey, progress);
  if (remedy === null) return null;
  // The keys that a plan generates depend on the time.
  const trial = new Trial(loaded, baseline.trial.request, null, plan.commands);
  trial.lab.wait(RECOVERY_S * SEC);
  settle(trial.lab);
  const { faults, trails } = trial.attemptAll();
  if (faults.length > 0) return null;
  const candidate = baseline.candidateOf(trial, [{ fault, remedy, basis: "check" }], trails);
  const { breaks, opens, notes } = baseline.effectsOf(trial, candidate);
  const { commands, disruptions } = plan;
  return {
    causes: reasons.map(({ code, machine, message, certainty, evidence }) => ({
      code,
      machine,
      message,
      certainty,
      evidence: evidence.slice(0, 2),
    })),
    fix: {
      commands,
      verified: true,
      disruptions,
      breaks,
      opens,
      notes: [
        `This is the plan of \`meshwire check\`. The cluster then needs up to ${RECOVERY_S} s.`,
        ...notes,
      ],
      persistence: persistenceOf([remedy]),
    },
  };
}
