/**
 * Statements that mangle a packet and have their own syntax: bitwise marks, MSS, DSCP, priority and queues
 * (src/statement.c).
 */

import type { NetNs } from "../../../../engine/core/net-ns.ts";
import type { NftStatement } from "../../../../engine/netfilter/nft/nft-rule.ts";
import type { Selector } from "../../../../engine/netfilter/nft/nft-selector.ts";
import { NftConstant } from "../../../../engine/netfilter/nft/nft-test.ts";
import { CLAMP } from "../../../../engine/netfilter/xt/target/tcpmss-mangle.ts";
import type { ExtensionTarget } from "../../../../engine/netfilter/xt/targets.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { classToken } from "../time-values.ts";
import type { Cursor } from "../tokens.ts";
import { formatValue, hex32, readValue } from "../values.ts";
import { startsSelector } from "./match.ts";

const SHIFT = /^(<<|>>|[lr]shift)$/;
const OPERATORS: Readonly<Record<string, "and" | "or" | "xor">> = {
  "&": "and",
  and: "and",
  "|": "or",
  or: "or",
  "^": "xor",
  xor: "xor",
};

/**
 * Parses a mangle statement, or returns null. Needs lookahead, because matches start with the same keywords.
 */
export function readMangle(ns: NetNs, cursor: Cursor): NftStatement | null {
  const { text: second } = cursor.peek;
  if (cursor.is("tcp") && second === "option" && cursor.ahead(4).text === "set") return readOption(cursor);
  if (cursor.is("meta") && second === "nftrace") {
    const words = `meta nftrace set ${skipTo(cursor, "nftrace").number()}`;
    return { kind: "test", text: words, test: new NftConstant(true), proto: "" };
  }
  if (cursor.is("meta") && second === "priority" && cursor.ahead(2).text === "set") {
    needConstant(skipTo(cursor, "priority"), "meta priority");
    const value = readValue(ns, "classid", classToken(cursor));
    const words = `meta priority set ${formatValue(ns, "classid", value, false)}`;
    const target = { name: "CLASSIFY", major: value >>> 16, minor: value & 0xffff } as const;
    return { kind: "target", text: words, target, proto: "" };
  }
  if (!cursor.is("queue")) return null;
  cursor.next();
  return readQueue(ns, cursor);
}

function needConstant(cursor: Cursor, field: string): void {
  if (startsSelector(cursor)) throw new NotModelledError(`nft: ${field} set from a field or map`);
}

/** Consumes `meta WORD set`. */
function skipTo(cursor: Cursor, word: string): Cursor {
  cursor.next();
  cursor.expect(word);
  if (!cursor.is("set")) throw new NotModelledError(`nft: meta ${word}`);
  cursor.next();
  return cursor;
}

function readOption(cursor: Cursor): NftStatement {
  cursor.next();
  cursor.next();
  const option = cursor.name().text;
  const field = cursor.token.text;
  if (option !== "maxseg" || field !== "size" || cursor.peek.text !== "set")
    throw new NotModelledError(`nft: tcp option ${option} ${field}`);
  cursor.next();
  cursor.next();
  let mss = CLAMP;
  let words = "rt mtu";
  if (cursor.take("rt")) cursor.expect("mtu");
  else {
    needConstant(cursor, "tcp option maxseg size");
    mss = cursor.number();
    words = String(mss);
  }
  return {
    kind: "target",
    text: `tcp option maxseg size set ${words}`,
    target: { name: "TCPMSS", mss },
    proto: "tcp",
  };
}

/** `queue num 1-3 bypass,fanout`, `queue flags bypass to 3` */
function readQueue(ns: NetNs, cursor: Cursor): NftStatement {
  const flags = new Set<string>();
  let queue = 0;
  let last = 0;
  for (;;) {
    if (cursor.take("flags") || cursor.take(",")) continue;
    if (cursor.is("bypass") || cursor.is("fanout")) flags.add(cursor.next().text);
    else if (cursor.take("num") || cursor.take("to")) {
      if (startsSelector(cursor)) throw new NotModelledError("nft: a computed queue number");
      queue = readValue(ns, "short", cursor.next());
      last = cursor.take("-") ? readValue(ns, "short", cursor.next()) : queue;
    } else break;
  }
  const set = ["bypass", "fanout"].filter((flag) => flags.has(flag));
  const to = last > queue ? `${queue}-${last}` : String(queue);
  const target = {
    name: "NFQUEUE",
    queue,
    count: last - queue + 1,
    bypass: flags.has("bypass"),
    cpuFanout: flags.has("fanout"),
  } as const;
  return {
    kind: "target",
    text: `queue${set.length > 0 ? ` flags ${set.join(",")}` : ""} to ${to}`,
    target,
    proto: "",
  };
}

