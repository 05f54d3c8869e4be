/** Compares the rules of a host with those that a program would have written, and puts the missing ones back. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { iptAppend, iptChains, iptInsert, iptNewChain } from "../../engine/ctl/iptables.ts";
import { nftAddRule, nftTransaction } from "../../engine/ctl/nft.ts";
import { type NftChain, nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import type { RuleSpec } from "../../engine/netfilter/rule-spec.ts";
import { type TableKey, type TableName, tableKey, xtOf } from "../../engine/netfilter/x-tables.ts";
import { saveRule } from "../../engine/netfilter/xt/save-rule.ts";
import { EmulatedNetwork } from "../../engine/network.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { tests } from "../../lab/rules/conditions.ts";
import { type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { withOtherBackend } from "../../userland/net/iptables/backend.ts";

export interface MissingRule {
  /** The rule as the program wrote it elsewhere, with the host as its namespace. */
  readonly rule: RuleView;
  /** The rules of its chain there. */
  readonly siblings: readonly RuleView[];
}

/** Where a missing rule belongs. */
export interface Placement {
  readonly rule: RuleView;
  /** The chains that must be created first. */
  readonly newChains: readonly string[];
  /** The 0-based position; null for the end of the chain. */
  readonly index: number | null;
}

/** Stands for the user's rules, and so shows which of its own a program puts before them. */
const PLACEHOLDER = "rules-of-the-user";

/** Returns the namespace of a new machine outside any lab, after `write` has put a program's rules into it. */
export function writtenAfresh(write: (ns: NetNs) => void): NetNs {
  const ns = new EmulatedNetwork(0, { flowCache: false, release: null }).addKernel("reference").initNs;
  for (const table of ["filter", "nat", "ip6 filter", "ip6 nat"] as const)
    for (const { name } of iptChains(ns, table))
      iptAppend(ns, table, name, `-m comment --comment ${PLACEHOLDER}`);
  write(ns);
  return ns;
}

export const allRules = (ns: NetNs, family: IpFamily): RuleView[] =>
  (["mangle", "nat", "filter"] as const).flatMap((stage) => rulesOf(ns, stage, family));

export const chainText = ({ origin, table, chain }: RuleView): string =>
  `${origin.tool === "nft" ? "nft " : origin.family === "ip6" ? "ip6tables " : ""}${table} ${chain}`;

const tableOf = ({ table, origin }: RuleView): TableKey =>
  tableKey(table as TableName, (origin.tool === "iptables" && origin.family) || "ip");

/** The nodes of a cluster share most specifications, and a check compares them all. */
const knownKeys = new WeakMap<RuleSpec, string>();

/** Releases differ in comments, counters and the order of matches. */
function keyOf({ origin }: Pick<RuleView, "origin">): string {
  if (origin.tool === "nft") return origin.rule!.text();
  return knownKeys.getOrInsertComputed(origin.rule!.spec, ({ ip, matches, target }) => {
    const deciding = matches.filter(({ name }) => name !== "comment" && name !== "nfacct");
    return saveRule({ ip, target, matches: deciding.sort((a, b) => (a.name < b.name ? -1 : 1)) });
  });
}

export const identityOf = (rule: RuleView): string => `${chainText(rule)} ${keyOf(rule)}`;

const nftChainOf = (ns: NetNs, { table }: NftChain, name: string): NftChain | undefined =>
  nftOf(ns).find(table.family, table.name)?.chain(name);

const isInOther = ({ origin }: RuleView): boolean =>
  origin.tool === "iptables" && origin.isOtherBackend === true;

const inBackendOf = <T>(rule: RuleView, work: () => T): T =>
  isInOther(rule) ? withOtherBackend(rule.ns, work) : work();

/** Returns the keys of the host's rules in a chain of the same table; undefined if it has no such chain. */
export function keysIn(view: RuleView, name: string): string[] | undefined {
  const { ns, origin } = view;
  return origin.tool === "nft"
    ? nftChainOf(ns, origin.chain, name)?.rules.map((rule) => rule.text())
    : inBackendOf(view, () => xtOf(ns).find(tableOf(view)))
        ?.chain(name)
        ?.rules.map((rule) => keyOf({ origin: { tool: "iptables", rule } }));
}

