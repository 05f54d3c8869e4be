/** systemd units that run a command to start and another to stop. */
import type { Files } from "../../host/fs/file-system.ts";
import { canonicalPath } from "../../host/fs/paths.ts";
import type { Coroutine } from "../../host/process.ts";
import { NotModelledError } from "../../util/errors.ts";
import type { ToolContext, ToolOutput } from "./tool.ts";

const WANTED = "/etc/systemd/system/multi-user.target.wants/";
/** Has a link for each unit that is enabled by default and that the user has disabled. */
const DISABLED = "/var/lib/systemd/disabled/";
const INACTIVE = 3;

export interface Unit {
  /** The name without `.service`. */
  readonly name: string;
  readonly description: string;
  /** The manual pages that `systemctl status` lists. */
  readonly docs: readonly string[];
  /** True if installing its package enables it. */
  readonly isPreset?: boolean;
  /** True if the start command leaves a process running. */
  readonly isDaemon?: boolean;
  /** The command of each action. A unit without `stop` has nothing to undo, and one without `reload` cannot reload. */
  readonly start: readonly string[];
  readonly stop?: readonly string[];
  readonly reload?: readonly string[];
  /** Reports whether the unit is active, if that shows in the state of the machine. */
  isActive?(context: ToolContext): boolean;
  /** Called after it has started or stopped. */
  onChange?(isActive: boolean): void;
}

const output = (stdout: string, status = 0, stderr = ""): ToolOutput => ({ stdout, stderr, status });
const linkOf = ({ name }: Unit): string => `${WANTED}${name}.service`;
const fileOf = ({ name }: Unit): string => `/lib/systemd/system/${name.replace(/@.*/, "@")}.service`;

/** Returns the names of the units that the user has enabled. */
export function enabledUnits(files: Files): string[] {
  const start = canonicalPath(WANTED);
  return [...files.symlinks.keys()]
    .filter((name) => name.startsWith(start))
    .map((name) => name.slice(start.length).replace(/\.service$/, ""));
}

export const isEnabled = (unit: Unit, files: Files): boolean =>
  unit.isPreset === true
    ? !files.symlinks.has(DISABLED + unit.name)
    : enabledUnits(files).includes(unit.name);

/** Enables or disables a unit, and returns systemctl's message. */
function setEnabled(unit: Unit, enabled: boolean, files: Files): string {
  if (isEnabled(unit, files) === enabled) return "";
  const link = linkOf(unit);
  if (enabled) files.symlinks.set(canonicalPath(link), fileOf(unit));
  else files.symlinks.delete(canonicalPath(link));
  if (enabled) files.symlinks.delete(DISABLED + unit.name);
  else if (unit.isPreset === true) files.symlinks.set(DISABLED + unit.name, fileOf(unit));
  return enabled ? `Created symlink ${link} → ${fileOf(unit)}.\n` : `Removed "${link}".\n`;
}

/** A unit that has not been started or stopped since the lab began is active if it is preset and enabled. */
const isActive = (unit: Unit, context: ToolContext): boolean =>
  unit.isActive?.(context) ??
  context.machine.activeUnits.get(unit.name) ??
  (unit.isPreset === true && isEnabled(unit, context.files));

function* perform(
  unit: Unit,
  action: "start" | "stop" | "reload",
  context: ToolContext,
): Coroutine<ToolOutput> {
  const argv = unit[action];
  let errors = "";
  const onOutput = (stream: string, text: string): boolean => {
    if (stream === "stderr") errors += text;
    return false;
  };
  const status = argv ? (yield* context.exec(argv, context.ns, undefined, { onOutput })).status : 0;
  // wg-quick and run-parts echo their commands.
  const [error = `exit status ${status}`] =
    errors.match(/^(?!\[#\]|Warning|run-parts: exec).+?(?=\.?$)/m) ?? [];
  if (status === 0) context.machine.unitErrors.delete(unit.name);
  else context.machine.unitErrors.set(unit.name, error);
  if (action !== "reload") context.machine.activeUnits.set(unit.name, action === "start" && status === 0);
  unit.onChange?.(action !== "stop" && status === 0);
  const name = `${unit.name}.service`;
  const failure = `Job for ${name} failed because the control process exited with error code.\nSee "systemctl status ${name}" and "journalctl -xeu ${name}" for details.\n`;
  return status === 0 ? output("") : output("", 1, failure);
}

function statusText(unit: Unit, active: boolean, enabled: boolean): ToolOutput {
  const text = `${active ? "●" : "○"} ${unit.name}.service - ${unit.description}
     Loaded: loaded (${fileOf(unit)}; ${enabled ? "enabled" : "disabled"}; preset: enabled)
     Active: ${active ? `active (${unit.isDaemon === true ? "running" : "exited"})` : "inactive (dead)"}
${unit.docs.map((page, i) => `${i === 0 ? "Docs:" : ""}`.padStart(12).concat(` man:${page}\n`)).join("")}`;
  return output(text, active ? 0 : INACTIVE);
}

/**
 * Runs a systemctl command on a unit. With `now`, enable also starts it and disable also stops it. Throws
 * NotModelledError for other commands.
 */
export function* controlUnit(
  verb: string,
  unit: Unit,
  now: boolean,
  context: ToolContext,
): Coroutine<ToolOutput> {
  const active = isActive(unit, context);
  const enabled = isEnabled(unit, context.files);
  if (verb === "reload" && unit.reload !== undefined)
    return active
      ? yield* perform(unit, "reload", context)
      : output("", 1, `${unit.name}.service is not active, cannot reload.\n`);
  switch (verb) {
    case "start":
      return active ? output("") : yield* perform(unit, "start", context);
    case "stop":
      return active ? yield* perform(unit, "stop", context) : output("");
    case "restart":
      if (active) yield* perform(unit, "stop", context);
      return yield* perform(unit, "start", context);
    case "enable":
    case "disable": {
      const notice = setEnabled(unit, verb === "enable", context.files);
      const wanted = verb === "enable" ? "start" : "stop";
      const { stderr, status } = now ? yield* controlUnit(wanted, unit, false, context) : output("");
      return output("", status, notice + stderr);
    }
    case "status":
      return statusText(unit, active, enabled);
    case "is-active":
      return output(active ? "active\n" : "inactive\n", active ? 0 : INACTIVE);
    case "is-enabled":
      return output(enabled ? "enabled\n" : "disabled\n", enabled ? 0 : 1);
    default:
      throw new NotModelledError(`systemctl ${verb} ${unit.name}`);
  }
}
