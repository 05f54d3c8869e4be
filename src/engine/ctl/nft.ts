/**
 * Edits nf_tables for the `nft` command (net/netfilter/nf_tables_api.c). The changes of one transaction take
 * effect together or not at all.
 */

import { type Errno, SysError } from "../../util/errors.ts";
import { NF_INET_FORWARD, NF_IP_PRI_CONNTRACK } from "../core/hooks.ts";
import type { NetNs } from "../core/net-ns.ts";
import { conntrackOf } from "../netfilter/conntrack/conntrack.ts";
import { selectorsIn } from "../netfilter/nft/nft-family.ts";
import { needsAccounting, statementHolds } from "../netfilter/nft/nft-holds.ts";
import type { NftStatement } from "../netfilter/nft/nft-rule.ts";
import { elementsOf, lookupOf, type NftData, type NftSetLookup, setOf } from "../netfilter/nft/nft-set.ts";
import {
  NFT_INGRESS,
  type NftBase,
  NftChain,
  NftCounter,
  type NftFamily,
  type NftRule,
  NftTable,
  nftOf,
} from "../netfilter/nft/nft-table.ts";
import { NftFib } from "../netfilter/nft/nft-test.ts";
import { synproxyEnable } from "../netfilter/synproxy.ts";
import { FWD, IN, OUT, POST, PRE } from "../netfilter/xt/checks.ts";
import { NFT_JUMP_STACK_SIZE } from "../netfilter/xt-check.ts";

/** The part of a request that an error refers to. */
export type NftErrorLocation =
  | "command"
  | "table"
  | "chain"
  | "counter"
  | "set"
  | "object"
  | "handle"
  | "statement"
  | "element"
  /** No interval of the set equals the element ("interval"), or one overlaps it ("overlap"). */
  | "interval"
  | "overlap";

/** A rejected request. `statement` is the index of the offending statement or set element. */
export class NftError extends SysError {
  readonly place: NftErrorLocation;
  readonly statement: number;
  /** The statement that makes a table invalid. */
  readonly culprit: NftStatement | undefined;
  constructor(code: Errno, place: NftErrorLocation, statement = -1, culprit?: NftStatement) {
    super(code, place);
    this.culprit = culprit;
    this.place = place;
    this.statement = statement;
  }
}

export interface NftTableRef {
  readonly family: NftFamily;
  readonly table: string;
}

const DYNAMIC_SIZE = 0xffff;

/** The hooks at which each NAT statement is valid. */
const NAT_HOOKS: Readonly<Record<string, number>> = {
  DNAT: PRE | OUT,
  REDIRECT: PRE | OUT,
  SNAT: POST | IN,
  MASQUERADE: POST,
};

export function nftTables(ns: NetNs): readonly NftTable[] {
  return nftOf(ns).tables;
}

export function nftTable(ns: NetNs, { family, table }: NftTableRef): NftTable {
  const found = nftOf(ns).find(family, table);
  if (found === undefined) throw new NftError("ENOENT", "table");
  return found;
}

export function nftChain(ns: NetNs, ref: NftTableRef, name: string): NftChain {
  const found = nftTable(ns, ref).chain(name);
  if (found === undefined) throw new NftError("ENOENT", "chain");
  return found;
}

export function nftCounter(ns: NetNs, ref: NftTableRef, name: string): NftCounter {
  const found = nftTable(ns, ref).counter(name);
  if (found === undefined) throw new NftError("ENOENT", "counter");
  return found;
}

/** Applies `change` atomically. Rolls back if it throws. */
export function nftTransaction(ns: NetNs, change: () => void): void {
  const tables = nftOf(ns);
  const before = tables.snapshot();
  try {
    change();
    tables.commit();
  } catch (error) {
    tables.restore(before);
    for (const table of tables.tables) table.jumpLevels = null;
    throw error;
  }
}

