/** The table in which a question declares its options. The program, the prompt and the library all read it. */

import { aBoolean, aString, type Check, listOf, oneOf } from "../util/arguments.ts";

export interface Option<Value = unknown> {
  /** Starts in lower case, and ends with `(default: ...)` if there is one. */
  readonly help: string;
  /** The placeholder of its value in the help, such as `time`. A switch has none. */
  readonly value?: string;
  /** Validates and converts what the library's caller gives. Command lines give the same, as `isNumber` says. */
  readonly check: Check<Value>;
  /** Converts the text of a command line to a number before `check` sees it. */
  readonly isNumber?: true;
  /** The letter of its short flag. */
  readonly short?: string;
  readonly choices?: readonly string[];
  /**
   * What a second occurrence on a command line does; without it, the last value applies.
   * - `list`: the values form an array.
   * - `commas`: the values are joined with commas.
   * - `any`: different values cancel the option, because its default covers them all.
   */
  readonly repeats?: "list" | "commas" | "any";
  /** A command line that repeats an `assertion`, or the `subject` of one, is rejected, because one would be dropped. */
  readonly role?: "assertion" | "subject";
  /** The one front end that has it. The prompt has neither kind. */
  readonly only?: "program" | "library";
}

/** The key `minIdle` is the flag `--min-idle`. */
export type OptionTable = Readonly<Record<string, Option>>;

/** The checked options that `ask` receives. */
export type Values<Table extends OptionTable> = {
  readonly [Key in keyof Table]?: ReturnType<Table[Key]["check"]>;
};

/** The options before their checks. */
export type Given = Readonly<Record<string, unknown>>;

export const flagOf = (key: string): string =>
  `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

export const aSwitch = (help: string): Option<boolean> => ({ help, check: aBoolean });

export const aText = (value: string, help: string): Option<string> => ({ value, help, check: aString });

export const aList = (value: string, help: string): Option<string[]> => ({
  value,
  help,
  check: listOf(aString),
  repeats: "list",
});

export const aChoice = <const Name extends string>(names: readonly Name[], help: string): Option<Name> => ({
  value: "name",
  help,
  check: oneOf(names),
  choices: names,
});

/** Returns the value of an option that a command line has given once or several times. */
export function valueOfTexts({ isNumber, repeats }: Option, texts: readonly string[]): unknown {
  const distinct = [...new Set(texts)];
  if (repeats === "list") return texts;
  if (repeats === "any" && distinct.length > 1) return undefined;
  // `none` is the empty list of ports.
  if (repeats === "commas" && distinct.length > 1) return distinct.filter((text) => text !== "none").join();
  const text = texts.at(-1)!;
  return isNumber && text.trim() !== "" && Number.isFinite(Number(text)) ? Number(text) : text;
}

/** Checks the options that the table has, and ignores others. Throws UsageError, which names one with `nameOf`. */
export function checkOptions<Table extends OptionTable>(
  table: Table,
  given: Given,
  nameOf: (key: string) => string = flagOf,
): Values<Table> {
  const present = Object.entries(table).filter(([key]) => given[key] !== undefined && given[key] !== null);
  return Object.fromEntries(
    present.map(([key, { check }]) => [key, check(given[key], nameOf(key))]),
  ) as Values<Table>;
}
