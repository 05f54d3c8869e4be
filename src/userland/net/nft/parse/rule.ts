/** Parses an nft(8) rule into statements and their source locations (src/parser_bison.y). */

import type { NetNs } from "../../../../engine/core/net-ns.ts";
import { CT_LOADS } from "../../../../engine/netfilter/nft/nft-load-ct.ts";
import type { NftStatement, NftVerdictName } from "../../../../engine/netfilter/nft/nft-rule.ts";
import type { NftType, Selector } from "../../../../engine/netfilter/nft/nft-selector.ts";
import type { NftSetLookup } from "../../../../engine/netfilter/nft/nft-set.ts";
import { NftCounter, type NftFamily } from "../../../../engine/netfilter/nft/nft-table.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { evaluate, familyOf, type RuleContext } from "../evaluate.ts";
import { Cursor, NftTextError, type SourceLocation, span, type Token, tokenize } from "../tokens.ts";
import { readValue } from "../values.ts";
import { readDynamic } from "./dynamic.ts";
import { readFib } from "./fib.ts";
import { readLog, readReject } from "./log-reject.ts";
import { readDscpSet, readMangle, readMarkBits } from "./mangle.ts";
import { readFlagsOf, readMask } from "./mask.ts";
import { moreKeys, type ParsedKeys, readKeys, readMatch, readSelector, startsSelector } from "./match.ts";
import { readNamed } from "./named.ts";
import { readNat } from "./nat.ts";
import { readForeign } from "./non-ip.ts";
import { readOpaque } from "./opaque.ts";
import { VERDICTS } from "./set.ts";
import { type NamedUse, readUse } from "./set-use.ts";
import { readState } from "./state.ts";

export interface ParsedRule {
  readonly statements: readonly NftStatement[];
  /** The location reported for a kernel error in each statement. */
  readonly locations: readonly SourceLocation[];
  readonly comment: string;
  /** Number of anonymous sets. */
  readonly sets: number;
  /** Named sets that the rule references. */
  readonly uses: readonly NamedUse[];
  /** The rules of its anonymous chains, each with the verdict that jumps to them. */
  readonly chains: readonly { readonly verdict: NftStatement; readonly rules: readonly ParsedRule[] }[];
  readonly location: SourceLocation;
}

/** A parsed statement. */
export interface ParsedStatement {
  readonly statement: NftStatement;
  /** Location for error messages: the selector, verdict or name. */
  readonly location: SourceLocation;
}

/** Parses a rule. `readChain` parses the block of an anonymous chain. */
export function readRule(
  ns: NetNs,
  family: NftFamily,
  cursor: Cursor,
  readChain: () => readonly ParsedRule[],
): ParsedRule {
  const first = cursor.token;
  const context: RuleContext = {
    family,
    entries: [],
    network: false,
    network6: false,
    transport: null,
    uses: [],
    sets: 0,
  };
  let chains: ParsedRule["chains"] = [];
  let terminal: SourceLocation | null = null;
  while (!cursor.atEnd && !cursor.is("}") && !(cursor.is("comment") && context.entries.length > 0)) {
    const start = cursor.token;
    const read = isForeign(family) ? readForeign(cursor) : readStatement(ns, context, cursor);
    const all = span(start, cursor.last);
    if (terminal !== null)
      throw new NftTextError("Statement after terminal statement has no effect", all, terminal);
    const echo = impliedEcho(context, read);
    if (echo !== null) evaluate(context, readStatement(ns, context, new Cursor(tokenize(echo))));
    evaluate(context, read);
    if (startsChain(read.statement)) chains = [...chains, { verdict: read.statement, rules: readChain() }];
    else if (isTerminal(read.statement)) terminal = all;
  }
  if (context.entries.length === 0) cursor.unexpected();
  const location = span(first, cursor.last);
  const comment = cursor.take("comment") ? cursor.comment() : "";
  const entries = context.entries;
  return {
    statements: entries.map(({ statement }) => statement),
    locations: entries.map((read) => read.location),
    comment,
    sets:
      context.sets +
      entries.filter(({ statement }) => statement.kind === "match" && isSet(statement.right)).length,
    uses: context.uses,
    chains,
    location,
  };
}

