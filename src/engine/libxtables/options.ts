/**
 * Option handling shared by all matches and targets (libxtables/xtoptions.c): inversion, repetition and
 * mandatory options. Invalid options throw UsageError with the text that follows `iptables v1.8.9 (legacy):
 * `, without the final newline.
 */

import { UsageError } from "../../util/errors.ts";

/** The address family: iptables or ip6tables. */
export type Family = "ip" | "ip6";

/** Returns the command name for a family. */
export function programOf(family: Family): "iptables" | "ip6tables" {
  return family === "ip" ? "iptables" : "ip6tables";
}

/** An option of an extension. */
export interface OptionDef {
  readonly name: string;
  readonly arg: boolean;
  /** Whether the option may follow `!`. */
  readonly invert?: boolean;
  /** Whether the option may be repeated. Also set if the extension checks repetition itself. */
  readonly multi?: boolean;
  /** Whether the option is required. */
  readonly mandatory?: boolean;
  /** The option for which this one is an alias. Error messages use that name. */
  readonly alias?: string;
  /** Options that cannot be combined with this one. */
  readonly excludes?: readonly string[];
  /** Another option that this one requires. */
  readonly needs?: string;
  /** Minimum length of the value in bytes. */
  readonly minLength?: number;
  /** Maximum length of the value in bytes. */
  readonly maxLength?: number;
}

/** Defines options with an argument that each exclude the other options in `all`. */
export function exclusiveOptions(names: readonly string[], all = names): OptionDef[] {
  return names.map((name) => ({ name, arg: true, excludes: all.filter((other) => other !== name) }));
}

/** One option from the command line, with the context of its rule. */
export interface ParsedOption {
  /** The canonical name, after resolving aliases. */
  readonly name: string;
  /** Empty if the option has no argument. */
  readonly value: string;
  readonly invert: boolean;
  /** The rule's protocol so far, or 0 for any. */
  readonly proto: number;
  readonly protoInverted: boolean;
  readonly family: Family;
  /** Consumes and returns the next argument, or returns null if it is an option. */
  nextArg(): string | null;
  /** Prints a warning on stderr. */
  warn(line: string): void;
  /** Returns the family of an IP set, or null if the set does not exist. */
  setFamily(name: string): "inet" | "inet6" | "unspec" | null;
}

/** The options of an extension that a rule has given so far, in their order, by canonical name. */
export type SeenOptions = ReadonlyMap<string, ParsedOption>;

/** How an extension turns its options into a spec `S`. They are collected in a draft `D`, which is usually the spec itself. */
export interface Extension<S, D = S> {
  readonly name: string;
  readonly options: readonly OptionDef[];
  /** The order in which conflicts are checked, if it differs from {@link options}. */
  readonly order?: readonly string[];
  /** The error for a rule that gives none of the options. */
  readonly noOptionError?: string;
  /** Returns a new draft with the defaults (init). */
  init(family: Family): D;
  /** Returns the fields that an option sets (x6_parse). `seen` has the earlier options. */
  parse?(opt: ParsedOption, draft: D, seen: SeenOptions): Partial<D>;
  /** Runs the final checks and returns the spec (x6_fcheck). Without it, the draft is the spec. */
  finish?(draft: D, seen: SeenOptions): S;
}

/** The bit masks of the options that were given, and of those that were inverted. */
interface OptionBits {
  readonly flags: number;
  readonly invert: number;
}

/** Returns the masks with the bit of a further option. */
export function withOptionBit({ flags, invert }: OptionBits, bit: number, isInverted: boolean): OptionBits {
  return { flags: flags | bit, invert: isInverted ? invert | bit : invert };
}

/** Throws a usage error with exit status 2 (xtables_error with PARAMETER_PROBLEM). */
export function parameterProblem(message: string): never {
  throw new UsageError(message, 2);
}

/** Throws the "Bad value" error of xtables_param_act. */
export function badValue(extension: string, option: string, value: string): never {
  return parameterProblem(`${extension}: Bad value for "--${option}" option: "${value}"`);
}

/** An extension while its options are parsed. Applies the checks that all extensions share. */
export class ExtensionParser<S extends object> {
  readonly extension: Extension<S>;
  private readonly draft: S;
  private readonly seen = new Map<string, ParsedOption>();

  constructor(extension: Extension<S>, family: Family) {
    this.extension = extension;
    this.draft = extension.init(family);
  }

  parse(def: OptionDef, opt: ParsedOption): void {
    const { name } = this.extension;
    const main = this.canonical(def);
    if (!main.multi && this.seen.has(main.name))
      parameterProblem(`${name}: option "--${main.name}" can only be used once.\n`);
    if (opt.invert && !main.invert)
      parameterProblem(`${name}: option "--${main.name}" cannot be inverted.\n`);
    if (main.minLength !== undefined && opt.value.length < main.minLength)
      parameterProblem(`Argument must have a minimum length of ${main.minLength} characters\n`);
    if (main.maxLength !== undefined && opt.value.length > main.maxLength)
      parameterProblem(`Argument must have a maximum length of ${main.maxLength} characters\n`);
    Object.assign(this.draft, this.extension.parse?.({ ...opt, name: main.name }, this.draft, this.seen));
    this.seen.set(main.name, opt);
  }

  finish(): S {
    const { name, noOptionError } = this.extension;
    if (noOptionError !== undefined && this.seen.size === 0) parameterProblem(noOptionError);
    // The extension's own check runs first (xtables_option_mfcall).
    const spec = this.extension.finish?.(this.draft, this.seen) ?? this.draft;
    for (const def of this.extension.options) {
      const opt = this.seen.has(this.canonical(def).name);
      if (def.mandatory && !opt) parameterProblem(`${name}: option "--${def.name}" must be specified\n`);
      if (opt && (def.needs ?? def.excludes) !== undefined) this.checkDependencies(def);
    }
    return spec;
  }

  /** Checks required and conflicting options in declaration order (xtables_option_fcheck2). */
  private checkDependencies(def: OptionDef): void {
    const { name, options, order = options.map((option) => option.name) } = this.extension;
    for (const other of order) {
      if (def.needs === other && !this.seen.has(other))
        parameterProblem(`${name}: option "--${def.name}" also requires "--${other}".\n`);
      if (def.excludes?.includes(other) && this.seen.has(other))
        parameterProblem(`${name}: option "--${def.name}" cannot be used together with "--${other}".\n`);
    }
  }

  private canonical(def: OptionDef): OptionDef {
    return def.alias === undefined ? def : this.extension.options.find((o) => o.name === def.alias)!;
  }
}
