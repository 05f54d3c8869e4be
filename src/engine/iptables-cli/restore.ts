/** Loads tables from the text that iptables-save writes (iptables/iptables-restore.c). Each table is applied atomically at its COMMIT. */

import { UsageError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import type { NetNs } from "../core/net-ns.ts";
import { asStatement } from "../core/provenance.ts";
import {
  IptcError,
  iptChains,
  iptDeleteChain,
  iptFlush,
  iptNewChain,
  iptPolicy,
  iptTransaction,
} from "../ctl/iptables.ts";
import { type Family, parameterProblem, programOf } from "../libxtables/options.ts";
import { checkRuleCount } from "../netfilter/size-limits.ts";
import { type TableKey, xtOf } from "../netfilter/x-tables.ts";
import { parseRestoreLine, usageText, WarnedError } from "./command.ts";
import { findTable, NoTableError, runCommand } from "./run-command.ts";

export interface RestoreArgs {
  readonly family: Family;
  readonly counters: boolean;
  readonly noflush: boolean;
  readonly test: boolean;
  readonly verbose: boolean;
  readonly table: string | null;
  readonly text: string;
  /** Warnings about the options, for stderr. */
  readonly warnings: string;
}

/** Ends the restore with a message and exit status, and carries the output printed so far. */
export class RestoreError extends UsageError {
  readonly stdout: string;
  /** The index of the line that failed. */
  readonly index: number;
  /** The problem alone, without the program's name, the line and the advice. */
  readonly reason: string;
  constructor(stderr: string, status: number, stdout = "", index = 0, reason = stderr) {
    super(stderr, status);
    this.index = index;
    this.reason = reason;
    this.stdout = stdout;
  }
}

/** Thrown at COMMIT with --test to roll the transaction back. */
class Rollback extends Error {}

export class Restorer {
  private readonly ns: NetNs;
  private readonly args: RestoreArgs;
  private readonly program: string;
  /** The input lines, including their newlines. */
  private readonly lines: readonly string[];
  private readonly output: string[] = [];
  readonly warnings: string[] = [];
  /** Index of the current line. */
  private at = 0;

  constructor(ns: NetNs, args: RestoreArgs) {
    this.ns = ns;
    this.args = args;
    this.program = `${programOf(args.family)}-restore`;
    this.lines = args.text.match(/[^\n]*\n|[^\n]+$/g) ?? [];
  }

  run(): string {
    checkRuleCount(this.lines.filter((line) => /^\s*[-[]/.test(line)).length);
    /** The most recent table, or "" before the first. */
    let current = "";
    for (; this.at < this.lines.length; this.at++) {
      const line = this.lines[this.at];
      if (this.skipLine(line)) continue;
      if (!line.startsWith("*")) {
        if (this.args.table === null || this.args.table === current) this.fail();
        continue;
      }
      current = firstToken(line.slice(1));
      if (current === "")
        this.withLineNumber(() =>
          parameterProblem(`${this.program}: line ${this.at + 1} table name invalid`),
        );
      if (this.args.table === null || this.args.table === current) this.table(current);
    }
    return this.output.join("");
  }

  /** Reports whether a line is empty or a comment. With -v, comments are echoed. */
  private skipLine(line: string): boolean {
    if (line.startsWith("#") && this.args.verbose) this.output.push(line);
    return line === "\n" || line.startsWith("#");
  }

  private table(arg: string): void {
    const name = this.withLineNumber(() => {
      try {
        return findTable(arg, this.args.family);
      } catch (error) {
        if (error instanceof NoTableError)
          parameterProblem(`${this.program}: unable to initialize table '${arg}'`);
        throw error;
      }
    });
    try {
      iptTransaction(this.ns, name, (table) => this.block(name, table.name));
    } catch (error) {
      if (error instanceof Rollback) return;
      // The kernel validates the table when it is committed, so its errors are reported at the COMMIT line.
      if (error instanceof IptcError) this.fail(error.text);
      throw error;
    }
  }

  /** Processes the lines from `*table` to COMMIT. */
  private block(name: TableKey, shown: string): void {
    if (!this.args.noflush) this.clear(name);
    for (this.at++; this.at < this.lines.length; this.at++) {
      const line = this.lines[this.at];
      if (this.skipLine(line)) continue;
      if (line === "COMMIT\n") {
        if (this.args.test) throw new Rollback();
        return;
      }
      this.withLineNumber(() =>
        asStatement(this.args.text, this.at + 1, this.at + 1, () =>
          line.startsWith(":") ? this.chainLine(name, line) : this.ruleLine(shown, line),
        ),
      );
    }
    throw this.error(`${this.program}: COMMIT expected at line ${this.lines.length + 1}\n`, 1);
  }

  private clear(name: TableKey): void {
    if (this.args.verbose)
      for (const chain of iptChains(this.ns, name)) this.output.push(`Flushing chain \`${chain.name}'\n`);
    iptFlush(this.ns, name, null);
    for (const chain of iptChains(this.ns, name).filter((entry) => entry.hook === -1)) {
      if (this.args.verbose) this.output.push(`Deleting chain \`${chain.name}'\n`);
      iptDeleteChain(this.ns, name, chain.name);
    }
  }

  private chainLine(table: TableKey, line: string): void {
    const [name = "", policy, counters] = line
      .slice(1)
      .split(/[ \t\n]/)
      .filter((arg) => arg !== "");
    if (name === "") parameterProblem(`${this.program}: line ${this.at + 1} chain name invalid`);
    if (name.length >= 29) parameterProblem(`Invalid chain name \`${name}' (28 chars max)`);
    const known = xtOf(this.ns).table(table).chain(name);
    if (known === undefined || known.hook === -1) this.userChain(table, name, known !== undefined);
    if (policy === undefined) parameterProblem(`${this.program}: line ${this.at + 1} policy invalid`);
    if (policy === "-") return;
    this.setPolicy(table, name, policy, counters);
  }

  private userChain(table: TableKey, name: string, exists: boolean): void {
    if (exists && this.args.noflush) iptFlush(this.ns, table, name);
    else if (exists || !unlessThrown(IptcError, () => iptNewChain(this.ns, table, name)))
      parameterProblem(`error creating chain '${name}':File exists`);
  }

  private setPolicy(table: TableKey, name: string, policy: string, counters: string | undefined): void {
    const found = /^\[\s*\+?([0-9]+):\s*\+?([0-9]+)/.exec(counters ?? "");
    if (this.args.counters && found === null) parameterProblem(`invalid policy counters for chain '${name}'`);
    try {
      iptPolicy(this.ns, table, name, policy);
    } catch (error) {
      if (!(error instanceof IptcError)) throw error;
      const text = `Can't set policy \`${policy}' on \`${name}' line ${this.at + 1}: ${error.text}`;
      throw this.error(`${this.program} v1.8.9 (legacy): ${text}\n`, 1, error.text);
    }
    if (!this.args.counters) return;
    iptChains(this.ns, table)
      .find((chain) => chain.name === name)!
      .setCounters(Number(found![1]), Number(found![2]));
  }

  private ruleLine(table: string, line: string): void {
    const { counters, rest } = splitCounters(line, this.at + 1);
    const args: string[] = [];
    if (this.args.verbose && !this.args.noflush) args.push("-v");
    if (counters !== null && this.args.counters) args.push("--set-counters", ...counters);
    args.push(...splitArgs(rest));
    try {
      const command = parseRestoreLine(this.ns, args, table, this.args.family);
      if (command === null) return;
      this.warnings.push(command.warnings);
      runCommand(this.ns, command, (text) => this.output.push(text));
    } catch (error) {
      if (error instanceof WarnedError) this.warnings.push(error.warnings);
      if (!(error instanceof IptcError)) throw error;
      this.fail(error.text);
    }
  }

  private fail(reason = "the line is outside a table"): never {
    throw this.error(`${this.program}: line ${this.at + 1} failed\n`, 1, reason);
  }

  /** Returns a fatal error that includes the warnings and output so far. */
  private error(text: string, status: number, reason = text): RestoreError {
    return new RestoreError(this.warnings.join("") + text, status, this.output.join(""), this.at, reason);
  }

  /** Runs `work` and adds the line number to any usage error. */
  private withLineNumber<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof UsageError) || error instanceof RestoreError) throw error;
      const where = `Error occurred at line: ${this.at + 1}\n`;
      throw this.error(usageText(this.program, error.message, where), error.status, error.message);
    }
  }
}

