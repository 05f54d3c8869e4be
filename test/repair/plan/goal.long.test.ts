/** When a cluster counts as repaired, and which remedies are tried for it. */
import { expect, test } from "vitest";
import type { Deployment } from "../../../src/check/deployment/deployment.ts";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { type Remedy, type StepKind, step } from "../../../src/inspect/fix/remedy.ts";
import { ClusterGoal } from "../../../src/repair/plan/goal.ts";
import { remedyMove, withPrelude } from "../../../src/repair/plan/items.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";
import { kubeNodes, load, startLab } from "../../support/labs.ts";
import { A, stubCluster } from "../design/two-sites.ts";
import { itemOf } from "../moves.ts";
import { findingOf, LINK, surveyOf } from "./answers.ts";

const { lab } = startLab(
  "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.2, docker: true }, b: { lan: 10.1.0.3 } }",
  "a$ docker swarm init",
);
const PRELUDE = { title: "Prepare", steps: step("file", "a", "", "prepare") };
const deployment = stubCluster({
  nodes: { a: A },
  cluster: {
    prelude: [PRELUDE],
    restart: (names) => ({ title: `Restart ${names}`, steps: step("daemon", "a", "", "restart") }),
  },
});

const trials = new Map([8, 9].map((count) => [count, new Trial(load(kubeNodes(count)))]));
const remedyOf = (kind: StepKind, more: Partial<Remedy> = {}): Remedy => ({
  steps: step(kind, "a", kind, kind),
  ...more,
});
const [RULE, ROUTE, SETTING] = [remedyOf("nft"), remedyOf("route"), remedyOf("sysctl")];
const DISRUPTIVE = remedyOf("route", { disruption: "cuts b off" });

test.each<[number, Remedy[], boolean, boolean]>([
  [9, [RULE, ROUTE], false, false],
  [8, [RULE], false, true],
  [9, [RULE], true, true],

  [9, [RULE, SETTING], false, true],
])(
  "%i nodes get time to recover, unless only rules and routes have changed (%#)",
  (count, remedies, blocksControl, waits) => {
    const findings = [findingOf("mtu", "a"), findingOf("firewall", "a", {}, { blocksControl })];
    const moves = remedies.map((remedy) => remedyMove(findings[0].cause, remedy));
    const trial = trials.get(count)!;
    const startNs = trial.lab.sim.now;
    new ClusterGoal(lab, surveyOf({ findings }), null).examine(trial, moves);
    expect(trial.lab.sim.now - startNs >= 120 * SEC).toBe(waits);
  },
);

test.each<[number, Remedy[][], Deployment | null, string[][]]>([
  [8, [[SETTING, RULE]], null, [["sysctl", "nft"]]],
  [8, [[SETTING, RULE]], deployment, []],
  [9, [[SETTING, RULE, ROUTE], [ROUTE]], deployment, [["nft"], ["route"]]],
  [9, [[RULE], [SETTING]], deployment, []],
  [9, [[{ steps: [...RULE.steps, ...SETTING.steps] }]], deployment, []],
])(
  "among %i nodes, only a large cluster tries rules and routes before a design (%#)",
  (count, remedies, designed, expected) => {
    const findings = remedies.map((all, i) => findingOf("firewall", "ab"[i], { remedies: all }, LINK));
    const goal = new ClusterGoal(
      trials.get(count)!.lab,
      surveyOf({ findings, links: [LINK.link] }),
      designed,
    );
    expect(goal.choices(goal.initial).map((all) => all.map(({ remedy }) => remedy.steps[0].line))).toEqual(
      expected,
    );
    expect(goal.initial.isInMesh).toBe(true);
  },
);

const earlierMove = (remedy: Remedy) => remedyMove(findingOf("mtu", "a").cause, remedy);

test.each([
  [DISRUPTIVE, [earlierMove(RULE)], deployment, ["prepare", "route"]],
  [ROUTE, [], deployment, ["route"]],
  [DISRUPTIVE, [], null, ["route"]],
  [DISRUPTIVE, [earlierMove(RULE), earlierMove(DISRUPTIVE)], deployment, ["route"]],
  [DISRUPTIVE, [itemOf([])], deployment, ["route"]],
])("the prelude precedes only the first disruption (%#)", (remedy, earlier, designed, lines) => {
  const moves = withPrelude(designed, [...earlier, earlierMove(remedy)]);
  expect(moves.at(-1)!.remedy.steps.map(({ line }) => line)).toEqual(lines);
});

test("the machines with stale tables restart together", () => {
  const findings = [
    findingOf("mtu", "a"),
    findingOf("no-backend", "b"),
    findingOf("overlay-state", "a"),
    findingOf("overlay-state", "b"),
    findingOf("no-backend", "web"),
  ];
  const goal = new ClusterGoal(lab, surveyOf({ findings }), deployment);
  expect(goal.further(goal.initial, [])).toMatchObject([
    [{ basis: "detector", fault: { message: "no-backend on b" }, changes: [{ title: "Restart b,a" }] }],
  ]);
});

test("only a new doubt keeps a plan from being verified, and not that of dumps", () => {
  const trial = new Trial(load(kubeNodes(1), "a$ ip route add 10.8.0.0/24 via 10.99.0.1"));
  const [doubt] = trial.lab.doubts("delivered");
  const deployment = trial.deployment();
  const faultsBeside = (doubts: (typeof doubt)[], designed: Deployment | null) =>
    new ClusterGoal(lab, surveyOf({ doubts }), designed)
      .examine(trial, [earlierMove(RULE)])
      .faults.map(({ message }) => message);
  expect([faultsBeside([], deployment), faultsBeside([doubt], deployment), faultsBeside([], null)]).toEqual([
    [doubt.what],
    [],
    [],
  ]);
});
