/**
 * Parses one iptables 1.8.9 (legacy) command (iptables/iptables.c do_command4, iptables/xshared.c).
 * `engine/iptables` parses rule options, and `engine/libxtables` parses extension options.
 */

import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { NetNs } from "../core/net-ns.ts";
import { optionError } from "../iptables/parse-rule.ts";
import { type ParsedRule, RULE_LONG, RuleParser } from "../iptables/rule-parser.ts";
import { Getopt, type LongOption, type Opt } from "../libxtables/getopt.ts";
import { parseNumber } from "../libxtables/names.ts";
import { type Family, parameterProblem, programOf } from "../libxtables/options.ts";
import { isTargetName } from "../netfilter/xt/find.ts";

/** The short option that selects a command. */
export type CommandLetter = "A" | "C" | "D" | "R" | "I" | "L" | "S" | "F" | "Z" | "N" | "X" | "E" | "P";

export interface IptablesCommand {
  readonly family: Family;
  /** The command, or "V" to print the version. */
  readonly letter: CommandLetter | "V";
  readonly table: string;
  /** The chain, or null if none was given. */
  readonly chain: string | null;
  /** The 1-based rule number, or 0 if none was given. */
  readonly ruleNumber: number;
  /** The new name for -E, or the policy for -P. */
  readonly second: string;
  readonly rule: ParsedRule;
  readonly verbose: boolean;
  readonly numeric: boolean;
  readonly exact: boolean;
  readonly lineNumbers: boolean;
  /** Warning lines for stderr. */
  readonly warnings: string;
  /** Whether -Z was combined with -L or -S. */
  readonly zero: boolean;
  /** The rule number given with -Z, or null. */
  readonly zeroNumber: number | null;
  /** Whether `!` preceded -V. */
  readonly inverted: boolean;
}

const SHORT = "A:C:D:R:I:L::S::M:F::Z::N:X::E:P:Vh::o:p:s:d:j:i:fbvw::W::nt:m:xc:g:46";

const option = (name: string, arg: LongOption["arg"], key: string): LongOption => ({ name, arg, key });

const LONG: readonly LongOption[] = [
  option("append", "required", "A"),
  option("delete", "required", "D"),
  option("check", "required", "C"),
  option("insert", "required", "I"),
  option("replace", "required", "R"),
  option("list", "optional", "L"),
  option("list-rules", "optional", "S"),
  option("flush", "optional", "F"),
  option("zero", "optional", "Z"),
  option("new-chain", "required", "N"),
  option("delete-chain", "optional", "X"),
  option("rename-chain", "required", "E"),
  option("policy", "required", "P"),
  ...RULE_LONG,
  option("table", "required", "t"),
  option("numeric", "none", "n"),
  option("verbose", "none", "v"),
  option("wait", "optional", "w"),
  option("wait-interval", "optional", "W"),
  option("exact", "none", "x"),
  option("version", "none", "V"),
  option("help", "optional", "h"),
  option("line-numbers", "none", "0"),
  option("modprobe", "required", "M"),
  option("ipv4", "none", "4"),
  option("ipv6", "none", "6"),
];

const RULE_COMMANDS = "IDRAC";

/** The commands that accept each option, in the order in which iptables checks them. */
const ALLOWED: readonly (readonly [string, string])[] = [
  ["n", "L"],
  ["s", RULE_COMMANDS],
  ["d", RULE_COMMANDS],
  ["p", RULE_COMMANDS],
  ["j", RULE_COMMANDS],
  ["x", "L"],
  ["i", RULE_COMMANDS],
  ["o", RULE_COMMANDS],
  ["0", "L"],
  ["c", "IRAP"],
  ["f", RULE_COMMANDS],
];

const MAX_CHAIN_NAME = 29;

/** A usage error together with the warnings that preceded it. */
export class WarnedError extends UsageError {
  readonly warnings: string;
  constructor(error: UsageError, warnings: string) {
    super(error.message, error.status);
    this.warnings = warnings;
  }
}

/** Thrown for `-6` in iptables-restore or `-4` in ip6tables-restore, which skip such lines. */
class OtherFamilyError extends Error {}

class CommandParser {
  private readonly getopt: Getopt;
  private readonly rule: RuleParser;
  private readonly restoring: boolean;
  private readonly family: Family;
  private letter: CommandLetter | "V" | "" = "";
  private table = "filter";
  private chain: string | null = null;
  private ruleNumber = 0;
  private second = "";
  private verbose = false;
  private zero = false;
  private zeroNumber: number | null = null;
  private invert = false;
  private waits = false;
  private waitInterval = false;

  constructor(ns: NetNs, args: readonly string[], table: string | null, family: Family) {
    this.family = family;
    this.rule = new RuleParser(ns, LONG, family);
    this.getopt = new Getopt(args, SHORT, table ?? programOf(family));
    this.restoring = table !== null;
    if (table !== null) this.table = table;
  }