/** `ip dscp set ef` */
export function readDscpSet(ns: NetNs, cursor: Cursor, selector: Selector): NftStatement {
  needConstant(cursor, selector.text);
  const dscp = readValue(ns, selector.type, cursor.next());
  const words = `${selector.text} set ${formatValue(ns, selector.type, dscp, false)}`;
  return { kind: "target", text: words, target: { name: "DSCP", dscp }, proto: selector.proto };
}

/**
 * Parses `meta mark set meta mark & 0xff | 0x10` from the first operator. The result is (mark & kept) ^
 * flipped (nft_bitwise.c).
 */
export function readMarkBits(ns: NetNs, cursor: Cursor, to: Selector, from: Selector): NftStatement {
  if (SHIFT.test(cursor.token.text)) return readMarkShift(cursor, to, from);
  let kept = -1;
  let flipped = 0;
  for (let op = OPERATORS[cursor.token.text]; op !== undefined; op = OPERATORS[cursor.token.text]) {
    cursor.next();
    if (startsSelector(cursor)) throw new NotModelledError("nft: a bitwise operation on two fields");
    const value = readValue(ns, "mark", cursor.next()) | 0;
    if (op === "xor") flipped ^= value;
    else if (op === "and") {
      kept &= value;
      flipped &= value;
    } else {
      kept &= ~value;
      flipped = (flipped & ~value) | value;
    }
  }
  if (SHIFT.test(cursor.token.text)) throw new NotModelledError("nft: a shift with other operators");
  return {
    kind: "target",
    text: `${to.text} set ${from.text}${bitsText(kept, flipped)}`,
    target: markTarget(to, from, kept, flipped),
    proto: "",
  };
}

/** Parses `meta mark set ct mark >> 16` from the operator. */
function readMarkShift(cursor: Cursor, to: Selector, from: Selector): NftStatement {
  const isLeft = ["<<", "lshift"].includes(cursor.next().text);
  const bits = cursor.number();
  if (SHIFT.test(cursor.token.text) || Object.hasOwn(OPERATORS, cursor.token.text))
    throw new NotModelledError("nft: a shift with other operators");
  const text = `${to.text} set ${from.text} ${isLeft ? "<<" : ">>"} ${bits}`;
  const copy = markTarget(to, from, -1, 0);
  if (copy.name !== "CONNMARK" || bits > 31) throw new NotModelledError(`nft: ${text}`);
  return { kind: "target", text, target: { ...copy, shift: isLeft ? bits : -bits }, proto: "" };
}

/** netlink_parse_bitwise_bool */
function bitsText(kept: number, flipped: number): string {
  const or = flipped & ~kept;
  const xor = flipped & kept;
  const and = kept | or;
  return [
    and === -1 ? "" : ` & ${hex32(and)}`,
    xor === 0 ? "" : ` ^ ${hex32(xor)}`,
    or === 0 ? "" : ` | ${hex32(or)}`,
  ].join("");
}

function markTarget(to: Selector, from: Selector, kept: number, flipped: number): ExtensionTarget {
  const isPacketMark = to.text === "meta mark";
  if (to.text === from.text)
    return isPacketMark
      ? { name: "MARK", mark: flipped, mask: ~kept }
      : { name: "CONNMARK", mode: "set", mark: flipped, ctMask: ~kept, nfMask: -1, shift: 0 };
  if (flipped !== 0 || (from.text !== "meta mark" && from.text !== "ct mark"))
    throw new NotModelledError(`nft: ${to.text} from bits of ${from.text}`);
  return isPacketMark
    ? { name: "CONNMARK", mode: "restore", mark: 0, ctMask: kept, nfMask: -1, shift: 0 }
    : { name: "CONNMARK", mode: "save", mark: 0, ctMask: -1, nfMask: kept, shift: 0 };
}
