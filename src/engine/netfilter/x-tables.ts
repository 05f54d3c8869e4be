/**
 * A namespace's iptables tables, chains and rules (net/netfilter/x_tables.c, iptable_filter.c and its
 * siblings, with libiptc's chain model). A table is created and hooked on first use. ctl/iptables.ts edits
 * it, and the next packet after a change recompiles it.
 */

import {
  type Hook,
  NF_INET_FORWARD,
  NF_INET_LOCAL_IN,
  NF_INET_LOCAL_OUT,
  NF_INET_POST_ROUTING,
  NF_INET_PRE_ROUTING,
  NF_IP_PRI_FILTER,
  NF_IP_PRI_MANGLE,
  NF_IP_PRI_RAW,
  NF_IP_PRI_SECURITY,
} from "../core/hooks.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Family } from "../libxtables/options.ts";
import type { AccountingObject } from "./accounting.ts";
import { conntrackHold } from "./conntrack/conntrack.ts";
import { type Holds, holdsIn } from "./conntrack/holds.ts";
import { IpSets } from "./ipset/ip-sets.ts";
import { isVerdict, type RuleSpec } from "./rule-spec.ts";
import { matchOf, targetOf } from "./xt/find.ts";
import { saveRule } from "./xt/save-rule.ts";
import { SharedStates } from "./xt/shared-state.ts";
import type { CompiledTable } from "./xt-compile.ts";

export type TableName = "raw" | "mangle" | "nat" | "filter" | "security";

/** Identifies a table. ip6tables tables have the prefix `ip6 `, as in nft. */
export type TableKey = TableName | `ip6 ${TableName}`;

export function tableKey(name: TableName, family: Family): TableKey {
  return family === "ip" ? name : `ip6 ${name}`;
}

export const TABLE_NAMES: readonly TableName[] = ["raw", "mangle", "nat", "filter", "security"];

const ALL_HOOKS: readonly Hook[] = [
  NF_INET_PRE_ROUTING,
  NF_INET_LOCAL_IN,
  NF_INET_FORWARD,
  NF_INET_LOCAL_OUT,
  NF_INET_POST_ROUTING,
];

/** The hooks of each table, in the order of its built-in chains. */
export const TABLE_HOOKS: Readonly<Record<TableName, readonly Hook[]>> = {
  raw: [NF_INET_PRE_ROUTING, NF_INET_LOCAL_OUT],
  mangle: ALL_HOOKS,
  nat: [NF_INET_PRE_ROUTING, NF_INET_LOCAL_IN, NF_INET_LOCAL_OUT, NF_INET_POST_ROUTING],
  filter: [NF_INET_LOCAL_IN, NF_INET_FORWARD, NF_INET_LOCAL_OUT],
  security: [NF_INET_LOCAL_IN, NF_INET_FORWARD, NF_INET_LOCAL_OUT],
};

/** The hook priority of each table. The nat entry is unused, because nat/nat.ts registers that table. */
export const TABLE_PRIORITY: Readonly<Record<TableName, number>> = {
  raw: NF_IP_PRI_RAW,
  mangle: NF_IP_PRI_MANGLE,
  nat: 0,
  filter: NF_IP_PRI_FILTER,
  security: NF_IP_PRI_SECURITY,
};

export const HOOK_CHAIN_NAMES: readonly string[] = [
  "PREROUTING",
  "INPUT",
  "FORWARD",
  "OUTPUT",
  "POSTROUTING",
];

export type Policy = "ACCEPT" | "DROP";

/**
 * A rule in a chain. Its counters are in the table's array, so the packet path does not touch this object.
 */
export class Rule {
  /** A snapshot of the kernel leaves out the immutable specification. */
  static readonly unsaved = ["spec"];
  readonly chain: Chain;
  spec: RuleSpec;
  /** Index of the rule's counters in the table. */
  readonly slot: number;

  constructor(chain: Chain, spec: RuleSpec) {
    this.chain = chain;
    this.spec = spec;
    this.slot = chain.table.allocSlot();
  }

  get packets(): number {
    return this.chain.table.counters[2 * this.slot];
  }

  /** Sum of the IP total lengths of the matched packets. */
  get bytes(): number {
    return this.chain.table.counters[2 * this.slot + 1];
  }

  setCounters(packets: number, bytes: number): void {
    this.chain.table.counters[2 * this.slot] = packets;
    this.chain.table.counters[2 * this.slot + 1] = bytes;
  }

  /** What the rule keeps switched on. An extension does so even if its effect on packets is not modelled. */
  get holds(): Holds {
    const { matches, target } = this.spec;
    let holds = 0;
    for (const match of matches) holds |= matchOf(match).holds?.(match) ?? 0;
    if (target !== null && target.name !== "chain" && !isVerdict(target))
      holds |= targetOf(target).holds?.(target) ?? 0;
    return holdsIn(this.chain.table.family === "ip" ? 4 : 6, holds);
  }

  /** The rule as iptables-save prints it, without `-A CHAIN`. */
  get text(): string {
    return saveRule(this.spec);
  }
}