function firstToken(text: string): string {
  return text.split(/[ \t\n]/).find((arg) => arg !== "") ?? "";
}

/** Splits off the `[PACKETS:BYTES]` prefix of a rule (tokenize_rule_counters). */
function splitCounters(line: string, number: number): { counters: [string, string] | null; rest: string } {
  if (!line.startsWith("[")) return { counters: null, rest: line };
  const end = line.indexOf("]");
  if (end < 0) parameterProblem(`Bad line ${number}: need ]`);
  const inside = line.slice(1).replace(/^:+/, "");
  const colon = inside.indexOf(":");
  const bytes = colon < 0 ? "" : inside.slice(colon + 1).replace(/^\]+/, "");
  if (bytes === "") parameterProblem(`Bad line ${number}: need ]`);
  // iptables terminates the string at the first colon, even if that is after the bracket.
  const cut = line.length - inside.length + colon;
  return {
    counters: [inside.slice(0, colon), bytes.split("]")[0]],
    rest: line.slice(end + 1, cut > end ? cut : undefined),
  };
}

const MAX_ARG_LENGTH = 1024;
/** Matches a line that has no escapes or tabs, and quotes only at the start of an argument. */
const PLAIN_LINE = /^[^"\t\n]*(?:(?<= )"[^"\\]*"[^"\t\n]*)*$/;

/**
 * Splits a line at whitespace (add_param_to_argv). A closing quote also ends an argument, and a backslash
 * inside quotes escapes the next character.
 */
export function splitArgs(line: string): string[] {
  if (line.length < MAX_ARG_LENGTH && PLAIN_LINE.test(line))
    return line.match(/"[^"]*"|[^ ]+/g)?.map((arg) => (arg[0] === '"' ? arg.slice(1, -1) : arg)) ?? [];
  const args: string[] = [];
  let arg = "";
  let quoted = false;
  for (let i = 0; i < line.length; i++) {
    const c = line[i];
    const escaped = quoted && c === "\\";
    if (escaped && ++i >= line.length) break;
    if (c === '"' && !quoted) {
      quoted = true;
    } else if (!escaped && (quoted ? c === '"' : c === " " || c === "\t" || c === "\n")) {
      if (quoted || arg !== "") args.push(arg);
      quoted = false;
      arg = "";
    } else {
      arg += line[i];
      if (arg.length >= MAX_ARG_LENGTH) parameterProblem("Parameter too long!");
    }
  }
  if (arg !== "") args.push(arg);
  return args;
}

/** Restores tables from `text` like `iptables-restore`, and returns the output. */
export function restoreText(
  ns: NetNs,
  text: string,
  flags: { counters?: boolean; noflush?: boolean; family?: Family } = {},
): string {
  const { counters = false, noflush = false, family = "ip" } = flags;
  return new Restorer(ns, {
    family,
    counters,
    noflush,
    test: false,
    verbose: false,
    table: null,
    text,
    warnings: "",
  }).run();
}
