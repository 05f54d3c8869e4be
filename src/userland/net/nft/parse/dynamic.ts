/**
 * Statements that update sets: `add @set { ip saddr timeout 1m }` and `meter` (src/parser_bison.y set_stmt,
 * meter_stmt).
 */

import type { NftStatefulExpr } from "../../../../engine/netfilter/nft/nft-dynamic-set.ts";
import { NftSet, type NftSetLookup } from "../../../../engine/netfilter/nft/nft-set.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import type { RuleContext } from "../evaluate.ts";
import { readTime, timeText } from "../quantities.ts";
import { type Cursor, span, type Token } from "../tokens.ts";
import { type ParsedKeys, readKeys } from "./match.ts";
import type { ParsedStatement } from "./rule.ts";
import { PLAIN_SET } from "./set.ts";
import { updateFault } from "./set-faults.ts";
import { readStates } from "./state.ts";

const OPS = ["add", "update", "delete"] as const;
const METER_SIZE = 0xffff;

/** Parses a set update or meter statement, or returns null if none starts here. */
export function readDynamic(context: RuleContext, cursor: Cursor): ParsedStatement | null {
  const first = cursor.token;
  if (cursor.take("meter")) return readMeter(context, cursor, first);
  const op = OPS.find((word) => cursor.is(word));
  if (op === undefined) return null;
  cursor.next();
  const at = cursor.expect("@");
  const name = cursor.name();
  const { keys, timeout, states, words } = readElement(cursor);
  context.uses.push({
    name: name.text,
    location: span(at, name),
    keys: keys.keys,
    keyLocation: keys.location,
    data: null,
    update: { timeout, states },
  });
  const use: NftSetLookup = { keys: keys.keys, set: name.text };
  return {
    statement: {
      kind: "dynamic",
      text: `${op} @${name.text} ${words}`,
      use,
      change: { op, timeout, states },
    },
    location: span(at, name),
  };
}

function readMeter(context: RuleContext, cursor: Cursor, first: Token): ParsedStatement {
  const name = cursor.name();
  const size = cursor.take("size") ? cursor.number() : METER_SIZE;
  const { keys, timeout, states, words } = readElement(cursor);
  context.sets++;
  const types = keys.keys.map(({ type }) => type);
  const life = { dynamic: true, timeouts: timeout > 0, timeout: 0, gcInterval: 0, states: [] };
  const set = new NftSet("", 0, { ...PLAIN_SET, types, size, life }, []);
  cursor.tolerate(updateFault(set.spec, { timeout, states }), first);
  return {
    statement: {
      kind: "dynamic",
      text: `meter ${name.text} size ${size} ${words}`,
      use: { keys: keys.keys, set },
      change: { op: timeout > 0 ? "update" : "add", timeout, states },
    },
    location: first,
  };
}

interface ParsedUpdate {
  readonly keys: ParsedKeys;
  readonly timeout: number;
  readonly states: readonly NftStatefulExpr[];
  readonly words: string;
}

/** `{ ip saddr . tcp dport timeout 1m limit rate 3/minute }` */
function readElement(cursor: Cursor): ParsedUpdate {
  cursor.expect("{");
  const keys = readKeys(cursor);
  if (cursor.is(":")) throw new NotModelledError("nft: rules that add to maps");
  const timeout = cursor.take("timeout") ? readTime(cursor) : 0;
  const states = readStates(cursor);
  cursor.expect("}");
  const words = [
    keys.keys.map((key) => key.text).join(" . "),
    ...(timeout > 0 ? [`timeout ${timeText(timeout)}`] : []),
    ...states.map((state) => state.text),
  ];
  return { keys, timeout, states, words: `{ ${words.join(" ")} }` };
}
