/** The rows of the option tables of bridges and ports. Commands, listings, sysfs, dumps and the manual derive from them. */

import { type Errno, InvariantError, NotModelledError, SysError } from "../../util/errors.ts";
import type { NetDevice } from "../core/net-device.ts";

/**
 * The notation of a value. `bool` is a number that becomes 0 or 1, `switch` is `on` or `off`, `device` stands for an
 * ifindex, `mac` for a 48-bit number, and an `action` has no value.
 */
export type OptionType =
  "bool" | "switch" | "u8" | "u16" | "u32" | "mask" | "protocol" | "mac" | "state" | "device" | "action";

export interface OptionOwner {
  readonly dev: NetDevice;
  /** The options that were set, and that no field of the owner holds. */
  readonly stored: Map<string, number>;
}

/** An option is modelled if it has `set`, and not modelled if it has `lacks` or `instead`. Any other cannot affect packets. */
export interface BrOption<Owner> {
  /** Its name in `ip link`. */
  readonly name: string;
  /** The option for which this is a second name. */
  readonly aliasOf?: string;
  readonly type: OptionType;
  /** The value until it is stored. The default is 0. */
  readonly initial?: number;
  /** Its names in JSON and sysfs, if they differ. Null means that it is absent there. */
  readonly json?: string | null;
  readonly sysfs?: string | null;
  /** The length of its shortest abbreviation, if the order of the table does not imply it. */
  readonly shortest?: number;
  /** Whether `bridge link` lacks it. */
  readonly isIpOnly?: boolean;
  /** The option that the kernel applies before it, if that is not the previous row. An error keeps the earlier changes. */
  readonly after?: string;
  /** Returns the kernel's error for a value. With `isCheckedFirst`, that error prevents every change. */
  readonly check?: (value: number, owner: Owner) => Errno | false;
  readonly isCheckedFirst?: boolean;
  readonly get?: (owner: Owner) => number;
  readonly set?: (owner: Owner, value: number) => void;
  /** The feature that a value other than 0 needs. Such a value is an error. */
  readonly lacks?: string;
  /** What happens instead for a value other than 0, which changes no delivery. Such a value adds a note. */
  readonly instead?: string;
}

/** Values by the names of their options. Times are in hundredths of a second. */
export type OptionValues = Readonly<Record<string, number | boolean>>;

export const within =
  (min: number, max: number, error: Errno = "ERANGE") =>
  (value: number): Errno | false =>
    (value < min || value > max) && error;

/** Binds an option to a boolean field of its owner. */
export const flagField = <Key extends string>(
  key: Key,
): Pick<BrOption<Record<Key, boolean>>, "get" | "set"> => ({
  get: (owner) => Number(owner[key]),
  set: (owner, value) => Object.assign(owner, { [key]: value !== 0 }),
});

export const numberField = <Key extends string>(
  key: Key,
): Pick<BrOption<Record<Key, number>>, "get" | "set"> => ({
  get: (owner) => owner[key],
  set: (owner, value) => Object.assign(owner, { [key]: value }),
});

export class OptionTable<Owner extends OptionOwner> {
  /** The type in `ip link`. */
  readonly kind: string;
  /** In the order of `ip -d link`. */
  readonly rows: readonly BrOption<Owner>[];

  constructor(kind: string, rows: readonly BrOption<Owner>[]) {
    this.kind = kind;
    this.rows = rows;
  }

  row(name: string): BrOption<Owner> {
    return this.rows.find((row) => row.name === name)!;
  }

  get(owner: Owner, name: string): number {
    const { get, initial = 0 } = this.row(name);
    return get?.(owner) ?? owner.stored.get(name) ?? initial;
  }

  /** Throws NotModelledError for a value whose effect on packets is missing. */
  requireModelled(values: OptionValues): void {
    for (const { name, type, lacks } of this.rows)
      if (values[name] && lacks !== undefined)
        throw new NotModelledError(`${lacks} (${name} ${type === "switch" ? "on" : values[name]})`);
  }

  /** Applies values in the kernel's order. Throws SysError or NotModelledError. */
  set(owner: Owner, values: OptionValues): void {
    this.requireModelled(values);
    const { dev } = owner;
    const rows = this.rows.filter(({ name }) => name in values);
    if (rows.length < Object.keys(values).length) throw new InvariantError(`unknown ${this.kind} option`);
    const checked = ({ name, type, check }: BrOption<Owner>): number => {
      const error = check?.(Number(values[name]), owner);
      if (error) throw new SysError(error, dev.name);
      return Number(type === "bool" || type === "switch" ? Boolean(values[name]) : values[name]);
    };
    for (const row of rows) if (row.isCheckedFirst) checked(row);
    for (const row of rows.sort((a, b) => this.rank(a) - this.rank(b))) {
      const value = checked(row);
      if (row.set === undefined) owner.stored.set(row.name, value);
      else row.set(owner, value);
      if (row.instead !== undefined && value !== 0)
        dev.ns.kernel.noteNotModelled(`${row.name} of ${dev.name}`, row.instead, "none");
    }
  }

  private rank(row: BrOption<Owner>): number {
    return row.after === undefined
      ? this.rows.indexOf(row) * this.rows.length
      : this.rank(this.row(row.after)) + 1;
  }
}
