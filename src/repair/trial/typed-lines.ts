/** A real machine has in its configuration what a lab file types. This finds those lines, and repeats them after a boot. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { makersOf } from "../../engine/core/provenance.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { command as shellCommand } from "../../inspect/fix/shell-line.ts";
import { fillWildcards } from "../../lab/file/expectation.ts";
import type { LabFileRun } from "../../lab/file/run.ts";
import type { Lab } from "../../lab/lab.ts";
import { bootMachine } from "../../lab/live/autostart.ts";
import { volatileChangesOf } from "../../lab/live/terminal.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { ruleSettings } from "../../search/settings/rule-settings.ts";
import { ProgramLog, ProgramRecorder } from "../../userland/shell/runtime/program-log.ts";
import type { VolatileChange } from "../../userland/shell/runtime/volatile.ts";
import { lateBootCommands } from "../../userland/system/units.ts";
import { indexBy } from "../../util/group-by.ts";

export interface TypedLine {
  readonly line: number;
  /** Where it was typed. With ssh, that is not the machine that it has changed. */
  readonly prompt: string;
  readonly text: string;
  readonly tookNs: number;
  readonly changes: readonly VolatileChange[];
}

/** Returns the lines of a lab file whose effect on a machine a reboot would undo. */
export function typedLinesOf({ results, live }: LabFileRun, name: string): TypedLine[] {
  const { kernel } = live.lab.machine(name);
  return results.flatMap(({ command, result, bindings, tookNs }): TypedLine | [] => {
    const changes = volatileChangesOf(result).filter(
      ({ ns, process }) => ns.kernel === kernel && (process?.exitStatus ?? null) === null,
    );
    if (changes.length === 0) return [];
    const text = fillWildcards(command.text, (key) => bindings.get(key));
    return { line: command.line, prompt: command.machine, text, tookNs, changes };
  });
}

const rulesOf = (lab: Lab, ns: NetNs): string[] =>
  ruleSettings(lab, ns).map(({ rule, text }) => `${rule!.table} ${rule!.chain} ${text}`);

/** What a machine had before its crash. */
interface Configured {
  readonly lines: readonly TypedLine[];
  readonly rules: readonly string[];
  readonly parameters: readonly (readonly [name: string, value: string])[];
}

function configuredOf(run: LabFileRun, name: string): Configured {
  const lines = typedLinesOf(run, name);
  if (lines.length === 0) return { lines, rules: [], parameters: [] };
  const { hostNs } = run.live.lab.machine(name);
  const written = hostNs.sysctl.names().filter((key) => makersOf(hostNs.sysctl, key).length > 0);
  return {
    lines,
    rules: rulesOf(run.live.lab, hostNs),
    parameters: written.map((key) => [key, hostNs.sysctl.get(key)]),
  };
}

/** Returns the lines that a boot has not repeated, either with the same commands or from saved rules and parameters. */
function missingLines(
  lab: Lab,
  ns: NetNs,
  before: Configured,
  atBoot: readonly VolatileChange[],
): TypedLine[] {
  const [rules, repeated] = [new Set(rulesOf(lab, ns)), new Set(atBoot.map(({ words }) => words))];
  const isRestored: Partial<Record<VolatileChange["kind"], boolean>> = {
    firewall: before.rules.length > 0 && before.rules.every((one) => rules.has(one)),
    parameter: before.parameters.every(([key, value]) => ns.sysctl.has(key) && ns.sysctl.get(key) === value),
  };
  const isRepeated = ({ kind, words, ns: { name } }: VolatileChange): boolean =>
    (words !== "" && repeated.has(words)) || (name === ns.name && isRestored[kind] === true);
  return before.lines.filter(({ changes }) => !changes.every(isRepeated));
}

const scriptOf = (lines: readonly TypedLine[]): string =>
  lines
    .map(({ text, changes }) => {
      const end = changes.some(({ isForeground }) => isForeground) ? " &" : "";
      return `${shellCommand("eval", text)} >/dev/null 2>&1${end}`;
    })
    .join("\n");

/** dockerd chooses its local address at its start, so links and routes come first. Rules may need its chains. */
const isEarly = ({ changes, tookNs }: TypedLine): boolean =>
  tookNs < SEC && changes.every(({ kind, ns }) => kind === "network" && ns.name === "host");

/** A machine that has saved its rules or parameters shows its real configuration, and that lacks what the lines have typed. */
function unsavedDoubts(lab: Lab, name: string, before: Configured): Doubt[] {
  const { files, hostNs } = lab.machine(name);
  const rules = new Set(rulesOf(lab, hostNs));
  const lost = before.parameters.filter(
    ([key, value]) => hostNs.sysctl.has(key) && hostNs.sysctl.get(key) !== value,
  );
  const isStale = (path: string): boolean =>
    path === "/etc/iptables/rules.v4"
      ? before.rules.some((one) => !rules.has(one))
      : path.startsWith("/etc/sysctl.") &&
        lost.some(([key]) =>
          files
            .get(path)!
            .split("\n")
            .some((text) => text.startsWith(key)),
        );
  const paths = [...files.keys()].filter(isStale);
  if (paths.length === 0) return [];
  const what = `${name} boots with ${paths.join(" and ")}, and then lacks settings that the lab file has typed`;
  return [skipped(what, "save those settings there too")];
}

function bootWithLines({ live }: LabFileRun, name: string, before: Configured, doubts: Doubt[]): TypedLine[] {
  const { lab } = live;
  const machine = lab.machine(name);
  const log = new ProgramLog();
  const missing = (): TypedLine[] =>
    missingLines(lab, machine.hostNs, before, log.changes).filter(({ prompt }) => lab.machine(prompt).isOn);
  const isNode = lab.spec.machines.some((one) => one.name === name && one.orchestrator !== undefined);
  let early: TypedLine[] = [];
  const starting = bootMachine(lab, name, {
    programs: new ProgramRecorder({ programs: log, stderr: "", isBoot: true }, () => false),
    beforeOrchestrator() {
      // A later unit may yet repeat a line.
      if (!isNode || lateBootCommands(machine.files).length > 0) return;
      early = missing().filter(
        (one) => isEarly(one) && live.typeInNewTerminal(one.prompt, scriptOf([one])).finish().status === 0,
      );
    },
  });
  lab.runUntil(() => starting.every(({ exitStatus }) => exitStatus !== null), SEC);
  const late = missing().filter((one) => !early.includes(one));
  if (late.length > 0) doubts.push(...unsavedDoubts(lab, name, before));
  for (const [prompt, lines] of indexBy(late, (one) => one.prompt))
    live.typeInNewTerminal(prompt, scriptOf(lines));
  return [...early, ...late];
}

/** Makes each later boot repeat the machine's typed lines. The result collects their numbers. */
export function retypeAtBoot(run: LabFileRun): { lines: ReadonlySet<number>; doubts: readonly Doubt[] } {
  const { live } = run;
  const { boot } = live;
  const configured = new Map([...live.lab.machines.keys()].map((name) => [name, configuredOf(run, name)]));
  const retyped = new Set<number>();
  const doubts: Doubt[] = [];
  live.boot = (name) => {
    const before = configured.get(name)!;
    if (before.lines.length === 0) boot(name);
    else for (const { line } of bootWithLines(run, name, before, doubts)) retyped.add(line);
  };
  return { lines: retyped, doubts };
}