/** Adds a table. With `create`, throws EEXIST if it exists. */
export function nftAddTable(
  ns: NetNs,
  { family, table }: NftTableRef,
  create = false,
  comment = "",
  flags = "",
): void {
  const tables = nftOf(ns);
  if (tables.find(family, table) === undefined)
    tables.tables = [...tables.tables, new NftTable(family, table, tables.allocHandle(), comment)];
  else if (create) throw new NftError("EEXIST", "table");
  tables.find(family, table)!.flags = flags;
}

/** Deletes a table by handle. */
export function nftDeleteTableHandle(ns: NetNs, family: NftFamily, handle: number): void {
  const tables = nftOf(ns);
  const found = tables.tables.find((table) => table.family === family && table.handle === handle);
  if (found === undefined) throw new NftError("ENOENT", "command");
  tables.tables = tables.tables.filter((one) => one !== found);
}

export function nftDeleteTable(ns: NetNs, ref: NftTableRef): void {
  const table = nftTable(ns, ref);
  const tables = nftOf(ns);
  tables.tables = tables.tables.filter((one) => one !== table);
}

/** Deletes the tables of one family, or all tables if `family` is null. */
export function nftFlushRuleset(ns: NetNs, family: NftFamily | null): void {
  const tables = nftOf(ns);
  tables.tables = tables.tables.filter((table) => family !== null && table.family !== family);
}

/** Deletes the rules of every chain in a table. */
export function nftFlushTable(ns: NetNs, ref: NftTableRef): void {
  for (const chain of nftTable(ns, ref).chains) flush(chain);
}

function flush(chain: NftChain): void {
  chain.table.unbindChains(chain.rules);
  chain.rules = [];
}

/** Adds a chain. `drops` is true for policy drop, false for policy accept and null if no policy is given. */
export function nftAddChain(
  ns: NetNs,
  ref: NftTableRef,
  name: string,
  base: NftBase | null,
  drops: boolean | null,
  create = false,
  comment = "",
): void {
  const table = nftTable(ns, ref);
  if (drops) noteLinkLayer(ns, ref);
  const existing = table.chain(name);
  if (existing !== undefined) {
    if (create || (base !== null && !sameBase(existing.base, base))) throw new NftError("EEXIST", "chain");
    if (base !== null) addDevices(ns, existing, base);
    if (drops !== null) existing.drops = drops;
    return;
  }
  if (base !== null) checkBase(base);
  const chain = new NftChain(table, name, table.allocHandle(), base, comment);
  chain.drops = drops ?? false;
  table.addChain(chain);
}

/** Gives a chain the devices of a repeated declaration. Linux 6.1 requires those that it has (nf_tables_updchain). */
function addDevices({ kernel }: NetNs, chain: NftChain, base: NftBase): void {
  const old = chain.base!.devices;
  const devices = [...new Set([...old, ...base.devices])];
  if (!kernel.nftUpdatesChainDevices && devices.length > Math.min(old.length, base.devices.length))
    throw new NftError("EEXIST", "chain");
  chain.base = { ...base, devices };
}

function noteLinkLayer({ kernel }: NetNs, { family, table }: NftTableRef): void {
  if (family === "arp" || family === "bridge")
    kernel.noteNotModelled(`table ${family} ${table}`, "it sees no packets", "any");
}

function sameBase(a: NftBase | null, b: NftBase): boolean {
  return a !== null && a.type === b.type && a.hook === b.hook && a.priority === b.priority;
}

/**
 * Validates a base chain. NAT needs a connection, so NAT chains must run after conntrack
 * (nft_chain_parse_hook).
 */
function checkBase({ type, hook, priority }: NftBase): void {
  if (type === "nat" && (hook === NF_INET_FORWARD || priority <= NF_IP_PRI_CONNTRACK))
    throw new NftError("EOPNOTSUPP", "command");
}

/** Deletes chains and their rules. Throws EBUSY if another chain or a map jumps to one. */
export function nftDeleteChain(ns: NetNs, ref: NftTableRef, ...names: string[]): void {
  const table = nftTable(ns, ref);
  const deleted = new Set(names.map((name) => nftChain(ns, ref, name).name));
  const rest = table.chains.filter(({ name }) => !deleted.has(name));
  const used = (one: NftStatement) => jumpsOf(table, one).some((name) => deleted.has(name));
  const mapped = table.sets.some(({ elements }) => elements.some((one) => deleted.has(chainOf(one.data))));
  if (mapped || rest.some(({ rules }) => rules.some(({ statements }) => statements.some(used))))
    throw new NftError("EBUSY", "chain");
  const rules = names.flatMap((name) => table.chain(name)!.rules);
  table.chains = rest;
  table.unbindChains(rules);
}

