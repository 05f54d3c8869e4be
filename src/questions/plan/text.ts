/** Prints the answer of `check` for a cluster, on one screen. */

import type { LabCheck } from "../../check/verdict/check-lab.ts";
import type { ReachChange } from "../../inspect/reach/types.ts";
import { formatDoubts, type Verdict } from "../../lab/verdict.ts";
import { groupBy } from "../../util/group-by.ts";
import { plural } from "../../util/plural.ts";
import { COLUMNS, wrap } from "../../util/wrap.ts";
import { commandText, continuedLines } from "../cause-text.ts";
import { printDuties, printProbes } from "../check-text.ts";
import type { Output } from "../output.ts";
import { openedText } from "../repair/opened-text.ts";
import {
  BREAKS,
  disruptionText,
  entranceLines,
  FRESH_START,
  headlineOf,
  type Outcome,
  pairsText,
  tableOf,
} from "./table.ts";
import type { Assessment, Mesh, Plan, PlanCommand, PlanItem } from "./types.ts";

/** The lines of the whole answer. The rest of a screen of 50 is for notes, and for the hint about `--to`. */
const MAX_LINES = 46;
/** The most entrances, reasons and warnings without `-v`. */
const MAX_ITEMS = 4;
/** The most openings, and the most notes, of a plan without `-v`. */
const MAX_EFFECTS = 2;
/** Nobody would type a plan with more commands, so its titles are enough. */
const MAX_TYPED = 12;
const COMMAND_INDENT = "       ";

type Assessed = Assessment & Pick<LabCheck, "findings" | "warnings" | "doubts" | "verdict" | "duties">;

const linesOf = (text: string): string[] => text.split("\n");

const numbered = (i: number, text: string): string[] => linesOf(wrap(`  ${i + 1}. ${text}.`, "     "));

/** Returns the sentence, the table and the entrances. They are known before the search for a plan. */
function meshLines(mesh: Mesh, outcome: Outcome, output: Pick<Output, "red" | "green">): string[] {
  const { labels, rows } = tableOf(mesh);
  const cells = [
    ["from \\ to", ...labels],
    ...rows.map((row, i) => [labels[i], ...row.map(({ text }) => text)]),
  ];
  const widths = cells[0].map((_, column) => Math.max(...cells.map((row) => row[column].length)));
  const table = cells.map((row) => `  ${row.map((text, i) => text.padEnd(widths[i])).join("  ")}`.trimEnd());
  const headline = wrap(headlineOf(mesh, outcome));
  const entrances = entranceLines(mesh)
    .slice(0, MAX_ITEMS)
    .flatMap((line) => linesOf(wrap(line)));
  const pairs = pairsText(mesh);
  const sections = [
    linesOf({ true: output.green, false: output.red, undecided: String }[outcome.verdict](headline)),
    mesh.nodes.length > 1 ? table : [],
    [...(pairs === null ? [] : linesOf(wrap(pairs))), ...entrances],
  ];
  return sections.flatMap((lines) => (lines.length === 0 ? [] : [...lines, ""]));
}

export const printMesh = (mesh: Mesh, outcome: Outcome, output: Output): void =>
  output.out(`${meshLines(mesh, outcome, output).join("\n")}\n`);

/** Returns the commands that fit into `maxLines`, and counts the others. */
function commandLines(commands: readonly PlanCommand[], maxLines: number): string[] {
  const all = commands.map((one) => [
    ...linesOf(commandText(one, COMMAND_INDENT)),
    ...(one.output === undefined ? [] : [COMMAND_INDENT + one.output]),
  ]);
  if (all.flat().length <= maxLines) return all.flat();
  if (maxLines === 0) return [];
  let shown = 0;
  while (all.slice(0, shown + 1).flat().length < maxLines) shown++;
  return [
    ...all.slice(0, shown).flat(),
    `${COMMAND_INDENT}(${plural(all.length - shown, shown === 0 ? "command" : "more command")}; -v prints all)`,
  ];
}

/** Returns the numbered steps. `maxLines` limits the commands of each. A step that is cut short cannot be typed, and lacks its note. */
export const stepLines = (steps: readonly PlanItem[], maxLines = Number.POSITIVE_INFINITY): string[] =>
  steps.flatMap(({ title, commands, note }, i) => {
    const isWhole = commandLines(commands, Number.POSITIVE_INFINITY).length <= maxLines;
    return [
      ...numbered(i, title),
      ...(note !== undefined && isWhole ? linesOf(wrap(`     ${note}`, "     ")) : []),
      ...commandLines(commands, maxLines),
    ];
  });

/** Returns the titles of the steps that change a machine. They keep the numbers that they have in the script. */
function changeLines(steps: readonly PlanItem[]): string[] {
  const changes = steps.filter(({ machines }) => machines.length > 0);
  if (changes.length === 0 || changes.length === steps.length) return stepLines(steps, 0);
  return [
    ...changes.flatMap((one) => numbered(steps.indexOf(one), one.title)),
    "  (and steps for tests and progress records)",
  ];
}

