/** Executes a parsed iptables command through `engine/ctl` (the second half of do_command4). */

import { SysError } from "../../util/errors.ts";
import type { NetNs } from "../core/net-ns.ts";
import {
  IptcError,
  iptAppend,
  iptChain,
  iptChains,
  iptCheck,
  iptDelete,
  iptDeleteChain,
  iptDeleteIndex,
  iptFlush,
  iptInsert,
  iptNewChain,
  iptPolicy,
  iptRenameChain,
  iptReplace,
  iptTransaction,
  iptZero,
} from "../ctl/iptables.ts";
import { type Family, parameterProblem, programOf } from "../libxtables/options.ts";
import type { RuleSpec } from "../netfilter/rule-spec.ts";
import { type Chain, type Rule, TABLE_NAMES, type TableKey, tableKey, xtOf } from "../netfilter/x-tables.ts";
import { saveCounted } from "../netfilter/xt/save-rule.ts";
import type { IptablesCommand } from "./command.ts";
import { chainHeader, changedLine, ruleLine } from "./list.ts";

/** The error for an unknown table name. */
export class NoTableError extends SysError {
  readonly table: string;
  constructor(table: string) {
    super("ENOENT", table);
    this.table = table;
  }
}

/** Looks up a table by name. Throws NoTableError if there is none. */
export function findTable(name: string, family: Family): TableKey {
  const found = TABLE_NAMES.find((known) => known === name);
  if (found === undefined) throw new NoTableError(name);
  return tableKey(found, family);
}

/** The differences between releases of iptables. */
export interface IptablesRelease {
  readonly version: string;
  /** `-n` prints protocols as numbers, which only 1.8.9 does. */
  readonly protocolNumbers: boolean;
  /** The variant that `--version` names. Default: legacy. */
  readonly variant?: "legacy" | "nf_tables";
}

export const IPTABLES_1_8_9: IptablesRelease = { version: "1.8.9", protocolNumbers: true };

type Listing = IptablesCommand & IptablesRelease;

/** Receives a command's output, which is kept even if the command later fails. */
export type Print = (text: string) => void;

/** Executes a command. Throws UsageError, IptcError or NoTableError. */
export function runCommand(
  ns: NetNs,
  command: IptablesCommand,
  print: Print,
  release = IPTABLES_1_8_9,
): void {
  if (command.letter === "V") {
    const text = `${release.version} (${release.variant ?? "legacy"})`;
    print(command.inverted ? `Not ${text} ;-)\n` : `${programOf(command.family)} v${text}\n`);
    return;
  }
  const table = findTable(command.table, command.family);
  if (command.rule.specs.length > 0) checkJump(ns, table, command);
  const chain = command.chain ?? "";
  switch (command.letter) {
    case "A":
    case "I":
    case "D":
    case "C":
    case "R":
      runRules(ns, table, command, print);
      return;
    case "L":
    case "S":
      runListing(ns, table, { ...command, ...release }, print);
      return;
    case "F":
    case "Z":
    case "X":
      runOnChains(ns, table, command, print);
      return;
    case "N":
      iptNewChain(ns, table, chain);
      return;
    case "E":
      iptRenameChain(ns, table, chain, command.second);
      return;
    case "P":
      setPolicy(ns, table, chain, command);
  }
}

function setPolicy(ns: NetNs, table: TableKey, chain: string, command: IptablesCommand): void {
  iptPolicy(ns, table, chain, command.second);
  const { counters } = command.rule;
  if (counters !== null) iptChain(ns, table, chain).setCounters(...counters);
}

/** Checks that a jump target that is not an extension names an existing chain. */
function checkJump(ns: NetNs, table: TableKey, command: IptablesCommand): void {
  const target = command.rule.specs[0].target;
  if (target?.name !== "chain") return;
  if (xtOf(ns).table(table).chain(target.chain) !== undefined) return;
  if (target.goto) parameterProblem(`goto '${target.chain}' is not a chain`);
  parameterProblem(`Couldn't load target \`${target.chain}':No such file or directory\n`);
}

function runRules(ns: NetNs, table: TableKey, command: IptablesCommand, print: Print): void {
  const { letter, ruleNumber } = command;
  const chain = command.chain ?? "";
  if (letter === "D" && ruleNumber > 0) {
    iptDeleteIndex(ns, table, chain, ruleNumber - 1);
    return;
  }
  const { specs } = command.rule;
  const run = (): void =>
    runAll(specs, (spec) => {
      if (command.verbose) print(changedLine(spec));
      runRule(ns, table, command, spec);
    });
  // A list of addresses expands to several rules, which are applied atomically.
  if (specs.length > 1 && !xtOf(ns).table(table).inTransaction) iptTransaction(ns, table, run);
  else run();
}

