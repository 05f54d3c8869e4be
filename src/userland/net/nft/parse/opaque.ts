/**
 * `opaque match|statement "NAME" "TEXT"`, which an import puts in place of what is not modelled. Real nft lacks it. It has
 * a syntax, so that a listing can be loaded again.
 */
import { type Opaque, opaqueMatches } from "../../../../engine/core/opaque.ts";
import type { NftStatement } from "../../../../engine/netfilter/nft/nft-rule.ts";
import type { NftTest } from "../../../../engine/netfilter/nft/nft-test.ts";
import type { Cursor } from "../tokens.ts";

/** The strings of nft have no escapes. */
const quoted = (text: string): string => `"${text.replaceAll('"', "")}"`;

export const opaqueStatement = (kind: "match" | "statement", { name, what }: Opaque): string =>
  `opaque ${kind} ${quoted(name)} ${quoted(what)}`;

/** Parses what follows the word `opaque`. */
export function readOpaque(cursor: Cursor): NftStatement {
  const kind = cursor.is("match") ? "match" : "statement";
  cursor.expect(kind);
  const opaque = { name: cursor.name().text, what: cursor.name().text };
  const text = opaqueStatement(kind, opaque);
  if (kind === "statement") return { kind: "target", text, target: { name: "OPAQUE", opaque }, proto: "" };
  const test: NftTest = {
    reads: "content",
    name: opaque.name,
    opaque,
    matches: (_, ns) => opaqueMatches(ns, opaque),
  };
  return { kind: "test", text, test, proto: "" };
}
