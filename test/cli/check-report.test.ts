/** Tests how the page of `check --report` words a verified plan. */
import { expect, test } from "vitest";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import type { Checked } from "../../src/questions/check.ts";
import { FOR_READING } from "../../src/repair/plan/plain.ts";
import type { Mesh, Plan, PlanItem } from "../../src/repair/plan/types.ts";
import { UNRECORDED } from "../../src/repair/trial/settle.ts";
import { reportCheck } from "../../src/report/check-report.ts";
import { labFile } from "../web/labs.ts";

const MESH: Mesh = {
  nodes: ["a", "b"].map((name) => ({ name, site: "lan" })),
  links: [
    ["ok", "fails"],
    ["ok", "ok"],
  ],
  entrances: [],
};
const LAB = new LabFileRun(loadLabFile("t.md", labFile("", "a$ true")), UNRECORDED).live.lab;

function report(...steps: PlanItem[]) {
  const plan: Plan = {
    status: "verified",
    steps,
    commands: [],
    disruptions: [],
    losses: [],
    breaks: [],
    opens: [],
    notes: [],
    advice: null,
    freshStart: null,
  };
  return reportCheck(
    {
      verdict: "false",
      mesh: MESH,
      plan,
      findings: [],
      reasons: [{ code: "firewall", machine: "b", message: "It drops", fix: null }],
      warnings: [],
      doubts: [],
    } as unknown as Checked,
    LAB,
  );
}

const OPEN: PlanItem = {
  number: 1,
  title: "Open",
  machines: ["a"],
  commands: [{ machine: "a", command: "open", plain: "open" }],
};
const TEST: PlanItem = { title: "Test", machines: ["a"], commands: [{ machine: "a", command: "test" }] };
const MOVE: PlanItem = {
  number: 2,
  title: "Move",
  note: "Wait.",
  needsScript: true,
  machines: ["b"],
  commands: [{ machine: "b", command: "test && move", plain: "move" }],
};
const FIRST = "It was verified in a fresh run. It restarts nothing.";
const LAST = "The squares on the map have the number of each step, at the machines that it changes.";

test("a plan without guards needs no script", () => {
  expect(report(OPEN).summary).toEqual([FIRST, LAST]);
});

test("the page has the numbered steps without their guards", () => {
  expect(report(OPEN, TEST, MOVE)).toMatchObject({
    summary: [
      FIRST,
      FOR_READING,
      "For a live cluster, write the plan with `meshwire check --script FILE`.",
      LAST,
    ],
    steps: [
      { title: "Open.", script: "a$ open" },
      { title: "Move. Wait.", script: "b$ move" },
    ],
    marks: [
      { machine: "a", isFailing: false, steps: [1] },
      { machine: "b", isFailing: true, steps: [2] },
    ],
  });
});
