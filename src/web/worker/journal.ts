/** Writes a journal as a lab file. A command that overlaps another, or gets input, stays `[running]` in its shell. */
import { parseDocument } from "yaml";
import { SEC } from "../../engine/sim/sim.ts";
import { ignoredErrorDoubts, leftoverDoubts } from "../../lab/file/doubts.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import { chooseValues, fillFrontMatter } from "../../lab/file/parameters.ts";
import type { LabFileRun } from "../../lab/file/run.ts";
import { isTutorial, TUTORIAL_PACE_NS } from "../../lab/file/tutorial.ts";
import { isHarmlessFailure } from "../../lab/live/failed-step.ts";
import type { ShellResult } from "../../lab/live/results.ts";
import { programsOf } from "../../lab/live/terminal.ts";
import { fenced } from "../lab-files.ts";
import {
  CTRL_C,
  CTRL_D,
  commandsOf,
  type JournalCommand,
  type JournalEntry,
  KILL,
  NEW_TERMINAL,
} from "../work.ts";

type JournalInput = Exclude<JournalEntry, JournalCommand>;

/** Longer pauses between commands omit the swarm's routine traffic, so that they are quick to repeat. */
const LONG_PAUSE_NS = 300 * SEC;
const KEYS = new Map([
  [CTRL_C, "^C"],
  [CTRL_D, "^D"],
  [KILL, "KILL"],
]);

const seconds = (ns: number): string => (ns / SEC).toFixed(9).replace(/\.?0+$/, "");

export const isSignal = ({ input }: JournalInput): boolean => input === CTRL_C || input === KILL;

/** Reports whether a command of the lab file has `^C` below it. */
export const interruptsItself = ({ labFile }: LoadedLabFile, { machine, index }: JournalCommand): boolean =>
  machine !== "lab" && labFile.commands[index]?.expected.some((line) => line.startsWith("^C")) === true;

/** Returns the input that a command of the journal received. */
export function inputsOf(journal: readonly JournalEntry[], command: JournalCommand): JournalInput[] {
  const inputs: JournalInput[] = [];
  for (const entry of journal.slice(journal.indexOf(command) + 1)) {
    if (entry.terminal !== command.terminal) continue;
    if ("text" in entry) break;
    inputs.push(entry);
  }
  return inputs;
}

/** Returns the expected output for a command with errors. A failed request gets none, which would declare that it must fail. */
export function errorLines(result: ShellResult): string[] {
  const { status, misuse, text } = result;
  const hasFailed = status !== 0 && (misuse !== null || !isHarmlessFailure(status, programsOf(result)));
  if (!hasFailed && ignoredErrorDoubts("", "", result).length + leftoverDoubts(result).length === 0)
    return [];
  // A lab file rejects an unknown command, unless it expects this line.
  const unknown = text.match(/^.*: (?:command )?not found$/m) ?? [];
  return [...unknown.flatMap((line) => ["...", line]), "...", ...(status === 0 ? [] : [`[${status}]`])];
}

