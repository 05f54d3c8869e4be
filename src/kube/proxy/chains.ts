/** Keeps a program's iptables chains as it wants them, and leaves all others alone. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import {
  iptAppend,
  iptDeleteUnusedChains,
  iptFlush,
  iptHas,
  iptInsert,
  iptSetRules,
  iptSpec,
  iptTransaction,
  iptTrustedTransaction,
} from "../../engine/ctl/iptables.ts";
import { splitArgs } from "../../engine/iptables-cli/restore.ts";
import type { RuleSpec } from "../../engine/netfilter/rule-spec.ts";
import { type Table, xtOf } from "../../engine/netfilter/x-tables.ts";

/** The rules of each chain, without `-A CHAIN`. */
export type Chains = Map<string, string[]>;

/** The rules of a chain, as text and in the engine's form. */
export interface ParsedChain<Rule> {
  readonly name: string;
  readonly texts: string[];
  readonly rules: Rule[];
}

export function parseChains<Rule>(chains: Chains, parse: (text: string) => Rule): ParsedChain<Rule>[] {
  const parsed: ParsedChain<Rule>[] = [];
  chains.forEach((texts, name) => void parsed.push({ name, texts, rules: texts.map(parse) }));
  return parsed;
}

/** Reports whether a chain is as it was last written, and the kernel still has that many rules in it. */
export const isCurrent = <Rule>(
  chain: Pick<ParsedChain<Rule>, "texts">,
  written: ParsedChain<Rule> | undefined,
  length: number | undefined,
): boolean =>
  length === chain.texts.length &&
  (written === chain ||
    (written?.texts.length === length && written.texts.every((text, i) => text === chain.texts[i])));

/** Parses iptables chains, and returns them by name. */
export const parseTable = (ns: NetNs, chains: Chains): Map<string, ParsedChain<RuleSpec>> =>
  new Map(parseChains(chains, (text) => iptSpec(ns, splitArgs(text))).map((chain) => [chain.name, chain]));

/** A rule in a built-in chain. */
export interface Jump {
  readonly from: string;
  readonly rule: string;
  /** True if it is inserted at the top, and not appended. */
  readonly isFirst?: boolean;
}

export const comment = (text: string): string => `-m comment --comment "${text}"`;

/**
 * Reports whether the user has no rule in a program's chains, and no jump to them beside the program's `jumps`. Only such
 * a rule can make the program's own invalid.
 */
function isUntouched(table: Table, owned: ReadonlyMap<string, unknown>, jumps: number): boolean {
  const edited = table.chains.filter(({ isEdited }) => isEdited);
  const entries = edited.flatMap(({ rules }) =>
    rules.filter(({ spec: { target } }) => target?.name === "chain" && owned.has(target.chain)),
  );
  return entries.length === jumps && !edited.some(({ name }) => owned.has(name));
}

export class OwnedChains {
  private readonly ns: NetNs;
  private readonly table: "filter" | "nat" | "mangle";
  private written: ReadonlyMap<string, ParsedChain<RuleSpec>> = new Map();

  constructor(ns: NetNs, table: "filter" | "nat" | "mangle") {
    this.ns = ns;
    this.table = table;
  }

  /**
   * Writes the chains and adds the missing jumps, in one transaction. Unless `isFull` is set, a chain that has not
   * changed keeps its rules and counters. Earlier chains that are no longer wanted are deleted.
   */
  write(chains: Chains, jumps: readonly Jump[], isFull: boolean): void {
    const present = xtOf(this.ns).table(this.table);
    const parsed = new Map<string, ParsedChain<RuleSpec>>();
    for (const [name, texts] of chains) {
      const old = isFull ? undefined : this.written.get(name);
      const isKept = old !== undefined && isCurrent({ texts }, old, present.chain(name)?.rules.length);
      parsed.set(
        name,
        isKept ? old : { name, texts, rules: texts.map((text) => iptSpec(this.ns, splitArgs(text))) },
      );
    }
    this.writeParsed(parsed, jumps, isFull);
  }

  /** Reports whether the jumps exist, and no other program has changed the chains since the last write. */
  isIntact(jumps: readonly Jump[]): boolean {
    const present = xtOf(this.ns).table(this.table);
    const isKept = ({ name, texts }: ParsedChain<RuleSpec>): boolean => {
      const chain = present.chain(name);
      return chain?.rules.length === texts.length && !chain.isEdited;
    };
    return (
      [...this.written.values()].every(isKept) &&
      jumps.every(({ from, rule }) => iptHas(this.ns, this.table, from, splitArgs(rule)))
    );
  }

  /** Like {@link write}, for rules that several nodes share. */
  writeParsed(
    chains: ReadonlyMap<string, ParsedChain<RuleSpec>>,
    jumps: readonly Jump[],
    isFull: boolean,
  ): void {
    const [ns, table, written] = [this.ns, this.table, this.written];
    const present = xtOf(ns).table(table);
    const missing = jumps.filter(({ from, rule }) => !iptHas(ns, table, from, splitArgs(rule)));
    const isTrusted = !isFull && missing.length === 0 && isUntouched(present, chains, jumps.length);
    (isTrusted ? iptTrustedTransaction : iptTransaction)(ns, table, () => {
      const stale = [...written.keys()].filter(
        (name) => !chains.has(name) && present.chain(name) !== undefined,
      );
      const changed = [...chains.values()].filter(
        (chain) =>
          isFull || !isCurrent(chain, written.get(chain.name), present.chain(chain.name)?.rules.length),
      );
      iptSetRules(present, changed);
      for (const { from, rule, isFirst } of missing)
        (isFirst ? iptInsert : iptAppend)(ns, table, from, splitArgs(rule));
      for (const name of stale) iptFlush(ns, table, name);
      // A rule of the user's can still jump to a stale chain.
      iptDeleteUnusedChains(present, stale);
    });
    this.written = chains;
  }
}
