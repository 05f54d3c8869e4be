/** Writes a journal as a lab file. That runs one command at a time, so a command that overlaps another becomes a job. */
import { MS, SEC } from "../../engine/sim/sim.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import { isTutorial } from "../../lab/file/tutorial.ts";
import { printing, withTimeLimit } from "../../prompt/typed-commands.ts";
import { CTRL_C, CTRL_D, commandsOf, type JournalCommand, type JournalEntry, KILL } from "../work.ts";

type JournalInput = Exclude<JournalEntry, JournalCommand>;

/** Longer pauses between commands omit the swarm's routine traffic, so that they are quick to repeat. */
const LONG_PAUSE_NS = 300 * SEC;
/** The first steps of a command line that change its shell, which they would not do in a job. */
const SHELL_CHANGES = /^(?:\s*(?:(?:cd|export) [^;&|()'"`\n]*|\w+=[^;&|()'"`\s]*) *(?:;|&&))*/;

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

/** Returns the console command, if any, that covers most of a pause. */
export const skipCommands = (pauseNs: number): string[] =>
  pauseNs > LONG_PAUSE_NS ? [`skip ${Math.floor(pauseNs / SEC) - 1}s`] : [];

const grouped = (text: string): string => `{ ${text}${/[#\n]|[;&]\s*$/.test(text) ? "\n" : "; "}}`;

/** Returns a command line that gets its input and its signal at their times. */
function unattended(entry: JournalCommand, inputs: readonly JournalInput[], isJob: boolean): string {
  if (inputs.length === 0 && !isJob) return entry.command;
  const [changes] = SHELL_CHANGES.exec(entry.command)!;
  let text = entry.command.slice(changes.length).trim();
  const signal = entry.endIndex === null ? undefined : inputs.findLast(isSignal);
  if (signal !== undefined) {
    const limit = Number(seconds(Math.max(MS, signal.atNs - entry.atNs)));
    text = withTimeLimit(text, limit, signal.input === KILL ? "KILL" : "INT");
  }
  const typing = inputs
    .filter((one) => !isSignal(one))
    .flatMap(({ input, atNs }, i, typed) => [
      `sleep ${seconds(atNs - (typed[i - 1] ?? entry).atNs)}`,
      ...(input === CTRL_D ? [] : [printing([input])]),
    ]);
  if (/[;&|#\n]/.test(text)) text = grouped(text);
  if (typing.length > 0) text = `{ ${typing.join("; ")}; } | ${text}`;
  return `${changes.replace(/ *&&$/, ";")} ${text}${isJob ? " &" : ""}`.trim();
}

function fenced(info: string, body: string): string {
  const longest = (body.match(/`+/g) ?? []).reduce((most, { length }) => Math.max(most, length), 2);
  const fence = "`".repeat(longest + 1);
  return `${fence}${info}\n${body}\n${fence}\n`;
}

/** Returns a lab file with the topology of `loaded` that runs the commands at their times, and ends at `untilNs`. */
export function journalLabFile(
  loaded: LoadedLabFile,
  journal: readonly JournalEntry[],
  untilNs: number,
): string {
  const { source, frontMatter, files } = loaded.labFile;
  // Without a topology, the commands run on the machine of a script again.
  const hasTopology = !loaded.labFile.isScript && !isTutorial(loaded.labFile);
  const commands = commandsOf(journal).filter(({ command }) => command !== "");
  const lines: string[] = [];
  /** By machine, the end of its last command if that is a job. */
  const jobEnds = new Map<string, number | null>();
  let nowNs = 0;
  const pause = (atNs: number) => {
    if (atNs <= nowNs) return;
    for (const text of [...skipCommands(atNs - nowNs), `wait until ${seconds(atNs)}s`])
      lines.push(`lab$ ${text}`);
    nowNs = atNs;
  };
  for (const [i, entry] of commands.entries()) {
    const { machine, atNs, endNs, index, endIndex, misuseStatus } = entry;
    const inputs = inputsOf(journal, entry);
    const isJob = endIndex === null || endNs > (commands[i + 1]?.atNs ?? untilNs) || inputs.some(isSignal);
    // Such a console command only waits, as the pause before the next command does.
    if (machine === "lab" && isJob) continue;
    // The time of a typed command does not include the delay that a lab file puts before it.
    pause(machine === "lab" || index >= 0 ? atNs : atNs - loaded.paceNs);
    // A command that was typed ahead began at that very end, which the job reaches a little later.
    if (jobEnds.get(machine) === atNs) lines.push(`${machine}$ wait $! || true`);
    jobEnds.set(machine, isJob ? endNs : null);
    lines.push(`${machine}$ ${unattended(entry, inputs, isJob).replace(/\n(?!$)/g, "\n> ")}`);
    if (isJob) continue;
    if (interruptsItself(loaded, entry)) lines.push("^C");
    else if (misuseStatus !== 0) lines.push(`[${misuseStatus}]`);
    nowNs = Math.max(nowNs, endNs);
  }
  pause(untilNs);
  return [
    ...(hasTopology ? [`---\n${source.text.slice(...frontMatter)}---`] : []),
    "# Commands from the browser\n",
    ...[...files].map(([name, text]) => fenced(`text ${name}`, text.replace(/\n$/, ""))),
    ...(lines.length === 0 ? [] : [fenced("console", lines.join("\n"))]),
  ].join("\n");
}
