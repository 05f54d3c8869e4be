/**
 * The kernel's validation of a table: extensions in the wrong table, at the wrong hook or without their
 * protocol (`checkentry`, xt_check_match, xt_check_target), and loops between chains (mark_source_chains).
 */

import { SysError } from "../../util/errors.ts";
import { conntrackHold } from "./conntrack/conntrack.ts";
import { IPT_INV_PROTO, isVerdict, type RuleSpec } from "./rule-spec.ts";
import type { Chain, Rule, Table } from "./x-tables.ts";
import { forbidHooks, rejectRule, requireTable } from "./xt/checks.ts";
import type { RuleContext } from "./xt/extension.ts";
import { matchOf, modelledRule, targetOf } from "./xt/find.ts";

/** The number of nested jumps that nf_tables rejects. The legacy variant has no limit. */
export const NFT_JUMP_STACK_SIZE = 16;

/** Validates a new rule of a valid table, and the chains that it connects to further hooks. Throws EINVAL, ELOOP or EMLINK. */
export function checkRule({ chain, spec }: Rule): void {
  const { table } = chain;
  const next = jumpTarget(table, spec);
  if (!table.hasSourceMarks && (chain.hook === -1 || next !== undefined)) {
    if (next === undefined) markSourceChains(table);
    else checkTable(table);
    table.hasSourceMarks = true;
  }
  const hooks = chain.hook === -1 ? chain.comeFrom : 1 << chain.hook;
  // The kernel accepts a loop of chains that no hook reaches.
  if (next !== undefined && hooks !== 0) {
    for (const reached of chainsFrom(next)) {
      if ((hooks & ~reached.comeFrom) === 0) continue;
      reached.comeFrom |= hooks;
      for (const rule of reached.rules) checkSpec(rule.spec, table, reached.comeFrom);
    }
    markDepth(next, chain.depth + 1);
  }
  checkSpec(spec, table, hooks);
}

/** Validates all rules and the jumps between chains. Throws EINVAL, ELOOP or EMLINK. */
export function checkTable(table: Table): void {
  markSourceChains(table);
  for (const chain of table.chains)
    for (const rule of chain.rules) checkSpec(rule.spec, table, chain.comeFrom);
}

const jumpTarget = (table: Table, { target }: RuleSpec): Chain | undefined =>
  target?.name === "chain" ? table.chain(target.chain) : undefined;

/** Returns a chain and all that it leads to. Throws ELOOP if the jumps form a cycle. */
function chainsFrom(first: Chain): Iterable<Chain> {
  const isOnPath = new Map<Chain, boolean>();
  const visit = (chain: Chain): void => {
    if (isOnPath.get(chain)) throw new SysError("ELOOP", chain.name);
    if (isOnPath.has(chain)) return;
    isOnPath.set(chain, true);
    for (const { spec } of chain.rules) {
      const next = jumpTarget(chain.table, spec);
      if (next === undefined) continue;
      // Built-in chains cannot be jump targets.
      if (next.hook !== -1) throw new SysError("EINVAL", next.name);
      visit(next);
    }
    isOnPath.set(chain, false);
  };
  visit(first);
  return isOnPath.keys();
}

/** Sets the `depth` of a chain and of those behind it. Throws EMLINK if nf_tables rejects it (nft_chain_validate). */
function markDepth(chain: Chain, depth: number): void {
  if (depth === NFT_JUMP_STACK_SIZE) {
    if (chain.table.ns.kernel.usesNfTables()) throw new SysError("EMLINK", chain.name);
    return;
  }
  chain.depth = Math.max(chain.depth, depth);
  for (const { spec } of chain.rules) {
    const next = jumpTarget(chain.table, spec);
    if (next !== undefined && next.depth <= depth) markDepth(next, depth + 1);
  }
}

/** Sets `comeFrom` and `depth` of each chain. Throws ELOOP if the jumps form a cycle, and EMLINK if they are too deep. */
function markSourceChains({ chains }: Table): void {
  for (const chain of chains) chain.comeFrom = chain.depth = 0;
  for (const chain of chains) {
    if (chain.hook === -1) continue;
    for (const reached of chainsFrom(chain)) reached.comeFrom |= 1 << chain.hook;
    markDepth(chain, 0);
  }
}

function checkSpec(spec: RuleSpec, table: Table, hooks: number): void {
  const proto = (spec.ip.invert & IPT_INV_PROTO) !== 0 ? 0 : spec.ip.proto;
  const ctx: RuleContext = { ns: table.ns, table: table.name, hooks, proto, spec };
  for (const match of spec.matches) matchOf(match).check?.(match, ctx);
  const { target } = spec;
  if (target === null || isVerdict(target)) return;
  if (target.name === "chain") {
    if (table.chain(target.chain)?.hook !== -1) rejectRule(target.chain);
    return;
  }
  const extension = targetOf(target);
  if (extension.table !== undefined) requireTable(ctx, extension.table, target.name);
  if (extension.hooks !== undefined) forbidHooks(ctx, ~extension.hooks, target.name);
  extension.check?.(target, ctx);
}

/**
 * Enables the facilities that a rule needs, such as connection tracking (nf_ct_netns_get) or the log module.
 */
export function enableDependencies(rule: Rule): void {
  const { matches, target } = modelledRule(rule.spec);
  const { table } = rule.chain;
  const { ns } = table;
  if (table.family === "ip6" && ns.ipv6 === null) return;
  conntrackHold(ns, table, table.holds | rule.holds);
  for (const match of matches) matchOf(match).start?.(match, ns);
  if (target !== null && target.name !== "chain" && !isVerdict(target)) targetOf(target).start?.(target, ns);
}
