/** The options and results of the library's sweep functions. */
import type { Value } from "../../lab/file/value-range.ts";
import type { SweepResult, Verdict } from "./result.ts";

/** The options of `shrink`, which `sweep` and `bisect` share. */
export interface SearchOptions {
  /** The text of a lab file. */
  readonly source: string;
  /** Its name in error messages. */
  readonly file?: string;
  /** The contents of files that the lab reads, by name. */
  readonly files?: Readonly<Record<string, string>>;
  /** Replaces the values of parameters, of `profile` or of `seed`: one value, a list, or a range such as `"1..20"`. */
  readonly set?: Readonly<Record<string, Value | readonly Value[]>>;
}

/** The options of `sweep`. */
export interface SweepOptions extends SearchOptions {
  /** Runs only one of `count` equal parts of the grid; `index` counts from 1. */
  readonly shard?: { readonly index: number; readonly count: number };
}

/** The options of `bisect`. */
export interface BisectOptions extends SearchOptions {
  /** The name of the parameter whose range or list is searched. */
  readonly parameter: string;
}

/** The neighbouring values at a boundary. If both ends of the range have the same verdict, the other member is null. */
export interface Boundary {
  readonly pass: Value | null;
  readonly fail: Value | null;
  /** A failed run at `fail`. */
  readonly failure: SweepResult | null;
}

/** A failure with as many parameters at their defaults as possible. */
export interface Shrunk {
  /** The parameters that still differ from their defaults. */
  readonly parameters: Readonly<Record<string, Value>>;
  /** The failed run with those values; null if the starting combination passes. */
  readonly failure: SweepResult | null;
}

/** A result whose verdict is not the expected one. */
export interface VerdictChange {
  readonly result: SweepResult;
  /** null if the file does not list this run. */
  readonly expected: Verdict | null;
}
