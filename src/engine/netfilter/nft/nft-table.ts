/**
 * A namespace's nf_tables tables, chains, rules and counters, as data (net/netfilter/nf_tables_api.c).
 * ctl/nft.ts edits them, and base chains are registered on commit.
 */

import type { Hook } from "../../core/hooks.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import { conntrackHold } from "../conntrack/conntrack.ts";
import type { Holds } from "../conntrack/holds.ts";
import type { NftChainIndex } from "./nft-chain-index.ts";
import type { NftExpr } from "./nft-compile.ts";
import { objectHolds } from "./nft-holds.ts";
import type { NftObject, NftObjectKind } from "./nft-object.ts";
import type { NftStatement } from "./nft-rule.ts";
import type { NftSet } from "./nft-set.ts";

export type NftFamily = "ip" | "inet" | "ip6" | "arp" | "bridge" | "netdev";
export type NftChainType = "filter" | "nat" | "route";

/** Device hooks, numbered after the IP hooks. */
export const NFT_INGRESS = 5;
export const NFT_EGRESS = 6;

/** A named or anonymous counter. */
export class NftCounter {
  readonly name: string;
  readonly handle: number;
  readonly comment: string;
  packets: number;
  bytes: number;

  constructor(name: string, packets: number, bytes: number, handle = 0, comment = "") {
    this.name = name;
    this.packets = packets;
    this.bytes = bytes;
    this.handle = handle;
    this.comment = comment;
  }
}

export interface NftRule {
  readonly handle: number;
  readonly statements: readonly NftStatement[];
  /** Returns the rule as `nft --stateless list` prints it, for traces. */
  text(): string;
  readonly comment: string;
  /** What the rule keeps switched on. It is known once the rule is in a chain. */
  readonly holds?: Holds;
}

export interface NftBase {
  readonly type: NftChainType;
  /** NF_INET_*, {@link NFT_INGRESS} or {@link NFT_EGRESS}. */
  readonly hook: Hook;
  readonly priority: number;
  /** The devices of an `ingress` or `egress` chain. */
  readonly devices: readonly NetDevice[];
}

export class NftChain {
  readonly table: NftTable;
  name: string;
  readonly handle: number;
  /** Null for a regular chain, which only jumps can reach. */
  base: NftBase | null;
  readonly comment: string;
  /** Whether the chain belongs to one rule, as in `jump { drop; }` (NFT_CHAIN_BINDING). */
  isAnonymous = false;
  drops = false;
  rules: readonly NftRule[] = [];
  /** The rules as compiled for IPv4, or null if they must be recompiled. */
  program: readonly (readonly NftExpr[])[] | null = null;
  /** The rule index, if the chain is long enough to need one. */
  index: Pick<NftChainIndex, "nextIndexed" | "nextUnindexed"> | null = null;
  /** The same for IPv6. */
  program6: NftChain["program"] = null;
  index6: NftChain["index"] = null;
  /** For frames that are not IP. */
  linkProgram: NftChain["program"] = null;

  constructor(table: NftTable, name: string, handle: number, base: NftBase | null, comment = "") {
    this.comment = comment;
    this.table = table;
    this.name = name;
    this.handle = handle;
    this.base = base;
  }
}

/** Finds the items of a list by name, because kube-proxy has thousands of chains and sets. A new list is indexed again. */
class NameIndex<T extends { readonly name: string }> {
  private list: readonly T[] = [];
  private byName = new Map<string, T>();

  of(list: readonly T[]): Map<string, T> {
    if (this.list !== list) this.byName = new Map(list.map((item) => [item.name, item]));
    this.list = list;
    return this.byName;
  }

  append(list: readonly T[], item: T): void {
    this.of(list).set(item.name, item);
    (list as T[]).push(item);
  }
}

