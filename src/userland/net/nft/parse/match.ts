/** Parses nft(8) matches: selector, operator and right-hand side (src/parser_bison.y, src/evaluate.c). */

import type { NetNs } from "../../../../engine/core/net-ns.ts";
import { isFlags } from "../../../../engine/netfilter/nft/nft-compile.ts";
import { EXTENSION_HEADERS } from "../../../../engine/netfilter/nft/nft-exthdr.ts";
import { mergeIntervals, type NftInterval } from "../../../../engine/netfilter/nft/nft-interval.ts";
import type { NftMatch, NftOp, NftRange, NftRight } from "../../../../engine/netfilter/nft/nft-rule.ts";
import {
  computed,
  constantPort,
  isText,
  type NftType,
  nftLoad,
  SELECTORS,
  type Selector,
  TRANSPORTS,
} from "../../../../engine/netfilter/nft/nft-selector.ts";
import { NftMaskedAddress } from "../../../../engine/netfilter/nft/nft-source.ts";
import { checkSetSize } from "../../../../engine/netfilter/size-limits.ts";
import { parseIp4 } from "../../../../engine/wire/address.ts";
import type { IpFamily } from "../../../../engine/wire/ip-address.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { ip6Handle, ip6Text, ip6Value, readRange6 } from "../ip6-values.ts";
import { readText } from "../text-values.ts";
import { classToken } from "../time-values.ts";
import { type Cursor, NftTextError, type SourceLocation, span, type Token } from "../tokens.ts";
import { readValue, typesText } from "../values.ts";
import { readComputed, startsComputed } from "./computed.ts";
import { OTHER_FIELDS, unknownSelector } from "./unmodelled.ts";

const GROUPS: ReadonlySet<string> = new Set([
  "ip",
  "th",
  "ct",
  "meta",
  "ip6",
  "ether",
  "exthdr",
  ...Object.keys(EXTENSION_HEADERS),
  ...Object.keys(TRANSPORTS),
]);
/** Meta keys that nft prints without the `meta` keyword. */
const BARE: ReadonlySet<string> = new Set("iif oif iifname oifname iifgroup oifgroup".split(" "));
/** Meta keys for which the `meta` keyword is optional in input. */
const META: ReadonlySet<string> = new Set(
  "mark nfproto l4proto protocol pkttype length skuid skgid iiftype oiftype cpu cgroup rtclassid random".split(
    " ",
  ),
);
const OPS: ReadonlySet<string> = new Set(["==", "!=", "<", ">", "<=", ">=", "!"]);
/** Keyword forms of the operators. */
const NAMED_OPS: Readonly<Record<string, NftOp>> = {
  eq: "==",
  ne: "!=",
  lt: "<",
  gt: ">",
  le: "<=",
  ge: ">=",
  not: "!",
};
/** Keywords that start an expression or statement that is not modelled. */
const UNSUPPORTED: ReadonlySet<string> = new Set(
  `arp vlan rt0 rt2 srh osf ipsec tunnel gre gretap geneve vxlan
  fwd reset secmark xt nftrace ibrname obrname ibriport obriport last time day hour`.split(/\s+/),
);

export interface ParsedSelector {
  readonly selector: Selector;
  readonly location: SourceLocation;
}

/** Reports whether a selector starts at the cursor. */
export function startsSelector(cursor: Cursor): boolean {
  const { kind, text } = cursor.token;
  if (startsComputed(cursor)) return true;
  if (kind === "sign" && ((text === "@" && cursor.ahead(2).text === ",") || text === "("))
    throw new NotModelledError(`nft: ${text}`);
  if (kind !== "word") return false;
  if (UNSUPPORTED.has(text)) {
    if (OTHER_FIELDS.get(text)?.includes(cursor.peek.text) === false)
      unknownSelector(`${text} ${cursor.peek.text}`, cursor.peek);
    throw new NotModelledError(`nft: ${text}`);
  }
  return GROUPS.has(text) || BARE.has(text) || META.has(text);
}

/** `family` is that of an address that names none, as in `ct original saddr`. */
export function readSelector(cursor: Cursor, family: IpFamily | null = null): ParsedSelector {
  if (startsComputed(cursor)) {
    const start = cursor.token;
    const selector = readComputed(cursor, (at) => readKeys(at).keys);
    return { selector, location: span(start, cursor.last) };
  }
  const first = cursor.next();
  if (META.has(first.text)) return { selector: SELECTORS.get(`meta ${first.text}`)!, location: first };
  if (BARE.has(first.text)) return { selector: SELECTORS.get(first.text)!, location: first };
  const second = cursor.name();
  const header = family === 6 ? "ip6" : "ip";
  let words = first.text === "meta" && BARE.has(second.text) ? second.text : `${first.text} ${second.text}`;
  if (words === "ct original" || words === "ct reply") words += ` ${readDirectionKey(cursor, header)}`;
  else if (words === "rt ip" || words === "rt ip6") words += ` ${cursor.name().text}`;
  else if (words === "rt nexthop") words = `rt ${header} nexthop`;
  const location = span(first, cursor.last);
  const selector = SELECTORS.get(words);
  if (selector === undefined) unknownSelector(words, cursor.last);
  if (selector.type === "ipv4_addr" && (cursor.is("&") || cursor.is("and"))) maskedIp4(cursor, words);
  if (selector.type !== "ipv6_addr" || !(cursor.take("&") || cursor.take("and")))
    return { selector, location };
  const mask = ip6Value(cursor.name());
  const source = new NftMaskedAddress(selector, ip6Handle(mask), nftLoad);
  return { selector: computed(`${words} & ${ip6Text(mask)}`, "ipv6_addr", source, selector.proto), location };
}