/** Returns the ICMP type match that a match implies, or null: only echo messages have an ID and a sequence number. */
function impliedEcho({ entries }: RuleContext, { statement }: ParsedStatement): string | null {
  if (statement.kind !== "match" || !/^icmp(v6)? (id|sequence)$/.test(statement.selector.text)) return null;
  const type = `${statement.selector.proto} type`;
  const isGiven = entries.some(({ statement: one }) => one.kind === "match" && one.selector.text === type);
  return isGiven ? null : `${type} { echo-reply, echo-request }`;
}

function isSet(right: { readonly kind: string; readonly isSet?: boolean; readonly form?: string }): boolean {
  return (right.form ?? right.kind) === "set" || right.isSet === true;
}

function startsChain(one: NftStatement): boolean {
  return one.kind === "verdict" && one.chain === "" && (one.verdict === "jump" || one.verdict === "goto");
}

function isTerminal(statement: NftStatement): boolean {
  const { kind } = statement;
  if (kind === "test" || kind === "target") return /^(reject|queue) /.test(statement.text);
  return kind === "verdict" || kind === "reject" || kind === "nat";
}

/** Reports whether a family is non-IP. Its rules are stored verbatim. */
function isForeign(family: NftFamily): boolean {
  return family === "arp" || family === "bridge";
}

function readStatement(ns: NetNs, context: RuleContext, cursor: Cursor): ParsedStatement {
  const start = cursor.token;
  const change = readMangle(ns, cursor);
  if (change !== null) return { statement: change, location: start };
  const named = readNamed(ns, context, cursor);
  if (named !== null) return named;
  const state = readState(cursor);
  if (state !== null)
    return {
      statement: { kind: "test", text: state.text, test: state.make(), proto: "" },
      location: start,
    };
  if (cursor.take("fib")) return { statement: readFib(ns, cursor), location: start };
  const dynamic = readDynamic(context, cursor);
  if (dynamic !== null) return dynamic;
  if (startsSelector(cursor)) return readExpression(ns, context, cursor);
  const first = cursor.token;
  if (first.kind !== "word") cursor.unexpected();
  cursor.next();
  const nat = readNat(ns, context, cursor, first);
  if (nat !== null) return { statement: nat, location: first };
  if (VERDICTS.has(first.text)) return readVerdict(cursor, first);
  switch (first.text) {
    case "counter":
      return readCounter(ns, context, cursor, first);
    case "log":
      return { statement: readLog(cursor, first), location: first };
    case "reject":
      return { statement: readReject(context, cursor, first), location: first };
    case "opaque":
      return { statement: readOpaque(cursor), location: first };
    case "notrack":
      return { statement: { kind: "notrack" }, location: first };
    case "comment":
      throw new NftTextError("syntax error, unexpected comment", first);
    default:
      if (cursor.atEnd) cursor.unexpected();
      throw new NftTextError("No symbol type information", first);
  }
}

function readExpression(ns: NetNs, context: RuleContext, cursor: Cursor): ParsedStatement {
  const read = readSelector(cursor, familyOf(context));
  const keys = moreKeys(cursor, read.selector, read.location);
  if (cursor.take("vmap")) {
    const use = readUse(ns, context, cursor, keys, "verdict");
    return { statement: { kind: "vmap", use }, location: keys.location };
  }
  if (keys.keys.length > 1 || cursor.is("@") || cursor.isAhead("@")) {
    const negate = cursor.take("!=");
    if (!negate) cursor.take("==");
    if (!cursor.is("{") && !cursor.is("@"))
      throw new NotModelledError("nft: comparing a concatenation with a single value");
    const use = readUse(ns, context, cursor, keys, null);
    return { statement: { kind: "lookup", use, negate }, location: keys.location };
  }
  if (cursor.is("map")) return unused(ns, context, cursor, keys);
  if (cursor.is("&") || cursor.is("and"))
    return { statement: readMask(ns, cursor, read.selector), location: read.location };
  if (!cursor.take("set")) {
    const match = readMatch(ns, cursor, read);
    return { statement: cursor.is("/") ? readFlagsOf(ns, cursor, match) : match, location: read.location };
  }
  return { statement: readSetStatement(ns, context, cursor, read.selector), location: read.location };
}

