/** `tc filter`: the u32 (f_u32.c), fw (f_fw.c) and matchall classifiers. */
import type { Filter, FilterList, U32Key } from "../../../engine/sched/filter.ts";
import { parseIp4, prefixToMask } from "../../../engine/wire/address.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { classIdText, illegal, parseClassId } from "./units.ts";

const PROTOCOLS: Readonly<Record<string, number>> = {
  ip: 0x0800,
  ipv4: 0x0800,
  arp: 0x0806,
  ipv6: 0x86dd,
  all: 3,
};
/** Offset and size of each field in bytes. Transport fields assume an IP header without options. */
const FIELDS: Readonly<Record<string, readonly [off: number, size: number]>> = {
  "ip ihl": [0, 1],
  "ip tos": [1, 1],
  "ip dsfield": [1, 1],
  "ip precedence": [1, 1],
  "ip protocol": [9, 1],
  "ip sport": [20, 2],
  "ip dport": [22, 2],
  "ip icmp_type": [20, 1],
  "ip icmp_code": [21, 1],
};

function numberOf(text: string | undefined): number {
  return /^(?:0x[0-9a-f]+|\d+)$/i.test(text ?? "") ? Number(text) : illegal("match");
}

function maskOf(text = ""): number {
  const mask = Number.parseInt(text.replace(/^0x/i, ""), 16);
  return Number.isNaN(mask) ? illegal("match") : mask;
}

/** Converts a value of `size` bytes at offset `off` to a key on the aligned 32-bit word that contains it. */
function keyOf(value: number, mask: number, off: number, size: number): U32Key {
  const shift = 32 - 8 * (size + (off & 3));
  return { value: ((value & mask) << shift) | 0, mask: (mask << shift) | 0, off: off & ~3, hits: 0 };
}

function addressKey(text: string | undefined, off: number): U32Key {
  const [address, length = "32"] = (text ?? "").split("/");
  const value = parseIp4(address);
  if (value === null || !/^\d+$/.test(length) || Number(length) > 32) return illegal("match");
  const mask = prefixToMask(Number(length));
  return { value: value & mask, mask, off, hits: 0 };
}

/** Consumes the arguments of one `match`. */
function parseMatch(args: string[]): U32Key {
  const family = args.shift() ?? "";
  const size = { u8: 1, u16: 2, u32: 4 }[family];
  if (size !== undefined) {
    const [value, mask] = [numberOf(args.shift()), maskOf(args.shift())];
    if (args.shift() !== "at") return illegal("match");
    const at = args.shift() ?? "";
    if (at.startsWith("nexthdr")) throw new NotModelledError("tc u32 match … at nexthdr");
    return keyOf(value, mask, numberOf(at), size);
  }
  if (family !== "ip") throw new NotModelledError(`tc u32 match ${family}`);
  const field = args.shift() ?? "";
  if (field === "src") return addressKey(args.shift(), 12);
  if (field === "dst") return addressKey(args.shift(), 16);
  const location = FIELDS[`ip ${field}`];
  if (location === undefined) return illegal("match");
  return keyOf(numberOf(args.shift()), maskOf(args.shift()), ...location);
}

/** Merges keys that test the same 32-bit word. */
function mergeKeys(keys: readonly U32Key[]): U32Key[] {
  const all: U32Key[] = [];
  for (const key of keys) {
    const at = all.findIndex(({ off }) => off === key.off);
    if (at < 0) all.push(key);
    else all[at] = { value: all[at].value | key.value, mask: all[at].mask | key.mask, off: key.off, hits: 0 };
  }
  return all;
}

export interface FilterArgs {
  readonly protocol: number;
  /** The priority, or 0 to let the kernel choose. */
  readonly priority: number;
  readonly handle: string;
  readonly kind: string;
  readonly rest: readonly string[];
}

/** Parses the options before the filter type. The caller has already removed `dev` and `parent`. */
export function parseFilterArgs(args: readonly string[]): FilterArgs {
  const found = { protocol: PROTOCOLS.all, priority: 0, handle: "" };
  let i = 0;
  for (; i < args.length; i += 2) {
    const [name, value = ""] = [args[i], args[i + 1]];
    if (name === "protocol") found.protocol = PROTOCOLS[value] ?? illegal("protocol");
    else if (name === "prio" || name === "pref" || name === "preference") found.priority = numberOf(value);
    else if (name === "handle") found.handle = value;
    else break;
  }
  return { ...found, kind: args[i] ?? "", rest: args.slice(i + 1) };
}