export class Chain {
  name: string;
  readonly table: Table;
  /** The hook of a built-in chain, or -1 for a user-defined chain. */
  readonly hook: Hook | -1;
  /** Null for a user-defined chain. */
  policy: Policy | null;
  rules: Rule[] = [];
  /** A bit mask of the hooks that reach it, as of the last validation (`comefrom`). */
  comeFrom = 0;
  /** The most jumps that lead to it from a hook, likewise, up to the limit of nf_tables. */
  depth = 0;
  /** Whether single rules were added since a program last wrote the whole chain. */
  isEdited = false;
  /** Index of the policy's counters in the table, or -1 for a user-defined chain. */
  readonly slot: number;

  constructor(table: Table, name: string, hook: Hook | -1) {
    this.table = table;
    this.name = name;
    this.hook = hook;
    this.policy = hook === -1 ? null : "ACCEPT";
    this.slot = hook === -1 ? -1 : table.allocSlot();
  }

  /** The number of packets that reached the policy. */
  get packets(): number {
    return this.slot < 0 ? 0 : this.table.counters[2 * this.slot];
  }

  get bytes(): number {
    return this.slot < 0 ? 0 : this.table.counters[2 * this.slot + 1];
  }

  setCounters(packets: number, bytes: number): void {
    if (this.slot < 0) return;
    this.table.counters[2 * this.slot] = packets;
    this.table.counters[2 * this.slot + 1] = bytes;
  }

  /** The number of rules that jump to this chain. */
  get references(): number {
    let count = 0;
    for (const chain of this.table.chains)
      for (const { spec } of chain.rules)
        if (spec.target?.name === "chain" && spec.target.chain === this.name) count++;
    return count;
  }
}

/** A snapshot of a table, for rollback. */
export interface TableState {
  readonly chains: readonly {
    readonly chain: Chain;
    readonly name: string;
    readonly policy: Policy | null;
    readonly isEdited: boolean;
    readonly rules: readonly { readonly rule: Rule; readonly spec: RuleSpec }[];
  }[];
  readonly counters: Float64Array;
  readonly freeSlots: readonly number[];
  readonly nextSlot: number;
}

export class Table {
  readonly ns: NetNs;
  readonly name: TableName;
  readonly family: Family;
  /** Built-in chains in hook order, then user-defined chains by name. */
  readonly chains: Chain[] = [];
  /** The array of {@link counters}, for adding to them. */
  cells = new Float64Array(32);
  /** Null if the table must be recompiled. */
  compiled: CompiledTable | null = null;
  /** The table belongs to an imported host's second backend. Packets pass it, but `iptables` does not see it. */
  isOtherBackend = false;
  /** Whether changes are being batched into one commit. */
  inTransaction = false;
  /** Whether `comeFrom` of the chains is known to be current. */
  hasSourceMarks = false;
  /** What its rules keep switched on. */
  holds: Holds = 0;
  /** Whether a rule was freed since {@link holds} was last checked. */
  private mayHoldLess = false;
  private readonly freeSlots: number[] = [];
  private nextSlot = 0;
  private readonly byName = new Map<string, Chain>();

  constructor(ns: NetNs, key: TableKey) {
    this.ns = ns;
    const ip6 = key.startsWith("ip6 ");
    this.family = ip6 ? "ip6" : "ip";
    this.name = (ip6 ? key.slice(4) : key) as TableName;
    for (const hook of TABLE_HOOKS[this.name])
      this.chains.push(new Chain(this, HOOK_CHAIN_NAMES[hook], hook));
    for (const chain of this.chains) this.byName.set(chain.name, chain);
  }

  chain(name: string): Chain | undefined {
    return this.byName.get(name);
  }

  /** Packet and byte counts, by slot. */
  get counters(): Float64Array {
    this.ns.kernel.flowCache.flushUnread();
    return this.cells;
  }

  /** Inserts a user-defined chain after the built-in ones, in byte order of its name. */
  insertChain(chain: Chain): Chain {
    const { chains } = this;
    let at = TABLE_HOOKS[this.name].length;
    for (let end = chains.length; at < end;) {
      const middle = (at + end) >> 1;
      if (chains[middle].name < chain.name) at = middle + 1;
      else end = middle;
    }
    chains.splice(at, 0, chain);
    this.byName.set(chain.name, chain);
    return chain;
  }

  removeChain(chain: Chain): void {
    this.chains.splice(this.chains.indexOf(chain), 1);
    this.byName.delete(chain.name);
  }

  /**
   * Commits a change. The kernel replaces the whole table, and libiptc restores the counters of the remaining
   * rules.
   */
  replaced(keepsSourceMarks = false): void {
    if (!keepsSourceMarks) this.hasSourceMarks = false;
    this.ns.kernel.invalidateFlows();
    this.compiled = null;
    this.ns.onRulesChanged?.();
    if (this.inTransaction) return;
    this.zeroPolicies();
    this.releaseUnused();
  }

