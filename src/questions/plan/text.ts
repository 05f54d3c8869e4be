/** Prints the answer of `check` for a cluster, on one screen. */

import type { LabCheck } from "../../check/verdict/check-lab.ts";
import type { ReachChange } from "../../inspect/reach/types.ts";
import { formatDoubts, type Verdict } from "../../lab/verdict.ts";
import { FOR_READING, needsScript, omitsGuards, plainItems } from "../../repair/plan/plain.ts";
import type { Assessment, Mesh, Plan, PlanCommand, PlanItem } from "../../repair/plan/types.ts";
import { openedLines } from "../../repair/trial/opened-text.ts";
import { aligned } from "../../util/aligned.ts";
import { groupBy } from "../../util/group-by.ts";
import { plural } from "../../util/plural.ts";
import { COLUMNS, wrap } from "../../util/wrap.ts";
import { commandText, continuedLines, rejectionLines } from "../cause-text.ts";
import { printDuties, printProbes } from "../check-text.ts";
import type { Output } from "../output.ts";
import { discardLines } from "./discards.ts";
import {
  BREAKS,
  costText,
  entranceLines,
  FRESH_START,
  headlineOf,
  type Outcome,
  optionalText,
  pairsText,
  tableOf,
} from "./table.ts";

/** The lines of the whole answer. The rest of a screen of 60 is for notes, and for the hint about `--to`. */
const MAX_LINES = 56;
/** The most entrances, reasons and warnings without `-v`. */
const MAX_ITEMS = 4;
/** The most openings, and the most notes, of a plan without `-v`. */
const MAX_EFFECTS = 2;
const COMMAND_INDENT = "       ";
const BOTH_PARTS =
  "The script applies both parts, in the order of the numbers. If you have typed the first, add it to the lab file before you write the script.";

/** How much of an answer is printed. */
interface Detail {
  /** The most reasons, warnings and doubts. */
  readonly maxItems: number;
  /** The most lines for the fix of a reason. */
  readonly maxLines: number;
  /** A part of a plan must not be typed, so only its step for the next boot can be left out alone. */
  readonly commands: "all" | "except-boot" | "none";
}

const WHOLE: Detail = { maxItems: Infinity, maxLines: Infinity, commands: "all" };
const TITLES: Detail = { maxItems: 2, maxLines: 0, commands: "none" };
/** The forms to try, the longest first: for a plan, and for the fixes of reasons without one. */
const PLAN_DRAFTS = [MAX_ITEMS, TITLES.maxItems].map(
  (maxItems): Detail => ({ ...TITLES, maxItems, commands: "except-boot" }),
);
const FIX_DRAFTS = [24, 18, 12, 9, 7, 5, 4, 3, 2, 1].map(
  (maxLines): Detail => ({ ...TITLES, maxItems: MAX_ITEMS, maxLines }),
);

type Assessed = Assessment & Pick<LabCheck, "findings" | "warnings" | "doubts" | "verdict" | "duties">;

const linesOf = (text: string): string[] => text.split("\n");

const wrapped = (text: string, indent?: string): string[] => linesOf(wrap(text, indent));

/** Returns a paragraph that belongs to a numbered item. */
const underItem = (text: string): string[] => wrapped(`     ${text}`, "     ");

/** Counts what only `-v` prints, if there is anything. */
const omitted = (count: number, indent: string, noun?: string): string[] =>
  count > 0 ? [`${indent}(${noun ? plural(count, `more ${noun}`) : `${count} more`}; -v prints all)`] : [];

const numbered = (i: number, text: string): string[] => wrapped(`  ${i + 1}. ${text}.`, "     ");

