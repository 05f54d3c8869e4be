/** A real machine has in its configuration what a lab file types. This finds those lines, and repeats them after a boot. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { makersOf } from "../../engine/core/provenance.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { FileOwner } from "../../host/fs/file-owners.ts";
import type { Files } from "../../host/fs/file-system.ts";
import type { Machine } from "../../host/machine.ts";
import { command as shellCommand } from "../../inspect/fix/shell-line.ts";
import { fillWildcards } from "../../lab/file/expectation.ts";
import type { LabFileRun } from "../../lab/file/run.ts";
import type { Lab } from "../../lab/lab.ts";
import { bootMachine } from "../../lab/live/autostart.ts";
import { volatileChangesOf } from "../../lab/live/terminal.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { ruleSettings } from "../../search/settings/rule-settings.ts";
import { bootSettingsOf, bootSysctlFiles } from "../../userland/net/sysctl/boot-settings.ts";
import { readSetting } from "../../userland/net/sysctl/settings.ts";
import { ProgramLog, ProgramRecorder } from "../../userland/shell/runtime/program-log.ts";
import type { VolatileChange } from "../../userland/shell/runtime/volatile.ts";
import { savedRules } from "../../userland/system/netfilter-persistent.ts";
import { Units } from "../../userland/system/systemd/loader.ts";

/** The name of the unit that plans and generated labs install. A further one gets a number. */
export const BOOT_NAME = "meshwire";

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

const ruleKey = ({ table, chain, text }: { table: string; chain: string; text: string }): string =>
  `${table} ${chain} ${text}`;

const rulesOf = (lab: Lab, ns: NetNs): string[] =>
  ruleSettings(lab, ns).map(({ rule, text }) => ruleKey({ table: rule!.table, chain: rule!.chain, text }));

/** Reports whether any boot file has a parameter's value, even if a later file overrides it. */
function isSaved(files: Files, key: string, value: string): boolean {
  return bootSettingsOf(files, key).some((one) => one.value.split(/\s+/).join("\t") === value);
}

/** What a machine had before its crash. What the boot makes of a saved value is the real machine's fate too. */
interface Configured {
  readonly lines: readonly TypedLine[];
  readonly hasRules: boolean;
  /** The rules that no boot file has. */
  readonly rules: readonly string[];
  /** The same for parameters. */
  readonly parameters: readonly (readonly [name: string, value: string])[];
  /** The files in /tmp, which the lines may read. */
  readonly temporary: readonly (readonly [path: string, text: string, owner: FileOwner | undefined])[];
}

function configuredOf(run: LabFileRun, name: string): Configured {
  const lines = typedLinesOf(run, name);
  if (lines.length === 0) return { lines, hasRules: false, rules: [], parameters: [], temporary: [] };
  const { hostNs, files } = run.live.lab.machine(name);
  const written = hostNs.sysctl.names().filter((key) => makersOf(hostNs.sysctl, key).length > 0);
  const [rules, saved] = [rulesOf(run.live.lab, hostNs), new Set(savedRules(files).map(ruleKey))];
  const temporary = [...files.keys()].filter((path) => path.startsWith("/tmp/"));
  return {
    lines,
    hasRules: rules.length > 0,
    rules: rules.filter((one) => !saved.has(one)),
    parameters: written
      .map((key) => [key, hostNs.sysctl.get(key)] as const)
      .filter(([key, value]) => !isSaved(files, key, value)),
    temporary: temporary.map((path) => [path, files.get(path)!, files.owners.get(path)]),
  };
}

/** Reports whether a command of sysctl applies nothing but what the boot files have. */
function loadsSaved(files: Files, words: string): boolean {
  const [name, ...args] = words.split(" ");
  const isSavedOperand = (operand: string): boolean => {
    const setting = readSetting(operand);
    return setting ? isSaved(files, setting.name, setting.value) : bootSysctlFiles(files).includes(operand);
  };
  return name === "sysctl" && args.every((arg) => /^-[\w-]+$/.test(arg) || isSavedOperand(arg));
}

/** Returns the lines whose effect is neither in the machine's boot files, nor has come from the commands of its boot. */
function missingLines(
  lab: Lab,
  { hostNs: ns, files }: Machine,
  before: Configured,
  atBoot: readonly VolatileChange[],
): TypedLine[] {
  const [rules, repeated] = [new Set(rulesOf(lab, ns)), new Set(atBoot.map(({ words }) => words))];
  const isRestored: Partial<Record<VolatileChange["kind"], boolean>> = {
    firewall: before.hasRules && before.rules.every((one) => rules.has(one)),
    parameter: before.parameters.every(([key, value]) => ns.sysctl.has(key) && ns.sysctl.get(key) === value),
  };
  const isRepeated = ({ kind, words, ns: { name } }: VolatileChange): boolean =>
    (words !== "" && repeated.has(words)) ||
    (name === ns.name && (isRestored[kind] === true || loadsSaved(files, words)));
  return before.lines.filter(({ changes }) => !changes.every(isRepeated));
}