export class NftTable {
  readonly family: NftFamily;
  readonly name: string;
  readonly handle: number;
  readonly comment: string;
  chains: readonly NftChain[] = [];
  counters: readonly NftCounter[] = [];
  objects: readonly NftObject[] = [];
  sets: readonly NftSet[] = [];
  /** Table flags. The chains of a `dormant` table are not registered. */
  flags = "";
  /** True while a transaction validates only at its end (NFT_VALIDATE_NEED). */
  isValidatedLater = false;
  /**
   * For each base chain, the greatest jump level of each chain that it may reach. It is null unless the table is known to
   * be valid.
   */
  jumpLevels: Map<NftChain, Map<NftChain, number>> | null = null;
  /** Whether single rules were ever added. Otherwise one program wrote all its chains. */
  isEdited = false;
  /** All that its rules have ever held, which ends the search for what they hold now. */
  mayHold: Holds = 0;
  private lastHandle = 0;
  private readonly chainNames = new NameIndex<NftChain>();
  private readonly setNames = new NameIndex<NftSet>();

  constructor(family: NftFamily, name: string, handle: number, comment = "") {
    this.comment = comment;
    this.family = family;
    this.name = name;
    this.handle = handle;
  }

  chain(name: string): NftChain | undefined {
    return this.chainNames.of(this.chains).get(name);
  }

  addChain(chain: NftChain): void {
    this.chainNames.append(this.chains, chain);
  }

  renameChain(chain: NftChain, name: string): void {
    this.chainNames.of(this.chains).set(name, chain).delete(chain.name);
    chain.name = name;
  }

  addSet(set: NftSet): void {
    this.setNames.append(this.sets, set);
  }

  counter(name: string): NftCounter | undefined {
    return this.counters.find((counter) => counter.name === name);
  }

  object(kind: NftObjectKind, name: string): NftObject | undefined {
    return this.objects.find((one) => one.kind === kind && one.name === name);
  }

  set(name: string): NftSet | undefined {
    return this.setNames.of(this.sets).get(name);
  }

  /** What its rules and objects keep switched on, even if the table is dormant. */
  get holds(): Holds {
    let holds = 0;
    for (const { rules } of this.chains)
      for (let i = 0; i < rules.length && holds !== this.mayHold; i++) holds |= rules[i].holds ?? 0;
    for (const { kind } of this.objects) holds |= objectHolds(this.family, kind);
    return holds;
  }

  /** Deletes the anonymous chains of rules that are being deleted. */
  unbindChains(rules: readonly NftRule[]): void {
    const bound = new Set<NftChain>();
    for (const { statements } of rules)
      for (const one of statements)
        if (one.kind === "verdict" && one.bound !== undefined) bound.add(one.bound);
    if (bound.size > 0) this.chains = this.chains.filter((chain) => !bound.has(chain));
  }

  /** Adds an empty anonymous chain. It has no effect until a rule jumps to it. */
  addAnonymousChain(): NftChain {
    const handle = this.allocHandle();
    let id = handle;
    while (this.chain(`__chain${id}`) !== undefined) id++;
    const chain = new NftChain(this, `__chain${id}`, handle, null);
    chain.isAnonymous = true;
    this.chains = [...this.chains, chain];
    return chain;
  }

  allocHandle(): number {
    return ++this.lastHandle;
  }
}

/** A snapshot of all tables, for rollback. */
interface NftSnapshot {
  readonly tables: readonly NftTable[];
  readonly parts: readonly {
    readonly chains: readonly NftChain[];
    readonly counters: readonly NftCounter[];
    readonly objects: readonly NftObject[];
    readonly flags: string;
    readonly contents: readonly {
      readonly name: string;
      readonly base: NftBase | null;
      readonly rules: readonly NftRule[];
      readonly count: number;
      readonly drops: boolean;
    }[];
    readonly sets: readonly NftSet[];
    readonly undoElements: readonly (() => void)[];
  }[];
}

/** Registers a base chain on a device, or else at its IP hook. Returns a function that unregisters it. */
export type NftRegisterChain = (ns: NetNs, chain: NftChain, dev: NetDevice | null) => () => void;

/** Returns the devices on which a base chain is registered, or only null for an IP hook. */
function placesOf({ base }: NftChain): readonly (NetDevice | null)[] {
  return base!.hook >= NFT_INGRESS ? base!.devices : [null];
}

/** The chains and rules to return to after jumps. A nested evaluation, as for a `reject` reply, pushes on top. */
class JumpStack {
  readonly chains: NftChain[] = [];
  readonly rules: number[] = [];
  top = 0;
}

