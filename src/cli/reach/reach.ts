/** `meshwire reach` and `meshwire diff`. */

import { setFlagsFromString } from "node:v8";
import { MS, SEC } from "../../engine/sim/sim.ts";
import { CONVERGE_S } from "../../lab/diagnosis/remedy.ts";
import { ignoredErrorDoubts } from "../../lab/file/doubts.ts";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import { loadRuleFiles } from "../../lab/file/rule-host.ts";
import { LabFileRun, type LoadedLabFile } from "../../lab/file/run.ts";
import { OUTSIDE } from "../../lab/import/outside.ts";
import { isRuleFile } from "../../lab/import/rule-file/rule-file.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { diffReach } from "../../lab/reach/diff.ts";
import { reach } from "../../lab/reach/reach.ts";
import { diffText, reachText } from "../../lab/reach/text.ts";
import type { ReachOptions, ReachQuery } from "../../lab/reach/types.ts";
import { VERDICT_STATUS } from "../../lab/verdict.ts";
import { UsageError } from "../../util/errors.ts";
import { assertWritableFile, writeFile } from "../io/files.ts";
import { readInputs } from "../io/lab-or-dumps.ts";
import type { Terminal } from "../io/terminal.ts";
import { readWithSender, runSetup } from "../setup.ts";

interface CommonFlags extends Partial<ReachQuery> {
  readonly all?: boolean;
  readonly seed?: number;
  readonly set?: ParameterValues;
  readonly json?: string;
}

export type ReachFlags = CommonFlags & Pick<ReachOptions, "onlyOpen" | "open" | "shadowed">;
export type DiffFlags = CommonFlags & { readonly run?: readonly string[] };

/** The virtual time in which a server that the last command put in the background opens its socket. */
const STARTUP_NS = 100 * MS;
const TIME_LIMIT_MS = 60_000;
const PROGRESS_INTERVAL_MS = 250;
/** The characters of an input for which memory counts more than time. */
const LARGE_INPUT = 500_000;
/** By default, V8 lets the heap grow to four times its live size. */
const SLOW_HEAP_GROWTH = "--heap-growing-percent=25";

/** Returns a lab for each list of paths. */
function load(command: string, sides: readonly (readonly string[])[], flags: DiffFlags): LoadedLabFile[] {
  const inputs = sides.map(readInputs);
  if (inputs.flat().some(({ text }) => text.length > LARGE_INPUT)) setFlagsFromString(SLOW_HEAP_GROWTH);
  const empty = inputs.flat().find(({ text, isUnnamed }) => !isUnnamed && text.trim() === "");
  if (empty !== undefined)
    throw new UsageError(
      `${command}: ${empty.name} is empty. If iptables-save wrote it, the host may have no firewall; use the output of \`meshwire collect | sudo sh\``,
      2,
    );
  const rules = inputs.flat().filter(({ text }) => isRuleFile(text));
  if (rules.length === 0)
    return sides.map((paths, i) => readWithSender(command, paths, flags, inputs[i]).loaded);
  const fail = (advice: string): never => {
    throw new UsageError(`${command}: ${rules[0].name} is a rule file; ${advice}`, 2);
  };
  if (inputs.flat().length > sides.length) fail("give it alone, with all tables in that file");
  if (rules.length < sides.length) fail("compare it with another rule file");
  if ((flags.from ?? OUTSIDE) !== OUTSIDE) fail("leave out --from, and select interfaces with --entrance");
  if (flags.set !== undefined) fail("--set needs a lab file");
  if (flags.publicAddress !== undefined) fail("--public-address needs a dump");
  return loadRuleFiles(
    rules,
    flags.seed ?? null,
    flags.run?.map((line) => parseRun(line).command),
  );
}

function start(loaded: LoadedLabFile, terminal: Terminal): LiveLab {
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  runSetup(run, terminal);
  run.live.lab.wait(STARTUP_NS);
  return run.live;
}

/** Returns the callback that shows progress, and ends the search at the time limit. */
function progressOf(terminal: Terminal): (classes: number) => boolean {
  const startMs = performance.now();
  let shownMs = startMs;
  return (classes) => {
    const nowMs = performance.now();
    if (nowMs - shownMs >= PROGRESS_INTERVAL_MS) {
      terminal.progress(
        `${classes} classes of packets examined in ${Math.round((nowMs - startMs) / 1000)} s`,
      );
      shownMs = nowMs;
    }
    return nowMs - startMs < TIME_LIMIT_MS;
  };
}

function writeJson(file: string | undefined, document: object): void {
  if (file !== undefined) writeFile(file, `${JSON.stringify(document, null, 2)}\n`);
}

/** Returns the exit status. */
export function reachFiles(files: readonly string[], flags: ReachFlags, terminal: Terminal): number {
  if (flags.json !== undefined) assertWritableFile(flags.json);
  const { lab } = start(load("reach", [files], flags)[0], terminal);
  const result = reach(lab, { from: OUTSIDE, ...flags, onProgress: progressOf(terminal) });
  terminal.out(reachText(result, { all: flags.all, labs: [lab] }));
  writeJson(flags.json, result);
  return VERDICT_STATUS[result.verdict];
}

function parseRun(line: string): { machine: string; netns?: string; command: string } {
  const [, machine, netns, command] = /^\s*([^\s$/]+)(?:\/([^\s$]+))?\$\s*(\S.*)$/s.exec(line) ?? [];
  if (command !== undefined) return { machine, netns, command };
  throw new UsageError(`--run: expected 'MACHINE$ COMMAND' in single quotes, found \`${line}\``, 2);
}

/** Returns the exit status. */
export function diffFiles(
  before: string,
  after: string | undefined,
  flags: DiffFlags,
  terminal: Terminal,
): number {
  const commands = (flags.run ?? []).map(parseRun);
  if (after === undefined && commands.length === 0)
    throw new UsageError("diff: expected a second lab, or --run 'MACHINE$ COMMAND'", 2);
  if (flags.json !== undefined) assertWritableFile(flags.json);
  const [old, changed = old] = load("diff", after === undefined ? [[before]] : [[before], [after]], flags);
  const first = start(old, terminal);
  // The second run of one file would repeat its notes.
  const second = start(changed, after === undefined ? { ...terminal, err() {} } : terminal);
  for (const { machine, netns, command } of commands) {
    const result = second.shell(machine, command, netns);
    const { status, text } = result;
    second.lab.notes.failSteps(ignoredErrorDoubts("--run", command, result));
    if (status !== 0)
      throw new UsageError(
        `--run: \`${command}\` failed on ${machine} with status ${status}\n${text}`.trimEnd(),
        2,
      );
  }
  const labs = [first.lab, second.lab];
  // A cluster applies a change in the background. Both sides wait, so that the same entries expire.
  const isManaged = commands.some(({ command }) => second.lab.orchestrators.isCommand("management", command));
  for (const lab of labs) lab.wait(isManaged ? CONVERGE_S * SEC : STARTUP_NS);
  const result = diffReach(first.lab, second.lab, {
    from: OUTSIDE,
    ...flags,
    onProgress: progressOf(terminal),
  });
  terminal.out(diffText(result, { all: flags.all, labs }));
  writeJson(flags.json, result);
  return VERDICT_STATUS[result.verdict];
}
