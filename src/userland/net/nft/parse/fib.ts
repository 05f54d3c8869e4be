/** Parses FIB lookup expressions such as `fib saddr . iif oif missing` (src/fib.c). */

import type { NetNs } from "../../../../engine/core/net-ns.ts";
import type { NftStatement } from "../../../../engine/netfilter/nft/nft-rule.ts";
import { type FibQuery, NftFib } from "../../../../engine/netfilter/nft/nft-test.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { type Cursor, NftTextError, type SourceLocation, span, UnknownNameError } from "../tokens.ts";
import { readBraced, readOp } from "./match.ts";

/** Names of the RTN_* route types, indexed by value. */
const TYPES: readonly string[] =
  `unspec unicast local broadcast anycast multicast blackhole unreachable prohibit throw nat xresolve`.split(
    " ",
  );
const FIELDS: readonly string[] = ["saddr", "daddr", "mark", "iif", "oif"];

/** Parses the expression after the `fib` keyword. */
export function readFib(ns: NetNs, cursor: Cursor): NftStatement {
  const fields: string[] = [];
  const start = cursor.token;
  do {
    if (!FIELDS.includes(cursor.token.text)) cursor.unexpected();
    fields.push(cursor.next().text);
  } while (cursor.take("."));
  checkFields(fields, span(start, cursor.last));
  // Releases after nft 1.0.6 list `oif exists` as `check exists`.
  const result = cursor.is("check") ? { ...cursor.next(), text: "oif" } : cursor.name();
  if (result.text !== "type" && result.text !== "oif" && result.text !== "oifname")
    throw new NftTextError("syntax error, unexpected string", result);
  cursor.take("check");
  if (cursor.is("vmap") || cursor.is("map") || cursor.is(".") || cursor.is("&"))
    throw new NotModelledError(`nft: fib ${cursor.token.text}`);
  const op = readOp(cursor);
  // The result is unsigned, so `> 0` means `!= 0`.
  const negate = op === "!=" || (op === ">" && cursor.is("0") && result.text !== "oifname");
  if (!negate && op !== "" && op !== "==") throw new NotModelledError(`nft: fib with ${op}`);
  if (cursor.is("@")) throw new NotModelledError("nft: fib with a named set");
  const query = {
    source: fields.includes("saddr"),
    mark: fields.includes("mark"),
    dev: fields.includes("iif") ? "iif" : fields.includes("oif") ? "oif" : "",
    result: result.text,
  } as const;
  const { right, words } = readRight(ns, cursor, query.result);
  const ordered = FIELDS.filter((field) => fields.includes(field)).join(" . ");
  return {
    kind: "test",
    text: `fib ${ordered} ${result.text} ${negate ? `${op} ` : ""}${words}`,
    test: new NftFib({ ...query, ...right, negate: negate !== right.missing }),
    proto: "",
  };
}

function checkFields(fields: readonly string[], location: SourceLocation): void {
  if (!fields.includes("saddr") && !fields.includes("daddr"))
    throw new NftTextError("fib: need either saddr or daddr", location);
  for (const [a, b] of [
    ["saddr", "daddr"],
    ["iif", "oif"],
  ])
    if (fields.includes(a) && fields.includes(b))
      throw new NftTextError(`fib: ${a} and ${b} are mutually exclusive`, location);
}

interface Right extends Pick<FibQuery, "values" | "exists" | "names"> {
  readonly missing: boolean;
}

function readRight(ns: NetNs, cursor: Cursor, result: FibQuery["result"]): { right: Right; words: string } {
  const right: Right = { values: [], exists: false, names: [], missing: false };
  if (cursor.is("exists") || cursor.is("missing")) {
    const words = cursor.next().text;
    return { right: { ...right, exists: true, missing: words === "missing" }, words };
  }
  const tokens = cursor.is("{") ? readBraced(cursor, () => cursor.next()) : [cursor.next()];
  const braces = (words: readonly string[]): string =>
    words.length > 1 ? `{ ${words.join(", ")} }` : words[0];
  if (result === "oifname") {
    const names = tokens.map(({ text }) => text);
    return { right: { ...right, names }, words: braces(names.map((name) => `"${name}"`)) };
  }
  const values = tokens.map((token) => {
    if (token.kind === "number") return Number(token.text);
    const value = result === "type" ? TYPES.indexOf(token.text) : (ns.device(token.text)?.ifindex ?? -1);
    if (value >= 0) return value;
    if (result === "type") throw new NftTextError("Could not parse fib address type", token);
    throw new UnknownNameError("device", "Interface does not exist", token);
  });
  const sorted = values.toSorted((a, b) => a - b);
  const nameOf = (value: number): string => {
    if (result === "type") return TYPES[value] ?? String(value);
    const dev = ns.deviceByIndex(value);
    return dev === undefined ? String(value) : `"${dev.name}"`;
  };
  return { right: { ...right, values }, words: braces(sorted.map(nameOf)) };
}