  parse(): IptablesCommand {
    for (;;) {
      const opt = this.getopt.next(this.rule.longOptions);
      if (opt.kind === "end") break;
      if (opt.kind === "word") this.positional(opt.word);
      else if (opt.kind === "option") this.option(opt);
      else if (this.rule.loadProtocolMatch()) this.getopt.pushBack();
      else optionError(opt);
      if (this.letter === "V") return this.result({ specs: [], counters: null });
    }
    return this.finish();
  }

  /** The warnings collected so far. */
  get warnings(): string {
    return this.rule.warnings.join("");
  }

  private finish(): IptablesCommand {
    if (this.table === "nat" && (this.second === "DROP" || this.rule.jumpTo === "DROP"))
      parameterProblem(
        '\nThe "nat" table is not intended for filtering, the use of DROP is therefore inhibited.\n\n',
      );
    if (this.waitInterval && !this.waits) parameterProblem("--wait-interval only makes sense with --wait\n");
    const extensions = this.rule.finishExtensions();
    if (this.getopt.index < this.getopt.args.length)
      parameterProblem("unknown arguments found on commandline");
    if (this.letter === "") parameterProblem("no command specified");
    if (this.invert) parameterProblem("nothing appropriate following !");
    const rule = RULE_COMMANDS.includes(this.letter)
      ? this.rule.build(extensions)
      : { specs: [], counters: this.rule.counters };
    if (this.letter === "R" && rule.specs.length !== 1)
      parameterProblem("Replacement rule does not specify a unique address");
    this.checkOptions();
    if (this.chain !== null && this.chain.length >= MAX_CHAIN_NAME)
      parameterProblem(`chain name \`${this.chain}' too long (must be under ${MAX_CHAIN_NAME} chars)`);
    if (RULE_COMMANDS.includes(this.letter)) this.checkInterfaces();
    return this.result(rule);
  }

  private result(rule: ParsedRule): IptablesCommand {
    const { seen } = this.rule;
    return {
      family: this.family,
      letter: this.letter as CommandLetter | "V",
      table: this.table,
      chain: this.chain,
      ruleNumber: this.ruleNumber,
      second: this.second,
      rule,
      verbose: this.verbose,
      numeric: seen.has("n"),
      exact: seen.has("x"),
      lineNumbers: seen.has("0"),
      zero: this.zero,
      zeroNumber: this.zeroNumber,
      inverted: this.invert,
      warnings: this.warnings,
    };
  }

  private checkInterfaces(): void {
    const { chain } = this;
    const { seen } = this.rule;
    if ((chain === "PREROUTING" || chain === "INPUT") && seen.has("o"))
      parameterProblem(`Can't use -o with ${chain}\n`);
    if ((chain === "POSTROUTING" || chain === "OUTPUT") && seen.has("i"))
      parameterProblem(`Can't use -i with ${chain}\n`);
  }

  private checkOptions(): void {
    for (const [letter, commands] of ALLOWED)
      if (
        this.rule.seen.has(letter) &&
        (!commands.includes(this.letter) || (this.letter === "D" && (this.ruleNumber > 0 || letter === "c")))
      )
        parameterProblem(`Illegal option \`-${letter}' with this command`);
  }

  private positional(positional: string): void {
    if (positional !== "!") parameterProblem(`Bad argument \`${positional}'`);
    if (this.invert) parameterProblem("multiple consecutive ! not allowed");
    this.invert = true;
  }

  private option(opt: Opt & { kind: "option" }): void {
    const { invert } = this;
    this.invert = false;
    if (this.rule.parseOption(opt, invert, this.getopt)) return;
    switch (opt.key) {
      case "n":
      case "x":
      case "0":
        this.rule.markSeen(opt.key, invert);
        return;
      case "v":
        if (this.verbose) throw new NotModelledError(`${programOf(this.family)} -vv`);
        this.rule.markSeen("v", invert);
        this.verbose = true;
        return;
      case "t":
        if (invert) parameterProblem("unexpected ! flag before --table");
        if (this.restoring)
          parameterProblem(`The -t option cannot be used in ${programOf(this.family)}-restore.\n`);
        this.table = opt.value!;
        return;
      case "w":
      case "W":
        this.wait(opt.key, opt.value ?? this.getopt.argument());
        return;
      case "4":
      case "6":
        if (opt.key === (this.family === "ip" ? "4" : "6")) return;
        if (this.restoring) throw new OtherFamilyError();
        parameterProblem("");
        break;
      case "M":
        return;
      case "b":
        parameterProblem('Unknown arg "(null)"');
        break;
      case "h":
        throw new NotModelledError(`${programOf(this.family)} -h`);
      case "V":
        this.letter = "V";
        this.invert = invert;
        return;
      default:
        this.command(opt.key as CommandLetter, opt.value, invert);
    }
  }