/** Appends `|| true`, unless the command's end may be a comment, a here-document or a separator. */
function mayFail(command: string): string {
  const text = command.trimEnd();
  if (/(?:^|\s)#|<<|[&;]$/.test(text)) return command;
  return /[;\n]/.test(text.replaceAll("\\\n", "")) ? `{ ${text}; } || true` : `${text} || true`;
}

/** Reports whether the next command of a machine uses the exit status of this one. */
const isStatusRead = (journal: readonly JournalEntry[], entry: JournalCommand): boolean =>
  // After a separator, `$?` is the status of that line's own command.
  /^[^;&\n]*\$\?/.test(
    commandsOf(journal.slice(journal.indexOf(entry) + 1)).find(
      ({ machine, command }) => machine === entry.machine && command !== "",
    )?.command ?? "",
  );

/** Returns the console command, if any, that covers most of a pause. */
export const skipCommands = (pauseNs: number): string[] =>
  pauseNs > LONG_PAUSE_NS ? [`skip ${Math.floor(pauseNs / SEC) - 1}s`] : [];

/** Returns the front matter without what would fail the run: unused pins, and the parameters and measures that the commands no longer name. */
function frontMatterOf({ labFile, live, loaded: { declarations } }: LabFileRun): string {
  const text = labFile.source.text.slice(...labFile.frontMatter);
  const unused = live.lab.pinProblems().map(({ path }) => ["pins", ...path]);
  if (unused.length + declarations.parameters.size + declarations.measures.length === 0) return text;
  const document = parseDocument(text);
  fillFrontMatter(document, chooseValues(declarations, {}));
  for (const path of [["parameters"], ["sweep", "measure"]])
    if (document.hasIn(path)) document.deleteIn(path);
  // Even an unused pin reserves its addresses, so the lab would differ without it.
  const reserves = (pin: unknown) => /"(?:addresses|vips)":/.test(JSON.stringify(pin));
  for (const path of unused.reverse())
    if (document.hasIn(path) && !reserves(document.getIn(path))) document.deleteIn(path);
  return document.toString({ lineWidth: 0 });
}

/** Returns a lab file with the topology of `run` that runs the commands at their times, and ends at `untilNs`. Those of `failed` may fail. */
export function journalLabFile(
  run: LabFileRun,
  journal: readonly JournalEntry[],
  untilNs: number,
  failed?: WeakSet<JournalEntry>,
): string {
  const { loaded, labFile } = run;
  // Without a topology, the commands run on the machine of a script again, as a tutorial.
  const hasTopology = !labFile.isScript && !isTutorial(labFile);
  const paceNs = hasTopology ? loaded.paceNs : TUTORIAL_PACE_NS;
  const lines: string[] = [];
  /** The `[running]` commands, by terminal. */
  const running = new Map<string, JournalCommand>();
  let nowNs = 0;
  const pause = (atNs: number) => {
    // Even a wait of no time lets the running commands catch up.
    if (atNs < nowNs || (atNs === nowNs && running.size === 0)) return;
    for (const text of [...skipCommands(atNs - nowNs), `wait until ${seconds(atNs)}s`])
      lines.push(`lab$ ${text}`);
    nowNs = atNs;
  };
  const endsBefore = ({ endIndex, endNs }: JournalCommand, position: number) =>
    endIndex !== null && endIndex <= position && endNs <= untilNs;
  const awaitEnded = (position: number) => {
    for (const entry of running.values()) {
      if (!endsBefore(entry, position)) continue;
      lines.push(`lab$ wait for ${entry.machine}`);
      running.delete(entry.terminal);
      nowNs = Math.max(nowNs, entry.endNs);
    }
  };
  for (const [position, entry] of journal.entries()) {
    awaitEnded(position);
    if ("input" in entry) {
      const { terminal, input, atNs } = entry;
      if (!running.has(terminal)) continue;
      pause(atNs);
      lines.push(
        `lab$ type ${running.get(terminal)!.machine} ${KEYS.get(input) ?? JSON.stringify(input.slice(0, -1))}`,
      );
      continue;
    }
    const { machine, command, startNs: atNs = entry.atNs, endNs, index, errors = [] } = entry;
    const overlaps = !endsBefore(entry, position + 1);
    // Such a console command only waits, as the pause before the next command does.
    if (command === "" || (machine === "lab" && overlaps)) continue;
    // Only a `[running]` command begins without the delay of a lab file. The time of a guide's command includes that.
    const delayNs = machine === "lab" ? 0 : paceNs - (index < 0 ? 0 : loaded.paceNs);
    const isBeside = entry.terminal === NEW_TERMINAL;
    const isLeft = index < 0 && !isBeside && (overlaps || (delayNs > 0 && atNs - delayNs < nowNs));
    const isRunning = isLeft || labFile.commands[index]?.keepsRunning;
    pause(isRunning ? atNs : atNs - delayNs);
    const text =
      !isRunning && failed?.has(entry) && !isStatusRead(journal, entry) ? mayFail(command) : command;
    lines.push(`${machine}$ ${text.replace(/\n(?!$)/g, "\n> ")}`);
    if (isBeside && machine !== "lab") lines.push("[new terminal]");
    if (isRunning) lines.push("[running]");
    else if (interruptsItself(loaded, entry)) lines.push("^C");
    else lines.push(...errors);
    if (isLeft) running.set(entry.terminal, entry);
    else nowNs = Math.max(nowNs, endNs);
  }
  awaitEnded(journal.length);
  pause(untilNs);
  return [
    ...(hasTopology ? [`---\n${frontMatterOf(run)}---`] : []),
    "# Commands from the browser\n",
    ...[...labFile.files].map(([name, text]) => fenced(`text ${name}`, text)),
    ...(lines.length === 0 ? [] : [fenced("console", `${lines.join("\n")}\n`)]),
  ].join("\n");
}
