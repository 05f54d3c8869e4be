/**
 * Parses stateful statements: limit, quota, ct count and counter (src/parser_bison.y stateful_stmt,
 * src/statement.c).
 */
import type { NftStatefulExpr } from "../../../../engine/netfilter/nft/nft-dynamic-set.ts";
import { NftCounter } from "../../../../engine/netfilter/nft/nft-table.ts";
import {
  NftConnLimit,
  NftElementCounter,
  NftLimit,
  NftQuota,
} from "../../../../engine/netfilter/nft/nft-test.ts";
import { rateText, readRate, readSize, sizeText } from "../quantities.ts";
import type { Cursor, SourceLocation } from "../tokens.ts";

const DEFAULT_BURST = 5;

/**
 * Parses `packets 5 bytes 70` after the `counter` keyword of a set element. Rules parse their own counters.
 */
function readCounted(cursor: Cursor): NftStatefulExpr {
  const packets = cursor.take("packets") ? cursor.number() : 0;
  const bytes = cursor.take("bytes") ? cursor.number() : 0;
  return { text: "counter", make: () => new NftElementCounter(new NftCounter("", packets, bytes)) };
}

/** Parses a stateful statement, or returns null if none starts here. */
export function readState(cursor: Cursor): NftStatefulExpr | null {
  if (cursor.take("limit")) return readLimit(cursor);
  const first = cursor.token;
  if (cursor.take("quota")) return readQuota(cursor, first);
  if (!cursor.is("ct") || cursor.peek.text !== "count") return null;
  cursor.next();
  cursor.next();
  const over = cursor.take("over");
  const limit = cursor.number();
  return { text: `ct count ${over ? "over " : ""}${limit}`, make: () => new NftConnLimit(limit, over) };
}

/** Parses `limit rate 5/second`. `limit name x` is handled by `readNamed`. */
function readLimit(cursor: Cursor): NftStatefulExpr {
  const { text: words, make } = readLimitBody(cursor);
  return { text: `limit ${words}`, make };
}

/** `rate over 10/second burst 5 packets` */
export function readLimitBody(cursor: Cursor): NftStatefulExpr {
  cursor.expect("rate");
  const over = cursor.take("over");
  if (!over) cursor.take("until");
  const rate = readRate(cursor);
  let burst = rate.bytes ? 0 : DEFAULT_BURST;
  if (cursor.take("burst")) {
    burst = rate.bytes ? readSize(cursor) : cursor.number();
    if (!rate.bytes) cursor.expect("packets");
  }
  const unusual = burst !== (rate.bytes ? 0 : DEFAULT_BURST);
  const burstText = unusual ? ` burst ${rate.bytes ? sizeText(burst) : `${burst} packets`}` : "";
  return {
    text: `rate ${over ? "over " : ""}${rateText(rate)}${burstText}`,
    make: () => new NftLimit(rate.rate, rate.unitNs, burst, rate.bytes, over),
  };
}

function readQuota(cursor: Cursor, first: SourceLocation): NftStatefulExpr {
  const { text: words, make } = readQuotaBody(cursor, first);
  return { text: `quota ${words}`, make };
}

/** `over 10 mbytes used 5 bytes` */
export function readQuotaBody(cursor: Cursor, first: SourceLocation): NftStatefulExpr {
  const over = cursor.take("over");
  if (!over) cursor.take("until");
  const bytes = readSize(cursor, first);
  const used = cursor.take("used") ? readSize(cursor) : 0;
  return { text: `${over ? "over " : ""}${sizeText(bytes)}`, make: () => new NftQuota(bytes, over, used) };
}

export function readStates(cursor: Cursor): readonly NftStatefulExpr[] {
  const states: NftStatefulExpr[] = [];
  for (;;) {
    const state = cursor.take("counter") ? readCounted(cursor) : readState(cursor);
    if (state === null) return states;
    states.push(state);
  }
}
