/** Builds the report of `meshwire check`: its answer, and the map of the lab before the plan. */

import { hasDumps } from "../lab/dumped-netns.ts";
import type { LoadedLabFile } from "../lab/file/load.ts";
import type { Lab } from "../lab/lab.ts";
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
import type { Answer } from "../questions/question.ts";
import { FOR_READING, needsScript, omitsGuards, plainItems } from "../repair/plan/plain.ts";
import type { Assessment, Plan, PlanCommand, Reason } from "../repair/plan/types.ts";
import { openedLines } from "../repair/trial/opened-text.ts";
import { groupBy } from "../util/group-by.ts";
import { mapOnly } from "./capture.ts";
import type { Mark, Passage, ReportCheck, ReportPage } from "./model.ts";
import { pageVerdict } from "./page-verdict.ts";
import { reportHead } from "./report.ts";

/** A page has room for more nodes than a terminal. */
const MAX_NODES = 10;
/** A step with more characters in its commands starts collapsed. */
const SHORT_STEP = 300;

/** A reason names one machine, however many have made its mistake. */
function marksOf({ reasons, findings, plan: { steps } }: Checked & Assessment): Mark[] {
  const causes = findings
    .map(({ cause }) => cause)
    .filter(({ code }) => reasons.some((one) => one.code === code));
  const failing = [...reasons, ...causes].map(({ machine }) => machine);
  return [...new Set([...steps.flatMap(({ machines }) => machines), ...failing])].map((machine) => ({
    machine,
    isFailing: failing.includes(machine),
    steps: steps.flatMap(({ machines, number = [] }) => (machines.includes(machine) ? number : [])),
  }));
}

const scriptOf = (commands: readonly PlanCommand[]): string =>
  commands
    .flatMap(({ machine, command, output = [] }) => [`${machine}$ ${command}`, output].flat())
    .join("\n");

/** As in the terminal, reasons with the same fix are one mistake. */
function reasonsOf(reasons: readonly Reason[], isPlanned: boolean): Passage[] {
  const groups = groupBy(reasons, ({ code, message, fix }) =>
    JSON.stringify([code, fix?.commands ?? message]),
  );
  return groups.flatMap(([{ message, file, line, fix, disruption, advice, notes = [] }], i) => [
    { text: `${i + 1}. ${file === undefined ? "" : `${file}:${line}: `}${message}.` },
    ...(fix === null || isPlanned
      ? []
      : [
          {
            text: `${fix.verified ? "Fix" : "Not tried"} (it ${disruption ?? "restarts nothing"}):`,
            script: scriptOf(fix.commands),
          },
          ...notes.map((text) => ({ text })),
        ]),
    ...(advice === undefined ? [] : [{ text: `Not tried: ${advice}` }]),
  ]);
}

function summaryOf(plan: Plan): string[] {
  const { status, steps, advice, nextCommand, freshStart, breaks, opens, notes } = plan;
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
    ...openedLines(opens).map((line) => `It opens to machines outside the cluster: ${line}`),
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
  const { mesh, plan, reasons, verdict, warnings } = answer as Checked & Assessment;
  return {
    table: tableOf(mesh, MAX_NODES),
    entrances: entranceLines(mesh, answer.findings),
    reasons: reasonsOf(reasons, plan.status === "verified"),
    summary: verdict === "false" ? summaryOf(plan) : [],
    steps: plainItems(plan.steps).map(({ title, note, commands }) => ({
      title: note === undefined ? `${title}.` : `${title}. ${note}`,
      script: scriptOf(commands),
      isShort: commands.reduce((sum, { command }) => sum + command.length, 0) <= SHORT_STEP,
    })),
    commands: plan.commands,
    warnings: [
      ...warnings.map((warning) => `Warning: ${warning}.`),
      ...(verdict === "true" ? [passText(hasDumps(lab), assumedPorts(lab), false)] : []),
    ],
    marks: marksOf(answer as Checked & Assessment),
  };
}

export function checkReport({ labFile }: LoadedLabFile, lab: Lab, answer: Answer<Checked>): ReportPage {
  return {
    ...reportHead(labFile, lab),
    verdict: pageVerdict(
      { ...answer, notes: [...lab.notes.lines, ...answer.notes] },
      headlineOf(answer.mesh!, answer),
    ),
    commands: [],
    captures: [mapOnly(lab, "check")],
    findings: [],
    check: reportCheck(answer, lab),
  };
}