/** Checks the operands of `& MASK == VALUE`, which is not modelled. */
function maskedIp4(cursor: Cursor, words: string): never {
  const operator = cursor.next().text;
  const skipOperand = (): void => {
    const { kind, text } = cursor.token;
    if (kind !== "number" && parseIp4(text) === null && !/^[{(@]$/.test(text)) cursor.unexpected();
    cursor.next();
  };
  skipOperand();
  if (readOp(cursor) !== "") skipOperand();
  throw new NotModelledError(`nft: ${words} ${operator}`);
}

/** Parses the key after `ct original` or `ct reply`: `saddr`, `ip saddr`, `bytes`. */
function readDirectionKey(cursor: Cursor, header: string): string {
  const named = cursor.is("ip") || cursor.is("ip6") ? cursor.next().text : "";
  const word = cursor.name().text;
  return word === "saddr" || word === "daddr"
    ? `${named || header} ${word}`
    : `${named}${named === "" ? "" : " "}${word}`;
}

export interface ParsedKeys {
  readonly keys: readonly Selector[];
  readonly location: SourceLocation;
}

/** Parses a concatenation of selectors: `ip saddr . tcp dport`. */
export function readKeys(cursor: Cursor): ParsedKeys {
  const { selector, location } = readSelector(cursor);
  return moreKeys(cursor, selector, location);
}

/** Parses the rest of a concatenation whose first selector has been read. */
export function moreKeys(cursor: Cursor, first: Selector, start: SourceLocation): ParsedKeys {
  const keys = [first];
  let location = start;
  while (cursor.take(".")) {
    if (cursor.token.kind === "number") {
      location = span(start, cursor.token);
      keys.push(constantPort(cursor.number()));
      continue;
    }
    if (!startsSelector(cursor)) cursor.unexpected();
    const next = readSelector(cursor);
    keys.push(next.selector);
    location = span(start, next.location);
  }
  return { keys, location };
}

/** Parses the operator and right-hand side after a selector. */
export function readMatch(ns: NetNs, cursor: Cursor, { selector }: ParsedSelector): NftMatch {
  const op = readOp(cursor);
  if (op === "" && !isText(selector.type) && (cursor.is("|") || cursor.is("^")))
    throw new NotModelledError(`nft: ${cursor.token.text}`);
  if (["or", "xor", "lshift", "rshift", "<<", ">>"].includes(cursor.token.text))
    throw new NotModelledError(`nft: ${cursor.token.text}`);
  const wraps = wrapsMidnight(cursor, selector);
  const right = cursor.is("{") ? readSet(ns, cursor, selector) : readRight(ns, cursor, selector);
  return { kind: "match", selector, op: wraps ? (op === "!=" ? "" : "!=") : op, right, also: null };
}

/**
 * Reports whether an hour range wraps midnight. nft stores `"22:00"-"06:00"` as the negated daytime range.
 */
function wrapsMidnight(cursor: Cursor, { type }: Selector): boolean {
  return type === "hour" && cursor.ahead(1).text === "-" && cursor.token.text > cursor.ahead(2).text;
}

export function readOp(cursor: Cursor): NftOp {
  const { kind, text } = cursor.token;
  if (kind === "sign" && OPS.has(text)) return cursor.next().text as NftOp;
  if (kind !== "word" || !Object.hasOwn(NAMED_OPS, text)) return "";
  cursor.next();
  return NAMED_OPS[text];
}

function readRight(ns: NetNs, cursor: Cursor, selector: Selector): NftRight {
  if (cursor.is("@")) throw new NotModelledError("nft: @");
  if (selector.type === "ipv6_addr") return readRange6(cursor);
  if (isText(selector.type))
    return { kind: "names", names: [readText(ns, cursor, selector.type)], isSet: false };
  const location = cursor.token;
  const within = cursor.take("(");
  let right = readElement(ns, cursor, selector.type);
  while (right.kind === "value" && (cursor.take("|") || cursor.take("or")))
    right = { kind: "value", value: (right.value | readValue(ns, selector.type, cursor.value())) >>> 0 };
  if (within) cursor.expect(")");
  if (right.kind !== "value" || !(cursor.is(",") || cursor.is("/"))) return right;
  if (cursor.is("/")) {
    if (isFlags(selector)) return right;
    if (selector.type !== "mark") cursor.unexpected();
    throw new NotModelledError("nft: /");
  }
  if (!isFlags(selector))
    throw new NftTextError(`Basetype of type ${typesText([selector.type])} is not bitmask`, location);
  let { value } = right;
  while (cursor.take(",") || cursor.take("|")) value |= readValue(ns, selector.type, cursor.value());
  return { kind: "value", value };
}

/** Parses a value, range or prefix. */
export function readElement(
  ns: NetNs,
  cursor: Cursor,
  type: NftType,
): Exclude<NftRight, { kind: "names" | "set" | "addresses" }> {
  const readToken = (): Token => (type === "classid" ? classToken(cursor) : cursor.value());
  const first = readToken();
  const [lowText, highText] = type === "classid" ? first.text.split("-") : [];
  const low = readValue(ns, type, highText === undefined ? first : { ...first, text: lowText });
  if (type === "ipv4_addr" && cursor.take("/")) return readPrefix(cursor, low);
  if (highText === undefined && !cursor.take("-")) return { kind: "value", value: low };
  const last = highText === undefined ? readToken() : { ...first, text: highText };
  const high = readValue(ns, type, last);
  if (high < low && type === "hour") return { kind: "range", range: [high, low] };
  if (high < low) throw new NftTextError("Range has zero or negative size", span(first, last));
  return { kind: "range", range: [low, high] };
}

function readPrefix(
  cursor: Cursor,
  addr: number,
): Exclude<NftRight, { kind: "names" | "set" | "addresses" }> {
  const at = cursor.token;
  const length = cursor.number();
  if (length > 32) throw new NftTextError(`Prefix length ${length} is invalid for type of 32 bits width`, at);
  if (length === 32) return { kind: "value", value: addr };
  const hosts = 2 ** (32 - length);
  const low = addr - (addr % hosts);
  return { kind: "prefix", range: [low, low + hosts - 1] };
}

/** Parses an anonymous set. Elements are sorted, and merged if the set contains ranges. */
function readSet(ns: NetNs, cursor: Cursor, selector: Selector): NftRight {
  const elements = readBraced(cursor, () => {
    if (cursor.is("*")) throw new NotModelledError("nft: * in a set");
    const element: NftRight = isText(selector.type)
      ? { kind: "names", names: [readText(ns, cursor, selector.type)], isSet: true }
      : selector.type === "ipv6_addr"
        ? readRange6(cursor)
        : readElement(ns, cursor, selector.type);
    skipNewlines(cursor);
    if (cursor.is("|") || cursor.is("comment") || cursor.is("counter"))
      throw new NotModelledError(`nft: ${cursor.token.text} in a set`);
    return element;
  });
  if (elements.length === 1) {
    const [only] = elements;
    return only.kind === "names" ? { ...only, isSet: false } : only;
  }
  return mergeElements(elements);
}

/** Parses `{ a, b }` with `read` for each element. Nested sets are flattened. */
export function readBraced<T>(cursor: Cursor, read: () => T): T[] {
  cursor.expect("{");
  const elements: T[] = [];
  for (let depth = 1; depth > 0;) {
    skipNewlines(cursor);
    if (cursor.take("{")) {
      depth++;
      continue;
    }
    checkSetSize(elements.push(read()));
    while (depth > 0) {
      skipNewlines(cursor);
      const hasComma = cursor.take(",");
      skipNewlines(cursor);
      if (hasComma && !cursor.is("}")) break;
      cursor.expect("}");
      depth--;
    }
  }
  return elements;
}

export function skipNewlines(cursor: Cursor): void {
  for (; cursor.token.kind === "newline"; cursor.next())
    if (cursor.last.kind === "newline") cursor.tolerate("syntax error, unexpected empty line in a set");
}

function mergeElements(elements: readonly NftRight[]): NftRight {
  const names = elements.flatMap((element) => (element.kind === "names" ? element.names : []));
  if (names.length > 0) return { kind: "names", names: [...new Set(names)], isSet: true };
  const ranges = elements.flatMap((element): NftRange[] => {
    if (element.kind === "value") return [[element.value, element.value]];
    return element.kind === "range" || element.kind === "prefix" ? [element.range] : [];
  });
  const intervals = elements.some((one) => (one.kind === "addresses" ? one.form : one.kind) !== "value");
  const merged = <R extends NftInterval>(all: readonly R[]): R[] =>
    mergeIntervals(all, (range) => range, intervals).map(({ range }) => range);
  if (ranges.length > 0) return { kind: "set", ranges: merged(ranges) };
  const addresses = elements.flatMap((one) => (one.kind === "addresses" ? one.ranges : []));
  return { kind: "addresses", form: "set", ranges: merged(addresses) };
}
