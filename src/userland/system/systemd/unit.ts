/** A loaded unit: the assignments of its file and drop-ins (systemd.unit(5)). */

import type { Package } from "./packages.ts";
import { type Assignment, BAD_HEADER, type CommandLine, parseCommands, parseFlag } from "./unit-file.ts";

const SUFFIX = /\.(service|target|socket|timer|path|mount|automount|swap|device|slice|scope)$/;

/** A service is known by its name without `.service`, and any other unit by its full name. */
export const shortName = (name: string): string => name.replace(/\.service$/, "");
export const fullName = (name: string): string => (SUFFIX.test(name) ? name : `${name}.service`);
export const kindOf = (name: string): string => SUFFIX.exec(name)?.[1] ?? "service";
export const isUnitName = (word: string): boolean => SUFFIX.test(word) && !word.includes("/");

const TYPES = /^(?:simple|exec|idle|forking|oneshot|notify|dbus)$/;
const COMMAND_KEYS = ["StartPre", "Start", "StartPost", "Reload", "Stop", "StopPost"] as const;
export type CommandKey = (typeof COMMAND_KEYS)[number];

export interface UnitSource {
  /** The user's file that defines the unit, or else that of its package. */
  readonly path: string;
  readonly package: Package | undefined;
  readonly isMasked: boolean;
  readonly assignments: readonly Assignment[];
}

export class Unit {
  readonly name: string;
  readonly path: string;
  readonly package: Package | undefined;
  readonly isMasked: boolean;
  readonly assignments: readonly Assignment[];

  constructor(name: string, source: UnitSource) {
    this.name = name;
    this.path = source.path;
    this.package = source.package;
    this.isMasked = source.isMasked;
    this.assignments = source.assignments;
  }

  get fullName(): string {
    return fullName(this.name);
  }

  get isService(): boolean {
    return kindOf(this.name) === "service";
  }

  /** Returns the assignments of a key since its last empty one, which resets a list. */
  current(key: string): Assignment[] {
    const all = this.assignments.filter((one) => one.key === key);
    return all.slice(all.findLastIndex(({ value }) => value === "") + 1);
  }

  value(key: string): string | undefined {
    return this.current(key).at(-1)?.value;
  }

  words(key: string): string[] {
    return this.current(key).flatMap(({ value }) => value.split(/\s+/));
  }

  /** Returns the units that a key of `[Unit]` names. Dependencies cannot be reset, and need their suffix. */
  named(key: string): string[] {
    return this.assignments
      .flatMap((one) => (one.key === `Unit.${key}` ? one.value.split(/\s+/) : []))
      .filter(isUnitName)
      .map(shortName);
  }

  commands(key: CommandKey): CommandLine[] {
    return this.current(`Service.Exec${key}`).flatMap(({ value }) => {
      const parsed = parseCommands(value);
      return typeof parsed === "string" ? [] : parsed;
    });
  }

  get type(): string {
    const given = this.current("Service.Type").findLast(({ value }) => TYPES.test(value));
    return given?.value ?? (this.commands("Start").length > 0 ? "simple" : "oneshot");
  }

  get remainsAfterExit(): boolean {
    return parseFlag(this.value("Service.RemainAfterExit")) ?? false;
  }

  /** The directories that exist while the service runs. */
  get runtimeDirectories(): string[] {
    return this.words("Service.RuntimeDirectory")
      .filter((word) => /^\w/.test(word) && !word.includes(".."))
      .map((word) => `/run/${word.replace(/\/*(?::.*)?$/, "")}`);
  }

  get hasDefaultDependencies(): boolean {
    return parseFlag(this.value("Unit.DefaultDependencies")) ?? true;
  }

  /** Why systemd refuses to load the unit (service_verify), if it does. */
  get badSetting(): string | undefined {
    if (!this.isService || this.isMasked || this.package?.daemon !== undefined) return undefined;
    const header = this.value(BAD_HEADER);
    if (header !== undefined) return `${header} is no section header`;
    if (!/^[-/~]/.test(this.value("Service.WorkingDirectory") ?? "/"))
      return "WorkingDirectory= is not absolute";
    const syntax = COMMAND_KEYS.flatMap((key) => this.current(`Service.Exec${key}`))
      .map(({ value }) => (value.startsWith("-") ? [] : parseCommands(value)))
      .find((parsed) => typeof parsed === "string");
    if (syntax !== undefined) return syntax;
    const starts = this.commands("Start").length;
    const isOneShot = this.type === "oneshot";
    if (starts === 0 && !(isOneShot && this.remainsAfterExit && this.commands("Stop").length > 0))
      return "its [Service] section has no ExecStart=";
    if (starts > 1 && !isOneShot) return "only Type=oneshot may have several ExecStart= commands";
    const restart = this.value("Service.Restart") ?? "";
    return isOneShot && /^(?:always|on-success)$/.test(restart)
      ? `Type=oneshot cannot have Restart=${restart}`
      : undefined;
  }
}
