/** Parses nft(8) sets and maps (src/parser_bison.y set_block, map_block, set_elem_expr; src/evaluate.c). */

import type { NetNs } from "../../../../engine/core/net-ns.ts";
import { NftElementState, type NftStatefulExpr } from "../../../../engine/netfilter/nft/nft-dynamic-set.ts";
import { ascending, type NftInterval } from "../../../../engine/netfilter/nft/nft-interval.ts";
import type { NftVerdictName } from "../../../../engine/netfilter/nft/nft-rule.ts";
import { isNftType, isText, type NftType } from "../../../../engine/netfilter/nft/nft-selector.ts";
import type {
  NftData,
  NftElement,
  NftKeyPart,
  NftSetSpec,
} from "../../../../engine/netfilter/nft/nft-set.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { ip6Handle, readRange6 } from "../ip6-values.ts";
import { readTime } from "../quantities.ts";
import { readText } from "../text-values.ts";
import { type Cursor, NftTextError, type SourceLocation, span, type Token } from "../tokens.ts";
import { readValue, typesText } from "../values.ts";
import { readBraced, readElement, readKeys, skipNewlines } from "./match.ts";
import { definitionFault } from "./set-faults.ts";
import { readStates } from "./state.ts";

export interface ParsedElements {
  readonly elements: readonly NftElement[];
  readonly locations: readonly SourceLocation[];
}

export interface ParsedSet extends ParsedElements {
  readonly spec: NftSetSpec;
}

const NO_ELEMENTS: ParsedElements = { elements: [], locations: [] };
const OTHER_TYPES: ReadonlySet<string> = new Set(
  "arp_op cgroupsv2 icmpx_code ct_event ct_label fib_addrtype mh_type secmark string".split(" "),
);
const FLAGS: readonly string[] = ["constant", "interval", "dynamic", "timeout"];
export const VERDICTS: ReadonlySet<string> = new Set([
  "accept",
  "drop",
  "return",
  "jump",
  "goto",
  "continue",
]);

/** A set without any option. */
export const PLAIN_SET: NftSetSpec = {
  types: [],
  typeofKey: "",
  data: null,
  typeofData: "",
  constant: false,
  interval: false,
  autoMerge: false,
  small: false,
  size: 0,
  comment: "",
  life: null,
};

class Draft {
  /** The options that the set keeps as they are written. */
  readonly spec: { -readonly [K in keyof NftSetSpec]: NftSetSpec[K] } = { ...PLAIN_SET };
  flags: Set<string> = new Set();
  /** Default element timeout in nanoseconds. */
  timeout: number = 0;
  gcInterval: number = 0;
  states: readonly NftStatefulExpr[] = [];
  /** The elements parsed from `elements = { … }`. */
  read: ParsedElements = NO_ELEMENTS;
}

/** Parses the block after the name of a set or map. */
export function readSetBlock(ns: NetNs, cursor: Cursor, isMap: boolean): ParsedSet {
  const first = cursor.expect("{");
  const draft = new Draft();
  for (cursor.skipLines(); !cursor.is("}"); cursor.skipLines()) {
    const needsSeparator = !cursor.is("elements") && !cursor.is("auto-merge");
    readOption(ns, cursor, draft, isMap);
    if (needsSeparator) cursor.endItem();
  }
  const location = span(first, cursor.last);
  cursor.expect("}");
  const spec = specOf(draft);
  if (spec.types.length === 0)
    throw new NftTextError(`${isMap ? "map" : "set"} definition does not specify key`, location);
  if (spec.types.includes("integer") && spec.typeofKey === "")
    throw new NftTextError(
      `unqualified type integer specified in ${isMap ? "map" : "set"} definition. Try "typeof expression" instead of "type datatype".`,
      location,
    );
  if (spec.autoMerge && !spec.interval)
    throw new NftTextError("auto-merge only works with interval sets", location);
  cursor.tolerate(definitionFault(spec, draft.gcInterval), location);
  return { spec, ...draft.read };
}

function specOf(draft: Draft): NftSetSpec {
  const { spec, flags } = draft;
  return { ...spec, constant: flags.has("constant"), interval: flags.has("interval"), life: lifeOf(draft) };
}

function lifeOf({ flags, timeout, gcInterval, states }: Draft): NftSetSpec["life"] {
  const dynamic = flags.has("dynamic");
  const timeouts = flags.has("timeout");
  if (!dynamic && !timeouts && timeout === 0 && states.length === 0) return null;
  return { dynamic, timeouts, timeout, gcInterval, states };
}

