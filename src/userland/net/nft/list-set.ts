/**
 * Formats sets and maps as nft(8) lists them (src/rule.c set_print, src/expression.c set_expr_print,
 * src/mergesort.c).
 */

import { liveElements } from "../../../engine/ctl/nft-set.ts";
import type { NftElementState } from "../../../engine/netfilter/nft/nft-dynamic-set.ts";
import { ascending, ip6Integer, isRange6 } from "../../../engine/netfilter/nft/nft-interval.ts";
import { isText, type NftType } from "../../../engine/netfilter/nft/nft-selector.ts";
import type {
  NftData,
  NftElement,
  NftKeyPart,
  NftSet,
  NftSetLookup,
} from "../../../engine/netfilter/nft/nft-set.ts";
import { NftElementCounter, NftQuota, type NftTest } from "../../../engine/netfilter/nft/nft-test.ts";
import { range6Text } from "./ip6-values.ts";
import { handleText, type ListOptions } from "./list-options.ts";
import { sizeText, timeText } from "./quantities.ts";
import { formatValue, networkText } from "./values.ts";

/** Elements per line of a named set, by key type. The default is one. */
const PER_LINE: Readonly<Partial<Record<NftType, number>>> = {
  ipv4_addr: 2,
  ct_state: 2,
  ct_status: 2,
  inet_service: 5,
  inet_proto: 5,
  mark: 5,
  tcp_flag: 5,
  integer: 5,
  short: 5,
  long: 5,
};

/** Size of a value in bytes, and whether it is little-endian. */
const BYTES: Readonly<Partial<Record<NftType, readonly [number, boolean]>>> = {
  ipv4_addr: [4, false],
  inet_service: [2, false],
  inet_proto: [1, false],
  icmp_type: [1, false],
  icmp_code: [1, false],
  tcp_flag: [1, false],
  integer: [1, false],
};
const NAME_BYTES = 16;

/** Returns the lines of a set's listing that precede its elements. */
export function setProperties(set: NftSet): string[] {
  const { spec } = set;
  const isMap = spec.data !== null;
  const lines: string[] = [];
  const key = spec.typeofKey || spec.types.join(" . ");
  const data =
    spec.typeofData || (typeof spec.data === "string" ? spec.data : (spec.data?.join(" . ") ?? ""));
  lines.push(
    `${spec.typeofKey === "" ? "type" : "typeof"} ${key}${isMap ? ` : ${spec.intervalData === true ? "interval " : ""}${data}` : ""}`,
  );
  const { life } = spec;
  if (spec.small) lines.push("policy memory");
  const size = set.updatedByPackets ? set.limit : spec.size;
  if (size > 0) lines.push(`size ${size}`);
  const flags = [
    ...(spec.constant ? ["constant"] : []),
    ...(life?.dynamic === true ? ["dynamic"] : []),
    ...(spec.interval ? ["interval"] : []),
    ...(life !== null && (life.timeouts || life.timeout > 0) ? ["timeout"] : []),
  ];
  // A default timeout implies the `timeout` flag, so nft omits the line if that is the only flag.
  if (flags.length > (life !== null && life.timeout > 0 ? 1 : 0)) lines.push(`flags ${flags.join(",")}`);
  if (life !== null && life.timeout > 0) lines.push(`timeout ${timeText(life.timeout)}`);
  if (life !== null && life.gcInterval > 0) lines.push(`gc-interval ${timeText(life.gcInterval)}`);
  if (spec.autoMerge) lines.push("auto-merge");
  for (const { text: words } of life?.states ?? []) lines.push(words);
  if (spec.comment !== "") lines.push(`comment "${spec.comment}"`);
  return lines;
}

export function setText(options: ListOptions, set: NftSet): string {
  const { spec, name, handle } = set;
  const elements = liveElements(options.ns, set);
  const lines = [`\t${spec.data === null ? "set" : "map"} ${name} {${handleText(options, handle)}`];
  for (const property of setProperties(set)) lines.push(`\t\t${property}`);
  if (elements.length > 0) lines.push(`\t\telements = ${namedElements(options, set)}`);
  return `${lines.join("\n")}\n\t}\n`;
}

function namedElements(options: ListOptions, set: NftSet): string {
  const { types } = set.spec;
  const perLine = types.length === 1 ? (PER_LINE[types[0]] ?? 1) : 1;
  const words = sorted(set.spec, liveElements(options.ns, set)).map((element) =>
    setElementText(options, set, element),
  );
  const text = words.map((word, i) => {
    if (i === words.length - 1) return word;
    return word + ((i + 1) % perLine === 0 ? ",\n\t\t\t     " : ", ");
  });
  return `{ ${text.join("")} }`;
}

/** Formats a rule's reference to a set: its name, or the elements of an anonymous set. */
export function useText(options: ListOptions, { set }: NftSetLookup): string {
  if (typeof set === "string") return `@${set}`;
  return `{ ${sorted(set.spec, set.elements)
    .map((element) => setElementText(options, set, element))
    .join(", ")} }`;
}

