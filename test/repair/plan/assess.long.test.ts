/** The way from a survey to a plan: one small search, and the decisions that need none. */

import { expect, test } from "vitest";
import { fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import { step, sysctl, wait } from "../../../src/inspect/fix/remedy.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { withStandInCipher } from "../../../src/lab/file/unread-traffic.ts";
import { assess } from "../../../src/repair/plan/assess.ts";
import { ClusterGoal, isOfDesign } from "../../../src/repair/plan/goal.ts";
import { caveatsOf, completedPlan, planItems, remedyMove } from "../../../src/repair/plan/items.ts";
import { problemOf, surveyCluster } from "../../../src/repair/plan/survey.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";

const loaded = withStandInCipher(
  loadLabFile(
    "lab.md",
    `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { n1: { lan: 10.1.0.1, docker: true }, n2: { lan: 10.1.0.2, docker: true } }
---
~~~console
n1$ iptables -A INPUT -p tcp --dport 2377 -j REJECT
n1$ docker swarm init --advertise-addr 10.1.0.1 >/dev/null; docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 10.1.0.1:2377
~~~
`,
  ),
);
const { lab, results } = new Trial(loaded);
const examined = { lab, loaded, results };
const survey = surveyCluster(examined);

test("a join that a firewall has stopped is a fault, and its plan opens the port and joins", () => {
  const { verdict, mesh, plan, reasons, warnings, doubts } = assess(examined, survey, () => {});
  // n1 has the address of the segment's gateway, so it lacks the default route that n2 has.
  expect([verdict, warnings, doubts]).toEqual([
    "false",
    [expect.stringMatching(/^after the plan, n1 has no route/)],
    [],
  ]);
  expect(mesh).toEqual({
    nodes: ["n1", "n2"].map((name) => ({ name, site: "lan" })),
    links: [
      ["ok", "fails"],
      ["fails", "ok"],
    ],
    entrances: [],
  });
  expect(reasons[0]).toMatchObject({ code: "firewall", machine: "n1", fix: { verified: true } });
  expect(plan).toMatchObject({
    status: "verified",
    disruptions: [],
    losses: [],
    breaks: [],
    advice: null,
    freshStart: null,
  });
  expect(plan.steps.map(({ title }) => title).join("\n")).toMatch(
    /^Compare.*On n1.*Join n2.*each boot.*Delete the record/s,
  );
  expect(plan.commands).toHaveLength(plan.steps.flatMap(({ commands }) => commands).length);
});

test.each([
  ["true", true, "not-needed", null],
  ["undecided", false, "not-found", expect.stringContaining("save the lab")],
  ["false", false, "not-found", expect.stringContaining("save the lab")],
] as const)("the verdict %s without a lab file", (verdict, lacksDoor, status, advice) => {
  const check = { ...survey.check, verdict, warnings: ["own"] };
  const { plan, warnings, reasons } = assess({ lab }, { ...survey, check, lacksDoor }, () => {});
  expect(plan).toMatchObject({
    status,
    advice,
    commands: [],
    steps: [],
    disruptions: [],
    losses: [],
    breaks: [],
    opens: [],
    notes: [],
  });
  expect(warnings).toEqual(lacksDoor ? ["own", expect.stringContaining("no client outside")] : ["own"]);
  expect(reasons).not.toEqual([]);
});

test("a design needs a lab file, a manager, and an address for each node", () => {
  const positions = new Map([...survey.positions].slice(1));
  expect([
    problemOf({ lab }, survey),
    problemOf(examined, { ...survey, deployment: null }),
    problemOf(examined, { ...survey, positions }),
  ]).toEqual([null, null, null]);
});

test.each([
  ["node-address", {}, true],
  ["nat-no-mapping", {}, true],
  ["firewall", {}, false],
  ["firewall", { link: {} }, true],
  ["firewall", { blocksControl: true }, true],
  ["overlay-state", { link: {} }, false],
])("a design covers %s with %j: %s", (code, more, expected) => {
  expect(isOfDesign({ cause: { code }, ...more } as never)).toBe(expected);
});

const CAUSE = fault("overlay-state", objectAt("n1", "design"), "Stale");
const SETTING = sysctl("n1", "net.ipv4.ip_forward", 1);
const goalOf = (cause: object, more = {}) =>
  new ClusterGoal(
    lab,
    {
      ...survey,
      check: {
        ...survey.check,
        findings: [
          {
            ends: ["n1"],
            problem: "",
            cause: { ...CAUSE, remedies: [{ steps: SETTING }], ...cause },
            ...more,
          },
        ],
      },
    },
    survey.deployment,
  );

test.each([
  [{}, {}, 1, 1],
  [{ code: "firewall" }, {}, 1, 0],
  [{ code: "firewall" }, { blocksControl: true }, 0, 0],
  [{ code: "firewall", proof: "tried" }, { blocksControl: true }, 1, 0],
  [
    { code: "firewall", proof: "tried", remedies: [{ steps: SETTING, effect: "admits" }] },
    { blocksControl: true },
    0,
    0,
  ],
  [{ code: "node-address", proof: "tried" }, {}, 0, 0],
])("the remedies and restarts that precede a design (%#)", (cause, more, remedies, restarts) => {
  const goal = goalOf(cause, more);
  const further = goal.further(goal.initial, []).flat();
  expect([goal.choices(goal.initial).flat().length, further.length]).toEqual([remedies, restarts]);
  expect(goal.further(goal.initial, further)).toEqual([]);
});

test.each([
  [CAUSE, true],
  [{ ...CAUSE, machine: "n2" }, false],
  [{ ...CAUSE, code: "mtu" }, false],
  [{ needsProbes: true }, true],
  [{ isFromCluster: true }, true],
  [{ trails: [{}, { isCarrier: true }] }, true],
])("a request's fault is a symptom of the cluster's (%#)", (one, expected) => {
  expect(goalOf({}).isSymptom({ faults: [{}, one] } as never)).toBe(expected);
});

test.each([
  [{ steps: [...wait(1), ...SETTING, ...wait(1)] }, 2],
  [{ steps: [...SETTING, ...wait(1)], disruption: "stops web" }, 2],
  [{ steps: wait(1) }, 1],
])("only a harmless change loses its last wait (%#)", (remedy, count) => {
  expect(remedyMove(CAUSE, remedy).remedy.steps).toHaveLength(count);
});

test("the boot script follows the last change, and a kind of step that never ran is named", () => {
  const moves = completedPlan(
    lab,
    null,
    [SETTING, step("module", "n2", "m", "modprobe m"), wait(1)].map((steps) => remedyMove(CAUSE, { steps })),
  );
  expect(planItems(moves).map(({ machines, unproven }) => [machines, unproven])).toEqual([
    [["n1"], undefined],
    [["n2"], "loading a module"],
    [["n1", "n2"], undefined],
    [[], undefined],
  ]);
  expect(caveatsOf(moves)).toEqual([expect.stringContaining("real program: loading a module.")]);
  expect(caveatsOf(moves.slice(0, 1))).toEqual([]);
});