/**
 * Builds a filter to add to `list`. Throws a UsageError with tc's message, or NotModelledError for actions
 * and other filter types.
 */
export function buildFilter(
  { protocol, priority, handle, kind, rest }: FilterArgs,
  list: FilterList,
): Filter {
  const args = [...rest];
  const keys: U32Key[] = [];
  let classId = 0;
  if (kind !== "u32" && kind !== "fw" && kind !== "matchall") throw new NotModelledError(`tc filter ${kind}`);
  while (args.length > 0) {
    const arg = args.shift()!;
    if (arg === "match" && kind === "u32") keys.push(parseMatch(args));
    else if (arg === "flowid" || arg === "classid")
      classId = parseClassId(args.shift() ?? "") ?? illegal("flowid");
    else throw new NotModelledError(`tc filter ${kind} ${arg}`);
  }
  if (classId === 0) throw new NotModelledError("tc filter without flowid");
  if (kind === "u32" && handle !== "") throw new NotModelledError("tc filter handle … u32");
  if (handle.includes("/")) throw new NotModelledError("tc filter handle with a mask");
  const upper = list.filters.find((one) => one.priority >= 0x8000)?.priority ?? 0xc001;
  const own = priority || upper - 1;
  const tables = list.filters.filter((one) => one.kind === "u32");
  const same = tables.filter((one) => one.priority === own);
  const table = same[0]?.table ?? Math.max(0x7ff, ...tables.map((one) => one.table)) + 1;
  const mark = kind === "fw" ? numberOf(handle) : 0;
  return {
    kind,
    protocol,
    priority: own,
    classId,
    keys: mergeKeys(keys),
    mark,
    table,
    node: Math.max(0x7ff, ...same.map((one) => one.node)) + 1,
    examined: 0,
    matched: 0,
  };
}

/** Returns a test for the handle that `tc filter show` prints: `TABLE::NODE` for u32, and a number otherwise. */
export function handleTest(handle: string): (filter: Filter) => boolean {
  const [table, , node] = handle.split(":").map((digits) => Number.parseInt(digits, 16));
  return (filter) =>
    filter.kind === "u32"
      ? filter.table === table && filter.node === node
      : Number(handle) === (filter.kind === "fw" ? filter.mark : 1);
}

const hex = (value: number): string => (value >>> 0).toString(16).padStart(8, "0");

/**
 * Formats the filters. `location` follows the `filter` keyword, as in `parent 1: `. `withStats` adds the u32
 * hit counters.
 */
export function filtersText(list: FilterList, location: string, withStats: boolean): string {
  let text = "";
  let last = -1;
  for (const filter of list.filters) {
    const { kind, protocol, priority, classId, keys, mark, table, node, examined, matched } = filter;
    const name = Object.keys(PROTOCOLS).find((one) => PROTOCOLS[one] === protocol)!;
    const head = `filter ${location}protocol ${name} pref ${priority} ${kind} chain 0 `;
    if (priority !== last) text += `${head}\n`;
    if (kind === "u32") {
      const id = table.toString(16);
      if (priority !== last) text += `${head}fh ${id}: ht divisor 1 \n`;
      text += `${head}fh ${id}::${node.toString(16)} order ${node} key ht ${id} bkt 0 *flowid ${classIdText(classId)} not_in_hw ${withStats ? `(rule hit ${examined} success ${matched})` : ""}\n`;
      for (const { value, mask, off, hits } of keys)
        text += `  match ${hex(value)}/${hex(mask)} at ${off}${withStats ? ` (success ${hits} ) ` : ""}\n`;
    } else if (kind === "fw")
      text += `${head}handle 0x${mark.toString(16)} classid ${classIdText(classId)} \n`;
    else text += `${head}handle 0x1 flowid ${classIdText(classId)} \n  not_in_hw\n`;
    last = priority;
  }
  return text;
}