export class NftTables {
  readonly ns: NetNs;
  readonly jumpStack = new JumpStack();
  tables: readonly NftTable[] = [];
  /** What the committed tables keep switched on. */
  holds: Holds = 0;
  private lastHandle = 0;
  private readonly start: NftRegisterChain;
  private readonly running = new Map<NftChain, Map<NetDevice | null, () => void>>();

  constructor(ns: NetNs, start: NftRegisterChain) {
    this.ns = ns;
    this.start = start;
  }

  find(family: NftFamily, name: string): NftTable | undefined {
    return this.tables.find((table) => table.family === family && table.name === name);
  }

  allocHandle(): number {
    return ++this.lastHandle;
  }

  snapshot(): NftSnapshot {
    const parts = this.tables.map(({ chains, counters, objects, flags, sets }) => {
      const contents = chains.map(({ name, base, rules, drops }) => ({
        name,
        base,
        rules,
        count: rules.length,
        drops,
      }));
      return {
        chains: [...chains],
        counters,
        objects,
        flags,
        contents,
        sets: [...sets],
        undoElements: sets.map(({ store }) => store.checkpoint()),
      };
    });
    return { tables: this.tables, parts };
  }

  /** Rolls back to a snapshot. Handles that were allocated since then are not reused. */
  restore(state: NftSnapshot): void {
    this.tables = state.tables;
    state.parts.forEach(({ chains, counters, objects, flags, contents, sets, undoElements }, i) => {
      const table = this.tables[i];
      table.objects = objects;
      table.flags = flags;
      table.chains = chains;
      table.counters = counters;
      table.sets = sets;
      for (const undo of undoElements) undo();
      contents.forEach(({ name, base, rules, count, drops }, at) => {
        chains[at].name = name;
        chains[at].base = base;
        chains[at].rules = rules.length === count ? rules : rules.slice(0, count);
        chains[at].drops = drops;
      });
    });
  }

  /** Activates all changes (nf_tables_commit). */
  commit(): void {
    this.ns.kernel.invalidateFlows();
    this.ns.onRulesChanged?.();
    conntrackHold(
      this.ns,
      this,
      this.tables.reduce((all, { holds }) => all | holds, 0),
    );
    const active = this.tables.filter(({ flags }) => !flags.includes("dormant"));
    for (const table of active)
      for (const chain of table.chains) chain.program = chain.program6 = chain.linkProgram = null;
    const chains = active.flatMap((table) => table.chains.filter(({ base }) => base !== null));
    for (const [chain, stops] of this.running) {
      for (const [dev, stop] of stops) {
        if (chains.includes(chain) && placesOf(chain).includes(dev)) continue;
        stop();
        stops.delete(dev);
      }
      if (stops.size === 0) this.running.delete(chain);
    }
    for (const chain of chains) {
      const stops = this.running.getOrInsert(chain, new Map());
      for (const dev of placesOf(chain)) if (!stops.has(dev)) stops.set(dev, this.start(this.ns, chain, dev));
    }
  }

  /** Takes a device that leaves the namespace out of chains and flowtables (nft_netdev_event, nft_flowtable_event). */
  unregistering(dev: NetDevice): void {
    const others = (devices: readonly NetDevice[]): NetDevice[] => devices.filter((one) => one !== dev);
    for (const table of this.tables) {
      table.objects = table.objects.map((one) =>
        one.devices ? { ...one, devices: others(one.devices) } : one,
      );
      const hooked = table.chains.filter(({ base }) => base?.devices.includes(dev));
      for (const chain of hooked) {
        chain.base = { ...chain.base!, devices: others(chain.base!.devices) };
        if (chain.base.devices.length > 0 || this.ns.kernel.nftUpdatesChainDevices) continue;
        table.chains = table.chains.filter((one) => one !== chain);
        table.unbindChains(chain.rules);
      }
      if (hooked.length > 0) this.commit();
    }
  }
}

/** Returns a namespace's nf_tables state. Requires `nftInit` (nft-chain.ts). */
export function nftOf(ns: NetNs): NftTables {
  return ns.nft as NftTables;
}