  private wait(letter: "w" | "W", value: string | null): void {
    if (this.restoring) parameterProblem(`You cannot use \`-${letter}' from iptables-restore`);
    this.rule.warnings.push(waitWarning(letter, value));
    if (letter === "w") this.waits = true;
    else this.waitInterval = true;
  }

  private command(letter: CommandLetter, value: string | null, invert: boolean): void {
    if (letter === "N") checkNewName(value!, this.family);
    if (invert) parameterProblem("unexpected '!' flag");
    const old = this.letter;
    const joins = (a: string, b: string): boolean => (a === "L" || a === "S") && b === "Z";
    if (old !== "" && !joins(old, letter) && !joins(letter, old))
      parameterProblem(`Cannot use -${letter} with -${old}`);
    this.zero = old === "Z" || (old !== "" && letter === "Z");
    if (old === "" || letter !== "Z") this.letter = letter;
    const chain = value ?? this.getopt.argument();
    if (chain !== null) this.chain = chain;
    this.operands(letter, chain !== null);
    if (letter !== "Z" || this.zeroNumber === null) return;
    // -Z with a rule number replaces an earlier -L or -S instead of combining with it.
    this.letter = "Z";
    this.zero = false;
  }

  private operands(letter: CommandLetter, named: boolean): void {
    if (letter === "D" || letter === "I" || letter === "R" || "LSZ".includes(letter)) {
      const number = named ? this.getopt.argument() : null;
      if (number !== null) this.ruleNumber = ruleNumber(number);
      else if (letter === "R") parameterProblem("-R requires a rule number");
      if (number !== null && letter === "Z") this.zeroNumber = this.ruleNumber;
    } else if (letter === "E") {
      const name = this.getopt.argument();
      if (name === null) parameterProblem("-E requires old-chain-name and new-chain-name");
      this.second = name;
    } else if (letter === "P") {
      const policy = this.getopt.argument();
      if (policy === null) parameterProblem("-P requires a chain and a policy");
      this.second = policy;
    }
  }
}

/**
 * Validates the value of -w or -W and returns any warning for stderr. The value is unused, since there is no
 * lock to wait for.
 */
export function waitWarning(letter: "w" | "W", value: string | null): string {
  const number = value === null ? null : /^\s*[+-]?[0-9]+/.exec(value);
  if (letter === "w") {
    if (value !== null && number === null) parameterProblem("wait seconds not numeric");
    return "";
  }
  if (value === null) parameterProblem("wait interval value required");
  if (number === null) parameterProblem("wait interval not numeric");
  if (Number(number[0]) > 999999) parameterProblem(`too long usec wait ${Number(number[0])} > 999999 usec`);
  return "Ignoring deprecated --wait-interval option.\n";
}

function ruleNumber(text: string): number {
  const number = parseNumber(text);
  if (number === null || number < 1 || number > 0x7fffffff)
    parameterProblem(`Invalid rule number \`${text}'`);
  return number;
}

function checkNewName(name: string, family: Family): void {
  if (name.length >= MAX_CHAIN_NAME)
    parameterProblem(`chain name \`${name}' too long (must be under ${MAX_CHAIN_NAME} chars)`);
  if (name.startsWith("-") || name.startsWith("!"))
    parameterProblem(`chain name not allowed to start with \`${name[0]}'`);
  if (isTargetName(name, family)) parameterProblem("chain name may not clash with target name");
  if (/\s/.test(name)) parameterProblem(`Invalid chain name \`${name}'`);
}

/** Parses the arguments of one command. */
export function parseCommand(ns: NetNs, args: readonly string[], family: Family): IptablesCommand {
  return parse(new CommandParser(ns, args, null, family));
}

/** Parses a rule line of iptables-restore. Returns null if the line is for the other address family. */
export function parseRestoreLine(
  ns: NetNs,
  args: readonly string[],
  table: string,
  family: Family,
): IptablesCommand | null {
  try {
    return parse(new CommandParser(ns, args, table, family));
  } catch (error) {
    if (error instanceof OtherFamilyError) return null;
    throw error;
  }
}

function parse(parser: CommandParser): IptablesCommand {
  try {
    return parser.parse();
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new WarnedError(error, parser.warnings);
  }
}

/** Formats a usage error like xtables_error. `Bad argument` is printed without the program name. */
export function usageText(program: string, message: string, where: string): string {
  const named =
    message === "" || message.startsWith("Bad argument") ? message : `${program} v1.8.9 (legacy): ${message}`;
  const line = message === "" ? "" : `${named}\n`;
  return `${line}${where}Try \`${program} -h' or '${program} --help' for more information.\n`;
}