/** The lines stand for a real machine's configuration, which would not keep its files in /tmp. */
function restoreTemporary(files: Files, { temporary }: Configured): void {
  for (const [path, text, owner] of temporary) {
    if (files.has(path)) continue;
    files.set(path, text);
    if (owner !== undefined) files.owners.set(path, owner);
  }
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

/** Returns the files of the user's own units that have loaded rules. The unit of a plan adds to typed rules by design. */
function ruleLoaders(machine: Machine, atBoot: readonly VolatileChange[]): string[] {
  const units = new Units(machine);
  const names = atBoot.flatMap(({ kind, unit }) => (kind === "firewall" && unit ? unit : []));
  return [...new Set(names)].flatMap((name) => {
    if (name === "rc-local") return "/etc/rc.local";
    const unit = units.find(name);
    return unit === undefined || unit.package !== undefined || name.startsWith(BOOT_NAME) ? [] : unit.path;
  });
}

/** A machine that has saved its rules or parameters shows its real configuration, and that lacks what the lines have typed. */
function unsavedDoubts(lab: Lab, name: string, before: Configured, loaders: readonly string[]): Doubt[] {
  const { files, hostNs } = lab.machine(name);
  const rules = new Set(rulesOf(lab, hostNs));
  const lost = before.parameters.filter(
    ([key, value]) => hostNs.sysctl.has(key) && hostNs.sysctl.get(key) !== value,
  );
  const isStale = (path: string): boolean =>
    path === "/etc/iptables/rules.v4" || loaders.includes(path)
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

/** What the boots of a lab have repeated. */
interface Retyped {
  readonly lines: Set<number>;
  readonly doubts: Doubt[];
}

function bootWithLines({ live }: LabFileRun, name: string, before: Configured, retyped: Retyped): void {
  const { lab } = live;
  const machine = lab.machine(name);
  const log = new ProgramLog();
  const missing = (): TypedLine[] => {
    const lines = missingLines(lab, machine, before, log.changes).filter(
      ({ prompt }) => lab.machine(prompt).isOn,
    );
    if (lines.length > 0) restoreTemporary(machine.files, before);
    return lines;
  };
  const isNode = lab.spec.machines.some((one) => one.name === name && one.orchestrator !== undefined);
  let early: TypedLine[] = [];
  const starting = bootMachine(lab, name, {
    programs: new ProgramRecorder({ programs: log, stderr: "", isBoot: true }, () => false),
    beforeOrchestrator({ late }) {
      // A later unit may yet repeat a line.
      if (!isNode || late.length > 0) return;
      early = missing().filter(
        (one) => isEarly(one) && live.typeInNewTerminal(one.prompt, scriptOf([one])).finish().status === 0,
      );
    },
  });
  for (const { line } of early) retyped.lines.add(line);
  const repeat = (late: readonly TypedLine[]): void => {
    const hasRules = late.some(({ changes }) => changes.some(({ kind }) => kind === "firewall"));
    const loaders = hasRules ? ruleLoaders(machine, log.changes) : [];
    if (late.length > 0) retyped.doubts.push(...unsavedDoubts(lab, name, before, loaders));
    for (const { line } of late) retyped.lines.add(line);
    for (const [prompt, lines] of Map.groupBy(late, (one) => one.prompt))
      live.typeInNewTerminal(prompt, scriptOf(lines));
  };
  const hasStarted = (): boolean => starting.every(({ exitStatus }) => exitStatus !== null);
  lab.runUntil(hasStarted, SEC);
  const late = missing().filter((one) => !early.includes(one));
  // A unit that is still starting may be running the script of a slow line, and then needs as long.
  const slow = hasStarted() ? -1 : late.findIndex(({ tookNs }) => tookNs >= SEC);
  const waiting = slow < 0 ? [] : late.splice(slow);
  repeat(late);
  if (waiting.length > 0)
    lab.sim.schedule(lab.sim.now + waiting[0].tookNs, {
      onEvent: () => repeat(machine.isOn ? missing().filter((one) => waiting.includes(one)) : []),
    });
}

/** Makes each later boot repeat the machine's typed lines. The result collects their numbers. */
export function retypeAtBoot(run: LabFileRun): { lines: ReadonlySet<number>; doubts: readonly Doubt[] } {
  const { live } = run;
  const { boot } = live;
  const configured = new Map([...live.lab.machines.keys()].map((name) => [name, configuredOf(run, name)]));
  const retyped: Retyped = { lines: new Set(), doubts: [] };
  live.boot = (name) => {
    const before = configured.get(name)!;
    if (before.lines.length === 0) boot(name);
    else bootWithLines(run, name, before, retyped);
  };
  return retyped;
}
