/**
 * Compiles nf_tables statements into expressions, which all share one object shape (nf_tables_newexpr in
 * nf_tables_api.c).
 */

import type { IpFamily } from "../../wire/ip-address.ts";
import { NF_NAT_RANGE_PROTO_SPECIFIED } from "../nat/nat-range.ts";
import { type CompiledTarget, compileXtTarget } from "../xt/run.ts";
import type { NatTarget } from "../xt/target/nat.ts";
import type { ExtensionTarget } from "../xt/targets.ts";
import { NftChainIndex } from "./nft-chain-index.ts";
import { NftDynamic, NftDynamicLookup } from "./nft-dynamic.ts";
import { NftElementStore } from "./nft-element-store.ts";
import { statementsFor, targetFor } from "./nft-family.ts";
import { IP6_MAX, type NftRange6 } from "./nft-interval.ts";
import { linkStatements } from "./nft-link-rules.ts";
import { NftNames } from "./nft-names.ts";
import type { NftMatch, NftOp, NftRange, NftRight, NftStatement, NftVerdictName } from "./nft-rule.ts";
import { L_MAC, type Selector } from "./nft-selector.ts";
import { type NftData, type NftSetLookup, setOf } from "./nft-set.ts";
import type { NftChain, NftCounter, NftTable } from "./nft-table.ts";
import { NftAddressMatch, NftConstant, NftMacMatch, type NftTest } from "./nft-test.ts";

/** Expression kinds. */
export const X_RANGES = 1;
/** Matches if any bit of `value` is set. */
export const X_BITS = 2;
export const X_PAIR = 3;
export const X_IIFNAME = 4;
export const X_OIFNAME = 5;
export const X_COUNTER = 6;
export const X_TARGET = 7;
export const X_SET_MARK = 8;
export const X_SET_CT_MARK = 9;
export const X_SET_FIELD = 10;
export const X_LOOKUP = 11;
export const X_VMAP = 12;
export const X_OBJECTS = 13;
export const X_TEST = 14;
export const X_ACCEPT = 15;
export const X_DROP = 16;
export const X_RETURN = 17;
export const X_JUMP = 18;
const X_GOTO = 19;

/** The kinds that compare selectors with constants. */
export const COMPARISONS: ReadonlySet<number> = new Set([X_RANGES, X_BITS, X_PAIR]);
/** The kinds that only decide whether their rule goes on. */
export const CONDITIONS: ReadonlySet<number> = new Set([
  ...COMPARISONS,
  X_IIFNAME,
  X_OIFNAME,
  X_LOOKUP,
  X_OBJECTS,
  X_TEST,
]);

const VERDICTS: Readonly<Record<NftVerdictName, number>> = {
  accept: X_ACCEPT,
  drop: X_DROP,
  return: X_RETURN,
  jump: X_JUMP,
  goto: X_GOTO,
  // Used only in verdict maps. A `continue` statement ends its rule instead.
  continue: 0,
};

const MAX = 0xffffffff;
const NO_RANGES = new Uint32Array(0);

export class NftExpr {
  readonly kind: number;
  selector: Selector | null = null;
  /** Pairs of inclusive lower and upper bounds. */
  ranges: Uint32Array = NO_RANGES;
  negate = false;
  value = 0;
  second: Selector | null = null;
  secondValue = 0;
  names: NftNames | null = null;
  counter: NftCounter | null = null;
  target: CompiledTarget | null = null;
  chain: NftChain | null = null;
  /** The fields that form the lookup key. */
  keys: readonly Selector[] = [];
  store: NftElementStore | null = null;
  /** Returns the verdict, counter or target that the value of a map element stands for. */
  mapped: ((data: NftData) => NftExpr) | null = null;
  test: NftTest | null = null;

  constructor(kind: number) {
    this.kind = kind;
  }
}