/** Returns what a plan breaks and opens, and what its trial has not proven. To open a published port is its purpose. */
function effectLines({ plan, mesh }: Assessment, isVerbose: boolean): string[] {
  const { breaks, notes } = plan;
  const isPublished = ({ ports, protocol }: ReachChange): boolean =>
    ports.every((port) => mesh.entrances.some((one) => one.port === `${port}/${protocol}`));
  const opened = openedText({
    opens: plan.opens.filter((one) => isVerbose || !isPublished(one)),
    notes,
  }).lines;
  const shown = (all: readonly string[], indent: string): string[] => [
    ...all
      .slice(0, isVerbose ? all.length : MAX_EFFECTS)
      .flatMap((line) => linesOf(wrap(indent + line, `${indent}  `))),
    ...(isVerbose || all.length <= MAX_EFFECTS
      ? []
      : [`${indent}(${all.length - MAX_EFFECTS} more; -v prints all)`]),
  ];
  return [
    ...(breaks.length === 0 ? [] : [BREAKS, ...breaks.flatMap((one) => linesOf(commandText(one, "  ")))]),
    ...(opened.length === 0 ? [] : ["It opens to machines outside the cluster:", ...shown(opened, "  ")]),
    ...shown(notes, ""),
  ];
}

const newLabLines = (line: string): string[] => linesOf(continuedLines(" ", line.split(/ (?=--)/), "    "));

/** `maxLines` limits the commands of each step. */
function planLines({ steps, disruptions, freshStart }: Plan, maxLines: number): string[] {
  const short = `Plan (tried in a fresh run; it ${disruptions[0] ?? "restarts nothing"})`;
  const heading =
    disruptions.length <= 1 && short.length <= COLUMNS
      ? [short]
      : ["Plan (tried in a fresh run)", ...linesOf(wrap(`  ${disruptionText(disruptions)}`))];
  const shortcut = freshStart === null ? [] : [FRESH_START, ...newLabLines(freshStart), ""];
  return [...shortcut, ...heading, ...(maxLines === 0 ? changeLines(steps) : stepLines(steps, maxLines)), ""];
}

/** Reasons with the same untried fix are one mistake. */
function reasonLines({ reasons, plan }: Assessment, maxItems: number, maxLines: number): string[] {
  const isPlanned = plan.status === "verified";
  const maxReasons = isPlanned ? reasons.length : maxItems;
  const groups = groupBy(reasons, ({ code, message, fix }) =>
    JSON.stringify([code, fix?.commands ?? message]),
  );
  const lines = groups
    .slice(0, maxReasons)
    .flatMap(([{ message, file, line, fix, disruption, advice, notes = [] }], i) => [
      ...numbered(i, file === undefined ? message : `${file}:${line}: ${message}`),
      ...(fix !== null && !isPlanned && maxLines > 0
        ? [
            ...linesOf(
              wrap(
                `     Fix (${fix.verified ? "tried in a fresh run" : "not tried"}; it ${disruption ?? "restarts nothing"}):`,
                "     ",
              ),
            ),
            ...commandLines(fix.commands, maxLines),
            ...notes.flatMap((note) => linesOf(wrap(`     ${note}`, "     "))),
          ]
        : []),
      ...(advice === undefined ? [] : linesOf(wrap(`     Fix (not tried): ${advice}`, "     "))),
    ]);
  const more = groups.length > maxReasons ? [`  (${groups.length - maxReasons} more; -v prints all)`] : [];
  return groups.length === 0 ? [] : ["Why", ...lines, ...more, ""];
}

function adviceLines({ status, advice, nextCommand }: Plan, verdict: Verdict): string[] {
  if (verdict !== "false" || advice === null) return [];
  return [
    ...linesOf(wrap(`${status === "impossible" ? "No plan can work" : "No plan was found"}. ${advice}`)),
    ...(nextCommand === undefined ? [] : ["", ...newLabLines(nextCommand)]),
    "",
  ];
}

function bodyLines(answer: Assessed, maxItems: number, maxLines: number): string[] {
  const { plan, warnings, doubts, verdict } = answer;
  // Beside a fault, doubts do not change the answer.
  const shown = verdict === "false" ? doubts.slice(0, maxItems / 2) : doubts;
  const hidden = warnings.length - maxItems;
  return [
    ...reasonLines(answer, maxItems, maxLines),
    ...(plan.status === "verified" ? planLines(plan, maxLines) : adviceLines(plan, verdict)),
    ...effectLines(answer, !Number.isFinite(maxLines)),
    ...warnings.slice(-maxItems).flatMap((warning) => linesOf(wrap(`warning: ${warning}`, "  "))),
    ...(hidden > 0 ? [`(${plural(hidden, "more warning")}; -v prints all)`] : []),
    ...linesOf(formatDoubts(shown)).slice(0, -1),
    ...(shown.length < doubts.length
      ? [`(${plural(doubts.length - shown.length, "more doubt")}; -v prints all)`]
      : []),
  ];
}

/** Prints what follows {@link printMesh}. `isVerbose` adds the duties and each probe that failed, and shortens nothing. */
export function printAssessment(answer: Assessed, isVerbose: boolean, output: Output): void {
  const print = (lines: readonly string[]) => output.out(lines.map((line) => `${line}\n`).join(""));
  if (isVerbose) {
    printDuties(answer.duties, output);
    printProbes(answer.findings, output);
    print(bodyLines(answer, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY));
    return;
  }
  if (answer.plan.commands.length > MAX_TYPED) {
    print([
      ...bodyLines(answer, 2, 0),
      "--script FILE writes the plan as a script, and -v prints every command.",
    ]);
    return;
  }
  const room = MAX_LINES - 1 - meshLines(answer.mesh, answer, output).length;
  const drafts = [24, 18, 12, 9, 7, 5, 4, 3, 2, 1].map((maxLines) => bodyLines(answer, MAX_ITEMS, maxLines));
  const fitting = drafts.find(({ length }) => length <= room);
  print(fitting ?? bodyLines(answer, 2, 0));
  if (answer.findings.length > 0)
    print([fitting ? "-v lists each probe." : "-v prints every command, and lists each probe."]);
}
