/** Builds the report of `meshwire check`: its answer, and the map of the lab before the plan. */

import { hasDumps } from "../lab/dumped-netns.ts";
import type { LoadedLabFile } from "../lab/file/load.ts";
import type { Lab } from "../lab/lab.ts";
import { formatDoubts } from "../lab/verdict.ts";
import { assumedPorts, passText } from "../questions/assumed-ports.ts";
import type { Checked } from "../questions/check.ts";
import {
  BREAKS,
  costText,
  entranceLines,
  FRESH_START,
  headlineOf,
  tableOf,
} from "../questions/plan/table.ts";
import { FOR_READING, needsScript, omitsGuards, plainItems } from "../repair/plan/plain.ts";
import type { Assessment, Mesh, Plan } from "../repair/plan/types.ts";
import { mapOnly } from "./capture.ts";
import type { Mark, Report, ReportCheck } from "./model.ts";
import { reportHead } from "./report.ts";

/** A page has room for more nodes than a terminal. */
const MAX_NODES = 10;
/** A step with more characters in its commands starts collapsed. */
const SHORT_STEP = 300;

function marksOf({ nodes, links }: Mesh, { steps }: Plan): Mark[] {
  const failing = nodes.filter((_, i) => links[i].includes("fails")).map(({ name }) => name);
  return [...new Set([...failing, ...steps.flatMap(({ machines }) => machines)])].map((machine) => ({
    machine,
    isFailing: failing.includes(machine),
    steps: steps.flatMap(({ machines, number = [] }) => (machines.includes(machine) ? number : [])),
  }));
}

function summaryOf(plan: Plan): string[] {
  const { status, steps, advice, nextCommand, freshStart, breaks, notes } = plan;
  if (status !== "verified")
    return [
      `${status === "impossible" ? "No plan can work" : "No plan was found"}. ${advice}`,
      ...(nextCommand === undefined ? [] : [nextCommand]),
    ];
  return [
    `It was verified in a fresh run. ${costText(plan)}`,
    ...(freshStart === null ? [] : [`${FRESH_START} ${freshStart}`]),
    ...(breaks.length === 0
      ? []
      : [BREAKS, ...breaks.map(({ machine, command }) => `${machine}$ ${command}`)]),
    ...notes,
    ...(needsScript(steps) ? [FOR_READING] : []),
    ...(omitsGuards(steps)
      ? ["For a live cluster, write the plan with `meshwire check --script FILE`."]
      : []),
    "The squares on the map have the number of each step, at the machines that it changes.",
  ];
}

/** Words an answer for a page. It must be that for a cluster. */
export function reportCheck(answer: Checked, lab: Lab): ReportCheck {
  const { mesh, plan, reasons, verdict, warnings, doubts } = answer as Checked & Assessment;
  return {
    verdict,
    headline: headlineOf(mesh, answer),
    table: tableOf(mesh, MAX_NODES),
    entrances: entranceLines(mesh, answer.findings),
    reasons: reasons.map(({ message }, i) => `${i + 1}. ${message}.`),
    summary: verdict === "false" ? summaryOf(plan) : [],
    steps: plainItems(plan.steps).map(({ title, note, commands }) => ({
      title: note === undefined ? `${title}.` : `${title}. ${note}`,
      script: commands
        .flatMap(({ machine, command, output = [] }) => [`${machine}$ ${command}`, output].flat())
        .join("\n"),
      isShort: commands.reduce((sum, { command }) => sum + command.length, 0) <= SHORT_STEP,
    })),
    commands: plan.commands,
    remarks: [
      ...warnings.map((warning) => `Warning: ${warning}.`),
      ...doubts.map((doubt) => formatDoubts([doubt])),
      ...(verdict === "true" ? [passText(hasDumps(lab), assumedPorts(lab), false)] : []),
    ],
    marks: marksOf(mesh, plan),
  };
}

export function checkReport({ labFile }: LoadedLabFile, lab: Lab, answer: Checked): Report {
  const check = reportCheck(answer, lab);
  return {
    ...reportHead(labFile, lab),
    commands: [],
    captures: [mapOnly(lab, "check")],
    findings: [],
    check,
  };
}