/** Returns the chain of a rule, and the one that it jumps to. */
export function chainsOf({ chain, origin }: RuleView): string[] {
  const target = origin.tool === "nft" ? origin.rule!.statements.at(-1) : origin.rule!.spec.target;
  return target && "chain" in target && target.chain !== "" ? [chain, target.chain] : [chain];
}

export const hasChains = (rule: RuleView): boolean =>
  chainsOf(rule).every((name) => keysIn(rule, name) !== undefined);

/** Returns the rules of `reference` that `host` lacks, except those of an nftables chain that is gone. */
export function missingRules(host: NetNs, reference: NetNs, family: IpFamily): MissingRule[] {
  const [own, intended] = [allRules(host, family), allRules(reference, family)];
  const present = new Set(own.map(identityOf));
  // A program writes all its rules to one backend of iptables: the one that has most of them.
  const wanted = new Set(own.some(isInOther) ? intended.map(identityOf) : []);
  const kept = own.filter((rule) => wanted.has(identityOf(rule)));
  const isOtherBackend = 2 * kept.filter(isInOther).length > kept.length;
  const onHost = ({ origin, ...rule }: RuleView): RuleView => ({
    ...rule,
    ns: host,
    origin: origin.tool === "iptables" ? { ...origin, isOtherBackend } : origin,
  });
  const isIdle = ({ comment, action, conditions }: RuleView): boolean =>
    comment === PLACEHOLDER || (action === "RETURN" && conditions.length === 0);
  return [...Map.groupBy(intended, chainText).values()].flatMap((siblings) =>
    siblings
      .filter((rule) => !isIdle(rule) && !tests(rule, "opaque") && !present.has(identityOf(rule)))
      .map((rule) => ({ rule: onHost(rule), siblings }))
      .filter(({ rule }) => rule.origin.tool === "iptables" || hasChains(rule)),
  );
}

/** Returns the 0-based position that keeps the program's order, and overtakes no rule of the user without need. */
function positionOf({ rule, siblings }: MissingRule, present: readonly string[]): number {
  const positions = (rules: readonly RuleView[]): number[] =>
    rules.map((one) => present.indexOf(keyOf(one))).filter((i) => i >= 0);
  const later = siblings.slice(rule.number);
  const afterEarlier = Math.max(-1, ...positions(siblings.slice(0, rule.number - 1))) + 1;
  const users = later.findIndex(({ comment }) => comment === PLACEHOLDER);
  const next = positions(users < 0 ? later : later.slice(0, users));
  return next.length > 0 ? Math.min(...next) : users < 0 ? present.length : afterEarlier;
}

export function placementOf(missing: MissingRule): Placement {
  const { rule } = missing;
  const present = keysIn(rule, rule.chain) ?? [];
  const index = positionOf(missing, present);
  const newChains = chainsOf(rule).filter(
    (name) => keysIn(rule, name) === undefined && (name !== rule.chain || rule.hook === -1),
  );
  return { rule, newChains, index: index < present.length ? index : null };
}

/**
 * Adds a rule to its host. Returns its place, and a test of whether a packet may have matched it
 * since. Throws SysError if the kernel rejects it.
 */
export function restore(missing: MissingRule): Placement & { isUsed(): boolean } {
  const { rule, newChains, index: before } = placementOf(missing);
  const { ns, chain, origin } = rule;
  const index = before ?? keysIn(rule, chain)?.length ?? 0;
  if (origin.tool === "nft") {
    const table = { family: origin.chain.table.family, table: rule.table };
    const position = { before: before !== null, handle: null, index: before, replaces: false };
    nftTransaction(ns, () => nftAddRule(ns, table, chain, position, origin.rule!, 0));
    return { rule, newChains: [], index: before, isUsed: () => true };
  }
  const table = tableOf(rule);
  return inBackendOf(rule, () => {
    for (const name of newChains) iptNewChain(ns, table, name);
    const added = iptInsert(ns, table, chain, origin.rule!.spec, index);
    return { rule, newChains, index: before, isUsed: () => added.packets > 0 };
  });
}

/** The rules that a program would have written on a machine. */
export interface WrittenRules {
  readonly program: string;
  /** A namespace that has those rules. */
  readonly ns: NetNs;
  /** Selects the rules that apply to the machine. Default: all. */
  readonly applies?: (rule: RuleView) => boolean;
  /** A setting that a dump does not show, as a sentence. The rules that it adds are restored only if a request needs them. */
  readonly assumption?: string;
}