/** Renames a chain and updates the rules that jump to it. */
export function nftRenameChain(ns: NetNs, ref: NftTableRef, name: string, to: string): void {
  const chain = nftChain(ns, ref, name);
  if (chain.table.chain(to) !== undefined) throw new NftError("EEXIST", "command");
  chain.table.renameChain(chain, to);
  for (const user of chain.table.chains)
    user.rules = user.rules.map((rule) => ({
      ...rule,
      statements: rule.statements.map((one) =>
        one.kind === "verdict" && one.chain === name ? { ...one, chain: to } : one,
      ),
    }));
}

export function nftFlushChain(ns: NetNs, ref: NftTableRef, name: string): void {
  flush(nftChain(ns, ref, name));
}

function chainOf(data: NftData | null): string {
  return data?.kind === "verdict" ? data.chain : "";
}

/** Returns the names of the chains that a statement can jump to. */
export function jumpsOf(table: NftTable, statement: NftStatement): readonly string[] {
  if (statement.kind === "verdict") return statement.chain === "" ? [] : [statement.chain];
  const use = lookupOf(statement);
  if (use === null) return [];
  return elementsOf(table, use)
    .map(({ data }) => chainOf(data))
    .filter((name) => name !== "");
}

export function anyStatement(table: NftTable, used: (one: NftStatement) => boolean): boolean {
  return table.chains.some((chain) => chain.rules.some((rule) => rule.statements.some(used)));
}

/** The position of a new rule: before or after the rule with the given handle or zero-based index. */
export interface NftRulePosition {
  readonly before: boolean;
  readonly handle: number | null;
  readonly index: number | null;
  /** Whether the new rule replaces that rule and inherits its handle. */
  readonly replaces: boolean;
}

/** Adds a rule. `sets` is the number of its anonymous sets, each of which uses up a handle. */
export function nftAddRule(
  ns: NetNs,
  ref: NftTableRef,
  chainName: string,
  place: NftRulePosition,
  rule: Omit<NftRule, "handle">,
  sets: number,
): void {
  const chain = nftChain(ns, ref, chainName);
  const { table, rules } = chain;
  const at = insertionIndex(rules, place);
  noteLinkLayer(ns, ref);
  for (let i = 0; i < sets; i++) table.allocHandle();
  const handle = place.replaces ? place.handle! : table.allocHandle();
  table.isEdited = true;
  const added = initRule(ns, table, rule, handle);
  if (place.replaces) table.unbindChains([rules[at - 1]]);
  // Copying the list for each rule of a file takes quadratic time. A snapshot records its length.
  if (!place.replaces && at === rules.length) (rules as NftRule[]).push(added);
  else chain.rules = place.replaces ? rules.with(at - 1, added) : rules.toSpliced(at, 0, added);
  if (!staysValid(chain, added)) nftValidate(table);
}

/** A rule that is in no chain yet. `sets` is the number of its anonymous sets. */
export type NftNewRule = Omit<NftRule, "handle"> & { readonly sets: number };

/** Fills an empty chain with rules. They get the handles that adding them one by one would give. */
export function nftSetRules(ns: NetNs, chain: NftChain, rules: readonly NftNewRule[]): void {
  const { table } = chain;
  chain.rules = rules.map((rule) => {
    for (let i = 0; i < rule.sets; i++) table.allocHandle();
    return initRule(ns, table, rule, table.allocHandle());
  });
  nftValidate(table);
}