/** Compiles the rules of a chain for the packets of one family. A rule ends at its first statement for the other one. */
export function compileRules(chain: NftChain, family: IpFamily): readonly (readonly NftExpr[])[] {
  const never = testExpr(new NftConstant(false));
  return chain.rules.map(({ statements }) => {
    const exprs = statements
      .slice(0, statementsFor(statements, family))
      .map((one) => compile(chain, one, family));
    return exprs.length === statements.length ? exprs : exprs.concat(never);
  });
}

/** Stores the compiled rules and their index in the chain. */
export function compileChain(chain: NftChain, family: IpFamily = 4): readonly (readonly NftExpr[])[] {
  const program = compileRules(chain, family);
  const index = NftChainIndex.of(program.map((rule) => rule.slice(0, comparisonsOf(rule))));
  if (family === 4) [chain.program, chain.index] = [program, index];
  else [chain.program6, chain.index6] = [program, index];
  return program;
}

/** Stores the compiled rules for frames that are not IP in the chain. */
export function compileLinkChain(chain: NftChain): readonly (readonly NftExpr[])[] {
  chain.linkProgram = chain.rules.map(({ statements }) =>
    linkStatements(statements).map((one) => compile(chain, one, 4)),
  );
  return chain.linkProgram;
}

/** Returns the number of leading expressions that have no side effects. */
function comparisonsOf(rule: readonly NftExpr[]): number {
  const acts = rule.findIndex(({ kind }) => kind > X_OIFNAME && kind !== X_LOOKUP);
  return acts < 0 ? rule.length : acts;
}

function compile(chain: NftChain, statement: NftStatement, family: IpFamily): NftExpr {
  switch (statement.kind) {
    case "match":
      return compileMatch(statement);
    case "counter":
      return counterExpr(statement.counter);
    case "object":
      return counterExpr(chain.table.counter(statement.name)!);
    case "verdict":
      return statement.verdict === "continue"
        ? testExpr(new NftConstant(false))
        : verdictExpr(chain.table, statement);
    case "set":
      return compileSet(chain.table, statement);
    case "dynamic":
      return testExpr(
        new NftDynamic(setOf(chain.table, statement.use)!, statement.use.keys, statement.change),
      );
    case "lookup": {
      const set = setOf(chain.table, statement.use);
      if (set?.updatedByPackets || set?.spec.life)
        return testExpr(new NftDynamicLookup(set, statement.use.keys, statement.negate));
      const expr = useExpr(X_LOOKUP, chain.table, statement.use);
      expr.negate = statement.negate;
      return expr;
    }
    case "vmap":
      return useExpr(X_VMAP, chain.table, statement.use, (data) =>
        verdictExpr(chain.table, data as NftVerdict),
      );
    case "objects":
      return useExpr(X_OBJECTS, chain.table, statement.use, (data) =>
        compile(chain, data as NftData & { kind: "object" }, family),
      );
    case "nat":
      return compileNat(chain.table, statement);
    case "notrack":
      return targetExpr({ name: "NOTRACK" });
    case "named": {
      const { test, offer } = chain.table.object(statement.object, statement.name)!;
      return offer === null ? testExpr(test) : targetExpr(targetFor({ name: "SYNPROXY", ...offer }, family));
    }
    case "test":
      return testExpr(statement.test);
    default:
      return targetExpr(targetFor(statement.target, family));
  }
}

function compileSet(table: NftTable, statement: NftStatement & { kind: "set" }): NftExpr {
  const { selector, value, from, map } = statement;
  const kind = selector.type !== "mark" || selector.proto !== "" ? X_SET_FIELD : X_SET_MARK;
  const expr = useExpr(selector.text === "ct mark" ? X_SET_CT_MARK : kind, table, map);
  expr.value = value;
  expr.selector = from;
  if (kind === X_SET_FIELD) expr.second = selector;
  return expr;
}

/** Compiles a NAT statement. With a map, each element gets its own target. */
function compileNat(table: NftTable, statement: NftStatement & { kind: "nat" }): NftExpr {
  const { map } = statement;
  const target: NatTarget = statement.isPrefix ? { ...statement.target, name: "NETMAP" } : statement.target;
  const expr = useExpr(X_TARGET, table, map, (data) => targetExpr(mappedNat(target, data)));
  expr.target = compileXtTarget(target);
  return expr;
}