/** Returns the sentence, the table and the entrances. They are known before the search for a plan. */
function meshLines(mesh: Mesh, outcome: Outcome, output: Pick<Output, "red" | "green">): string[] {
  const { labels, rows } = tableOf(mesh);
  const cells = [
    ["from \\ to", ...labels],
    ...rows.map((row, i) => [labels[i], ...row.map(({ text }) => text)]),
  ];
  const table = aligned(cells).map((row) => `  ${row}`);
  const headline = wrap(headlineOf(mesh, outcome));
  const entrances = entranceLines(mesh, outcome.findings)
    .slice(0, MAX_ITEMS)
    .flatMap((line) => wrapped(line));
  const pairs = pairsText(mesh);
  const sections = [
    linesOf({ true: output.green, false: output.red, undecided: String }[outcome.verdict](headline)),
    mesh.nodes.length > 1 ? table : [],
    [...(pairs === null ? [] : wrapped(pairs)), ...entrances],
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
  let shown = 0;
  while (all.slice(0, shown + 1).flat().length < maxLines) shown++;
  return [
    ...all.slice(0, shown).flat(),
    `${COMMAND_INDENT}(${plural(all.length - shown, shown === 0 ? "command" : "more command")}; -v prints all)`,
  ];
}

/** Returns the numbered changes with their plain commands. */
export const stepLines = (steps: readonly PlanItem[], shown: Detail["commands"] = "all"): string[] =>
  plainItems(steps).flatMap(({ title, commands, note, isForBoot, number }) => {
    const i = number! - 1;
    if (shown === "none") return numbered(i, title);
    if (shown === "except-boot" && isForBoot && commandLines(commands, Infinity).join().length > COLUMNS)
      return [...numbered(i, title), ...commandLines(commands, 1)];
    return [
      ...numbered(i, title),
      ...(note === undefined ? [] : underItem(note)),
      ...commandLines(commands, Infinity),
    ];
  });

const manualLines = (steps: readonly PlanItem[]): string[] =>
  steps.some(({ commands }) => commands.some(({ machine }) => machine === "lab"))
    ? ["On real machines, do the steps with lab$ by hand."]
    : [];

/** Returns how to apply the steps that {@link stepLines} has printed. */
function usageLines(steps: readonly PlanItem[], shown: Detail["commands"]): string[] {
  const script = "Apply the plan with the script that --script FILE writes.";
  if (shown === "none") return [`${script} -v shows its commands.`];
  if (needsScript(steps)) return [FOR_READING, script];
  return [
    ...manualLines(steps),
    ...(omitsGuards(steps) ? ["--script FILE adds the checks and waits that a live cluster needs."] : []),
  ];
}

/** Returns what a plan breaks and opens, and what its trial has not proven. To open a published port is its purpose. */
function effectLines({ plan, mesh }: Assessment, isVerbose: boolean): string[] {
  const { breaks, notes, keyNotes = [] } = plan;
  const isPublished = ({ ports, protocol }: ReachChange): boolean =>
    ports.every((port) => mesh.entrances.some((one) => one.port === `${port}/${protocol}`));
  const opened = openedLines(plan.opens.filter((one) => isVerbose || !isPublished(one)));
  const max = isVerbose ? Infinity : MAX_EFFECTS;
  const shown = (all: readonly string[], indent: string): string[] => [
    ...all.slice(0, max).flatMap((line) => wrapped(indent + line, `${indent}  `)),
    ...omitted(all.length - max, indent),
  ];
  return [
    ...(breaks.length === 0 ? [] : [BREAKS, ...breaks.flatMap((one) => linesOf(commandText(one, "  ")))]),
    ...(opened.length === 0 ? [] : ["It opens to machines outside the cluster:", ...shown(opened, "  ")]),
    ...keyNotes.flatMap((note) => wrapped(note)),
    ...shown(
      notes.filter((note) => !keyNotes.includes(note)),
      "",
    ),
  ];
}

const newLabLines = (line: string): string[] => linesOf(continuedLines(" ", line.split(/ (?=--)/), "    "));

/** Prints the steps that restore every request before those with an outage. Each keeps its number in the script. */
function twoPartLines({ steps, disruptions }: Plan, { commands }: Detail): string[] {
  const [needed, optional] = [undefined, true].map((value) =>
    steps.filter(({ number, isOptional }) => number && isOptional === value),
  );
  const first = [
    "Plan (it restarts nothing)",
    ...stepLines(needed, commands === "none" ? "except-boot" : commands),
    ...manualLines(needed),
    "",
  ];
  return [
    ...(needed.length > 0 ? first : []),
    needed.length > 0 ? "Optional: a smaller MTU" : "Plan (optional)",
    ...wrapped(`  ${optionalText(disruptions)}`),
    ...stepLines(optional, commands),
    ...usageLines(optional, commands),
    ...(needed.length > 0 ? wrapped(BOTH_PARTS, "") : []),
    "",
  ];
}

function planLines(plan: Plan, detail: Detail): string[] {
  const [{ steps, disruptions, freshStart }, { commands }] = [plan, detail];
  if (plan.isOutageOptional) return twoPartLines(plan, detail);
  const short = `Plan (it ${disruptions[0] ?? "restarts nothing"})`;
  const heading =
    disruptions.length <= 1 && short.length <= COLUMNS && !steps.some(({ isOptional }) => isOptional)
      ? [short]
      : ["Plan", ...wrapped(`  ${costText(plan)}`)];
  const shortcut = freshStart === null ? [] : [FRESH_START, ...newLabLines(freshStart), ""];
  return [...shortcut, ...heading, ...stepLines(steps, commands), ...usageLines(steps, commands), ""];
}

/** Reasons with the same untried fix are one mistake. */
function reasonLines({ reasons, plan }: Assessment, { maxItems, maxLines }: Detail): string[] {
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
            ...underItem(`${fix.verified ? "Fix" : "Not tried"} (it ${disruption ?? "restarts nothing"}):`),
            ...commandLines(fix.commands, maxLines),
            ...notes.flatMap(underItem),
          ]
        : []),
      ...(advice === undefined ? [] : underItem(`Not tried: ${advice}`)),
    ]);
  return groups.length === 0 ? [] : ["Why", ...lines, ...omitted(groups.length - maxReasons, "  "), ""];
}