/** Checks the names in a new rule, and enables the facilities that it needs. */
function initRule(
  ns: NetNs,
  table: NftTable,
  { statements, text, comment }: Omit<NftRule, "handle">,
  handle: number,
): NftRule {
  let holds = 0;
  for (let i = 0; i < statements.length; i++) {
    const statement = statements[i];
    checkStatement(table, statement, i);
    const held = statementHolds(table.family, statement);
    if (held !== 0 && needsAccounting(statement)) conntrackOf(ns).acct = 1;
    holds |= held;
    if (statement.kind === "log") ns.kernel.nfLogSyslog = true;
    if (usesSynproxy(statement)) synproxyEnable(ns);
    if (statement.kind === "dynamic") markDynamic(table, statement.use);
  }
  table.mayHold |= holds;
  return { statements, text, comment, handle, holds };
}

/** Marks a set as updated from the packet path (nft_dynset_init). */
function markDynamic(table: NftTable, use: NftSetLookup): void {
  const changed = setOf(table, use)!;
  changed.updatedByPackets = true;
  if (changed.limit === 0) changed.limit = DYNAMIC_SIZE;
}

/** Checks that every statement is valid in each base chain that can reach it. */
export function nftValidate(table: NftTable): void {
  table.jumpLevels = null;
  if (table.isValidatedLater) return;
  const bases = table.chains.filter(({ base }) => base !== null);
  const levels = new Map(bases.map((chain) => [chain, new Map<NftChain, number>()]));
  for (const [chain, deepest] of levels) validate(chain, chain.base!, 0, deepest);
  table.jumpLevels = levels;
}

/**
 * Checks only a new rule, so that a file loads in linear time. False means that the whole table must be validated:
 * the levels may include jumps that have been deleted.
 */
function staysValid(chain: NftChain, rule: NftRule): boolean {
  const { jumpLevels } = chain.table;
  if (jumpLevels === null || (chain.base !== null && !jumpLevels.has(chain))) return false;
  try {
    for (const [{ base }, deepest] of jumpLevels) {
      const level = deepest.get(chain);
      if (level !== undefined) validateRule(chain.table, rule, base!, level, deepest);
    }
    return true;
  } catch (error) {
    if (error instanceof NftError) return false;
    throw error;
  }
}

function insertionIndex(rules: readonly NftRule[], { before, handle, index }: NftRulePosition): number {
  if (handle === null && index === null) return before ? 0 : rules.length;
  const at = handle === null ? index! : rules.findIndex((rule) => rule.handle === handle);
  if (at < 0 || at >= rules.length) throw new NftError("ENOENT", "handle");
  return before ? at : at + 1;
}

function checkStatement(table: NftTable, statement: NftStatement, number: number): void {
  if (statement.kind === "named" && table.object(statement.object, statement.name) === undefined)
    throw new NftError("ENOENT", "statement", number);
  if (statement.kind === "object" || statement.kind === "verdict")
    checkNames(table, statement, "statement", number);
  const use = lookupOf(statement);
  if (use === null) return;
  for (const { data } of elementsOf(table, use))
    if (data !== null) checkNames(table, data, "statement", number);
}

/** Checks the chain or counter that a verdict or reference names (nft_verdict_init, nft_objref_init). */
export function checkNames(
  table: NftTable,
  named: NftData | (NftStatement & { kind: "object" | "verdict" }),
  place: NftErrorLocation,
  number: number,
): void {
  if (named.kind === "object" && table.counter(named.name) === undefined)
    throw new NftError("ENOENT", place, number);
  if (named.kind !== "verdict" || named.chain === "") return;
  const chain = table.chain(named.chain);
  if (chain === undefined) throw new NftError("ENOENT", place, number);
  if (chain.isAnonymous && !("bound" in named)) throw new NftError("EINVAL", place, number);
  if (chain.base !== null) throw new NftError("EOPNOTSUPP", place, number);
}

function usesSynproxy(statement: NftStatement): boolean {
  if (statement.kind === "named") return statement.object === "synproxy";
  return statement.kind === "target" && statement.target.name === "SYNPROXY";
}

/**
 * Checks a chain and its jump targets against the type and hook of `base` (nft_chain_validate).
 * `deepest` has the greatest level at which each chain was checked.
 */