/**
 * Sorts elements in ascending order. Concatenated keys are compared from the last byte to the first, and keep
 * the kernel's order if the set has intervals.
 */
function sorted({ types, interval }: NftSet["spec"], elements: readonly NftElement[]): readonly NftElement[] {
  if (types.length === 1 && types[0] !== "ifname" && isText(types[0]))
    return elements.toSorted(({ key: [a] }, { key: [b] }) => (a < b ? -1 : 1));
  if (types.length === 1 && types[0] !== "ifname")
    return elements.toSorted(({ key: [a] }, { key: [b] }) => ascending(lowOf(a), lowOf(b)));
  if (interval && types.length > 1) return elements;
  const keyed = elements.map((element) => ({ element, bytes: bytesOf(types, element.key) }));
  return keyed.sort((a, b) => compare(a.bytes, b.bytes)).map(({ element }) => element);
}

function lowOf(part: NftKeyPart): number | bigint {
  return typeof part === "string" ? 0 : part[0];
}

function bytesOf(types: readonly NftType[], key: readonly NftKeyPart[]): number[] {
  const bytes = key.flatMap((part, i) => {
    if (typeof part === "string")
      return Array.from({ length: NAME_BYTES }, (_, at) => (at < part.length ? part.charCodeAt(at) : 0));
    if (isRange6(part))
      return Array.from({ length: 16 }, (_, at) => Number((part[0] >> BigInt(120 - 8 * at)) & 0xffn));
    const [count, littleEndian] = BYTES[types[i]] ?? [4, true];
    const little = Array.from({ length: count }, (_, at) => (part[0] >>> (8 * at)) & 0xff);
    return littleEndian ? little : little.reverse();
  });
  return bytes.reverse();
}

function compare(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  return at < 0 ? 0 : a[at] - b[at];
}

/** Sorts text values in set order. Wildcard interface names turn the set into an interval set. */
export function sortedNames(type: NftType, names: readonly string[]): readonly string[] {
  if (type !== "ifname") return names.toSorted();
  if (names.some((name) => name.endsWith("*"))) return names.toSorted();
  return names.toSorted((a, b) => compare(bytesOf(["ifname"], [a]), bytesOf(["ifname"], [b])));
}

export function setElementText(
  options: ListOptions,
  { spec }: NftSet,
  { key, data, comment, life }: NftElement,
): string {
  const fields = key.map((part, i) => partText(options, spec.types[i], part)).join(" . ");
  const words = fields + (life === undefined ? "" : lifeText(options, life));
  const commented = comment === "" ? words : `${words} comment "${comment}"`;
  return data === null ? commented : `${commented} : ${dataText(options, spec.data, data)}`;
}

/** Formats a stateful expression with its current counts. */
export function testText(words: string, test: NftTest, stateless: boolean): string {
  if (stateless) return words;
  if (test instanceof NftQuota) return words + (test.used > 0 ? ` used ${sizeText(test.used)}` : "");
  if (!(test instanceof NftElementCounter)) return words;
  return `${words} packets ${test.counter.packets} bytes ${test.counter.bytes}`;
}

/** Formats an element's stateful expressions, timeout and remaining lifetime. */
function lifeText(
  { ns, stateless }: ListOptions,
  { states, tests, timeout, expires }: NftElementState,
): string {
  const stateTexts = states.map(({ text: words }, i) => ` ${testText(words, tests[i], stateless)}`);
  const own = timeout > 0 ? ` timeout ${timeText(timeout)}` : "";
  const left = expires > 0 && !stateless ? ` expires ${timeText(expires - ns.kernel.sim.now)}` : "";
  return stateTexts.join("") + own + left;
}

export function partText({ ns, numeric }: ListOptions, type: NftType, part: NftKeyPart): string {
  if (typeof part === "string") return type === "ifname" ? `"${part}"` : part;
  if (isRange6(part)) return range6Text(part);
  if (part[0] === part[1]) return formatValue(ns, type, part[0], numeric);
  const range = `${formatValue(ns, type, part[0], numeric)}-${formatValue(ns, type, part[1], numeric)}`;
  return (type === "ipv4_addr" ? networkText(part) : null) ?? range;
}

export function dataText(options: ListOptions, types: NftSet["spec"]["data"], data: NftData): string {
  const { ns, numeric } = options;
  if (data.kind === "object") return `"${data.name}"`;
  if (data.kind === "verdict") return data.chain === "" ? data.verdict : `${data.verdict} ${data.chain}`;
  if (data.last !== undefined && types![0] === "ipv6_addr")
    return range6Text([ip6Integer(data.values[0]), ip6Integer(data.last)]);
  if (data.last !== undefined) return partText(options, "ipv4_addr", [data.values[0], data.last]);
  return data.values.map((value, i) => formatValue(ns, types![i] as NftType, value, numeric)).join(" . ");
}
