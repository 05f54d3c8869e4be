/** Set and map lookups in nft(8) rules, anonymous or named (src/evaluate.c expr_evaluate_map). */
import type { NetNs } from "../../../../engine/core/net-ns.ts";
import type { NftStatement } from "../../../../engine/netfilter/nft/nft-rule.ts";
import type { NftType, Selector } from "../../../../engine/netfilter/nft/nft-selector.ts";
import { NftSet, type NftSetLookup, type NftSetSpec } from "../../../../engine/netfilter/nft/nft-set.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import type { RuleContext } from "../evaluate.ts";
import { type Cursor, NftTextError, type SourceLocation, span } from "../tokens.ts";
import { typeText } from "../values.ts";
import type { ParsedKeys } from "./match.ts";
import { PLAIN_SET, readElements } from "./set.ts";
import { anonymousMapFault, type SetUpdate } from "./set-faults.ts";

/** A reference to a named set, which must exist and have matching types. */
export interface NamedUse {
  readonly name: string;
  readonly location: SourceLocation;
  readonly keys: readonly Selector[];
  readonly keyLocation: SourceLocation;
  readonly data: NftSetSpec["data"];
  readonly update?: SetUpdate;
}

function specOf(keys: readonly Selector[], data: NftSetSpec["data"], interval: boolean): NftSetSpec {
  return { ...PLAIN_SET, types: keys.map(({ type }) => type), data, constant: true, interval };
}

/** Parses `@name` or `{ … }`. */
export function readUse(
  ns: NetNs,
  context: RuleContext,
  cursor: Cursor,
  { keys, location }: ParsedKeys,
  data: NftSetSpec["data"],
): NftSetLookup {
  const start = cursor.token;
  if (cursor.take("@")) {
    const name = cursor.name();
    context.uses.push({ name: name.text, location: span(start, name), keys, keyLocation: location, data });
    return { keys, set: name.text };
  }
  context.sets++;
  const { elements } = readElements(ns, cursor, specOf(keys, data, true));
  const exact = elements.every(({ key }) =>
    key.every((part) => typeof part === "string" || part[0] === part[1]),
  );
  const [wrong] = elements.filter((element) => (element.data === null) !== (data === null));
  if (wrong !== undefined) throw new NftTextError("invalid data type, expected mapping", start);
  if (data !== null) cursor.tolerate(anonymousMapFault(elements), start);
  return { keys, set: new NftSet("", 0, specOf(keys, data, !exact), elements) };
}

/** Checks a reference against the set's definition and throws nft's error on a mismatch. */
export function checkUse(
  { location, keys, keyLocation, data }: NamedUse,
  spec: NftSetSpec | undefined,
): asserts spec is NftSetSpec {
  if (spec === undefined) throw new NftTextError("No such file or directory", location);
  if (data === "counter" && spec.data !== "counter")
    throw new NftTextError("Expression is not a map with objects", location);
  if (data !== null && data !== "counter" && (spec.data === null || spec.data === "counter"))
    throw new NftTextError("Expression is not a map", location);
  const types = keys.map(({ type }) => type);
  const is = typeText(types);
  const wanted = typeText(spec.types);
  if (!sameTypes(types, spec.types))
    throw new NftTextError(
      data === null
        ? `datatype mismatch, expected ${is}, expression has type ${wanted}`
        : `datatype mismatch, map expects ${wanted}, mapping expression has type ${is}`,
      location,
      keyLocation,
    );
  if (String(data) !== String(spec.data) && data !== null && !fitsNat(data, spec.data))
    throw new NotModelledError(`nft: a map to ${String(spec.data)} here`);
}

/** Reports whether NAT can use the map: its addresses need not have ports. */
function fitsNat(expected: NftSetSpec["data"], actual: NftSetSpec["data"]): boolean {
  return (
    Array.isArray(expected) && Array.isArray(actual) && expected.length > 1 && String(actual) === expected[0]
  );
}

/** Makes a NAT statement print its family if its named map has intervals, or addresses and ports. */
export function withNatFamily(
  statement: NftStatement,
  specOf: (name: string) => NftSetSpec | undefined,
): NftStatement {
  if (statement.kind !== "nat" || typeof statement.map?.set !== "string") return statement;
  const { data, intervalData = false } = specOf(statement.map.set) ?? {};
  return intervalData || (Array.isArray(data) && data.length > 1)
    ? { ...statement, withFamily: true }
    : statement;
}

function sameTypes(a: readonly NftType[], b: readonly NftType[]): boolean {
  return a.length === b.length && a.every((type, i) => type === b[i]);
}
