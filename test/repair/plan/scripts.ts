/** Starts the scripts of plans on emulated machines, and judges the result. */

import { readFileSync } from "node:fs";
import { expect } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { CHECK } from "../../../src/questions/check.ts";
import { scriptOf } from "../../../src/questions/plan/script.ts";
import { scriptText } from "../../../src/questions/plan/script-text.ts";
import { answer } from "../../../src/questions/question.ts";
import { firstChange } from "../../../src/repair/gate/losses.ts";
import type { Assessed } from "../../../src/repair/plan/assess.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";
import { manualSteps, Operator } from "../../rig/plan/operator.ts";
import { emulatedMachines } from "../../truth/plans/emulated.ts";
import { subjectOfSource } from "./judge.ts";

export const LABS = [
  "private-manager",
  "missing-forward",
  "hairpin",
  "home-stack",
  "hub",
  "new-swarm",
  "openssh",
  "own-router",
  "provider-drops-vxlan",
  "slow-update",
  "three-managers",
  "wan-mtu",
];

export const storedLab = (name: string): string => readFileSync(`test/truth/plans/${name}.md`, "utf8");

function planOf(source: string) {
  const subject = subjectOfSource(source);
  const found = answer(CHECK, subject, {}) as unknown as Assessed;
  expect(found.plan.status, found.plan.advice ?? "").toBe("verified");
  const script = scriptText(scriptOf(subject.loaded!, subject.live.lab, found));
  const nodes = found.mesh.nodes.map(({ name }) => name);
  return { ...found.plan, script, nodes, manual: manualSteps(found.plan.steps), loaded: subject.loaded! };
}

/** Returns a function that builds the lab again. Only its first call searches for the plan. */
export function starter(source: string) {
  let plan: ReturnType<typeof planOf> | undefined;
  return () => {
    plan ??= planOf(source);
    const trial = new Trial(plan.loaded);
    const machines = emulatedMachines(trial.run.live);
    const deployment = trial.deployment()!;
    return {
      ...plan,
      trial,
      machines,
      deployment,
      contents: deployment.contents(),
      operator: new Operator(machines, plan),
    };
  };
}

export type Started = ReturnType<ReturnType<typeof starter>>;

export async function expectRepaired({ machines, trial, contents, losses }: Started): Promise<void> {
  await machines.wait(120);
  expect(checkLab(trial.lab).findings.map(({ cause }) => cause.message)).toEqual([]);
  expect(
    firstChange(contents, trial.deployment()!.contents(), (key) => losses.includes(key)),
  ).toBeUndefined();
}