function validate(chain: NftChain, base: NftBase, level: number, deepest: Map<NftChain, number>): void {
  if ((deepest.get(chain) ?? -1) >= level) return;
  deepest.set(chain, level);
  if (level === NFT_JUMP_STACK_SIZE) throw new NftError("EMLINK", "command");
  for (const rule of chain.rules) validateRule(chain.table, rule, base, level, deepest);
}

function validateRule(
  table: NftTable,
  { statements }: NftRule,
  base: NftBase,
  level: number,
  deepest: Map<NftChain, number>,
): void {
  for (const statement of statements) {
    for (const name of jumpsOf(table, statement)) validate(table.chain(name)!, base, level + 1, deepest);
    if (!isValidAt(statement, base)) throw new NftError("EOPNOTSUPP", "command", -1, statement);
  }
}

function isValidAt(statement: NftStatement, { type, hook }: NftBase): boolean {
  if (statement.kind === "nat")
    return type === "nat" && (NAT_HOOKS[statement.target.name] & (1 << hook)) !== 0;
  // `rt mtu` needs a routed packet (nft_rt_validate).
  if (statement.kind === "target" && statement.text.endsWith(" rt mtu"))
    return ((FWD | OUT | POST) & (1 << hook)) !== 0;
  if (
    ((PRE | IN) & (1 << hook)) !== 0 &&
    selectorsIn(statement).some(({ text }) => text.endsWith(" nexthop"))
  )
    return false;
  if (statement.kind === "test" && statement.test instanceof NftFib)
    return (fibHooks(statement.text) & (1 << hook)) !== 0;
  return (
    statement.kind !== "reject" ||
    hook === (NFT_INGRESS as number) ||
    ((IN | FWD | OUT | PRE) & (1 << hook)) !== 0
  );
}

/** Returns the hooks at which a fib expression is valid (nft_fib_validate). */
function fibHooks(words: string): number {
  if (/ oif(name)? /.test(words.replace(/^fib [a-z]+( \. [a-z]+)*/, "")) || / \. iif /.test(words))
    return PRE | IN | FWD;
  return / \. oif /.test(words) ? OUT | POST | FWD : PRE | IN | FWD | OUT | POST;
}

export function nftDeleteRule(ns: NetNs, ref: NftTableRef, chainName: string, handle: number): void {
  const chain = nftChain(ns, ref, chainName);
  const rest = chain.rules.filter((rule) => rule.handle !== handle);
  if (rest.length === chain.rules.length) throw new NftError("ENOENT", "handle");
  chain.table.unbindChains(chain.rules.filter((rule) => rule.handle === handle));
  chain.rules = rest;
}

export function nftAddCounter(
  ns: NetNs,
  ref: NftTableRef,
  name: string,
  packets: number,
  bytes: number,
  create = false,
  comment = "",
): void {
  const table = nftTable(ns, ref);
  if (table.counter(name) === undefined)
    table.counters = [...table.counters, new NftCounter(name, packets, bytes, table.allocHandle(), comment)];
  else if (create) throw new NftError("EEXIST", "counter");
}

export function nftDeleteCounter(ns: NetNs, ref: NftTableRef, name: string): void {
  const counter = nftCounter(ns, ref, name);
  const table = nftTable(ns, ref);
  const used = (one: NftStatement) => countersOf(table, one).includes(name);
  const mapped = table.sets.some(({ elements }) => elements.some((one) => counterOf(one.data) === name));
  if (mapped || anyStatement(table, used)) throw new NftError("EBUSY", "counter");
  table.counters = table.counters.filter((one) => one !== counter);
}

function counterOf(data: NftData | null): string {
  return data?.kind === "object" ? data.name : "";
}

/** Returns the names of the counters that a statement refers to. */
function countersOf(table: NftTable, statement: NftStatement): readonly string[] {
  if (statement.kind === "object") return [statement.name];
  const use = lookupOf(statement);
  return use === null ? [] : elementsOf(table, use).map(({ data }) => counterOf(data));
}

export function nftResetCounter(counter: NftCounter): void {
  counter.packets = 0;
  counter.bytes = 0;
}
