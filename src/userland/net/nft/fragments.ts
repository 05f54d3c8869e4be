/** Parses single rules, sets and elements of the family `ip`, for a program that builds its own transactions. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { NftNewRule } from "../../../engine/ctl/nft.ts";
import type { NftElement, NftSetSpec } from "../../../engine/netfilter/nft/nft-set.ts";
import { ruleText } from "./list.ts";
import { readRule } from "./parse/rule.ts";
import { readElements, readSetBlock } from "./parse/set.ts";
import { Cursor, tokenize } from "./tokens.ts";

const inBraces = (text: string): Cursor => new Cursor(tokenize(`{${text}\n}`));

/** Throws NftTextError, also for an anonymous chain. It does not check the types of named sets. */
export function parseRule(source: string, ns: NetNs): NftNewRule {
  const cursor = new Cursor(tokenize(source));
  const { statements, comment, sets } = readRule(ns, "ip", cursor, () => cursor.unexpected());
  const text = (): string =>
    ruleText(
      { ns, handles: false, numeric: false, stateless: true },
      { family: "ip" },
      { statements, comment, handle: 0 },
    );
  return { statements, comment, sets, text };
}

/** Parses the inside of a set's or map's block, which starts with its type. Throws NftTextError. */
export const parseSet = (text: string, ns: NetNs): NftSetSpec =>
  readSetBlock(ns, inBraces(text), /^[^;]*:/.test(text)).spec;

/** Throws NftTextError. */
export const parseElement = (text: string, { ns, spec }: { ns: NetNs; spec: NftSetSpec }): NftElement =>
  readElements(ns, inBraces(text), spec).elements[0];