  /** Ends what only deleted rules needed: hooks, and state that rules share. */
  releaseUnused(): void {
    if (!this.mayHoldLess) return;
    xtOf(this.ns).dropUnusedState();
    this.mayHoldLess = false;
    let holds = 0;
    for (const { rules } of this.chains)
      for (let i = 0; i < rules.length && holds !== this.holds; i++) holds |= rules[i].holds & this.holds;
    conntrackHold(this.ns, this, holds);
  }

  /** Resets all policy counters, as any change to a table does before iptables 1.8.13. */
  zeroPolicies(): void {
    if (xtOf(this.ns).keepsPolicyCounters) return;
    for (const i of TABLE_HOOKS[this.name].keys()) this.chains[i].setCounters(0, 0);
  }

  allocSlot(): number {
    const slot = this.freeSlots.pop() ?? this.nextSlot++;
    if (2 * slot === this.counters.length) {
      const counters = new Float64Array(4 * slot);
      counters.set(this.counters);
      this.cells = counters;
    }
    this.counters[2 * slot] = 0;
    this.counters[2 * slot + 1] = 0;
    return slot;
  }

  freeSlot(slot: number): void {
    this.freeSlots.push(slot);
    this.mayHoldLess = true;
  }

  /** Captures everything that a change can modify, for {@link restore}. */
  snapshot(): TableState {
    return {
      chains: this.chains.map((chain) => ({
        chain,
        name: chain.name,
        policy: chain.policy,
        isEdited: chain.isEdited,
        rules: chain.rules.map((rule) => ({ rule, spec: rule.spec })),
      })),
      counters: this.counters.slice(),
      freeSlots: this.freeSlots.slice(),
      nextSlot: this.nextSlot,
    };
  }

  restore(state: TableState): void {
    this.hasSourceMarks = false;
    this.ns.kernel.invalidateFlows();
    this.chains.length = 0;
    this.byName.clear();
    for (const { chain, name, policy, isEdited, rules } of state.chains) {
      chain.name = name;
      chain.policy = policy;
      chain.isEdited = isEdited;
      chain.rules.length = 0;
      for (const { rule, spec } of rules) {
        rule.spec = spec;
        chain.rules.push(rule);
      }
      this.chains.push(chain);
      this.byName.set(name, chain);
    }
    this.ns.kernel.flowCache.flushUnread();
    this.cells = state.counters.slice();
    this.freeSlots.length = 0;
    this.freeSlots.push(...state.freeSlots);
    this.nextSlot = state.nextSlot;
    this.compiled = null;
    this.mayHoldLess = true;
    this.releaseUnused();
  }
}

/** Registers the hooks of a newly created table. */
export type RegisterTable = (table: Table) => void;

export class XtTables {
  readonly ns: NetNs;
  /** Existing tables, newest first (/proc/net/ip_tables_names). */
  readonly tables: Table[] = [];
  /** Named state that rules share, such as recent lists. */
  readonly shared = new SharedStates();
  /** The namespace's IP sets. */
  readonly sets: IpSets;
  /** Whether policy counters survive changes other than setting that policy (libiptc of iptables 1.8.13). */
  keepsPolicyCounters = false;
  /** nfacct objects, by name. */
  readonly accounting = new Map<string, AccountingObject>();
  private readonly start: RegisterTable;

  constructor(ns: NetNs, start: RegisterTable) {
    this.ns = ns;
    this.sets = new IpSets(ns);
    this.start = start;
  }

  find(key: TableKey): Table | undefined {
    return this.tables.find(
      ({ name, family, isOtherBackend }) => !isOtherBackend && tableKey(name, family) === key,
    );
  }

  /** Returns a table, creating it on first use (xt_find_table_lock, which loads the module). */
  table(key: TableKey): Table {
    const found = this.find(key);
    if (found !== undefined) return found;
    const table = new Table(this.ns, key);
    this.ns.kernel.invalidateFlows();
    this.tables.unshift(table);
    if (table.family === "ip" || this.ns.ipv6 !== null) this.start(table);
    return table;
  }

  /** Deletes shared state that no rule refers to any more. */
  dropUnusedState(): void {
    if (this.shared.isEmpty) return;
    const keys = new Set<string>();
    for (const table of this.tables)
      for (const chain of table.chains) for (const { spec } of chain.rules) addSharedKeys(spec, keys);
    this.shared.keepOnly(keys);
  }
}

function addSharedKeys(rule: RuleSpec, keys: Set<string>): void {
  const { matches, target } = rule;
  const add = (own: string | readonly string[] | undefined): void => {
    if (typeof own === "string") keys.add(own);
    else if (own !== undefined) for (const key of own) keys.add(key);
  };
  for (const match of matches) add(matchOf(match).sharedKeys?.(match, rule));
  if (target !== null && target.name !== "chain" && !isVerdict(target))
    add(targetOf(target).sharedKeys?.(target, rule));
}

/** Returns a namespace's tables. Requires `netfilterInit` (ip-tables.ts). */
export function xtOf(ns: NetNs): XtTables {
  return ns.netfilter as XtTables;
}