function adviceLines({ status, advice, nextCommand }: Plan, verdict: Verdict): string[] {
  if (verdict !== "false" || advice === null) return [];
  return [
    ...wrapped(`${status === "impossible" ? "No plan can work" : "No plan was found"}. ${advice}`),
    ...(nextCommand === undefined ? [] : ["", ...newLabLines(nextCommand)]),
    "",
  ];
}

function bodyLines(answer: Assessed, detail: Detail): string[] {
  const { maxItems } = detail;
  const { plan, warnings, doubts, verdict } = answer;
  // Beside a fault, doubts do not change the answer.
  const shown = verdict === "false" ? doubts.slice(0, maxItems / 2) : doubts;
  const doubtLines = linesOf(formatDoubts(shown)).slice(0, -1);
  const startsWithDoubts = verdict === "undecided" && answer.reasons.length > 0;
  return [
    ...(plan.discards === undefined ? [] : [...discardLines(plan.discards), ""]),
    ...(startsWithDoubts ? [...doubtLines, ""] : []),
    ...reasonLines(answer, detail),
    ...(plan.status === "verified" ? planLines(plan, detail) : adviceLines(plan, verdict)),
    ...effectLines(answer, detail === WHOLE),
    ...(detail === WHOLE ? rejectionLines(plan.rejected) : []),
    ...warnings.slice(-maxItems).flatMap((warning) => wrapped(`warning: ${warning}`, "  ")),
    ...omitted(warnings.length - maxItems, "", "warning"),
    ...(startsWithDoubts ? [] : doubtLines),
    ...omitted(doubts.length - shown.length, "", "doubt"),
  ];
}

/** Prints what follows {@link printMesh}. `isVerbose` adds the duties and each probe that failed, and shortens nothing. */
export function printAssessment(answer: Assessed, isVerbose: boolean, output: Output): void {
  const print = (lines: readonly string[]) => output.out(lines.map((line) => `${line}\n`).join(""));
  if (isVerbose) {
    printDuties(answer.duties, output);
    printProbes(answer.findings, output);
    print(bodyLines(answer, WHOLE));
    return;
  }
  const { status, steps } = answer.plan;
  const room = MAX_LINES - 1 - meshLines(answer.mesh, answer, output).length;
  const drafts = status !== "verified" ? FIX_DRAFTS : needsScript(steps) ? [] : PLAN_DRAFTS;
  const fitting = drafts.find((detail) => bodyLines(answer, detail).length <= room);
  print(bodyLines(answer, fitting ?? TITLES));
  if (answer.findings.length > 0)
    print([
      fitting || status === "verified"
        ? "-v lists each probe."
        : "-v prints every command, and lists each probe.",
    ]);
}
