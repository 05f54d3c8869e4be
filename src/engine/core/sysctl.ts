/**
 * The sysctls of a namespace, with dotted names such as `net.ipv4.ip_forward`. The layer that owns a value
 * registers a provider to list, read and write it, so no value is stored twice.
 */

import { SysError } from "../../util/errors.ts";
import type { NetDevice } from "./net-device.ts";
import type { NetNs } from "./net-ns.ts";
import { noteMade } from "./provenance.ts";
import { sysctlShortfall } from "./sysctl-support.ts";

/** A group of sysctls that one layer owns. */
export interface SysctlProvider {
  /** Returns the names that currently exist. */
  names(): string[];
  /**
   * Returns the value as /proc shows it, without the newline, or undefined if the name is not in this group.
   */
  get(name: string): string | undefined;
  /** Sets a value, or returns false if the name is not in this group. Throws EINVAL for an invalid value. */
  set(name: string, value: string): boolean;
}

export class SysctlTable {
  private readonly ns: NetNs;
  private readonly providers: SysctlProvider[] = [];
  /** The initial values of the sysctls that are not modelled and have been written. */
  private readonly initial = new Map<string, string>();
  /** If set, it is called before each write. */
  beforeWrite: (() => void) | null = null;

  constructor(ns: NetNs) {
    this.ns = ns;
  }

  register(provider: SysctlProvider): void {
    this.providers.push(provider);
  }

  /** Returns all names, sorted as `sysctl -a` prints them. */
  names(): string[] {
    return this.providers.flatMap((provider) => provider.names()).sort();
  }

  has(name: string): boolean {
    return this.find(name) !== undefined;
  }

  /** Returns a value, or undefined for an unknown name. */
  find(name: string): string | undefined {
    for (const provider of this.providers) {
      const value = provider.get(name);
      if (value !== undefined) return value;
    }
    return undefined;
  }

  /** Returns a value. Throws ENOENT for an unknown name. */
  get(name: string): string {
    const value = this.find(name);
    if (value === undefined) throw new SysError("ENOENT", name);
    return value;
  }

  /**
   * Sets a value, and adds a note if the change is not modelled. Throws ENOENT for an unknown name and EINVAL
   * for an invalid value.
   */
  set(name: string, value: string): void {
    const shortfall = sysctlShortfall(name, value, this.ns.kernel.hasIpv6);
    if (shortfall !== null && !this.initial.has(name)) this.initial.set(name, this.get(name));
    this.write(name, value);
    if (shortfall !== null && this.get(name) !== this.initial.get(name))
      this.ns.noteNotModelled(
        `sysctl ${name}=${value.trim().replace(/\s+/g, " ")}`,
        shortfall.instead,
        shortfall.effect,
      );
  }

  /** As {@link set}, without the note. */
  write(name: string, value: string): void {
    this.beforeWrite?.();
    this.ns.kernel.invalidateFlows();
    noteMade(this, name);
    for (const provider of this.providers) if (provider.set(name, value)) return;
    throw new SysError("ENOENT", name);
  }
}

/** Maps each sysctl name to the field that stores it and to its valid range. */
export type IntFields<T> = Readonly<Record<string, readonly [field: keyof T, min: number, max: number]>>;

/** Exposes an object's integer fields as sysctls. One `fields` table can serve all namespaces. */
export class IntSysctls<T extends object> implements SysctlProvider {
  private readonly target: T;
  private readonly fields: IntFields<T>;

  constructor(target: T, fields: IntFields<T>) {
    this.target = target;
    this.fields = fields;
  }

  names(): string[] {
    return Object.keys(this.fields);
  }

  get(name: string): string | undefined {
    return Object.hasOwn(this.fields, name) ? String(this.target[this.fields[name][0]]) : undefined;
  }

  set(name: string, value: string): boolean {
    if (!Object.hasOwn(this.fields, name)) return false;
    const [field, min, max] = this.fields[name];
    (this.target[field] as number) = parseSysctlInt(name, value, min, max);
    return true;
  }
}