/** Reports the syntax error for a map lookup whose result is not used. */
function unused(ns: NetNs, context: RuleContext, cursor: Cursor, keys: ParsedKeys): never {
  cursor.next();
  readUse(ns, context, cursor, keys, ["mark"]);
  return cursor.unexpected();
}

/** `meta mark set 5`, `ip saddr set ip daddr map @names` */
function readSetStatement(ns: NetNs, context: RuleContext, cursor: Cursor, selector: Selector): NftStatement {
  const { type, text: words, proto } = selector;
  if (type === "dscp") return readDscpSet(ns, cursor, selector);
  const isZone = selector.load === CT_LOADS.zone;
  const writable =
    isZone ||
    type === "mark" ||
    words === "ip ttl" ||
    words === "ip6 hoplimit" ||
    (proto !== "" && type !== "ether_addr" && /addr|port/.test(words));
  if (!writable || selector.source !== null) throw new NotModelledError(`nft: ${words} set`);
  if (cursor.is("fib")) throw new NotModelledError(`nft: ${words} set fib`);
  let map: NftSetLookup | null = null;
  let from: Selector | null = null;
  if (startsSelector(cursor)) {
    const keys = readKeys(cursor);
    if (cursor.take("map")) map = readUse(ns, context, cursor, keys, [type]);
    else if (keys.keys.length === 1) from = keys.keys[0];
  }
  const fits =
    from === null ||
    (type === "mark" && (from.type === "mark" || from.type === "long")) ||
    (isZone && from.type === "long" && from.source !== null);
  if (!fits) throw new NotModelledError(`nft: ${words} set ${from!.text}`);
  if (from !== null && /^([&|^]|and|or|xor|<<|>>|[lr]shift)$/.test(cursor.token.text)) {
    if (isZone) throw new NotModelledError(`nft: ${words} set from bits of ${from.text}`);
    return readMarkBits(ns, cursor, selector, from);
  }
  const value = from === null && map === null ? readConstant(ns, type, cursor) : 0;
  return { kind: "set", selector, value, from, map };
}

/** Parses and folds a constant expression such as `0x12 | 0x10`. */
function readConstant(ns: NetNs, type: NftType, cursor: Cursor): number {
  if (cursor.is("{")) cursor.unexpected();
  let value = readValue(ns, type, cursor.next());
  if (type === "ipv6_addr") return value;
  for (;;) {
    if (cursor.take("|") || cursor.take("or")) value |= readValue(ns, type, cursor.next());
    else if (cursor.take("&") || cursor.take("and")) value &= readValue(ns, type, cursor.next());
    else if (cursor.take("^") || cursor.take("xor")) value ^= readValue(ns, type, cursor.next());
    else return value >>> 0;
  }
}

function readVerdict(cursor: Cursor, first: Token): ParsedStatement {
  const verdict = first.text as NftVerdictName;
  if ((verdict !== "jump" && verdict !== "goto") || cursor.is("{"))
    return { statement: { kind: "verdict", verdict, chain: "" }, location: first };
  const name = cursor.name();
  return { statement: { kind: "verdict", verdict, chain: name.text }, location: name };
}

function readCounter(ns: NetNs, context: RuleContext, cursor: Cursor, first: Token): ParsedStatement {
  if (cursor.take("name")) {
    if (cursor.token.kind === "word" && startsSelector(cursor)) {
      const keys = readKeys(cursor);
      cursor.expect("map");
      const use = readUse(ns, context, cursor, keys, "counter");
      return { statement: { kind: "objects", use }, location: keys.location };
    }
    const name = cursor.name();
    return { statement: { kind: "object", name: name.text }, location: name };
  }
  let packets = 0;
  let bytes = 0;
  while (cursor.is("packets") || cursor.is("bytes"))
    if (cursor.take("packets")) packets = cursor.number();
    else if (cursor.take("bytes")) bytes = cursor.number();
  return { statement: { kind: "counter", counter: new NftCounter("", packets, bytes) }, location: first };
}