function readOption(ns: NetNs, cursor: Cursor, draft: Draft, isMap: boolean): void {
  const { text } = cursor.token;
  if (text === "type" || text === "typeof") readTypes(cursor, draft.spec, isMap);
  else if (cursor.take("flags")) readFlags(cursor, draft.flags);
  else if (cursor.take("auto-merge")) draft.spec.autoMerge = true;
  else if (cursor.take("size")) draft.spec.size = cursor.number();
  else if (cursor.take("comment")) draft.spec.comment = cursor.comment();
  else if (cursor.take("elements")) {
    cursor.expect("=");
    draft.read = readElements(ns, cursor, specOf(draft));
  } else if (cursor.take("timeout")) draft.timeout = readTime(cursor);
  else if (cursor.take("gc-interval")) draft.gcInterval = readTime(cursor);
  else if (text === "counter" || text === "limit" || text === "quota" || text === "ct")
    draft.states = [...draft.states, ...readStates(cursor)];
  else if (cursor.take("policy")) {
    draft.spec.small = cursor.take("memory");
    if (!draft.spec.small) cursor.expect("performance");
  } else cursor.unexpected();
}

function readTypes(cursor: Cursor, spec: Draft["spec"], isMap: boolean): void {
  const isTypeof = cursor.next().text === "typeof";
  const key = isTypeof ? readTypeof(cursor) : { types: readTypeNames(cursor), words: "" };
  spec.types = key.types;
  spec.typeofKey = key.words;
  if (!isMap) return;
  cursor.expect(":");
  if (cursor.take("verdict")) spec.data = "verdict";
  else if (cursor.take("counter")) spec.data = "counter";
  else if (["quota", "limit", "synproxy"].includes(cursor.token.text))
    throw new NotModelledError(`nft: maps to ${cursor.token.text}`);
  else {
    spec.intervalData = cursor.take("interval");
    const data = isTypeof ? readTypeof(cursor) : { types: readTypeNames(cursor), words: "" };
    if (spec.intervalData && !/^ipv[46]_addr$/.test(String(data.types)))
      throw new NotModelledError(`nft: maps to intervals of ${typesText(data.types)}`);
    spec.data = data.types;
    spec.typeofData = data.words;
  }
}

function readTypeof(cursor: Cursor): { types: readonly NftType[]; words: string } {
  const { keys } = readKeys(cursor);
  return { types: keys.map(({ type }) => type), words: keys.map(({ text: words }) => words).join(" . ") };
}

function readTypeNames(cursor: Cursor): readonly NftType[] {
  const types: NftType[] = [];
  do {
    const token = cursor.name();
    if (OTHER_TYPES.has(token.text)) throw new NotModelledError(`nft: the type ${token.text}`);
    if (!isNftType(token.text)) throw new NftTextError(`unknown datatype ${token.text}`, token);
    types.push(token.text);
  } while (cursor.take("."));
  return types;
}

function readFlags(cursor: Cursor, flags: Set<string>): void {
  do {
    const { text } = cursor.token;
    if (!FLAGS.includes(text)) cursor.unexpected("constant or interval or dynamic or timeout");
    flags.add(cursor.next().text);
  } while (cursor.take(","));
}

/** `{ 10.0.0.1 . 80 : accept, 10.0.0.2 . 80 : drop }` */
export function readElements(ns: NetNs, cursor: Cursor, spec: NftSetSpec): ParsedElements {
  const locations: SourceLocation[] = [];
  const elements = readBraced(cursor, (): NftElement => {
    const start = cursor.token;
    const key = readKey(ns, cursor, spec);
    const location = span(start, cursor.last);
    const { comment, life } = readElementOptions(cursor, spec);
    skipNewlines(cursor);
    const data = cursor.take(":") ? readData(ns, cursor, spec) : null;
    locations.push(location);
    return { key, data, comment, ...life };
  });
  checkOverlap(spec, elements, locations);
  return { elements, locations };
}

/** Parses the options after an element's key: comment, timeout and stateful expressions. */
function readElementOptions(
  cursor: Cursor,
  { life, constant }: NftSetSpec,
): { comment: string; life: { readonly life?: NftElementState } } {
  let comment = "";
  let timeout = 0;
  let expires = 0;
  const states: NftStatefulExpr[] = [];
  for (;;) {
    const at = cursor.token;
    if (cursor.take("comment")) comment = cursor.comment();
    else if (cursor.take("timeout")) timeout = readTime(cursor);
    else if (cursor.take("expires")) expires = readTime(cursor);
    else {
      const read = readStates(cursor);
      if (read.length === 0) break;
      if (life === null) throw new NotModelledError(`nft: ${at.text} of an element`);
      states.push(...read);
    }
  }
  // `flags timeout` may follow the elements, so the engine checks for it.
  const isTimed = timeout > 0 || expires > 0;
  if (isTimed && constant && life === null)
    throw new NftTextError("Could not process rule: Invalid argument", cursor.last);
  return {
    comment,
    life: life === null && !isTimed ? {} : { life: new NftElementState(timeout, expires, states) },
  };
}

