/**
 * Matches on masked fields: `meta mark & 0xff == 5`, `tcp flags syn / syn,ack` (src/evaluate.c,
 * src/netlink_delinearize.c).
 */

import type { NetNs } from "../../../../engine/core/net-ns.ts";
import { isFlags } from "../../../../engine/netfilter/nft/nft-compile.ts";
import type { NftMatch, NftStatement } from "../../../../engine/netfilter/nft/nft-rule.ts";
import type { Selector } from "../../../../engine/netfilter/nft/nft-selector.ts";
import { NftMasked, NftMaskedSet } from "../../../../engine/netfilter/nft/nft-test.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import type { Cursor } from "../tokens.ts";
import { flagNames, hex32, readValue } from "../values.ts";
import { readBraced, readOp } from "./match.ts";

/** `fin`, `fin|syn`, `(fin | syn)` */
function readBits(ns: NetNs, cursor: Cursor, selector: Selector, inSet = false): number {
  const within = cursor.take("(");
  let value = 0;
  do {
    const { kind } = cursor.token;
    if (kind !== "word" && kind !== "number") cursor.unexpected();
    value |= readValue(ns, selector.type, cursor.next());
  } while (cursor.take("|") || cursor.take("or") || (!inSet && cursor.take(",")));
  if (within) cursor.expect(")");
  return value >>> 0;
}

/** Parses the rest of a match such as `tcp flags & …`, starting at the `&`. */
export function readMask(ns: NetNs, cursor: Cursor, selector: Selector): NftStatement {
  const mayMask = isFlags(selector) || selector.type === "mark" || selector.type === "short";
  if (!mayMask) throw new NotModelledError(`nft: ${selector.text} ${cursor.token.text}`);
  cursor.next();
  const mask = readBits(ns, cursor, selector);
  const op = readOp(cursor);
  const negate = op === "!=";
  if (!negate && op !== "" && op !== "==") throw new NotModelledError(`nft: ${op} after a mask`);
  if (/^([@.^&]|<<|>>|v?map|xor|and|[lr]shift)$/.test(cursor.token.text))
    throw new NotModelledError(`nft: ${cursor.token.text} after a mask`);
  if (cursor.is("{")) return readMaskedSet(ns, cursor, selector, mask, negate);
  const value = readBits(ns, cursor, selector);
  if (cursor.is("-")) throw new NotModelledError("nft: a range after a mask");
  return masked(selector, mask, value, negate);
}

/** Parses the rest of a match such as `tcp flags syn / …`, starting at the `/`. */
export function readFlagsOf(ns: NetNs, cursor: Cursor, { selector, op, right }: NftMatch): NftStatement {
  cursor.expect("/");
  if (right.kind !== "value") throw new NotModelledError("nft: / after several values");
  return masked(selector, readBits(ns, cursor, selector), right.value, op === "!=");
}

function masked(selector: Selector, mask: number, value: number, negate: boolean): NftStatement {
  const { text: words, type, proto } = selector;
  const flags = isFlags(selector);
  if (flags && value === 0)
    return {
      kind: "match",
      selector,
      op: negate ? "" : "!",
      right: { kind: "value", value: mask },
      also: null,
    };
  const text = (bits: number): string =>
    flags ? flagNames(type, bits, false).join(",") : type === "mark" ? hex32(bits) : String(bits);
  const single = (mask & (mask - 1)) === 0;
  const plain = `${words} & ${text(mask)} ${negate ? "!=" : "=="} ${text(value)}`;
  const short = `${words} ${negate ? "!= " : ""}${text(value)} / ${text(mask)}`;
  return {
    kind: "test",
    text: flags && !single ? short : plain,
    test: new NftMasked(selector, mask, value, negate),
    proto,
  };
}

function readMaskedSet(
  ns: NetNs,
  cursor: Cursor,
  selector: Selector,
  mask: number,
  negate: boolean,
): NftStatement {
  const { type, proto } = selector;
  const values = [...new Set(readBraced(cursor, () => readBits(ns, cursor, selector, true)))].sort(
    (a, b) => a - b,
  );
  if (values.length === 1) return masked(selector, mask, values[0], negate);
  const text = (bits: number): string => {
    if (isFlags(selector)) return bits === 0 ? "0x0" : flagNames(type, bits, false).join(" | ");
    return type === "mark" ? hex32(bits) : String(bits);
  };
  const maskText = isFlags(selector) && (mask & (mask - 1)) !== 0 ? `(${text(mask)})` : text(mask);
  return {
    kind: "test",
    text: `${selector.text} & ${maskText} ${negate ? "!=" : "=="} { ${values.map(text).join(", ")} }`,
    test: new NftMaskedSet(selector, mask, values, negate),
    proto,
  };
}