/** Returns `values` as a map, with `prefix` prepended to each name. */
export function prefixSysctls(prefix: string, values: Readonly<Record<string, string>>): Map<string, string> {
  return new Map(Object.entries(values).map(([name, value]) => [prefix + name, value]));
}

const NO_TEXT_NAMES: ReadonlySet<string> = new Set();

/**
 * Sysctls that are only stored. A new value must have as many integers as the old one, unless its name is in
 * `textNames`.
 */
export class StoredSysctls implements SysctlProvider {
  /** The initial values. The map may be shared between namespaces. */
  private readonly initial: ReadonlyMap<string, string>;
  private readonly written = new Map<string, string>();
  private readonly textNames: ReadonlySet<string>;

  /** `initial` has the values by full name, as /proc shows them. */
  constructor(initial: Iterable<readonly [string, string]>, textNames = NO_TEXT_NAMES) {
    this.initial = initial instanceof Map ? initial : new Map(initial);
    this.textNames = textNames;
  }

  names(): string[] {
    return [...this.initial.keys()];
  }

  get(name: string): string | undefined {
    return this.written.get(name) ?? this.initial.get(name);
  }

  set(name: string, value: string): boolean {
    const old = this.get(name);
    if (old === undefined) return false;
    const numbers = value.trim().split(/\s+/);
    const fits =
      numbers.length === old.split("\t").length && numbers.every((number) => /^-?\d+$/.test(number));
    if (!fits && !this.textNames.has(name)) throw new SysError("EINVAL", `${name} = ${value}`);
    this.written.set(name, fits ? numbers.join("\t") : value);
    return true;
  }
}

/** Parses an integer from `min` to `max`. Throws EINVAL. */
export function parseSysctlInt(name: string, value: string, min = -0x80000000, max = 0x7fffffff): number {
  const text = value.trim();
  const number = Number(text);
  if (text === "" || !Number.isInteger(number) || number < min || number > max) {
    throw new SysError("EINVAL", `${name} = ${value}`);
  }
  return number;
}

/** Returns a provider for one parameter with a getter and a setter. */
export function singleSysctl(name: string, get: () => string, set: (value: string) => void): SysctlProvider {
  return {
    names: () => [name],
    get: (wanted) => (wanted === name ? get() : undefined),
    set(wanted, value) {
      if (wanted !== name) return false;
      set(value);
      return true;
    },
  };
}

/**
 * Splits `net.ipv4.conf.eth0.rp_filter` into device and parameter. A slash in the device name stands for a
 * dot.
 */
export function splitDeviceSysctl(name: string, prefix: string): [string, string] | null {
  if (!name.startsWith(prefix)) return null;
  const dot = name.lastIndexOf(".");
  if (dot < prefix.length) return null;
  return [name.slice(prefix.length, dot).replaceAll("/", "."), name.slice(dot + 1)];
}

/** Returns a device name as it is spelled in a sysctl name. */
export function sysctlNameOf(dev: NetDevice): string {
  return dev.name.replaceAll(".", "/");
}

/** Parses a list such as `1,3-5` into inclusive ranges. Throws EINVAL. */
export function parseSysctlRanges(name: string, value: string): [number, number][] {
  if (!/^(\d+(-\d+)?(,\d+(-\d+)?)*)?$/.test(value.trim())) throw new SysError("EINVAL", `${name} = ${value}`);
  return [...value.matchAll(/(\d+)(?:-(\d+))?/g)].map(([, low, high]) => [Number(low), Number(high ?? low)]);
}

/** Maps sysctl names to fields (`ucast_solicit` to `ucastSolicit`). */
export function sysctlFields<T extends string>(fields: readonly T[]): ReadonlyMap<string, T> {
  return new Map(fields.map((field) => [field.replace(/[A-Z]/g, (c) => `_${c.toLowerCase()}`), field]));
}