/** Rejects intervals that overlap within one element list (src/intervals.c set_overlap). */
function checkOverlap(
  { interval, autoMerge, types }: NftSetSpec,
  elements: readonly NftElement[],
  locations: readonly SourceLocation[],
): void {
  if (!interval || autoMerge || types.length > 1) return;
  const ranges = elements
    .flatMap(({ key: [part] }, at) => (typeof part === "string" ? [] : [{ low: part[0], high: part[1], at }]))
    .sort((a, b) => ascending(a.low, b.low));
  for (let i = 1; i < ranges.length; i++) {
    const a = ranges[i - 1];
    const b = ranges[i];
    if (b.low > a.high || (a.low === b.low && a.high === b.high)) continue;
    throw new NftTextError(
      "conflicting intervals specified",
      locations[Math.max(a.at, b.at)],
      locations[Math.min(a.at, b.at)],
    );
  }
}

function readKey(ns: NetNs, cursor: Cursor, spec: NftSetSpec): readonly NftKeyPart[] {
  if (cursor.is("*")) throw new NotModelledError("nft: * in a set");
  const start = cursor.token;
  const key: NftKeyPart[] = [];
  for (const type of spec.types) {
    if (key.length > 0 && !cursor.take("."))
      throw new NftTextError(
        `invalid data type, expected concatenation of (${typesText(spec.types)})`,
        span(start, cursor.last),
      );
    key.push(readPart(ns, cursor, type, spec.interval));
  }
  if (cursor.is(".")) {
    const from = cursor.next();
    throw new NftTextError("Can't parse symbolic invalid expressions", span(from, cursor.next()));
  }
  return key;
}

function readPart(ns: NetNs, cursor: Cursor, type: NftType, interval: boolean): NftKeyPart {
  const start = cursor.token;
  if (isText(type)) {
    const text = readText(ns, cursor, type);
    if (text.endsWith("*")) throw new NotModelledError("nft: wildcard names in a set");
    return text;
  }
  if (type === "ipv6_addr") {
    const { form, ranges } = readRange6(cursor);
    if (!interval && form !== "value") needsInterval(start, cursor, form);
    return ranges[0];
  }
  const right = readElement(ns, cursor, type);
  if (right.kind === "value") return [right.value, right.value];
  if (!interval) needsInterval(start, cursor, right.kind);
  return right.range;
}

function needsInterval(start: Token, cursor: Cursor, kind: string): never {
  throw new NftTextError(
    `You must add 'flags interval' to your set declaration if you want to add ${kind} elements`,
    span(start, cursor.last),
  );
}

function readData(ns: NetNs, cursor: Cursor, { data, constant, intervalData }: NftSetSpec): NftData {
  const isVerdict = VERDICTS.has(cursor.token.text);
  if (data === null) throw new NftTextError("set is not a map", cursor.token);
  if (data === "counter") return { kind: "object", name: cursor.name().text };
  if (data === "verdict") {
    if (!isVerdict) cursor.unexpected();
    const verdict = cursor.next().text as NftVerdictName;
    const jumps = verdict === "jump" || verdict === "goto";
    return { kind: "verdict", verdict, chain: jumps ? cursor.name().text : "" };
  }
  if (isVerdict) cursor.unexpected();
  const values: number[] = [];
  for (const type of data) {
    // In a NAT map, the port after the address is optional.
    if (values.length > 0 && constant && !cursor.is(".")) break;
    if (values.length > 0) cursor.expect(".");
    if (/^ipv[46]_addr$/.test(type) && values.length === 0 && (constant || intervalData === true)) {
      const part = readPart(ns, cursor, type, true) as NftInterval;
      const [first, last] = part.map((end) => (typeof end === "bigint" ? ip6Handle(end) >>> 0 : end));
      if (first === last) {
        values.push(first);
        continue;
      }
      if (cursor.is(".")) throw new NotModelledError("nft: maps to an address range with a port");
      return { kind: "values", values: [first], last };
    }
    const token = cursor.next();
    if (cursor.is("-") || cursor.is("/")) throw new NotModelledError("nft: maps to ranges");
    values.push(readValue(ns, type, token));
  }
  return { kind: "values", values };
}