/** Runs a step for every item, even if some fail, and then throws the last error. */
function runAll<T>(items: readonly T[], step: (item: T) => void): void {
  let lastError: IptcError | null = null;
  for (const item of items) {
    try {
      step(item);
    } catch (error) {
      if (!(error instanceof IptcError)) throw error;
      lastError = error;
    }
  }
  if (lastError !== null) throw lastError;
}

function runRule(ns: NetNs, table: TableKey, command: IptablesCommand, spec: RuleSpec): void {
  const { letter } = command;
  const chain = command.chain ?? "";
  if (letter === "D") iptDelete(ns, table, chain, spec);
  else if (letter === "C") iptCheck(ns, table, chain, spec);
  else {
    const rule = placeRule(ns, table, command, spec);
    ns.mentionDevice(spec.ip.inIface);
    ns.mentionDevice(spec.ip.outIface);
    if (command.rule.counters !== null) rule.setCounters(...command.rule.counters);
  }
}

function placeRule(ns: NetNs, table: TableKey, command: IptablesCommand, spec: RuleSpec): Rule {
  const { letter, ruleNumber } = command;
  const chain = command.chain ?? "";
  if (letter === "A") return iptAppend(ns, table, chain, spec);
  if (letter === "R") return iptReplace(ns, table, chain, ruleNumber - 1, spec);
  return iptInsert(ns, table, chain, spec, Math.max(ruleNumber - 1, 0));
}

/** Returns the named chain, or all chains if `name` is null. */
function selectChains(ns: NetNs, table: TableKey, name: string | null): readonly Chain[] {
  return name === null ? iptChains(ns, table) : [iptChain(ns, table, name)];
}

function runListing(ns: NetNs, table: TableKey, command: Listing, print: Print): void {
  const { letter, chain } = command;
  const chains = selectChains(ns, table, chain);
  print(letter === "L" ? listText(chains, command) : rulesText(chains, command));
  if (command.zeroNumber !== null) iptZero(ns, table, chain, command.zeroNumber - 1);
  else if (command.zero) zeroChains(ns, table, command, print);
}

function zeroChains(ns: NetNs, table: TableKey, command: IptablesCommand, print: Print): void {
  const { chain } = command;
  if (command.verbose)
    for (const name of chain === null ? names(ns, table) : [chain]) print(`Zeroing chain \`${name}'\n`);
  iptZero(ns, table, chain);
}

function names(ns: NetNs, table: TableKey): string[] {
  return iptChains(ns, table).map((chain) => chain.name);
}

function listText(chains: readonly Chain[], command: Listing): string {
  const { ruleNumber } = command;
  return chains
    .map((chain) => {
      const lines = chain.rules.map((rule, i) => ruleLine(rule, i + 1, command));
      return ruleNumber > 0 ? (lines[ruleNumber - 1] ?? "") : chainHeader(chain, command) + lines.join("");
    })
    .join("\n");
}

/** Formats the output of -S: first the chains, then the rules. */
function rulesText(chains: readonly Chain[], command: IptablesCommand): string {
  const { ruleNumber, verbose } = command;
  const counters = (of: Chain | Rule): string => (verbose ? ` -c ${of.packets} ${of.bytes}` : "");
  const lines: string[] = [];
  if (ruleNumber === 0)
    for (const chain of chains)
      lines.push(
        chain.policy === null ? `-N ${chain.name}\n` : `-P ${chain.name} ${chain.policy}${counters(chain)}\n`,
      );
  for (const chain of chains)
    for (const [i, rule] of chain.rules.entries()) {
      if (ruleNumber > 0 && ruleNumber !== i + 1) continue;
      const args = saveCounted(rule.spec, counters(rule));
      lines.push(`-A ${chain.name}${args === "" ? "" : " "}${args}\n`);
    }
  return lines.join("");
}

function runOnChains(ns: NetNs, table: TableKey, command: IptablesCommand, print: Print): void {
  const { letter, chain, verbose } = command;
  if (letter === "Z") {
    if (command.zeroNumber !== null) iptZero(ns, table, chain, command.zeroNumber - 1);
    else zeroChains(ns, table, command, print);
  } else if (letter === "F") {
    if (verbose)
      for (const name of chain === null ? names(ns, table) : [chain]) print(`Flushing chain \`${name}'\n`);
    iptFlush(ns, table, chain);
  } else {
    const users = iptChains(ns, table).filter((entry) => entry.hook === -1);
    const toDelete = chain === null ? users.map((user) => user.name) : [chain];
    if (verbose) for (const name of toDelete) print(`Deleting chain \`${name}'\n`);
    // Either all of the chains are deleted, or none.
    iptTransaction(ns, table, () => runAll(toDelete, (name) => iptDeleteChain(ns, table, name)));
  }
}