function mappedNat(target: NatTarget, data: NftData): NatTarget {
  if (data.kind !== "values") return target;
  const [addr, port] = data.values;
  const ports =
    port === undefined
      ? {}
      : { minPort: port, maxPort: port, flags: target.flags | NF_NAT_RANGE_PROTO_SPECIFIED };
  return { ...target, minAddr: addr | 0, maxAddr: (data.last ?? addr) | 0, ...ports };
}

type NftVerdict = Extract<NftData, { kind: "verdict" }>;

function verdictExpr(table: NftTable, { verdict, chain }: NftVerdict): NftExpr {
  const expr = new NftExpr(VERDICTS[verdict]);
  expr.chain = table.chain(chain) ?? null;
  return expr;
}

/** A map's value is compiled when a packet first selects it, so that a change of a large map stays cheap. */
function useExpr(
  kind: number,
  table: NftTable,
  use: NftSetLookup | null,
  compileData?: (data: NftData) => NftExpr,
): NftExpr {
  const expr = new NftExpr(kind);
  if (use === null) return expr;
  expr.keys = use.keys;
  expr.store = setOf(table, use)?.store ?? new NftElementStore();
  if (compileData === undefined) return expr;
  const compiled = new Map<NftData, NftExpr>();
  expr.mapped = (data) => compiled.get(data) ?? compiled.set(data, compileData(data)).get(data)!;
  return expr;
}

function counterExpr(counter: NftCounter): NftExpr {
  const expr = new NftExpr(X_COUNTER);
  expr.counter = counter;
  return expr;
}

function testExpr(test: NftTest): NftExpr {
  const expr = new NftExpr(X_TEST);
  expr.test = test;
  return expr;
}

function targetExpr(target: ExtensionTarget): NftExpr {
  const expr = new NftExpr(X_TARGET);
  expr.target = compileXtTarget(target);
  return expr;
}

/** Reports whether the selector's value is a bit mask. */
export function isFlags({ type }: Selector): boolean {
  return type === "ct_state" || type === "ct_status" || type === "tcp_flag";
}

function compileMatch({ selector, op, right, also }: NftMatch): NftExpr {
  if (right.kind === "addresses") {
    const [[value]] = right.ranges;
    // Each ordering is a range from one end, or the opposite of one.
    const bounded: NftRange6 = op === "<=" || op === ">" ? [0n, value] : [value, IP6_MAX];
    const negate = op === "!=" || op === "<" || op === ">";
    return testExpr(new NftAddressMatch(selector, /[<>]/.test(op) ? [bounded] : right.ranges, negate));
  }
  if (selector.load === L_MAC && right.kind === "names")
    return testExpr(new NftMacMatch(selector.off, right.names, op === "!="));
  if (right.kind === "names") {
    const expr = new NftExpr(selector.text === "iifname" ? X_IIFNAME : X_OIFNAME);
    expr.names = new NftNames(right.names);
    expr.negate = op === "!=";
    return expr;
  }
  const bits = right.kind === "value" && isFlags(selector) && (op === "" || op === "!");
  const expr = new NftExpr(bits ? X_BITS : also === null ? X_RANGES : X_PAIR);
  expr.selector = selector;
  expr.negate = op === "!=" || op === "!";
  expr.second = also?.selector ?? null;
  expr.secondValue = also?.value ?? 0;
  if (right.kind === "value") expr.value = right.value;
  if (!bits) expr.ranges = Uint32Array.from(rangesOf(op, right).flat());
  return expr;
}

function rangesOf(op: NftOp, right: Exclude<NftRight, { kind: "names" | "addresses" }>): readonly NftRange[] {
  if (right.kind === "set") return right.ranges;
  if (right.kind !== "value") return [right.range];
  const { value } = right;
  if (op === "<") return value === 0 ? [] : [[0, value - 1]];
  if (op === "<=") return [[0, value]];
  if (op === ">") return value === MAX ? [] : [[value + 1, MAX]];
  return [[value, op === ">=" ? MAX : value]];
}
